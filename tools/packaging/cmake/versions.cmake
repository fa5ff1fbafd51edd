# Compares the compiler and the libraries that were found with minimum_versions.txt. A library that
# the including project provides can lack a version, and is then accepted.

set(hawser_conda_hint "To build and run the benchmark with the libraries of conda-forge, run:
 tools/benchmark --conda")

# hawser_check_versions(): ends the configuration with a list of everything that is too old.
function(hawser_check_versions)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(hawser_version_GCC ${CMAKE_CXX_COMPILER_VERSION})
  endif()
  if(HAWSER_XXHASH_HEADERS)
    file(STRINGS ${HAWSER_XXHASH_HEADERS}/xxhash.h lines REGEX "define XXH_VERSION_[A-Z]+ +[0-9]")
    string(REGEX MATCHALL "[0-9]+" numbers "${lines}")
    list(JOIN numbers . hawser_version_xxHash)
  endif()
  set(hawser_version_Python ${Python3_VERSION})
  set(hawser_version_nghttp2 ${HAWSER_NGHTTP2_VERSION})
  set(hawser_version_zstd ${HAWSER_ZSTD_VERSION})

  set(problems "")
  file(STRINGS ${hawser_tree}/tools/packaging/minimum_versions.txt rows REGEX "^[A-Za-z]")
  foreach(row IN LISTS rows)
    string(REGEX MATCH "^([^ ]+) +([^ ]+)" row "${row}")
    set(found "${hawser_version_${CMAKE_MATCH_1}}")
    if(NOT found OR found VERSION_GREATER_EQUAL CMAKE_MATCH_2)
      continue()
    elseif(CMAKE_MATCH_1 STREQUAL "GCC" OR CMAKE_MATCH_1 STREQUAL "nghttp2")
      message(WARNING "Hawser is not tested with ${CMAKE_MATCH_1} below ${CMAKE_MATCH_2}.")
    else()
      string(APPEND problems
        " Hawser needs ${CMAKE_MATCH_1} ${CMAKE_MATCH_2} or later, but found ${found}.\n")
    endif()
  endforeach()
  if(problems)
    message(FATAL_ERROR "${problems}${hawser_conda_hint}")
  endif()
endfunction()

# hawser_check_version_of_part(VARIABLE NAME): sets VARIABLE to the end of a sentence if the library
# of an optional part has an unsupported version, and otherwise to "".
function(hawser_check_version_of_part variable name)
  set(problem "")
  # A gRPC was built with the protobuf that is installed beside it.
  hawser_protobuf_of(of_grpc gRPC::grpc++)
  hawser_other_protobuf(other "${of_grpc}")
  if(name STREQUAL "admin" AND other)
    set(problem " needs a gRPC that uses protobuf ${other}, but found one with protobuf ${of_grpc}.")
  elseif(name STREQUAL "admin" AND hawser_version_gRPC AND hawser_version_gRPC VERSION_LESS 1.51)
    message(WARNING "Hawser is not tested with gRPC below 1.51; HAWSER_ADMIN=OFF avoids it.")
  elseif(name STREQUAL "libraft" AND HAWSER_RAFT_VERSION AND HAWSER_RAFT_VERSION VERSION_LESS 0.22.1
         AND NOT HAWSER_RAFT_VERSION MATCHES "^0\\.15")
    set(problem " needs libraft 0.15 or 0.22.1, but found ${HAWSER_RAFT_VERSION}.")
  endif()
  set(${variable} "${problem}" PARENT_SCOPE)
endfunction()
