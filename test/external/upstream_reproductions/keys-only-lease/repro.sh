#!/usr/bin/env bash
# A keys-only range omits the leases of the keys.
# etcd 3.7 answers such a range from its index.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1
call 1 lease/grant '{"ID":7,"TTL":600}' -f >/dev/null
call 1 kv/put '{"key":"YQ==","lease":7}' -f >/dev/null
lease=$(call 1 kv/range '{"key":"YQ==","keys_only":true}' -f | jq -r '.kvs[0].lease')
echo "the lease of the key: $lease"
[[ $lease != 7 ]] || exit 0
bug "the key seems to have no lease"
