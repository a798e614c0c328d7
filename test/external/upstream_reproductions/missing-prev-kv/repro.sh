#!/usr/bin/env bash
# The first events of a watch lack their prev_kv. See main.go.
source "$(dirname "$0")/../cluster.sh"

flags=(--unsafe-no-fsync)
# More threads than cores make the race likelier.
GOMAXPROCS=16 start_cluster 1
run_client "$(client 1)"
