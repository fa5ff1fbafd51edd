# Writes test files into one file, each with its own unnamed namespace, like build_defs/joined.bzl.
# A single file keeps its namespaces, so its global functions can use them.
#
#     cmake -DOUTPUT=FILE "-DSOURCES=FILE;..." -P join_tests.cmake

cmake_minimum_required(VERSION 3.18)

set(joined "")
foreach(source IN LISTS SOURCES)
  get_filename_component(name ${source} NAME_WE)
  file(READ ${source} text)
  if(NOT source STREQUAL SOURCES)
    string(REPLACE "\nnamespace {\n" "\nnamespace ${name} { namespace {\n" text "${text}")
    string(REPLACE "\n}  // namespace\n" "\n}}\n" text "${text}")
  endif()
  string(APPEND joined "#line 1 \"${source}\"\n${text}")
endforeach()
file(WRITE ${OUTPUT} "${joined}")
