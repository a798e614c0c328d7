import { errors } from '../../core/api/errors.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { disarmAlarms } from '../workloads/space.ts';
import { roles } from '../workloads/traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

/**
 * Member numbers from this one on have no machine. Such members are added only as learners and never start,
 * so they do not affect the quorum.
 */
const firstAbsent = 100;

/** Sends random admin requests to random members, about members that exist, were removed or never existed. */
function* operator(client: WorkloadClient): Script {
  const { etcd, random } = client;
  let absent = firstAbsent;
  while (!client.over) {
    const request = anyChange(client, absent);
    const outcome = yield* etcd.call(request, { endpoint: nodeId(random.between(1, client.members)) });
    client.log(outcome.status === 'ok' ? request.kind : outcome.message, {});
    if (request.kind === 'member_remove' && random.chance(1, 3)) absent++;
    yield* client.sleep(random.between(20, 300));
    // Disarm all alarms on every iteration, because an earlier alarm request may take effect late, or an
    // earlier disarm request may have been lost.
    yield* disarmAlarms(client);
  }
  // Keep disarming until five checks in a row find no alarm, because an alarm request that timed out may
  // still take effect.
  for (let quiet = 0; quiet < 5; yield* client.sleep(500))
    quiet = (yield* disarmAlarms(client)) ? quiet + 1 : 0;
}

const urlOf = (member: number | bigint, port = 2380) => bytes(`http://n${member}:${port}`);

function anyChange({ random, members }: WorkloadClient, nearAbsent: number): ClientRequest {
  const absent = (): number => random.between(Math.max(firstAbsent, nearAbsent - 2), nearAbsent + 1);
  const anyMember = (): number => (random.chance(1, 2) ? absent() : random.between(1, members));
  const ID = BigInt(anyMember());
  const url = urlOf(anyMember(), random.pick([2380, 2380, 2381]));
  const peerURLs = [url];
  if (random.chance(1, 8))
    return random.pick<ClientRequest>([
      { kind: 'move_leader', move_leader: { targetID: ID } },
      { kind: 'defragment', defragment: {} },
      { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: ID, alarm: 'NOSPACE' } },
      { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: ID, alarm: 'CORRUPT' } },
    ]);
  return random.pick<ClientRequest>([
    { kind: 'member_add', member_add: { peerURLs, isLearner: true } },
    // A running member keeps its real address, without which upstream etcd could not send it a snapshot.
    {
      kind: 'member_update',
      member_update: { ID, peerURLs: ID < firstAbsent ? [urlOf(ID), url] : peerURLs },
    },
    { kind: 'member_promote', member_promote: { ID } },
    { kind: 'member_remove', member_remove: { ID: BigInt(absent()) } },
    { kind: 'member_list', member_list: {} },
  ]);
}

/**
 * Runs ordinary traffic, but stops when the fault phase ends (`client.over`). Otherwise the run would wait
 * the whole `windDownMs` for this client to return.
 */
function* user(client: WorkloadClient): Script {
  const script = etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease, pauseMeanMs: 80, anyCallsPer100: 50 })(
    client,
  );
  for (let step = script.next(); step.done !== true && !client.over;) step = script.next(yield step.value);
}

export const carelessOperators: EtcdScenario = {
  name: 'careless-operators',
  subject: subjects.membership,
  description:
    'Two operators add learners that never start, assign conflicting addresses, promote voters and raise alarms while members crash. Invalid requests must be rejected.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 5,
  durationMs: 25_000,
  windDownMs: 30_000,
  workload: roles([{ clients: 2, workload: operator }], user),
  *nemesis(nemesis) {
    for (;;) {
      // etcd adds a member only after all voters have been connected for 5 s.
      yield* nemesis.sleepBetween(7000, 12_000);
      yield* nemesis.bounce(nemesis.random.pick(nemesis.members), nemesis.random.between(50, 3000));
    }
  },
  sometimes: {
    'a member’s address was updated': atEnd(hasLogged('member_update')),
    'a learner that never started was removed': atEnd(hasLogged('member_remove')),
    'a duplicate address was rejected': atEnd(hasLogged(errors.peerUrlExists.message)),
    'a second learner was rejected': atEnd(hasLogged(errors.tooManyLearners.message)),
  },
};
