# shellcheck shell=bash
# Functions for the scripts in tools/. A script must set `program` before it sources this file.

# Prints a line of progress.
say() { printf '== %s\n' "$*"; }

# die ERROR [HINT...]: prints the error and the hints, and exits with status 1.
die() {
  printf '%s: error: %s\n' "${program:?}" "$1" >&2
  shift
  [[ $# -eq 0 ]] || printf '  %s\n' "$@" >&2
  exit 1
}

# Prints $1, or its nearest parent directory that exists.
existing_parent() {
  local dir=$1
  while [[ ! -d $dir ]]; do dir=$(dirname "$dir"); done
  printf '%s\n' "$dir"
}

# need_disk DIRECTORY MEGABYTES PURPOSE: exits with an error if the directory has less free space.
need_disk() {
  local dir free_mb
  dir=$(existing_parent "$1")
  free_mb=$(df -Pm "$dir" | awk 'NR == 2 { print $4 }')
  [[ $free_mb -ge $2 ]] || die "too little disk for $3" \
    "needed in $1: $2 MB; free: $free_mb MB" "Free some space and run the command again."
}

# build_optimized TARGET...: builds the targets with optimization, and sets `directory` to Bazel's
# directory of optimized programs. Exits with an error if the build fails.
build_optimized() {
  need_disk "${HOME:-/root}/.cache" 2000 "the build"
  bazel build --config=opt --color=no --curses=no --show_progress_rate_limit=10 "$@" ||
    die "cannot build $*" "The compiler's messages are above."
  directory=$(bazel info --config=opt bazel-bin 2> /dev/null)
  # A debug build must not be measured.
  [[ $directory == *-optopt/bin ]] ||
    die "$directory is not the directory of the optimized build"
}

# Formats a number of seconds as 7s or 3m07s.
duration() {
  if [[ $1 -lt 60 ]]; then printf '%ds' "$1"; else printf '%dm%02ds' $(($1 / 60)) $(($1 % 60)); fi
}
