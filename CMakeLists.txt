# Builds the transport for projects that use CMake, with FetchContent, add_subdirectory, or an
# installation that find_package finds (docs/packaging.md). Bazel builds and tests everything else.
#
#   hawser::hawser   the transport: "hawser/transport/transport.h"
#   hawser::raftpb   the transport with hawser.raftpb messages: "hawser/transport/raftpb_transport.h"
#   hawser::c        the C interface without the admin server: "hawser/adapters/c/hawser.h"
cmake_minimum_required(VERSION 3.18)

file(STRINGS tools/packaging/version.bzl version REGEX "^HAWSER_VERSION")
string(REGEX REPLACE ".*\"(.*)\"" "\\1" version "${version}")
project(hawser VERSION ${version} LANGUAGES CXX)

include(GNUInstallDirs)
include(tools/packaging/cmake/dependencies.cmake)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

find_path(xxhash_headers xxhash.h REQUIRED)
find_path(rdma_headers rdma/rdma_cma.h)
if(rdma_headers)
  set(found_rdma ON)
endif()
option(HAWSER_RDMA "Build RDMA links, which need the headers of rdma-core" ${found_rdma})
if(NOT HAWSER_RDMA)
  message(STATUS "hawser: building without RDMA")
endif()
set(hawser_tree ${CMAKE_CURRENT_SOURCE_DIR})
include(tools/packaging/cmake/sources.cmake)

# hawser_generate(VARIABLE PREFIX PROTO...): generates C++ code and appends the sources to VARIABLE.
# protobuf registers the files below PREFIX, and the code includes them by the same path.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated}/hawser)
function(hawser_generate variable prefix)
  foreach(proto IN LISTS ARGN)
    string(REPLACE .proto .pb code ${generated}/${prefix}${proto})
    add_custom_command(
      OUTPUT ${code}.cc ${code}.h
      COMMAND protobuf::protoc --proto_path=${prefix}=${hawser_tree} --cpp_out=${generated}
              ${prefix}${proto}
      DEPENDS ${hawser_tree}/${proto} VERBATIM)
    list(APPEND ${variable} ${code}.cc)
  endforeach()
  set(${variable} ${${variable}} PARENT_SCOPE)
endfunction()
hawser_generate(hawser_sources hawser/ transport/wire/wire.proto)
hawser_generate(hawser_raftpb_sources "" raftpb/hawser_raftpb.proto)
hawser_generate(hawser_c_sources hawser/ admin/stream.proto admin/admin.proto)

# Copies the public headers, and the headers that they include, to a directory in which all paths
# begin with hawser/.
set(include ${CMAKE_CURRENT_BINARY_DIR}/include)
set(c_header ${include}/hawser/adapters/c/hawser.h)
file(MAKE_DIRECTORY ${include})
file(GLOB_RECURSE headers RELATIVE ${hawser_tree} CONFIGURE_DEPENDS
  base/*.h codec/*.h transport/*.h adapters/c/hawser.h)
set(public_headers base/log.h transport/content_io.h transport/raftpb_transport.h
  transport/transport.h transport/typed_call.h adapters/c/hawser.h)
set(raftpb_header ${generated}/raftpb/hawser_raftpb.pb.h)
list(TRANSFORM headers PREPEND --header= OUTPUT_VARIABLE header_arguments)
list(TRANSFORM public_headers PREPEND --root= OUTPUT_VARIABLE root_arguments)
add_custom_command(
  OUTPUT ${c_header}
  COMMAND Python3::Interpreter tools/packaging/stage_headers.py --out ${include}
          --generated ${generated} ${root_arguments} ${header_arguments} --header=${raftpb_header}
  DEPENDS ${headers} ${raftpb_header} WORKING_DIRECTORY ${hawser_tree} VERBATIM)
add_custom_target(hawser_headers DEPENDS ${c_header})

foreach(name IN ITEMS hawser raftpb c)
  set(target hawser_${name})
  set(sources ${hawser_${name}_sources})
  if(name STREQUAL hawser)
    set(target hawser)
    set(sources ${hawser_sources})
  endif()
  add_library(${target} ${sources})
  add_library(hawser::${name} ALIAS ${target})
  add_dependencies(${target} hawser_headers)
  target_compile_features(${target} PUBLIC cxx_std_17)
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name} POSITION_INDEPENDENT_CODE ON
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION} UNITY_BUILD_MODE GROUP)
  # Without this option, gcc inlines no exported function in position-independent code.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
  target_include_directories(${target}
    PUBLIC $<BUILD_INTERFACE:${include}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
    PRIVATE ${hawser_tree} ${generated} ${generated}/hawser ${xxhash_headers})
  # Threads that wait for a source or a name server can outlive their transport, so dlclose must not
  # remove their code.
  if(BUILD_SHARED_LIBS)
    target_link_options(${target} PRIVATE "LINKER:-z,nodelete")
  endif()
endforeach()
if(NOT HAWSER_RDMA)
  # Contains a header that takes the place of the one that needs rdma-core.
  target_include_directories(hawser BEFORE PRIVATE tools/packaging/cmake/without_rdma)
endif()
target_link_libraries(hawser
  PUBLIC absl::any_invocable absl::core_headers absl::span absl::status absl::statusor
         absl::strings absl::time
  PRIVATE absl::btree absl::cleanup absl::flat_hash_map absl::flat_hash_set absl::function_ref
          protobuf::libprotobuf OpenSSL::SSL OpenSSL::Crypto PkgConfig::NGHTTP2 PkgConfig::ZSTD
          Threads::Threads ${CMAKE_DL_LIBS})
target_link_libraries(hawser_raftpb PUBLIC hawser protobuf::libprotobuf)
target_link_libraries(hawser_c PRIVATE hawser protobuf::libprotobuf)

# Compiles the transport as two translation units, which takes a fraction of the time of single
# files and lets the compiler inline across them. -DCMAKE_UNITY_BUILD=OFF compiles single files.
# The links are behind a virtual interface, so their own unit costs no speed.
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set_target_properties(hawser PROPERTIES UNITY_BUILD ON)
endif()
# gcc takes the files of such a unit for headers, in which unnamed namespaces would be a mistake.
target_compile_options(hawser PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
set(link_sources ${hawser_sources})
list(FILTER link_sources INCLUDE REGEX "^transport/link/|\\.pb\\.cc$")
set_source_files_properties(${hawser_sources} PROPERTIES UNITY_GROUP core)
set_source_files_properties(${link_sources} PROPERTIES UNITY_GROUP links)

install(TARGETS hawser hawser_raftpb hawser_c EXPORT hawserTargets)
install(DIRECTORY ${include}/hawser DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/hawser)
install(EXPORT hawserTargets NAMESPACE hawser:: DESTINATION ${package})
set(VERSION ${PROJECT_VERSION})
configure_file(tools/packaging/cmake/hawserConfigVersion.cmake.in hawserConfigVersion.cmake @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/hawserConfigVersion.cmake
              tools/packaging/cmake/dependencies.cmake DESTINATION ${package})
install(FILES tools/packaging/cmake/built_with_cmake.cmake DESTINATION ${package}
  RENAME hawserConfig.cmake)

# Projects that include Hawser do not get the benchmark.
if(CMAKE_SOURCE_DIR STREQUAL PROJECT_SOURCE_DIR)
  add_subdirectory(bench EXCLUDE_FROM_ALL)
endif()
