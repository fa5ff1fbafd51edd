# Links the shared libraries from the objects of the static ones. Their files have the names that
# tools/install gives them, and export the same symbols.

# hawser_shared_library(TARGET NAME SOVERSION SCRIPT SOURCE...): creates TARGET_shared, whose file
# is libTARGET.so, with a version script. Its name for other projects is hawser::NAME.
function(hawser_shared_library target name soversion script)
  set(shared ${target}_shared)
  add_library(${shared} SHARED ${ARGN})
  hawser_compile(${shared})
  hawser_offer(${shared} ${name})
  if(NOT hawser_is_top_level)
    add_library(hawser::${name} ALIAS ${shared})
  endif()
  target_include_directories(${shared} PUBLIC $<BUILD_INTERFACE:${hawser_include}>)
  set(version ${soversion}.${PROJECT_VERSION})
  if(soversion STREQUAL HAWSER_C_SOVERSION)
    set(version ${PROJECT_VERSION})
  endif()
  set_target_properties(${shared} PROPERTIES OUTPUT_NAME ${target} VERSION ${version}
    SOVERSION ${soversion} LINKER_LANGUAGE CXX LINK_DEPENDS ${script})
  set_property(TARGET ${shared} APPEND PROPERTY INSTALL_RPATH "$ORIGIN")
  # Threads that wait for a source or a name server can outlive their transport, so dlclose must not
  # remove their code.
  target_link_options(${shared} PRIVATE "LINKER:-z,nodelete" "LINKER:--as-needed"
    "LINKER:--version-script=${script}")
endfunction()

# hawser_share(TARGET NAME SOVERSION HEADERS [PRIVATE_SYMBOL...]): creates the shared form of the
# static library TARGET. It exports what the installed headers below HEADERS declare.
function(hawser_share target name soversion headers)
  set(script ${CMAKE_CURRENT_BINARY_DIR}/${target}.lds)
  set(generator ${hawser_tree}/tools/packaging/public_symbols.py)
  add_custom_command(OUTPUT ${script} DEPENDS ${target} ${generator}
    COMMAND Python3::Interpreter ${generator} $<TARGET_FILE:${target}> ${hawser_include}/${headers}
            ${ARGN} > ${script}
    VERBATIM)
  hawser_shared_library(${target} ${name} ${soversion} ${script} ${script}
    "$<FILTER:$<TARGET_OBJECTS:${target}>,EXCLUDE,/find_admin_linked>")

  # The shared form needs the same libraries of the system.
  foreach(property IN ITEMS LINK_LIBRARIES INTERFACE_LINK_LIBRARIES)
    get_target_property(libraries ${target} ${property})
    list(FILTER libraries EXCLUDE REGEX "^hawser|LINK_ONLY|nodelete")
    set_property(TARGET ${target}_shared PROPERTY ${property} ${libraries})
  endforeach()
endfunction()

hawser_share(hawser hawser ${HAWSER_SOVERSION} hawser)
target_compile_features(hawser_shared PUBLIC cxx_std_17)

# The functions that the other libraries use, and that libhawser.so does not export. Each file is
# compiled by itself, so that a library takes only what it needs.
set(helpers ${hawser_sources})
list(FILTER helpers INCLUDE REGEX
  "^base/|^transport/link/(address|security/(certificate.*|identity))\\.cc$")
add_library(hawser_helpers STATIC ${helpers})
hawser_compile(hawser_helpers)
set_target_properties(hawser_helpers PROPERTIES UNITY_BUILD OFF EXCLUDE_FROM_ALL ON)
target_link_libraries(hawser_helpers PRIVATE ${private_absl} absl::statusor OpenSSL::SSL)

hawser_share(hawser_c c ${HAWSER_C_SOVERSION} hawser/adapters/c)
target_sources(hawser_c_shared PRIVATE $<TARGET_OBJECTS:hawser_describe>)
set(with_c_interface hawser_c_shared)
if(hawser_with_libraft)
  hawser_share(hawser_raft raft ${HAWSER_C_SOVERSION} hawser/adapters/libraft)
  list(APPEND with_c_interface hawser_raft_shared)
endif()
foreach(target IN LISTS with_c_interface)
  target_link_libraries(${target} PRIVATE hawser_shared hawser_helpers)
endforeach()

if(NOT hawser_with_admin)
  target_sources(hawser_c_shared PRIVATE $<TARGET_OBJECTS:hawser_messages>)
  return()
endif()

# protobuf allows the messages only once in a process, so they have a library of their own.
set(VERSION ${PROJECT_VERSION})
configure_file(tools/packaging/status_exports.lds.in status_exports.lds @ONLY)
hawser_shared_library(hawser_status private_status ${HAWSER_SOVERSION}
  ${CMAKE_CURRENT_BINARY_DIR}/status_exports.lds $<TARGET_OBJECTS:hawser_messages>)
target_link_libraries(hawser_status_shared PRIVATE protobuf::libprotobuf)
target_link_libraries(hawser_c_shared PRIVATE hawser_status_shared)

hawser_share(hawser_admin admin ${HAWSER_SOVERSION} hawser/admin hawser_private_admin_module)
target_sources(hawser_admin_shared PRIVATE $<TARGET_OBJECTS:hawser_describe>)
target_link_libraries(hawser_admin_shared PUBLIC hawser_shared
  PRIVATE hawser_status_shared hawser_helpers)

# The libraries for C load the admin server when they need it (adapters/c/find_admin.h).
set_source_files_properties(adapters/c/find_admin_loaded.cc PROPERTIES
  COMPILE_DEFINITIONS HAWSER_SOVERSION="${HAWSER_SOVERSION}")
foreach(target IN LISTS with_c_interface)
  target_sources(${target} PRIVATE adapters/c/find_admin_loaded.cc)
  target_link_libraries(${target} PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(${target} hawser_admin_shared)
endforeach()
if(hawser_with_libraft)
  target_sources(hawser_raft_shared PRIVATE admin/admin_options.cc)
endif()
