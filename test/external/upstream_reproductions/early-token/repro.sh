#!/usr/bin/env bash
# A member that has not applied a sign-in yet rejects its token, instead of waiting for it.
# A simple token names the last entry before its sign-in, and the member waits only for that entry.
source "$(dirname "$0")/../cluster.sh"

flags=(--bcrypt-cost 4)
start_cluster 3
root='{"name":"root","password":"p"}'
call 1 auth/user/add "$root" >/dev/null
call 1 auth/user/grant '{"user":"root","role":"root"}' >/dev/null
call 1 auth/enable >/dev/null

for round in $(seq 50); do
  # The stopped follower gets the sign-in and the request at the same time.
  signal STOP 3
  token=$(call 1 auth/authenticate "$root" | jq -er .token)
  call 3 kv/put '{"key":"YQ=="}' -H "Authorization: $token" >"$dir/response" &
  sleep 0.2
  signal CONT 3
  wait $!
  sleep 0.2
  grep 'invalid auth token' "$dir/response" || continue
  call 3 kv/put '{"key":"YQ=="}' -H "Authorization: $token" -f >/dev/null
  bug "in round $round, the follower rejected a token that it accepted a moment later"
done
