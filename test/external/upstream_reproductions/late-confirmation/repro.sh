#!/usr/bin/env bash
# The confirmation of a watch has a revision at or after that of its first event. See main.go.
# Since 3.5.22 and 3.6.2, recvLoop reads that revision after it has registered the watcher. No event is lost.
# It needs Go.
source "$(dirname "$0")/../cluster.sh"

flags=(--unsafe-no-fsync)
# More threads than cores make the race likelier.
GOMAXPROCS=16 start_cluster 1
run_client "$(client 1)"
