#!/usr/bin/env bash
# A snapshot does not advance a member's applied index. If it was more than 5,000 entries behind, it
# refuses every write until another member accepts one.
source "$(dirname "$0")/../cluster.sh"

flags=(--snapshot-count 1000 --snapshot-catchup-entries 2)
start_cluster 3

# The stopped follower gets the first 512 appends from its socket, and the rest by a snapshot.
signal STOP 3
sleep 12
curl -fsS --parallel "$(client 1)/v3/kv/put?[1-6500]" -d '{"key":"YQ=="}' >/dev/null 2>&1
signal CONT 3
sleep 10

call 3 maintenance/status | jq -c '{raftIndex, raftAppliedIndex}'
call 3 kv/put '{"key":"YQ=="}' | grep 'too many requests' || exit 0
put 1 1
sleep 1
put 3 1
bug "the follower had caught up, but accepted no write until another member did"
