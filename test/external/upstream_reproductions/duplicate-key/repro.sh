#!/usr/bin/env bash
# A txn may put and delete one key if the delete has no end, or if both are in nested txns.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1
write='{"request_put":{"key":"Yg=="}}'
delete='{"request_delete_range":{"key":"Yg=="}}'
open_delete='{"request_delete_range":{"key":"YQ==","range_end":"AA=="}}'
nested() { echo "{\"request_txn\":{\"success\":[$1]}}"; }
result() { call 1 kv/txn "{\"success\":[$1,$2]}" | jq -r '.message // "accepted"'; }

echo "plain (the control): $(result "$write" "$delete")"
open=$(result "$write" "$open_delete")
inner=$(result "$(nested "$write")" "$(nested "$delete")")
echo "open-ended: $open; nested: $inner"
[[ $open == accepted || $inner == accepted ]] || exit 0
bug "a txn wrote one key twice"
