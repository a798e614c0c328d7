#!/usr/bin/env bash
# A follower that installs a snapshot cancels an idle watch as compacted, although
# it has already reported progress beyond the compacted revision to that watch.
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
    --watch-progress-notify-interval 1s \
    --listen-client-urls "http://127.0.0.1:2385$1" --advertise-client-urls "http://127.0.0.1:2385$1" \
    --listen-peer-urls "http://127.0.0.1:2386$1" --initial-advertise-peer-urls "http://127.0.0.1:2386$1" \
    --initial-cluster n1=http://127.0.0.1:23861,n2=http://127.0.0.1:23862,n3=http://127.0.0.1:23863 \
    2>"$dir/log$1" &
}
await() { curl -fs --retry 20 --retry-delay 1 --retry-all-errors "127.0.0.1:2385$1/health" >/dev/null; }
put() { for _ in $(seq "$1"); do curl -fsS 127.0.0.1:23851/v3/kv/put -d '{"key":"YQ=="}' >/dev/null; done; }

start 1
start 2
await 1
start 3
follower=$!
await 3

curl -sN 127.0.0.1:23853/v3/watch -d '{"create_request":{"key":"Yg==","progress_notify":true}}' >"$dir/watch" &
sleep 1
put 20
curl -fsS 127.0.0.1:23851/v3/kv/compaction -d '{"revision":10}' >/dev/null
sleep 3

# The leader closes its streams to the stopped follower, which then needs a snapshot.
kill -STOP $follower
sleep 12
put 50
kill -CONT $follower
sleep 5

grep -o '"revision":"[0-9]*"\|"compact_revision":"[0-9]*"' "$dir/watch" | uniq
grep -q '"compact_revision"' "$dir/watch" || exit 0
echo "BUG: the watch was cancelled, although it needed nothing below revision 22"
exit 1
