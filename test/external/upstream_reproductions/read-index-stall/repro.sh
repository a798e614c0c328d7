#!/usr/bin/env bash
# A member repeats a ReadIndex request every 500 ms, but takes only the first response. The later ones fill
# a channel that nothing reads, and the Raft loop then waits 1 s for each that it cannot hand over.
# This is what remains of etcd#6891.
source "$(dirname "$0")/../cluster.sh"

flags=(--election-timeout 10000)
start_cluster 3

# Responses that arrive together count as one, so not every round stalls.
for round in $(seq 20); do
  signal STOP 1
  call 2 kv/range '{"key":"YQ=="}' >/dev/null &
  sleep 4
  signal CONT 1
  wait $!
  # The read has succeeded, so the leader is back.
  seconds=$(call 2 kv/put '{"key":"YQ=="}' -o /dev/null -w '%{time_total}')
  echo "round $round: the next put took $seconds s"
  if grep -q 'timed out sending read state' "$dir/log2" && [[ $(jq -n "$seconds > 0.9") == true ]]; then
    bug "the follower's Raft loop was blocked: it logged \"timed out sending read state\""
  fi
done
