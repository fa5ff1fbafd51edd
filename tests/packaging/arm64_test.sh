#!/bin/bash
# Builds the tests of the transport, the codec and the simulation for arm64, and runs them in QEMU.
#
#     tests/packaging/arm64_test.sh [GTEST_FLAG...]
#
# Unpacks Debian's libraries for arm64 in out/arm64, which needs no root and changes no package of
# this machine. `tools/setup --for packaging` installs the compiler and QEMU. On x86, QEMU keeps the
# host's stricter order of memory accesses, so a missing barrier goes unnoticed.
set -euo pipefail
program=tests/packaging/arm64_test.sh
cd "$(dirname "$(readlink -f "$0")")/../.."
# shellcheck source=tools/lib/common.sh
source tools/lib/common.sh

work=$PWD/out/arm64
sysroot=$work/sysroot
packages=(libabsl-dev libc6-dev libgmock-dev libgtest-dev libibverbs-dev libnghttp2-dev
          libprotobuf-dev librdmacm-dev libssl-dev libxxhash-dev libzstd-dev)
left_out=(
  # QEMU ignores RLIMIT_AS.
  '*ShortageTest*' '*PeerMemoryTest.*WithoutMemory*'
  # QEMU returns only the first bytes of TCP_INFO.
  '*TcpSocketCarriesEntriesAndShowsItsPath*'
  # QEMU 7.2 aborts if a process with threads forks, and the child starts a thread.
  'LogTest.ChildProcessWrites*' 'LogTest.ProcessSurvivesIfReader*'
  # Emulation is slow, so the random tests, the simulation and the search run only a few seeds.
  '*Seeds/*/'{3,4,5,6,7,8,9,'??*'} '*SimulationTest.'{FixedSeeds,SeedsOfProgram}'*'
  'SearchTest.'{EachEventAfterEachTurn,FixedCombinations}'*'
)

# Runs apt-get with the sources of this machine, for an empty arm64 system.
apt_for_arm64() {
  apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Debug::NoLocking=true \
    -o Dir::State="$work/apt" -o Dir::State::status=/dev/null -o Dir::Cache="$work/apt" "$@"
}

make_sysroot() {
  local package link
  rm -rf "$work"
  mkdir -p "$work"/apt/{lists,archives}/partial "$sysroot/usr/lib"
  ln -s usr/lib "$sysroot/lib"
  apt_for_arm64 update
  apt_for_arm64 install --download-only --no-install-recommends "${packages[@]}"
  for package in "$work"/apt/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$sysroot"
  done
  find "$sysroot" -lname '/*' | while read -r link; do
    ln -sfn "$sysroot$(readlink "$link")" "$link"
  done
  rm -rf "$work/apt"
}

# run_program PROGRAM [GTEST_FLAG...]: prints the log of a program that fails. ctest would start
# QEMU for each case, which takes longer than the cases themselves.
run_program() {
  rm -rf "$1.tmp" && mkdir "$1.tmp"
  if TEST_TMPDIR=$1.tmp timeout 1500 qemu-aarch64 "$@" > "$1.log" 2>&1; then
    echo "${1##*/}: $(grep -aF '[  PASSED  ]' "$1.log")"
  else
    cat "$1.log"
    echo "${1##*/}: FAILED"
    return 1
  fi
}

need_disk "$work" 2000 "the build"
# The library of protobuf must have the version of this machine's protoc.
contents="$sysroot ${packages[*]} $(/usr/bin/protoc --version)"
if ! grep -qsFx "$contents" "$work/contents"; then
  make_sysroot
  echo "$contents" > "$work/contents"
fi

# Bazel's variables would make all programs write to the same files.
unset "${!TEST_@}" "${!XML_@}" PKG_CONFIG_PATH
export PKG_CONFIG_SYSROOT_DIR=$sysroot
export PKG_CONFIG_LIBDIR=$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig
cmake -S . -B "$work/build" -G Ninja -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 \
  -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ -DCMAKE_CXX_FLAGS=-O1 -DCMAKE_SYSROOT="$sysroot" \
  -DCMAKE_FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY,PACKAGE}=ONLY \
  -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER -DProtobuf_PROTOC_EXECUTABLE=/usr/bin/protoc \
  -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-aarch64;-cpu;neoverse-n1;-L;$sysroot" \
  -DHAWSER_{TESTS,RDMA}=ON -DHAWSER_{ADMIN,LIBRAFT,INSTALL}=OFF
cmake --build "$work/build" --parallel "$(nproc)"

GTEST_FILTER=-$(IFS=: && echo "${left_out[*]}")
export GTEST_FILTER QEMU_CPU=neoverse-n1 QEMU_LD_PREFIX=$sysroot
export -f run_program
printf '%s\0' "$work"/build/tests/*_test |
  xargs -0 -P "$(nproc)" -I{} bash -c 'run_program "$@"' - {} "$@"
