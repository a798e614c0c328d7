#!/usr/bin/env bash
# A progress response arrives after the confirmation of a new watch, but before that watch's past events.
# The client takes that progress to cover the new watch. This is what remains of etcd#15220.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1
put 1 5

requests='{"create_request":{"key":"Yg=="}}'
for _ in $(seq 100); do requests+='{"progress_request":{}}'; done
requests+='{"create_request":{"key":"YQ==","start_revision":1}}'
for _ in $(seq 30); do
  call 1 watch "$requests" -N -m 0.5 >"$dir/watch" 2>/dev/null || true
  order=$(jq -r '.result | if .created then "created" elif .events then "events" else "progress" end' \
    "$dir/watch" | uniq | xargs)
  [[ $order == created*created\ progress*events* ]] || continue
  echo "$order"
  bug "the stream reported progress to revision 6 before it delivered revisions 2 to 6"
done
