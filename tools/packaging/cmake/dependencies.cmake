# Finds the libraries that Hawser needs, unless the project has them already. CMakeLists.txt includes
# this file, and so does the package that it installs.
#
# Each function hawser_find_*(VARIABLE) sets VARIABLE to the Debian packages of the libraries that
# it has not found. The only other variables that it sets are hawser_version_*.

# _hawser_package(TARGET DEBIAN_PACKAGE ARGUMENT...): calls find_package unless TARGET exists.
macro(_hawser_package target package)
  if(NOT TARGET ${target})
    find_package(${ARGN} QUIET)
  endif()
  if(NOT TARGET ${target})
    list(APPEND missing ${package})
  endif()
endmacro()

# _hawser_module(NAME DEBIAN_PACKAGE MODULE): creates PkgConfig::HAWSER_NAME with pkg-config.
macro(_hawser_module name package module)
  if(PKG_CONFIG_FOUND AND NOT TARGET PkgConfig::HAWSER_${name})
    pkg_check_modules(HAWSER_${name} QUIET IMPORTED_TARGET ${module})
  endif()
  if(NOT TARGET PkgConfig::HAWSER_${name})
    list(APPEND missing ${package})
  endif()
endmacro()

# gRPC's package asks pkg-config a dozen times for RE2. Before version 1.9, pkgconf follows every path
# through RE2's dependencies in Abseil, which takes seconds each time. A shared RE2 needs none of them.
macro(_hawser_find_grpc)
  find_library(HAWSER_SHARED_RE2 libre2.so)
  mark_as_advanced(HAWSER_SHARED_RE2)
  if(HAWSER_SHARED_RE2 AND PKG_CONFIG_VERSION_STRING VERSION_LESS 1.9 AND NOT RE2_FOUND
     AND NOT DEFINED ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH})
    set(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH} 2)
    _hawser_package(gRPC::grpc++ libgrpc++-dev gRPC CONFIG)
    unset(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH})
    # A project that asks for RE2 itself gets the complete answer.
    unset(RE2_FOUND CACHE)
  else()
    _hawser_package(gRPC::grpc++ libgrpc++-dev gRPC CONFIG)
  endif()
endmacro()

function(hawser_find_transport_libraries variable)
  set(missing "")
  find_package(PkgConfig QUIET)
  if(NOT PKG_CONFIG_FOUND)
    list(APPEND missing pkgconf)
  endif()
  _hawser_package(Threads::Threads libc6-dev Threads)
  _hawser_package(absl::strings libabsl-dev absl CONFIG)
  if(NOT TARGET protobuf::libprotobuf)
    find_package(protobuf CONFIG QUIET)  # protobuf 22 and later
  endif()
  _hawser_package(protobuf::libprotobuf libprotobuf-dev Protobuf)
  _hawser_package(OpenSSL::SSL libssl-dev OpenSSL)
  _hawser_module(NGHTTP2 libnghttp2-dev libnghttp2)
  _hawser_module(ZSTD libzstd-dev libzstd)
  if(protobuf_VERSION)
    set(Protobuf_VERSION ${protobuf_VERSION})
  endif()
  set(hawser_version_Abseil "${absl_VERSION}" PARENT_SCOPE)
  set(hawser_version_protobuf "${Protobuf_VERSION}" PARENT_SCOPE)
  set(hawser_version_OpenSSL "${OPENSSL_VERSION}" PARENT_SCOPE)
  set(${variable} "${missing}" PARENT_SCOPE)
endfunction()

function(hawser_find_admin_libraries variable)
  set(missing "")
  find_package(PkgConfig QUIET)
  # The package of gRPC ends the configuration if its plug-ins are not installed.
  find_program(HAWSER_GRPC_PLUGIN grpc_cpp_plugin)
  mark_as_advanced(HAWSER_GRPC_PLUGIN)
  if(TARGET gRPC::grpc++ OR HAWSER_GRPC_PLUGIN)
    _hawser_find_grpc()
  else()
    list(APPEND missing libgrpc++-dev protobuf-compiler-grpc)
  endif()
  set(hawser_version_gRPC "${gRPC_VERSION}" PARENT_SCOPE)
  _hawser_module(GNUTLS libgnutls28-dev gnutls)
  _hawser_module(MICROHTTPD libmicrohttpd-dev libmicrohttpd)
  _hawser_module(PROMETHEUS prometheus-cpp-dev prometheus-cpp-core)
  set(${variable} "${missing}" PARENT_SCOPE)
endfunction()

function(hawser_find_libraft_libraries variable)
  set(missing "")
  find_package(PkgConfig QUIET)
  _hawser_module(RAFT libraft-dev raft)
  _hawser_module(UV libuv1-dev libuv)
  set(${variable} "${missing}" PARENT_SCOPE)
endfunction()

# hawser_describe_missing(VARIABLE SUBJECT PACKAGE...): sets VARIABLE to a text for the user.
function(hawser_describe_missing variable subject)
  list(JOIN ARGN " " packages)
  # CMake does not wrap a line that begins with a space.
  set(${variable} "${subject} needs packages that were not found. On Debian, run:
 apt install ${packages}" PARENT_SCOPE)
endfunction()
