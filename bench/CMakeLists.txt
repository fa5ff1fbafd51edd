# Builds the replication benchmark for tools/benchmark, without the admin server and without the
# contestants that need gRPC's library or C-Raft. `bazel build //bench:replicate` has all of them.

file(GLOB sources CONFIGURE_DEPENDS *.cc contestants/*.cc baselines/*_framing.cc baselines/tcp_*.cc)
list(APPEND sources baselines/epoll_set.cc baselines/msgapp_v2.cc baselines/tls_stream.cc
  ${hawser_tree}/tools/packaging/cmake/without_admin/admin_server.cc
  ${hawser_tree}/tools/packaging/cmake/without_libraries/library_contestants.cc)
hawser_generate(proto_source "" bench/replicate.proto)
# Without a target of its own, protoc and the compiler would wait until the library is linked.
add_custom_target(replicate_proto DEPENDS ${proto_source})

# One translation unit lets the compiler inline within the baselines as it does within Hawser.
add_executable(replicate ${sources} ${proto_source})
add_dependencies(replicate replicate_proto)
set_target_properties(replicate PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_include_directories(replicate PRIVATE ${hawser_tree} ${hawser_generated})
target_link_libraries(replicate PRIVATE hawser::hawser absl::flags absl::flags_parse
  absl::flags_usage absl::str_format absl::synchronization protobuf::libprotobuf OpenSSL::SSL
  OpenSSL::Crypto Threads::Threads)

# The RDMA card in shared memory, and the program of tools/benchmark --card.
if(HAWSER_RDMA)
  file(GLOB sources CONFIGURE_DEPENDS card/*.cc)
  add_library(hawser_card SHARED ${sources})
  target_compile_features(hawser_card PRIVATE cxx_std_17)
  target_compile_options(hawser_card PRIVATE -U_FORTIFY_SOURCE -fno-semantic-interposition)
  target_include_directories(hawser_card PRIVATE ${hawser_tree})
  target_link_libraries(hawser_card PRIVATE Threads::Threads ${CMAKE_DL_LIBS})

  file(GLOB sources CONFIGURE_DEPENDS card/commit/*.cc)
  add_executable(card_commit ${sources} command_line.cc placement.cc process.cc table.cc)
  set_target_properties(card_commit PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  target_include_directories(card_commit PRIVATE ${hawser_tree})
  target_link_libraries(card_commit PRIVATE hawser_card hawser::hawser absl::flags
    absl::flags_parse absl::flags_usage absl::str_format absl::synchronization Threads::Threads)
endif()
