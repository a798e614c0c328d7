#!/usr/bin/env bash
# A keep-alive that races with a lease checkpoint returns the full TTL, but renews the lease only for the
# time that it had left at the checkpoint. This takes 6 minutes, as the first checkpoint is due after 5.
# It needs `LeaseCheckpoint`. A checkpoint that is applied during lessor.Renew causes it.
source "$(dirname "$0")/../cluster.sh"

needs_failpoints
flags=(--feature-gates LeaseCheckpoint=true)
start_cluster 1
failpoint 1 beforeCheckpointInLeaseRenew 'sleep(6000)'

renew() { call 1 lease/keepalive "{\"ID\":$1}" | jq -r '.result.TTL // 0'; }
left() { call 1 lease/timetolive "{\"ID\":$1}" | jq -r '.TTL // 0'; }

call 1 lease/grant '{"ID":1,"TTL":320}' >/dev/null
call 1 lease/grant '{"ID":2,"TTL":320}' >/dev/null
sleep 297

# Lease 1 is renewed from 297 s to 303 s, so the checkpoint falls into the renewal. Lease 2, the control,
# is renewed after the checkpoint.
for id in 1 2; do
  ttl=$(renew $id)
  echo "lease $id: keep-alive returned TTL $ttl, and $(left $id) s are left"
  [[ $ttl == 320 ]] || exit 2
done

sleep 20
raced=$(left 1)
control=$(left 2)
echo "20 s later: lease 1 has $raced s left, lease 2 has $control s (-1: expired)"
((raced < 0 && control > 0)) || exit 0
bug "lease 1 expired less than 30 s after it was renewed for 320 s"
