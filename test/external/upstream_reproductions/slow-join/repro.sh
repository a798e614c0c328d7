#!/usr/bin/env bash
# When one voter grows to two, the cluster is unavailable for a request timeout.
# A joining member asks whether a downgrade is in progress, and that linearizable read needs the member
# itself.
source "$(dirname "$0")/../cluster.sh"

start_cluster 1
call 1 cluster/member/add "{\"peerURLs\":[\"$(peer 2)\"]}" -f >/dev/null
size=2
SECONDS=0
start 2 --initial-cluster-state existing
await 2
echo "the second member was healthy after $SECONDS s"
((SECONDS >= 7)) && grep -q 'failed to get downgrade enabled status' "$dir/log2" || exit 0
bug "it waited for a response that needed its own vote"
