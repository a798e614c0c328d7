#!/usr/bin/env bash
# A member does not start if an obsolete WAL segment is missing while an older
# one exists. A power loss can leave that state, because a purge removes several
# segments without syncing their directory.
#
# Usage: repro.sh ETCD
#
# ETCD is an unmodified etcd binary. The script needs curl, 600 MB of disk and
# the ports 23840 and 23841. It makes the gap itself, instead of cutting the
# power. Exits with 1 if the bug shows, 0 if not, and 2 on errors.
set -Eeuo pipefail
trap 'exit 2' ERR

etcd=${1:?usage: repro.sh ETCD}
client=http://127.0.0.1:23840
peer=http://127.0.0.1:23841
dir=$(mktemp -d)
trap 'kill $pid 2>/dev/null || true; wait; rm -rf "$dir"' EXIT

start() {
  "$etcd" --data-dir "$dir/data" --snapshot-count 10 \
    --listen-client-urls $client --advertise-client-urls $client \
    --listen-peer-urls $peer --initial-advertise-peer-urls $peer \
    --initial-cluster default=$peer 2>"$dir/log" &
  pid=$!
  curl -fs --retry 10 --retry-delay 1 --retry-connrefused $client/health >/dev/null
}

start
echo "{\"key\":\"aw==\",\"value\":\"$(head -c 1000000 /dev/zero | base64 | tr -d '\n')\"}" >"$dir/put"
for _ in $(seq 160); do curl -fsS $client/v3/kv/put -d @"$dir/put" >/dev/null; done
kill $pid
wait $pid || true

segments=("$dir"/data/member/wal/*.wal)
rm "${segments[1]}"
if start; then exit 0; fi
grep -o '"error":"[^"]*"' "$dir/log" | tail -1

rm "${segments[0]}"
start
echo "BUG: the member starts only once the older segment is removed too"
exit 1
