/** Scripts that damage more disks than detcd would draw. Both implementations of etcd run them. */
import { expect } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd, type EtcdNemesis, type EtcdOptions } from '../../../../sim/services/etcd/service.ts';
import { withUpstream } from '../../../../sim/services/etcd/upstream/service.ts';
import type { Violation } from '../../../../sim/trace/violation.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { expectExactReplay, kindsOf, scenarioWith } from './fault_scenario.ts';

/** Returns the ids of the messages that say which limits a violation's run has exceeded. */
export const limitsOf = (violation: Violation | undefined) =>
  violation?.details.filter(({ role }) => role === 'beyondLimits').map(({ messageId }) => messageId);

/** Only n1 and n2 get the writes, and then lose power. n2 restarts first. */
export const fsyncLoss = (liars: readonly number[]) =>
  function* (nemesis: EtcdNemesis): Script {
    yield* nemesis.moveLeader(1);
    nemesis.isolate(3);
    nemesis.partitionClients([3]);
    for (const member of liars) nemesis.diskFaults(member, { lyingSync: true });
    yield* nemesis.sleep(3000);
    for (const member of [1, 2]) nemesis.crash(member, 'drop');
    nemesis.heal();
    nemesis.restart(2);
    yield* nemesis.untilLeader();
    nemesis.restart(1);
  };

/** Runs a script on three members. */
export function runScript(script: (nemesis: EtcdNemesis) => Script, options: EtcdOptions) {
  const scenario = scenarioWith(script, {
    machines: { etcd: withUpstream(etcd({ members: 3, ...options })) },
    durationMs: 10_000,
  });
  const file = runScenario({ scenario, seed: '1' });
  return { scenario, file, ...file.info.verdict };
}

/** The tests by name. */
export const lostDataCases: Record<string, (options: EtcdOptions) => void> = {
  'fsync loss passes if another member has the writes'(options) {
    const { violations, passed, damage } = runScript(fsyncLoss([1]), options);
    expect([violations, passed, damage?.members]).toEqual([
      [],
      true,
      [{ member: 1, faults: ['lyingSync'], copy: 'forgetful' }],
    ]);
  },

  'fsync loss on a quorum fails, and replays'(options) {
    const {
      scenario,
      file,
      violations: [first],
    } = runScript(fsyncLoss([1, 2]), options);
    expect([first?.id, limitsOf(first)]).toEqual(['history/linearizability', ['etcd/unsafe-disks']]);
    expectExactReplay(scenario, file);
  },

  'a quorum that is lost for good fails'(options) {
    const {
      violations: [first],
    } = runScript(function* (nemesis) {
      yield* nemesis.sleep(500);
      for (const member of [1, 2]) nemesis.crash(member);
      for (const member of [1, 2]) nemesis.wipeDisk(member);
    }, options);
    expect([first?.id, limitsOf(first)]).toEqual(['etcd/progress', ['etcd/lost-quorum']]);
  },

  'the cluster recovers from a stall of all disks'(options) {
    const { file, violations, passed } = runScript(function* (nemesis) {
      nemesis.stallDisk('etcd');
      yield* nemesis.sleep(3000);
    }, options);
    expect([kindsOf(file), violations, passed]).toEqual([['diskStall', 'diskStall', 'diskStall'], [], true]);
  },
};
