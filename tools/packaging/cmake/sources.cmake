# Finds the sources of each library in the directory `hawser_tree`. With `cmake -P`, prints them.
#
# If HAWSER_RDMA is off, hawser_sources contains no file that needs the headers of rdma-core.

if(NOT DEFINED hawser_tree)
  get_filename_component(hawser_tree "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)
endif()

# hawser_glob(VARIABLE PATTERN...): finds files in the tree. A build notices new ones.
function(hawser_glob variable)
  list(TRANSFORM ARGN PREPEND "${hawser_tree}/" OUTPUT_VARIABLE patterns)
  if(NOT CMAKE_SCRIPT_MODE_FILE)
    list(PREPEND patterns CONFIGURE_DEPENDS)
  endif()
  file(GLOB_RECURSE files RELATIVE "${hawser_tree}" ${patterns})
  set(${variable} ${files} PARENT_SCOPE)
endfunction()

hawser_glob(hawser_sources adapters/raft_network/*.cc base/*.cc codec/*.cc transport/*.cc)
set(hawser_raftpb_sources codec/raftpb_convert.cc transport/raftpb_transport.cc)
# The first file sets options for sanitizers, which are for tests. The second one is for tools.
list(REMOVE_ITEM hawser_sources base/sanitizer_defaults.cc codec/msgapp_v2.cc
  ${hawser_raftpb_sources})
if(DEFINED HAWSER_RDMA AND NOT HAWSER_RDMA)
  list(FILTER hawser_sources EXCLUDE REGEX "^transport/link/rdma/")
endif()

# What both the admin server and the C interface need: //admin:status_json.
set(hawser_describe_sources admin/admin_options.cc admin/server/status_json.cc
  admin/server/stream_proto.cc)
hawser_glob(hawser_admin_sources admin/*.cc)
list(REMOVE_ITEM hawser_admin_sources ${hawser_describe_sources})

hawser_glob(hawser_c_sources adapters/c/*.cc)
list(FILTER hawser_c_sources EXCLUDE REGEX "/find_admin_")
hawser_glob(hawser_raft_sources adapters/libraft/*.cc)
hawser_glob(hawserctl_sources tools/flags/*.cc tools/hawserctl/*.cc)

if(CMAKE_SCRIPT_MODE_FILE STREQUAL CMAKE_CURRENT_LIST_FILE)
  foreach(source IN LISTS hawser_sources hawser_raftpb_sources hawser_describe_sources
                          hawser_admin_sources hawser_c_sources hawser_raft_sources
                          hawserctl_sources)
    message("${source}")
  endforeach()
endif()
