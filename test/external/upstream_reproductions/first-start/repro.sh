#!/usr/bin/env bash
# A member that crashes between creating its WAL and saving the initial members never starts an election.
# The script does not show it on v3.7.5.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
GOFAIL_FAILPOINTS='raftBeforeSave=sleep(60000)' start 1
until grep -qs 'starting local member' "$dir/log1"; do sleep 0.1; done
sleep 1
crash 1

start 1
sleep 15
signal 0 1
grep -q 'became leader' "$dir/log1" && exit 0
bug "the only member has run for 15 s without becoming the leader"
