"""The installed version."""

# Programs that were written for an earlier version can be built with this version. CMakeLists.txt
# reads this line, too. The version must stay 0.3.x, so that Cargo accepts it for projects that ask
# for "0.3". A release also sets it in MODULE.bazel, adapters/c/hawser.h, adapters/rust/Cargo.toml,
# both Cargo.lock files and the README.
HAWSER_VERSION = "0.3.5"

# The numbers of the binary interfaces, which the SONAMEs contain. Must be changed when programs
# have to be rebuilt. A new field in a struct of a public C++ header is enough.
HAWSER_SOVERSION = "16"

# Of the libraries with a C interface.
HAWSER_C_SOVERSION = "0.1"
