#!/usr/bin/env bash
# The first events of a watch lack their prev_kv. See main.go.
# recvLoop starts a watcher before it notes the watch's options, and sendLoop can take an event in between.
# It needs Go.
source "$(dirname "$0")/../cluster.sh"

flags=(--unsafe-no-fsync)
# More threads than cores make the race likelier.
GOMAXPROCS=16 start_cluster 1
run_client "$(client 1)"
