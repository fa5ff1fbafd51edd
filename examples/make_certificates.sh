#!/bin/sh
# Creates the files of replicated_log.cc in the current directory: a CA, certificates for three
# nodes and an operator, the token that permits changes, and the flags for hawserctl.
set -eu
[ ! -e ca.key ] || { echo "ca.key exists already; use another directory" >&2; exit 1; }
umask 077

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

certificate ca
for id in 1 2 3; do issue "node$id" "URI:hawser://log/$id,IP:127.0.0.$id"; done
issue operator DNS:operator
openssl rand -hex 32 > admin.token
cat > hawserctl.conf << END
--tls_ca_file=ca.crt
--tls_certificate_file=operator.crt
--tls_key_file=operator.key
--tls_server_name=hawser://log/*
END
