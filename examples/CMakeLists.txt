# Programs that use an installed Hawser:
#
#     cmake -S . -B build -DCMAKE_PREFIX_PATH=PREFIX && cmake --build build
cmake_minimum_required(VERSION 3.16)
project(hawser_examples LANGUAGES C CXX)

find_package(hawser 0.1 REQUIRED)
add_executable(my_raft my_raft.cc)
target_link_libraries(my_raft PRIVATE hawser::hawser)

option(HAWSER_STATIC "Link the programs other than my_raft with Hawser's static libraries" OFF)
if(HAWSER_STATIC)
  set(suffix _static)
endif()

# Two nodes: one sends an append, the other prints it.
add_executable(hello hello.cc)
target_link_libraries(hello PRIVATE hawser::hawser${suffix})

# A leader and two followers as processes, with TLS and the admin server.
if(TARGET hawser::admin${suffix})
  add_executable(replicated_log replicated_log.cc)
  target_link_libraries(replicated_log PRIVATE hawser::admin${suffix})
endif()

# One of three members of a Raft over RaftNetwork, with TLS and the admin server.
if(TARGET hawser::admin${suffix})
  add_executable(raft_member raft_member.cc)
  target_link_libraries(raft_member PRIVATE hawser::raft_network${suffix} hawser::admin${suffix})
endif()

# Three members of a Raft with a Ready loop, over RaftNetwork.
find_package(Threads REQUIRED)
add_executable(ready_loop ready_loop.cc)
target_link_libraries(ready_loop PRIVATE hawser::raft_network${suffix} Threads::Threads)

# A store with many shards and snapshots from disk, over RaftGroups.
add_executable(shards shards.cc)
target_link_libraries(shards PRIVATE hawser::raft_network${suffix} Threads::Threads)

# Two nodes that exchange raftpb messages.
add_executable(two_nodes_raftpb two_nodes_raftpb.cc)
target_link_libraries(two_nodes_raftpb PRIVATE hawser::raftpb${suffix})

# A C program: a cluster of one C-Raft server.
add_executable(one_server one_server.c)
target_link_libraries(one_server PRIVATE hawser::raft${suffix})

# A C program: a member of a cluster of three, over the C interface.
add_executable(member member.c)
target_link_libraries(member PRIVATE hawser::c${suffix})
