#!/bin/bash
# Compiles codec/crc32c.cc for arm64, and checks its results in an emulator. Bazel runs this file
# through a symbolic link to the tree.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/../.."

for package in g++-aarch64-linux-gnu:aarch64-linux-gnu-g++ qemu-user:qemu-aarch64; do
  command -v "${package#*:}" > /dev/null ||
    { echo "not installed: ${package%:*} (tools/setup --tests)"; exit 1; }
done

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cat > "$scratch/main.cc" << 'END'
#include <cstdio>

#include "codec/crc32c.h"

int main() {
  char bytes[200];
  for (int length = 0; length < 200; ++length) {
    const absl::string_view known(bytes, length);
    if (hawser::Crc32cExtend(0, known) != hawser::Crc32cExtendPortable(0, known)) return 1;
    bytes[length] = static_cast<char>(length * 37);
  }
  std::printf("%08x\n", hawser::Crc32cExtend(0, "123456789"));
}
END
# Abseil's headers are the same for all processors. They must not hide the headers of arm64.
aarch64-linux-gnu-g++ -std=c++17 -O2 -Wall -Wextra -Werror -static -I. -idirafter /usr/include \
  -o "$scratch/main" codec/crc32c.cc "$scratch/main.cc"
aarch64-linux-gnu-objdump -d "$scratch/main" | grep 'crc32cx' > /dev/null ||
  { echo "the program does not use the processor's instruction"; exit 1; }
result=$(qemu-aarch64 "$scratch/main")
[[ $result == e3069283 ]] || { echo "wrong checksum: $result"; exit 1; }
