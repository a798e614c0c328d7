#!/usr/bin/env bash
# A member that receives a second snapshot before it has opened the first one deletes that, and panics.
# When it saves a snapshot, it deletes the database files of older ones.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
flags=(--snapshot-count 10 --snapshot-catchup-entries 2)
start_cluster 3
crash 3
put 1 50
GOFAIL_FAILPOINTS='applyBeforeOpenSnapshot=1*sleep(60000)' start 3
SECONDS=0

# After a snapshot, the leader keeps its log for 30 s. The stopped follower then misses more appends than
# the leader keeps in flight, so it needs a second snapshot.
sleep 35
signal STOP 3
put 1 600
signal CONT 3
sleep $((SECONDS < 60 ? 70 - SECONDS : 10))
grep -m 1 '"failed to open snapshot backend"' "$dir/log3" | jq -c '{msg, error}' || exit 0
bug "the follower panicked"
