# Finds the libraries that Hawser needs, unless the project has them already. CMakeLists.txt includes
# this file, and so does the package that it installs.

if(NOT TARGET absl::strings)
  find_package(absl CONFIG REQUIRED)
endif()
if(NOT TARGET protobuf::libprotobuf)
  find_package(protobuf CONFIG QUIET)  # protobuf 22 and later
  if(NOT protobuf_FOUND)
    find_package(Protobuf REQUIRED)
  endif()
endif()
if(NOT TARGET OpenSSL::SSL)
  find_package(OpenSSL REQUIRED)
endif()
find_package(PkgConfig REQUIRED)
if(NOT TARGET PkgConfig::NGHTTP2)
  pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET GLOBAL libnghttp2)
endif()
if(NOT TARGET PkgConfig::ZSTD)
  pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET GLOBAL libzstd)
endif()
find_package(Threads REQUIRED)
