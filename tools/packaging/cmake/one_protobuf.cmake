# Notices if a program would contain two versions of protobuf, whose symbols mix and crash it.
# CMakeLists.txt includes this file, and so do both kinds of installed packages.

# hawser_protobuf_of(VARIABLE TARGET...): sets VARIABLE to the version of the first protobuf among
# the include directories of the targets, or to "".
function(hawser_protobuf_of variable)
  set(directories "")
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      get_target_property(more ${target} INTERFACE_INCLUDE_DIRECTORIES)
      list(APPEND directories ${more})
    endif()
  endforeach()
  _hawser_protobuf_in(version ${directories})
  set(${variable} "${version}" PARENT_SCOPE)
endfunction()

# Reads the header, because a protobuf that the project builds itself sets no variable.
function(_hawser_protobuf_in variable)
  set(${variable} "" PARENT_SCOPE)
  foreach(directory IN LISTS ARGN)
    string(REGEX REPLACE "^\\$<BUILD_INTERFACE:|>$" "" directory "${directory}")
    set(header "${directory}/google/protobuf/stubs/common.h")
    if(NOT EXISTS "${header}")
      continue()
    endif()
    file(STRINGS "${header}" line REGEX "^#define GOOGLE_PROTOBUF_VERSION ")
    if(line MATCHES "([0-9]+)$")
      set(number ${CMAKE_MATCH_1})
      math(EXPR major "${number} / 1000000")
      math(EXPR minor "${number} / 1000 % 1000")
      math(EXPR patch "${number} % 1000")
      set(${variable} ${major}.${minor}.${patch} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# hawser_other_protobuf(VARIABLE VERSION): sets VARIABLE to the version of protobuf that the project
# has found in this directory if that conflicts with VERSION, and otherwise to "".
function(hawser_other_protobuf variable version)
  hawser_protobuf_of(found protobuf::libprotobuf protobuf::libprotobuf-lite libprotobuf)
  if(NOT found)  # pkg_check_modules sets only variables.
    _hawser_protobuf_in(found ${Protobuf_INCLUDE_DIRS} ${PROTOBUF_INCLUDE_DIRS}
      ${protobuf_INCLUDE_DIRS})
  endif()
  # Up to 3.21, all patch releases of a version have the same shared library.
  string(REGEX REPLACE "^([23]\\.[0-9]+)\\.[0-9]+$" "\\1" ours "${version}")
  string(REGEX REPLACE "^([23]\\.[0-9]+)\\.[0-9]+$" "\\1" theirs "${found}")
  if(HAWSER_ALLOW_OTHER_PROTOBUF OR NOT version OR ours VERSION_EQUAL theirs)
    set(found "")
  endif()
  set(${variable} "${found}" PARENT_SCOPE)
endfunction()

# Records that the targets need this version. CMake refuses a program with two such versions.
function(_hawser_require_protobuf version)
  foreach(target IN LISTS ARGN)
    if(NOT TARGET ${target})
      continue()
    endif()
    get_target_property(aliased ${target} ALIASED_TARGET)
    if(aliased)
      set(target ${aliased})
    endif()
    set_property(TARGET ${target} APPEND PROPERTY COMPATIBLE_INTERFACE_STRING PROTOBUF_VERSION)
    set_property(TARGET ${target} PROPERTY INTERFACE_PROTOBUF_VERSION ${version})
  endforeach()
endfunction()

# Only a program that links both is an error, because the project may use them in different ones.
function(_hawser_warn_of_conflict version remedy)
  hawser_other_protobuf(other "${version}")
  if(other)
    # CMake does not wrap a line that begins with a space.
    message(WARNING " Hawser uses protobuf ${version}, but this project has found protobuf ${other}.
 A program with both crashes.
 ${remedy}
 See \"A project with its own protobuf\" in Hawser's packaging.md.
 If no program links both, set HAWSER_ALLOW_OTHER_PROTOBUF=ON.")
    _hawser_require_protobuf(${version} hawser::hawser hawser::hawser_static hawser::c hawser::raft)
    _hawser_require_protobuf(${other} protobuf::libprotobuf protobuf::libprotobuf-lite libprotobuf)
  endif()
endfunction()

# hawser_check_protobuf(DIRECTORY VERSION REMEDY): warns if DIRECTORY has found another protobuf
# than VERSION at its end, or before CMake 3.19, so far.
function(hawser_check_protobuf directory version remedy)
  if(CMAKE_VERSION VERSION_LESS 3.19)
    _hawser_warn_of_conflict("${version}" "${remedy}")
  else()
    cmake_language(EVAL CODE "cmake_language(DEFER DIRECTORY [[${directory}]]
      CALL _hawser_warn_of_conflict [[${version}]] [[${remedy}]])")
  endif()
endfunction()

# hawser_check_installed_protobuf(VERSION): does that for an installation that uses VERSION.
function(hawser_check_installed_protobuf version)
  hawser_check_protobuf("${CMAKE_CURRENT_SOURCE_DIR}" "${version}"
    "Instead of this installation, build Hawser as a part of the project, with its protobuf.")
endfunction()
