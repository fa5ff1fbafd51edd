# shellcheck shell=bash
# Provides the compiler and the libraries of conda-forge. Source common.sh first.

# use_conda DIRECTORY [PACKAGE...]: installs what the transport needs, and the packages, into
# DIRECTORY unless it has them. Then makes CMake use them instead of those of the system.
use_conda() {
  local prefix=$1 client
  local packages=(cmake gxx libabseil libnghttp2 libprotobuf ninja openssl pkg-config python
                  rdma-core xxhash zlib zstd "${@:2}")
  # The files of an environment contain its path, so it cannot be moved.
  if ! grep -qsFx "$prefix ${packages[*]}" "$prefix/hawser_packages"; then
    client=$(type -P "${MAMBA_EXE:-}" "${CONDA_EXE:-}" micromamba mamba conda | sed -n 1p) || true
    [[ -n $client ]] || die "there is no client for conda-forge" \
      "Install micromamba, mamba or conda, none of which needs root."
    rm -rf "$prefix"
    need_disk "$prefix" 3000 "the packages of conda-forge"
    say "installing packages of conda-forge in $prefix"
    "$client" create --yes --quiet --prefix "$prefix" --override-channels --channel=conda-forge \
      "${packages[@]}" || die "cannot install the packages of conda-forge"
    echo "$prefix ${packages[*]}" > "$prefix/hawser_packages"
  fi
  export PATH=$prefix/bin:$PATH CXX=$prefix/bin/c++ CMAKE_PREFIX_PATH=$prefix
  export PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig
  # On clusters, environment modules add other versions of the libraries to these variables.
  unset PKG_CONFIG_PATH CPATH CPLUS_INCLUDE_PATH LIBRARY_PATH LD_LIBRARY_PATH
}
