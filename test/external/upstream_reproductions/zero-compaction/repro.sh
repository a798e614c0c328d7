#!/usr/bin/env bash
# After a compaction to revision 0, HashKV returns the hash of that moment as the current one.
# A restarted member forgets it, so the periodic corruption check raises CORRUPT although the data is equal.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1
hash() { call 1 maintenance/hashkv | jq -e .hash; }

put 1 1
call 1 kv/compaction '{"revision":0,"physical":true}' >/dev/null
sleep 1
before=$(hash)
put 1 1
after=$(hash)
echo "hash before a put: $before, after it: $after"
[[ $before == "$after" ]] || exit 0
bug "the hash does not change with the data"
