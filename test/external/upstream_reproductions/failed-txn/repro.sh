#!/usr/bin/env bash
# A txn whose range fails is rejected by the member that serves it, but applied by the others.
# Only the member that serves a txn evaluates its ranges, so the members' data diverges for good.
source "$(dirname "$0")/../cluster.sh"

start_cluster 3
put 1 2
call 1 kv/compaction '{"revision":3}' >/dev/null
call 1 kv/txn '{"success":[{"request_put":{"key":"Yg=="}},{"request_range":{"key":"YQ==","revision":2}}]}' |
  jq -e .message

counts=$(for n in 1 2 3; do call $n kv/range '{"key":"Yg=="}' | jq -r '.count // 0'; done | xargs)
echo "copies of the key on the three members: $counts"
[[ $counts != "0 0 0" ]] || exit 0
bug "the members have diverged"
