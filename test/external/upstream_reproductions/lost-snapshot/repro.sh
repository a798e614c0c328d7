#!/usr/bin/env bash
# A leader waits without a timeout for the response to a snapshot. If the follower loses power meanwhile,
# it gets no entries after its restart until TCP gives up. The script needs Linux, ip and unshare: it drops
# packets, in a network namespace of its own.
[[ ${2:-} == --in-namespace ]] || exec unshare -rn bash "$0" "${1:-}" --in-namespace
source "$(dirname "$0")/../cluster.sh"

ip link set lo up
# The rule for local addresses comes first by default, so no other one would apply.
ip rule add pref 100 lookup local
ip rule del pref 0

flags=(--snapshot-count 10 --snapshot-catchup-entries 2)
start_cluster 3
crash 3
put 1 100

# The follower and the others take turns, so that it is stopped when the snapshot arrives. Its kernel
# still acknowledges the bytes.
signal STOP 1 2
start 3
until grep -q 'sending database snapshot' "$dir/log1" "$dir/log2"; do
  signal STOP 1 2
  signal CONT 3
  sleep 0.1
  signal STOP 3
  signal CONT 1 2
  sleep 0.1
done
sleep 1

# A power loss ends the process without a word to the peers.
ip rule add pref 1 sport $((port + 13)) blackhole
crash 3
sleep 1
ip rule del pref 1
start 3
SECONDS=0
await 3
echo "the follower was healthy $SECONDS s after its restart"
((SECONDS >= 15)) || exit 0
bug "it was up all that time, but the leader still waited for its old process"
