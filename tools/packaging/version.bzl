"""The installed version."""

# CMakeLists.txt reads this line, too. A release also sets the version in MODULE.bazel,
# adapters/c/hawser.h, adapters/rust/Cargo.toml, both Cargo.lock files and the README.
HAWSER_VERSION = "0.4.0"

# The numbers of the binary interfaces, which the SONAMEs contain. Must be changed when programs
# have to be rebuilt. A new field in a struct of a public C++ header is enough.
HAWSER_SOVERSION = "18"

# Of the libraries with a C interface.
HAWSER_C_SOVERSION = "0.4"
