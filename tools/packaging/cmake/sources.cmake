# Finds the sources of each library in the directory `hawser_tree`: hawser_sources,
# hawser_raftpb_sources and hawser_c_sources. With `cmake -P`, prints them.
#
# If HAWSER_RDMA is off, hawser_sources contains no file that needs the headers of rdma-core.

if(NOT DEFINED hawser_tree)
  get_filename_component(hawser_tree "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)
endif()

file(GLOB_RECURSE hawser_sources RELATIVE "${hawser_tree}"
  "${hawser_tree}/base/*.cc" "${hawser_tree}/codec/*.cc" "${hawser_tree}/transport/*.cc")
set(hawser_raftpb_sources codec/raftpb_convert.cc transport/raftpb_transport.cc)
# The first file sets options for sanitizers, which are for tests.
list(REMOVE_ITEM hawser_sources base/sanitizer_defaults.cc ${hawser_raftpb_sources})
if(DEFINED HAWSER_RDMA AND NOT HAWSER_RDMA)
  list(FILTER hawser_sources EXCLUDE REGEX "^transport/link/rdma/")
endif()

file(GLOB hawser_c_sources RELATIVE "${hawser_tree}" "${hawser_tree}/adapters/c/*.cc")
list(FILTER hawser_c_sources EXCLUDE REGEX "/find_admin_(linked|loaded)")
list(APPEND hawser_c_sources admin/admin_options.cc admin/status_json.cc admin/stream_proto.cc)

if(CMAKE_SCRIPT_MODE_FILE STREQUAL CMAKE_CURRENT_LIST_FILE)
  foreach(source IN LISTS hawser_sources hawser_raftpb_sources hawser_c_sources)
    message("${source}")
  endforeach()
endif()
