#!/usr/bin/env bash
# A crash between writing a snapshot's file and recording it in the WAL leaves an orphaned file. The purge
# counts orphans, so it removes the last usable snapshot. After one more crash, the member cannot start.
# v3.7.5 starts from the WAL's record, and is not affected. etcd#19601 has the same symptom.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
flags=(--snapshot-count 10 --max-snapshots 1 --max-wals 1)
start_cluster 1
# Fill the first WAL segment, so that it can be purged.
put_megabytes 1 70
put 1 30
crash 1
start 1
await 1

# The name of the failpoint is misspelt in etcd.
failpoint 1 raftBeforeWALSaveSnaphot panic
put 1 30 2>/dev/null || true
crash 1
echo "after the first crash:" $(ls "$dir/1/member/snap")

GOFAIL_FAILPOINTS='raftBeforeWALSaveSnaphot=sleep(60000)' start 1
sleep 5
crash 1
echo "after the second crash:" $(ls "$dir/1/member/snap")

start 1
sleep 5
grep 'failed to open WAL' "$dir/log1" | jq -c '{msg, error}' || exit 0
bug "the member cannot start, although its disk has lost nothing"
