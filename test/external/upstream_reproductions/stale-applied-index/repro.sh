#!/usr/bin/env bash
# A snapshot does not advance a member's applied index. If it was more than 5,000
# entries behind, it refuses every write until another member accepts one.
#
# Usage: repro.sh ETCD
#
# ETCD is an unmodified etcd binary of 3.6 or later. The script needs curl and the
# ports 23851 to 23863. Exits with 1 if the bug shows, 0 if not, and 2 on errors.
set -Eeuo pipefail
trap 'exit 2' ERR

etcd=${1:?usage: repro.sh ETCD}
dir=$(mktemp -d)
trap 'exec 2>/dev/null; kill -9 $(jobs -p) || true; wait; rm -rf "$dir"' EXIT

start() {
  "$etcd" --name "n$1" --data-dir "$dir/$1" --snapshot-count 10 --snapshot-catchup-entries 2 \
    --listen-client-urls "http://127.0.0.1:2385$1" --advertise-client-urls "http://127.0.0.1:2385$1" \
    --listen-peer-urls "http://127.0.0.1:2386$1" --initial-advertise-peer-urls "http://127.0.0.1:2386$1" \
    --initial-cluster n1=http://127.0.0.1:23861,n2=http://127.0.0.1:23862,n3=http://127.0.0.1:23863 \
    2>"$dir/log$1" &
}
await() { curl -fs --retry 20 --retry-delay 1 --retry-all-errors "127.0.0.1:2385$1/health" >/dev/null; }

start 1
start 2
await 1
start 3
follower=$!
await 3

# The leader closes its streams to the stopped follower, which then needs a snapshot.
kill -STOP $follower
sleep 12
curl -fsS --parallel "127.0.0.1:23851/v3/kv/put?[1-5500]" -d '{"key":"YQ=="}' >/dev/null 2>&1
kill -CONT $follower
sleep 10

put() { curl -sS "127.0.0.1:2385$1/v3/kv/put" -d '{"key":"YQ=="}'; }
curl -fsS 127.0.0.1:23853/v3/maintenance/status -d '{}' | grep -o '"raft\w*Index":"[0-9]*"'
put 3 | grep 'too many requests' || exit 0
put 1 >/dev/null
sleep 1
put 3 | grep -q '"revision"'
echo "BUG: the follower had caught up, but accepted no write until another member did"
exit 1
