#!/usr/bin/env bash
# A leader waits without a timeout for the response to a snapshot. If the follower
# loses power meanwhile, it gets no entries after its restart until TCP gives up.
#
# Usage: repro.sh ETCD
#
# ETCD is an unmodified etcd binary of 3.6 or later. The script needs Linux, curl,
# ip and unshare: it drops packets, in a network namespace of its own. Exits with 1
# if the bug shows, 0 if not, and 2 on errors.
set -Eeuo pipefail
trap 'exit 2' ERR

etcd=${1:?usage: repro.sh ETCD}
[[ ${2:-} == --in-namespace ]] || exec unshare -rn bash "$0" "$etcd" --in-namespace
dir=$(mktemp -d)
trap 'exec 2>/dev/null; kill -9 $(jobs -p) || true; wait; rm -rf "$dir"' EXIT
ip link set lo up
# The rule for local addresses comes first by default, so no other one would apply.
ip rule add pref 100 lookup local
ip rule del pref 0

start() {
  "$etcd" --name "n$1" --data-dir "$dir/$1" --snapshot-count 10 --snapshot-catchup-entries 2 \
    --listen-client-urls "http://127.0.0.1:2385$1" --advertise-client-urls "http://127.0.0.1:2385$1" \
    --listen-peer-urls "http://127.0.0.1:2386$1" --initial-advertise-peer-urls "http://127.0.0.1:2386$1" \
    --initial-cluster n1=http://127.0.0.1:23861,n2=http://127.0.0.1:23862,n3=http://127.0.0.1:23863 \
    2>>"$dir/log$1" &
}
await() { curl -fs --retry 60 --retry-delay 1 --retry-all-errors "127.0.0.1:2385$1/health" >/dev/null; }

start 1
others=$!
start 2
others="$others $!"
await 1
start 3
follower=$!
await 3
{ kill -9 $follower && wait $follower; } 2>/dev/null || true
curl -fsS "127.0.0.1:23851/v3/kv/put?[1-100]" -d '{"key":"YQ=="}' >/dev/null

# The follower and the others take turns, so that it is stopped when the snapshot
# arrives. Its kernel still acknowledges the bytes.
kill -STOP $others
start 3
follower=$!
until grep -q 'sending database snapshot' "$dir/log1" "$dir/log2"; do
  kill -STOP $others
  kill -CONT $follower
  sleep 0.1
  kill -STOP $follower
  kill -CONT $others
  sleep 0.1
done
sleep 1

# A power loss ends the process without a word to the peers.
ip rule add pref 1 sport 23863 blackhole
{ kill -9 $follower && wait $follower; } 2>/dev/null || true
sleep 1
ip rule del pref 1
start 3
SECONDS=0
await 3
echo "the follower was healthy $SECONDS s after its restart"
grep -h 'failed to send database snapshot' "$dir/log1" "$dir/log2" | grep -o '"error":"[^"]*"' || true
((SECONDS < 15)) && exit 0
echo "BUG: it was up all that time, but the leader still waited for its old process"
exit 1
