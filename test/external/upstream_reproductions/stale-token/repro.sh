#!/usr/bin/env bash
# A follower that skips a change of password by installing a snapshot still
# accepts the user's old token.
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

call() { curl -sS "127.0.0.1:2385$1/v3/$2" -d "$3" ${4:+-H "Authorization: $4"}; }
sign_in() { call 1 auth/authenticate "{\"name\":\"$1\",\"password\":\"old\"}" | grep -oP '"token":"\K[^"]+'; }
put() { call "$1" kv/put '{"key":"YQ=="}' "$2"; }

call 1 auth/role/add '{"name":"root"}' >/dev/null
for name in root user; do
  call 1 auth/user/add "{\"name\":\"$name\",\"password\":\"old\"}" >/dev/null
  call 1 auth/user/grant "{\"user\":\"$name\",\"role\":\"root\"}" >/dev/null
done
call 1 auth/enable '{}' >/dev/null
root=$(sign_in root)
user=$(sign_in user)
sleep 1

# The leader closes its streams to the stopped follower, which then needs a snapshot.
kill -STOP $follower
sleep 12
for _ in $(seq 20); do put 1 "$root" >/dev/null; done
call 1 auth/user/changepw '{"name":"user","password":"new"}' "$root" >/dev/null
for _ in $(seq 50); do put 1 "$root" >/dev/null; done
kill -CONT $follower
sleep 8

put 1 "$user" | grep 'invalid auth token'
put 3 "$user" | grep '"revision"' || exit 0
echo "BUG: the follower accepted a write with a token from before the change of password"
exit 1
