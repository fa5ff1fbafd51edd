#!/bin/bash
# Runs tools/ci/tidy.py in the source tree. Bazel runs this file through a symbolic link.
set -euo pipefail
exec "$(dirname "$(readlink -f "$0")")/../../tools/ci/tidy.py"
