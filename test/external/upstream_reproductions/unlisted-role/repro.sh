#!/usr/bin/env bash
# RoleList omits a role whose name starts with the byte 0xff.
# RoleAdd accepts the name. detcd's own etcd does the same.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1

# JSON cannot carry that byte, so this sends a gRPC frame, and prints the headers and trailers.
add_role() {
  printf '\0\0\0\0\3\n\1\377' | curl -sS --http2-prior-knowledge -H 'Content-Type: application/grpc' \
    --data-binary @- -D - -o /dev/null "$(client 1)/etcdserverpb.Auth/RoleAdd"
}
add_role >/dev/null
add_role | grep 'role name already exists' || exit 0
call 1 auth/role/list | jq -e '.header and .roles == null' >/dev/null || exit 0
bug "the role exists, but the list of roles is empty"
