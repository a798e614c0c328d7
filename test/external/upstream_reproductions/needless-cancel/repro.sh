#!/usr/bin/env bash
# A follower that installs a snapshot cancels an idle watch as compacted, although it has already reported
# progress beyond the compacted revision to that watch.
# This limitation is what remains of etcd#15271.
source "$(dirname "$0")/../cluster.sh"

flags=(--snapshot-count 50 --snapshot-catchup-entries 2 --watch-progress-notify-interval 1s)
start_cluster 3

curl -sN "$(client 3)/v3/watch" -d '{"create_request":{"key":"Yg==","progress_notify":true}}' >"$dir/watch" &
sleep 1
put 1 20
call 1 kv/compaction '{"revision":10}' >/dev/null
sleep 3

# The stopped follower misses more appends than the leader keeps in flight, so it needs a snapshot.
signal STOP 3
put 1 600
signal CONT 3
sleep 5

jq -c '.result | {revision: .header.revision, compact_revision}' "$dir/watch" | uniq
grep -q '"compact_revision"' "$dir/watch" || exit 0
bug "the watch was cancelled, although it needed nothing below revision 22"
