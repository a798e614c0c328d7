import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const members = 3;
const refused = 'a removed machine started with its old data and shut itself down';
const returned = 'a removed machine was wiped, joined as a new member and caught up';
const idKept = 'a removed member could not rejoin under its old id';

/** Removes a member and stops its machine, keeping its data. Returns false if the removal fails. */
function* removeMachine(nemesis: EtcdNemesis, machine: number): Script<boolean> {
  if (nemesis.random.chance(1, 2)) nemesis.crash(machine);
  yield* nemesis.untilLeader(5000, nemesis.isUp(machine) ? 0 : machine);
  const others = nemesis.others(machine);
  // This machine may be the only member left, because earlier removals that timed out may have succeeded.
  if (others.length === 0) return false;
  const via = nemesis.random.pick(others);
  if ((yield* nemesis.admin('removeMember', machine, via)) !== 'ok') return false;
  // A member exits when it learns of its removal, but one that is down or partitioned never finds out. So
  // wait briefly, and then crash it anyway.
  yield* nemesis.untilDown(machine, nemesis.random.between(0, 3000));
  nemesis.crash(machine);
  return true;
}

/** Retries adding a member. etcd rejects the request until the cluster has been healthy for a while. */
function* addWithRetries(nemesis: EtcdNemesis, machine: number): Script<boolean> {
  for (let tries = 0; tries < 10; tries++) {
    const result = yield* nemesis.admin('addMember', machine);
    if (result === 'ok' || nemesis.members.includes(machine)) return true;
    yield* nemesis.sleepBetween(500, 1500);
  }
  return false;
}

/** Simulates an operator who forgot to wipe the disk: the machine starts with its old identity. */
function* startOnOldData(nemesis: EtcdNemesis, machine: number): Script {
  if (!nemesis.restart(machine)) return;
  if (yield* nemesis.untilDown(machine, 4000)) nemesis.reached(refused);
  nemesis.crash(machine);
}

export const returningMachines: EtcdScenario = {
  name: 'returning-machines',
  subject: subjects.membership,
  description:
    'Each machine in turn is removed from the cluster, wiped and added as a new member. Some are first started with their old data, and must shut themselves down.',
  machines: {
    etcd: etcd({ members, spares: members, sparesTakeOver: true, snapshotCount: 100, catchUpEntries: 20 }),
  },
  clients: 4,
  durationMs: 45_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (const machine of nemesis.random.shuffle([...nemesis.members])) {
      // etcd accepts a membership change only after all members have been connected for 5 s.
      yield* nemesis.sleepBetween(6000, 8000);
      if (!(yield* removeMachine(nemesis, machine))) {
        nemesis.restart(machine);
        continue;
      }
      if (nemesis.random.chance(1, 3) && (yield* nemesis.admin('addMember', machine)) !== 'ok')
        nemesis.reached(idKept);
      const successor = members + machine;
      const isFirst = nemesis.random.chance(1, 2);
      if (isFirst) yield* startOnOldData(nemesis, machine);
      if (!(yield* addWithRetries(nemesis, successor))) return;
      if (!isFirst && nemesis.random.chance(1, 2)) yield* startOnOldData(nemesis, machine);
      nemesis.wipeDisk(machine);
      nemesis.restart(successor);
      if (yield* nemesis.untilCaughtUp(successor)) nemesis.reached(returned);
    }
  },
  sometimes: { [refused]: 'reported', [returned]: 'reported', [idKept]: 'reported' },
};
