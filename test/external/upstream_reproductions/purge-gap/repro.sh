#!/usr/bin/env bash
# A member does not start if an obsolete WAL segment is missing while an older one exists. The script makes
# the gap itself, so it does not show that a power loss can. It needs 600 MB of disk.
source "$(dirname "$0")/../cluster.sh"

flags=(--snapshot-count 10)
start_cluster 1
put_megabytes 1 160
crash 1

segments=("$dir"/1/member/wal/*.wal)
rm "${segments[1]}"
start 1
sleep 10
grep -o -m 1 '"error":"[^"]*crc mismatch[^"]*"' "$dir/log1" || exit 0

rm "${segments[0]}"
start 1
await 1
bug "the member starts only once the older segment is removed too"
