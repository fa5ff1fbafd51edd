# Builds the programs of tools/benchmark, without the admin server and without the contestant that
# needs the C interface. Bazel builds both.

# tools/benchmark sets this option. An installation of Hawser does not need gRPC's library.
option(HAWSER_BENCH_GRPC "Add the baselines with gRPC's library to hawser-bench" OFF)

# hawser_benchmark(TARGET): compiles a program or a library as one translation unit, which takes
# less time, and lets the compiler inline within the baselines as it does within Hawser.
function(hawser_benchmark target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  add_dependencies(${target} replicate_proto)
  target_include_directories(${target} PRIVATE ${hawser_tree} ${hawser_generated})
  target_link_libraries(${target} PRIVATE hawser::hawser absl::flags absl::flags_parse
    absl::flags_usage absl::str_format absl::synchronization protobuf::libprotobuf Threads::Threads)
endfunction()

hawser_generate(proto_source "" bench/replicate.proto)
hawser_generate(check_proto_source "" bench/check/check.proto)
hawser_generate(batch_proto_source "" bench/baselines/batch.proto)
# Without a target of its own, protoc and the compiler would wait until the library is linked.
add_custom_target(replicate_proto DEPENDS ${proto_source} ${check_proto_source}
  ${batch_proto_source})

# None of these files runs during a measurement, so they are optimized less.
file(GLOB support CONFIGURE_DEPENDS report/*.cc support/command_line.cc support/net*.cc
  support/placement.cc support/process.cc)
add_library(bench_support STATIC ${support} ${proto_source} ${hawser_tree}/tools/flags/parse_flags.cc)
hawser_benchmark(bench_support)
target_compile_options(bench_support PRIVATE -Og)

file(GLOB sources CONFIGURE_DEPENDS replication/*.cc support/*.cc contestants/*.cc
  baselines/*_framing.cc baselines/tcp_*.cc)
list(REMOVE_ITEM sources ${support})
file(GLOB check CONFIGURE_DEPENDS check/*.cc)
if(NOT HAWSER_RDMA)
  list(FILTER check EXCLUDE REGEX "/own_cuts\\.cc$")
  list(APPEND check ${hawser_tree}/tools/packaging/cmake/without_rdma/own_cuts.cc)
endif()
# The check has a unit of its own, which another core can compile meanwhile.
add_library(bench_check OBJECT ${check} ${check_proto_source}
  ${hawser_tree}/tools/hawserctl/doctor_facts.cc ${hawser_tree}/tools/hawserctl/doctor_report.cc)
hawser_benchmark(bench_check)
target_compile_options(bench_check PRIVATE -Og)
add_executable(replicate ${sources} baselines/epoll_set.cc ${hawser_tree}/codec/msgapp_v2.cc
  baselines/tls_stream.cc ${hawser_tree}/tools/packaging/cmake/without_admin/admin_server.cc)
target_link_libraries(replicate PRIVATE bench_check bench_support hawser::raft_network hawser::raftpb
  OpenSSL::SSL OpenSSL::Crypto ${CMAKE_DL_LIBS})
hawser_benchmark(replicate)
target_compile_definitions(replicate PRIVATE HAWSER_VERSION="${PROJECT_VERSION}")
# The file has its installed name. The scripts of this directory use the name that Bazel gives it.
set_target_properties(replicate PROPERTIES OUTPUT_NAME hawser-bench)
add_custom_command(TARGET replicate POST_BUILD VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink hawser-bench $<TARGET_FILE_DIR:replicate>/replicate)

if(HAWSER_BENCH_GRPC)
  _hawser_find_grpc()
  if(NOT TARGET gRPC::grpc++)
    hawser_describe_missing(text HAWSER_BENCH_GRPC libgrpc++-dev protobuf-compiler-grpc)
    message(FATAL_ERROR "${text}")
  endif()
  file(GLOB sources CONFIGURE_DEPENDS baselines/batch_*.cc)
  add_library(bench_grpc OBJECT ${sources} ${batch_proto_source} baselines/async_stream.cc
    baselines/library_contestants.cc baselines/raftpb_messages.cc)
  hawser_benchmark(bench_grpc)
  target_compile_definitions(bench_grpc PRIVATE HAWSER_BENCH_ONLY_GRPC)
  target_link_libraries(bench_grpc PRIVATE hawser::raftpb gRPC::grpc++)
  target_link_libraries(replicate PRIVATE bench_grpc)
else()
  target_sources(replicate PRIVATE
    ${hawser_tree}/tools/packaging/cmake/without_libraries/library_contestants.cc)
endif()

# The programs of bench/first_table.py, which leaves out the rows of those that are missing.
add_custom_target(first_table DEPENDS replicate)

# The RDMA card in shared memory.
if(HAWSER_RDMA)
  file(GLOB sources CONFIGURE_DEPENDS ${hawser_tree}/tools/card/*.cc)
  add_library(hawser_card SHARED ${sources})
  target_compile_features(hawser_card PRIVATE cxx_std_17)
  target_compile_options(hawser_card PRIVATE -U_FORTIFY_SOURCE -fno-semantic-interposition)
  target_include_directories(hawser_card PRIVATE ${hawser_tree})
  target_link_libraries(hawser_card PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
  add_dependencies(first_table hawser_card)
endif()

# A server of C-Raft, over Hawser and over its own transport.
set(member_source ${hawser_tree}/tests/situations/libraft/member.cc)
if(hawser_with_libraft AND EXISTS ${member_source})
  add_executable(libraft_member ${member_source})
  target_compile_definitions(libraft_member PRIVATE MEMBER_WITHOUT_ADMIN)
  target_include_directories(libraft_member PRIVATE ${hawser_tree})
  target_link_libraries(libraft_member PRIVATE hawser::raft hawser::hawser)
  add_dependencies(first_table libraft_member)
endif()
