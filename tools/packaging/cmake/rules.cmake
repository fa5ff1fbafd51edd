# The functions with which CMakeLists.txt creates its targets.

set(hawser_generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(hawser_include ${CMAKE_CURRENT_BINARY_DIR}/include)
file(MAKE_DIRECTORY ${hawser_generated}/hawser ${hawser_include})

# hawser_generate(VARIABLE PREFIX PROTO...): generates C++ code and appends the sources to VARIABLE.
# protobuf registers the files below PREFIX, and the code includes them by the same path.
function(hawser_generate variable prefix)
  foreach(proto IN LISTS ARGN)
    string(REPLACE .proto .pb code ${prefix}${proto})
    set(code ${hawser_generated}/${code})
    add_custom_command(
      OUTPUT ${code}.cc ${code}.h
      COMMAND protobuf::protoc --proto_path=${prefix}=${hawser_tree} --cpp_out=${hawser_generated}
              --experimental_allow_proto3_optional  # For protoc 3.12 to 3.14.
              ${prefix}${proto}
      DEPENDS ${hawser_tree}/${proto} VERBATIM)
    list(APPEND ${variable} ${code}.cc)
  endforeach()
  set(${variable} ${${variable}} PARENT_SCOPE)
endfunction()

# hawser_generate_service(VARIABLE PROTO): the same for a gRPC service, with the prefix hawser/.
function(hawser_generate_service variable proto)
  string(REPLACE .proto .grpc.pb code ${proto})
  set(code ${hawser_generated}/hawser/${code})
  set(plugin ${HAWSER_GRPC_PLUGIN})
  if(TARGET gRPC::grpc_cpp_plugin)
    set(plugin $<TARGET_FILE:gRPC::grpc_cpp_plugin>)
  endif()
  add_custom_command(
    OUTPUT ${code}.cc ${code}.h
    COMMAND protobuf::protoc --proto_path=hawser/=${hawser_tree} --grpc_out=${hawser_generated}
            --plugin=protoc-gen-grpc=${plugin} hawser/${proto}
    DEPENDS ${hawser_tree}/${proto} VERBATIM)
  set(${variable} ${${variable}} ${code}.cc PARENT_SCOPE)
endfunction()

# hawser_stage_headers(ROOT...): creates the target hawser_headers. It copies these headers, and
# those that they include, to hawser_include, in which all paths begin with hawser/.
function(hawser_stage_headers)
  hawser_glob(headers adapters/c/*.h adapters/libraft/*.h adapters/nuraft/*.h
    adapters/raft_network/*.h admin/*.h base/*.h codec/*.h transport/*.h)
  list(APPEND headers ${hawser_generated}/raftpb/hawser_raftpb.pb.h)
  list(TRANSFORM headers PREPEND --header= OUTPUT_VARIABLE header_arguments)
  list(TRANSFORM ARGN PREPEND --root= OUTPUT_VARIABLE root_arguments)
  set(c_header ${hawser_include}/hawser/adapters/c/hawser.h)
  add_custom_command(
    OUTPUT ${c_header}
    COMMAND Python3::Interpreter tools/packaging/stage_headers.py --out ${hawser_include}
            --generated ${hawser_generated} ${root_arguments} ${header_arguments}
    DEPENDS ${headers} WORKING_DIRECTORY ${hawser_tree} VERBATIM)
  add_custom_target(hawser_headers DEPENDS ${c_header})
endfunction()

# hawser_join(GROUP SOURCE...): compiles the sources as one translation unit, which takes a fraction
# of the time of single files and lets the compiler inline across them. A later call takes files out
# of an earlier group. -DCMAKE_UNITY_BUILD=OFF compiles single files.
function(hawser_join group)
  set_source_files_properties(${ARGN} PROPERTIES UNITY_GROUP ${group})
endfunction()

# hawser_compile(TARGET): sets how the sources of a library or a program are compiled.
function(hawser_compile target)
  add_dependencies(${target} hawser_headers)
  target_include_directories(${target} PRIVATE ${hawser_tree} ${hawser_generated}
    ${hawser_generated}/hawser ${HAWSER_XXHASH_HEADERS})
  target_compile_features(${target} PRIVATE cxx_std_17)
  # Without the first option, gcc inlines no exported function in position-independent code. It
  # takes joined files for headers, in which unnamed namespaces would be a mistake.
  target_compile_options(${target} PRIVATE
    "$<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition;-Wno-subobject-linkage>")
  set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON UNITY_BUILD_MODE GROUP)
  if(NOT DEFINED CMAKE_UNITY_BUILD)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON)
  endif()
  if(NOT HAWSER_INSTALL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endfunction()

# hawser_offer(TARGET NAME): installs a library as hawser::NAME.
function(hawser_offer target name)
  set_property(TARGET ${target} PROPERTY EXPORT_NAME ${name})
  set_property(DIRECTORY APPEND PROPERTY hawser_libraries ${target})
endfunction()

# hawser_static_library(TARGET SOURCE...): creates a static library.
function(hawser_static_library target)
  add_library(${target} STATIC ${ARGN})
  hawser_compile(${target})
  target_include_directories(${target} PUBLIC $<BUILD_INTERFACE:${hawser_include}>)
  # Threads that wait for a source or a name server can outlive their transport, so dlclose must not
  # remove their code from a plug-in that contains this library.
  target_link_libraries(${target} INTERFACE -Wl,-z,nodelete)
endfunction()

# hawser_library(TARGET NAME SOURCE...): creates the static form of hawser::NAME. Hawser's programs
# and tests always link this form, because they use private functions. With BUILD_SHARED_LIBS, other
# projects get the form of shared.cmake.
function(hawser_library target name)
  hawser_static_library(${target} ${ARGN})
  if(hawser_is_top_level OR NOT BUILD_SHARED_LIBS)
    add_library(hawser::${name} ALIAS ${target})
  endif()
  if(NOT BUILD_SHARED_LIBS)
    hawser_offer(${target} ${name})
  endif()
endfunction()
