#!/bin/bash
# The program hawser-card, which loads the emulated RDMA card into another program.
set -euo pipefail

usage() {
  cat << 'END'
hawser-card: Runs programs over an emulated RDMA card, and cuts or restores its link.
Programs with the same DIRECTORY reach each other. Their nodes need the option
rdma_listen_address=192.0.2.1:0, and either TLS or allow_insecure_network.
The card aborts a program that breaks a rule of RDMA, unless HAWSER_CARD_STRICT is 0.
It is loaded with LD_PRELOAD, and hides real cards from the program, also from
hawserctl doctor. A child that starts after DIRECTORY was removed, or as another user,
prints a warning and runs without the card.

    hawser-card run DIRECTORY PROGRAM [ARGUMENT...]
    hawser-card cut DIRECTORY
    hawser-card restore DIRECTORY
END
}

die() {
  echo "hawser-card: $1" >&2
  exit 1
}

# check_owner DIRECTORY: the card follows links in the directory, and trusts the sockets in it.
check_owner() {
  [[ -O $1 && $(stat -L -c %A -- "$1") != ????????w? ]] ||
    die "$1 belongs to another user, or everybody can write to it; use a directory of your own"
}

# run DIRECTORY PROGRAM [ARGUMENT...]: replaces this process with the program.
run() {
  local library
  library=$(dirname "$(readlink -f "$0")")/../lib/hawser/libhawser_card.so
  [[ -r $library ]] || die "cannot read $library; install Hawser again"
  [[ $library != *[\ :]* ]] || die "cannot preload $library, whose path has a space or a colon"
  [[ -d $1 || ! -e $1 ]] || die "$1 is not a directory; name the directory before the program"
  type -P -- "$2" > /dev/null || die "cannot find the program $2"
  (umask 077; mkdir -p -- "$1")
  HAWSER_CARD=$(readlink -f -- "$1")
  check_owner "$HAWSER_CARD"
  if [[ -s $1/switches ]] && (($(od -An -N4 -tu4 < "$1/switches") != 0)); then
    echo "hawser-card: the emulated link is cut; to restore it, run: hawser-card restore $1" >&2
  fi
  export HAWSER_CARD HAWSER_CARD_STRICT=${HAWSER_CARD_STRICT:-1}
  export LD_PRELOAD=${LD_PRELOAD:+$LD_PRELOAD:}$library
  # GCC's AddressSanitizer otherwise refuses to start after a preloaded library.
  export ASAN_OPTIONS=verify_asan_link_order=0${ASAN_OPTIONS:+:$ASAN_OPTIONS}
  exec -- "${@:2}"
}

# set_cut DIRECTORY BYTES: overwrites the first switch. Programs map the file, so it keeps its size.
set_cut() {
  [[ -f $1/switches ]] || die "no program has used the card in $1; see hawser-card --help"
  check_owner "$1"
  printf %b "$2" 1<> "$1/switches"
}

case ${1:-}:$# in
  -h:1 | --help:1) usage ;;
  --version:1) echo "hawser-card @VERSION@" ;;
  run:[12]) die "run needs a directory and a program; see hawser-card --help" ;;
  run:*) run "${@:2}" ;;
  cut:2) set_cut "$2" '\01\0\0\0' ;;
  restore:2) set_cut "$2" '\0\0\0\0' ;;
  *) usage >&2; exit 1 ;;
esac
