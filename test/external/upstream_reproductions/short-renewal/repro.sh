#!/usr/bin/env bash
# A keep-alive that races with a lease checkpoint returns the full TTL, but
# renews the lease only for the time that it had left at the checkpoint.
#
# Usage: repro.sh ETCD
#
# ETCD is an etcd 3.7 binary with failpoints (make gofail-enable build). The
# script needs curl, jq and the ports 23830 and 23831. It takes 6 minutes, as
# the first checkpoint is due after 5. The only failpoint is a sleep in
# lessor.Renew. Exits with 1 if the bug shows, 0 if not, and 2 on errors.
set -Eeuo pipefail
trap 'exit 2' ERR

etcd=${1:?usage: repro.sh ETCD}
client=http://127.0.0.1:23830
peer=http://127.0.0.1:23831
dir=$(mktemp -d)

GOFAIL_FAILPOINTS='beforeCheckpointInLeaseRenew=sleep(6000)' "$etcd" \
  --feature-gates LeaseCheckpoint=true --data-dir "$dir/data" \
  --listen-client-urls $client --advertise-client-urls $client \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer \
  --initial-cluster default=$peer 2>"$dir/log" &
pid=$!
trap 'kill $pid; wait $pid || true; rm -rf "$dir"' EXIT

call() { curl -fsS "$client/v3/$1" -d "$2"; }
renew() { call lease/keepalive "{\"ID\":$1}" | jq -r '.result.TTL // 0'; }
left() { call lease/timetolive "{\"ID\":$1}" | jq -r '.TTL // 0'; }

curl -fs --retry 30 --retry-delay 1 --retry-connrefused $client/health >/dev/null
call lease/grant '{"ID":1,"TTL":320}' >/dev/null
call lease/grant '{"ID":2,"TTL":320}' >/dev/null
sleep 297

# Lease 1 is renewed from 297 s to 303 s, so the checkpoint falls into the
# renewal. Lease 2, the control, is renewed after the checkpoint.
for id in 1 2; do
  ttl=$(renew $id)
  echo "lease $id: keep-alive returned TTL $ttl, and $(left $id) s are left"
  [[ $ttl == 320 ]] || exit 2
done

sleep 20
raced=$(left 1)
control=$(left 2)
echo "20 s later: lease 1 has $raced s left, lease 2 has $control s (-1: expired)"
if ((raced < 0 && control > 0)); then
  echo "BUG: lease 1 expired less than 30 s after it was renewed for 320 s"
  exit 1
fi
