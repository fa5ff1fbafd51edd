#!/bin/sh
# Creates the files of replicated_log.cc in the current directory: a CA, certificates for three
# nodes and an operator, the token that permits changes, and the flags for hawserctl.
# Afterwards, `make_certificates.sh ID...` adds certificates for further nodes.
set -eu
umask 077

fail() {
  echo "$1" >&2
  exit 1
}

# certificate NAME ARGUMENT...: creates NAME.key and NAME.crt.
certificate() {
  name=$1
  shift
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 \
    -subj "/CN=$name" -keyout "$name.key" -out "$name.crt" "$@"
}

# issue NAME ALTERNATIVE_NAMES: creates a certificate that the CA signs.
issue() {
  certificate "$1" -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=$2"
}

# issue_nodes ID...: creates the certificate of each node.
issue_nodes() {
  for id in "$@"; do
    case $id in '' | 0* | *[!0-9]*) fail "$id is not the id of a node" ;; esac
    [ ! -e "node$id.key" ] || fail "node$id.key exists already"
    names=URI:hawser://log/$id
    if [ ${#id} -le 3 ] && [ "$id" -le 254 ]; then names=$names,IP:127.0.0.$id; fi
    issue "node$id" "$names"
  done
}

if [ $# -gt 0 ]; then
  [ -e ca.key ] || fail "there is no ca.key; run this script without arguments first"
  issue_nodes "$@"
  exit
fi
[ ! -e ca.key ] || fail "ca.key exists already; name further nodes, or use another directory"
certificate ca
issue_nodes 1 2 3
issue operator DNS:operator
openssl rand -hex 32 > admin.token
cat > hawserctl.conf << END
--tls_ca_file=ca.crt
--tls_certificate_file=operator.crt
--tls_key_file=operator.key
--tls_server_name=hawser://log/*
END
