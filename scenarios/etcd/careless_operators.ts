import { errors } from '../../core/api/errors.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { noted, roles } from '../workloads/traffic.ts';

/** Members from this number on have no machine. They come as learners and never catch up, so the quorum stays as it is. */
const firstAbsent = 100;

/** It asks any member for anything, about members that are there, have gone, or never were. */
function* operator(client: WorkloadClient): Script {
  const { etcd, random } = client;
  let absent = firstAbsent;
  while (!client.over) {
    const request = anyChange(client, absent);
    const outcome = yield* etcd.call(request, { endpoint: nodeId(random.between(1, client.members)) });
    client.note(outcome.status === 'ok' ? request.kind : outcome.message, {});
    if (request.kind === 'member_remove' && random.chance(1, 3)) absent++;
    yield* client.sleep(random.between(20, 300));
    // In each turn: an alarm may come late, or its end may be lost.
    yield* disarm(client);
  }
  // One that was given up may still be raised.
  for (let quiet = 0; quiet < 5; yield* client.sleep(500)) quiet = (yield* disarm(client)) ? quiet + 1 : 0;
}

function anyChange({ random, members }: WorkloadClient, nearAbsent: number): ClientRequest {
  const absent = (): number => random.between(Math.max(firstAbsent, nearAbsent - 2), nearAbsent + 1);
  const anybody = (): number => (random.chance(1, 2) ? absent() : random.between(1, members));
  const ID = BigInt(anybody());
  const peerURLs = [bytes(`http://n${anybody()}:${random.pick([2380, 2380, 2381])}`)];
  if (random.chance(1, 8))
    return random.pick<ClientRequest>([
      { kind: 'move_leader', move_leader: { targetID: ID } },
      { kind: 'defragment', defragment: {} },
      { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: ID, alarm: 'NOSPACE' } },
      { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: ID, alarm: 'CORRUPT' } },
    ]);
  return random.pick<ClientRequest>([
    { kind: 'member_add', member_add: { peerURLs, isLearner: true } },
    { kind: 'member_update', member_update: { ID, peerURLs } },
    { kind: 'member_promote', member_promote: { ID } },
    { kind: 'member_remove', member_remove: { ID: BigInt(absent()) } },
    { kind: 'member_list', member_list: {} },
  ]);
}

/** True: there was none. */
function* disarm({ etcd }: WorkloadClient): Script<boolean> {
  const listed = yield* etcd.call({ kind: 'alarm', alarm: { action: 'GET' } });
  if (listed.status !== 'ok' || listed.response.kind !== 'alarm') return false;
  const { alarms } = listed.response.alarm;
  for (const raised of alarms)
    yield* etcd.call({ kind: 'alarm', alarm: { action: 'DEACTIVATE', ...raised } });
  return alarms.length === 0;
}

/** Ordinary traffic, which ends with the load: the run waits for all clients. */
function* user(client: WorkloadClient): Script {
  const script = etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease, pauseMeanMs: 80, anyCallsPer100: 50 })(
    client,
  );
  for (let step = script.next(); step.done !== true && !client.over;) step = script.next(yield step.value);
}

export const carelessOperators: EtcdScenario = {
  name: 'careless-operators',
  description:
    'Two operators add learners that never come, give members each other’s addresses, promote voters and raise alarms, while members crash: what makes no sense is refused.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 5,
  durationMs: 25_000,
  windDownMs: 30_000,
  workload: roles([{ clients: 2, workload: operator }], user),
  *nemesis(story) {
    for (;;) {
      // Members are added only when all voters have been connected for 5 s.
      yield* story.sleepBetween(7000, 12_000);
      yield* story.bounce(story.random.pick(story.members), story.random.between(50, 3000));
    }
  },
  sometimes: [
    noted('a member got another address', 'member_update'),
    noted('a learner that never came was removed', 'member_remove'),
    noted('an address that was taken was refused', errors.peerUrlExists.message),
    noted('a second learner was refused', errors.tooManyLearners.message),
  ],
};
