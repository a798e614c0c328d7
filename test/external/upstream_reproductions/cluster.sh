# Helpers that start a disposable etcd cluster on loopback. Each repro.sh sources this file.
#
# Usage: NAME/repro.sh ETCD
#
# ETCD is a binary of etcd 3.6 or later. The scripts need curl and jq, and use 30 ports from PORT
# (default 23800). They exit with 1 if the bug shows, 0 if it does not, and 2 on errors.
set -Eeuo pipefail
trap 'exit 2' ERR

etcd=${1:-}
[[ -x $etcd ]] || { echo "usage: $0 ETCD, the path of an etcd binary" >&2; exit 2; }
port=${PORT:-23800}
dir=$(mktemp -d)
trap 'exec 2>/dev/null; kill -9 $(jobs -p) || true; wait; rm -rf "$dir"' EXIT

# The number of initial members, and further flags for all of them.
size=1
flags=()
pids=()

client() { echo "http://127.0.0.1:$((port + $1))"; }
peer() { echo "http://127.0.0.1:$((port + 10 + $1))"; }

# start N [FLAG...] starts a member. Its log is $dir/logN.
start() {
  local n=$1 each cluster=()
  for each in $(seq $size); do cluster+=("n$each=$(peer "$each")"); done
  GOFAIL_HTTP=127.0.0.1:$((port + 20 + n)) "$etcd" --name "n$n" --data-dir "$dir/$n" \
    --listen-client-urls "$(client "$n")" --advertise-client-urls "$(client "$n")" \
    --listen-peer-urls "$(peer "$n")" --initial-advertise-peer-urls "$(peer "$n")" \
    --initial-cluster "$(IFS=,; echo "${cluster[*]}")" "${flags[@]}" "${@:2}" >>"$dir/log$n" 2>&1 &
  pids[n]=$!
}

# await N waits until a member is healthy.
await() { curl -fs --retry 60 --retry-delay 1 --retry-all-errors "$(client "$1")/health" >/dev/null; }

# start_cluster SIZE starts that many members, and makes member 1 the leader.
start_cluster() {
  local n
  size=$1
  for n in $(seq "$size"); do start "$n"; done
  for n in $(seq "$size"); do await "$n"; done
  for n in $(seq 2 "$size"); do
    call "$n" maintenance/transfer-leadership "{\"targetID\":\"$(id_of 1)\"}" >/dev/null
  done
  [[ $(call 1 maintenance/status | jq -r .leader) == "$(id_of 1)" ]]
}

# signal SIGNAL N... sends a signal to members.
signal() {
  local n
  for n in "${@:2}"; do kill "-$1" "${pids[n]}"; done
}

# crash N kills a member, if it still runs.
crash() { { kill -9 "${pids[$1]}"; wait "${pids[$1]}"; } 2>/dev/null || true; }

# call N PATH [BODY [CURL_FLAG...]] prints the response of a member's JSON gateway.
call() { curl -sS -m 60 "$(client "$1")/v3/$2" -d "${3:-"{}"}" "${@:4}"; }
id_of() { call "$1" maintenance/status | jq -r .header.member_id; }

# put N COUNT writes the key "a" that many times.
put() { curl -fsS "$(client "$1")/v3/kv/put?[1-$2]" -d '{"key":"YQ=="}' >/dev/null; }

# put_megabytes N COUNT writes that many values of 1 MB.
put_megabytes() {
  echo "{\"key\":\"YQ==\",\"value\":\"$(head -c 1000000 /dev/zero | base64 | tr -d '\n')\"}" >"$dir/put"
  curl -fsS "$(client "$1")/v3/kv/put?[1-$2]" -d @"$dir/put" >/dev/null
}

# failpoint N NAME ACTION arms a failpoint of a running member.
failpoint() { curl -fsS -X PUT "127.0.0.1:$((port + 20 + $1))/$2" -d "$3"; }

needs_failpoints() {
  grep -q GOFAIL_HTTP "$etcd" && return
  echo "$etcd has no failpoints: build it with \"make gofail-enable build\"" >&2
  exit 2
}

# run_client ARG... builds and runs the Go program beside the script, and exits with its status.
run_client() {
  go build -C "$(dirname "$0")" -o "$dir/client" .
  "$dir/client" "$@" || exit
}

bug() {
  echo "BUG: $*"
  exit 1
}
