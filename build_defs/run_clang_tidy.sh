#!/bin/bash
# Runs clang-tidy on one translation unit, as an action of clang_tidy.bzl:
#
#     run_clang_tidy.sh STAMP CONFIG PLUGIN SOURCE COMPILER_FLAGS...
#
# Creates STAMP if there are no findings. Otherwise prints the findings and fails.
set -euo pipefail

stamp=$1 config=$2 plugin=$3 source=$4
shift 4

# Replaces each place in a joined file (joined.bzl) by that in the original file. clang-tidy ignores
# the line directives.
with_original_places() {
  awk -F : -v OFS=: -v source="$source" '
    NR == FNR { if (/^#line 1 "/) { split($0, words, "\""); start = FNR }
                file[FNR] = words[2]; line[FNR] = FNR - start; next }
    $1 == source && file[$2] { $1 = file[$2]; $2 = line[$2] }
    { print }' "$source" -
}

if ! findings=$(clang-tidy --quiet --config-file="$config" --load="./$plugin" "$source" \
                  -- "$@" 2>&1); then
  # Remove the "warnings generated" lines, which count suppressed warnings of system headers.
  grep -vE '^([0-9]+ warnings? generated|Suppressed [0-9]+ warnings|Use -header-filter)' \
    <<< "$findings" | sed -e "s#$PWD/##" -e 's#^\./##' | with_original_places >&2
  exit 1
fi
touch "$stamp"
