#!/usr/bin/env bash
# A leader with a slow disk does not find a lease that a follower has just granted. See main.go.
# The leader waits until it has applied its commit index, but updateCommittedIndex takes that from the
# current batch of at most 1 MiB. This is what remains of etcd#13675. It needs Go.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
flags=(--election-timeout 5000)
start_cluster 3
failpoint 1 raftBeforeSave 'sleep(50)'
run_client "$(client 1)" "$(client 2)" "$(client 3)"
