#!/usr/bin/env bash
# The leader of two members removes itself and exits. If the other has missed the commit, it waits for a
# second vote for ever.
# detcd's own etcd does the same.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
flags=(--election-timeout 3000 --strict-reconfig-check=false)
start_cluster 2
syncs() { curl -fsS "$(client 2)/metrics" | grep '^etcd_disk_wal_fsync_duration_seconds_count'; }

# The leader's slow disk leaves time to kill the follower between its acknowledgement and the commit.
sleep 1
before=$(syncs)
id=$(id_of 1)
failpoint 1 raftBeforeSave 'sleep(1000)'
call 1 cluster/member/remove "{\"ID\":\"$id\"}" >/dev/null 2>&1 &
while [[ $(syncs) == "$before" ]]; do sleep 0.05; done
sleep 0.2
crash 2
sleep 10
grep -q 'permanently removed' "$dir/log1"

: >"$dir/log2"
start 2
sleep 20
signal 0 2
grep -q 'became leader' "$dir/log2" && exit 0
bug "the remaining member has run for 20 s without becoming the leader"
