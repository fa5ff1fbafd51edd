#!/bin/bash
# Starts three members of an etcd that was built with Hawser (docs/etcd.md) on this machine, and
# shows their state. Their data and logs are in the current directory. Ctrl-C stops them.
#
#     etcd_cluster.sh [ETCD]       (default: ./etcd)
set -eu

cluster=m1=http://127.0.0.1:21380,m2=http://127.0.0.1:22380,m3=http://127.0.0.1:23380
members=()
trap 'kill "${members[@]}"' EXIT

for i in 1 2 3; do
  client=http://127.0.0.1:2${i}379
  peer=http://127.0.0.1:2${i}380
  HAWSER_OPTIONS="fast_election=on admin_address=127.0.0.1:71${i}1" "${1:-./etcd}" --pre-vote \
    --name "m$i" --initial-cluster "$cluster" \
    --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" > "m$i.log" 2>&1 &
  members+=($!)
done

sleep 10
hawserctl --address=127.0.0.1:7111 cluster
wait
