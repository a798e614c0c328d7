import { expect, it } from 'vitest';
import { assertDefined } from '../../../../core/base/assert.ts';
import { oneRegister } from '../../../../scenarios/bugs/steps.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { explained } from '../../../../sim/report/explained_run.ts';
import { formatMarkdown } from '../../../../sim/report/failure_document.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { etcd } from '../../../../sim/services/etcd/service.ts';
import { rows, scenarioWith } from './fault_scenario.ts';
import { fsyncLoss, limitsOf, lostDataCases, runScript } from './lost_data.ts';

it.for(Object.entries(lostDataCases))('%s', { tags: 'slow' }, ([, test]) => test({}));

it('the trace marks the loss of acknowledged writes', { tags: 'slow' }, () => {
  const file = runScenario({ scenario: scenarioWith(fsyncLoss([1, 2]), { durationMs: 10_000 }), seed: '1' });
  expect(rows(file, 'violation').map((row) => file.trace.text(row, 0))).toContain('etcd/acknowledged-writes');
});

it('the steps show where the write was lost, and the Markdown says why', { tags: 'slow' }, () => {
  const { scenario, file } = runScript(fsyncLoss([1, 2]), {});
  const { info } = explained({ scenario, seed: '1' }, file, {});
  const explanation = assertDefined(info.explanation, 'the explanation');
  expect(explanation.steps.map(({ label }) => label.messageId)).toEqual(
    expect.arrayContaining(['etcd-step/starts-without-synced', 'etcd-step/elected-without']),
  );
  expect(formatMarkdown(explanation, info).match(/exceed what Raft tolerates/g)).toHaveLength(1);
});

it('one lying disk of four fails if it brings back entries that were replaced', { tags: 'slow' }, () => {
  const scenario = scenarioWith(
    function* (nemesis) {
      yield* nemesis.moveLeader(1);
      yield* nemesis.sleep(500);
      nemesis.isolate(1);
      nemesis.flood(1, 10);
      yield* nemesis.untilLeader(10_000, 1);
      nemesis.diskFaults(1, { lyingSync: true });
      nemesis.heal();
      yield* nemesis.sleep(500);
      yield* nemesis.bounce(1, 0, 'drop');
    },
    { machines: { etcd: etcd({ members: 4 }) }, durationMs: 10_000, *workload() {} },
  );
  const { violations } = runScenario({ scenario, seed: '1' }).info.verdict;
  expect(limitsOf(violations.find(({ id }) => id === 'raft/state-machine-safety'))).toEqual([
    'etcd/unsafe-disks',
  ]);
});

it(
  'a follower that loses entries does not fail the run, even if its disk could corrupt them',
  { tags: 'slow' },
  () => {
    const { violations, damage } = runScript(function* (nemesis) {
      yield* nemesis.moveLeader(1);
      nemesis.diskFaults(2, { lyingSync: true, misdirectPer10k: 1, mediaUnder: '' });
      yield* nemesis.sleep(1000);
      yield* nemesis.bounce(2, 100, 'drop');
    }, {});
    expect([violations, damage?.effects[0]?.id]).toEqual([[], 'raft/durable-state']);
  },
);

it.each([
  ['before the fault', 0, 300],
  ['after a fault that hit nothing', 1e12, 0],
])('a violation %s does not blame the disks', (_, atNs, lyingMs) => {
  const violations = [{ ...verbatim('violated'), atNs }];
  const scenario = scenarioWith(
    function* (nemesis) {
      nemesis.diskFaults(1, { lyingSync: true });
      if (lyingMs > 0) yield* nemesis.sleep(lyingMs);
      nemesis.diskFaults(1, {});
    },
    { check: () => [{ id: 'test/violated', guarantee: 'It never holds.', violations }] },
  );
  expect(limitsOf(runScenario({ scenario, seed: '1' }).info.verdict.violations[0])).toEqual([]);
});

it('a stale read does not blame a lying disk that has lost nothing', { tags: 'slow' }, () => {
  const scenario = scenarioWith(
    function* (nemesis) {
      const [follower = 1] = nemesis.followers();
      nemesis.diskFaults(follower, { lyingSync: true });
      yield* nemesis.until(() => nemesis.disk(follower).hasLied, 1000);
      nemesis.isolate(follower);
      yield* nemesis.sleep(2000);
    },
    { workload: oneRegister(3, 100), clients: 6, durationMs: 4000 },
  );
  const file = runScenario({ scenario, seed: '1', bugs: ['local-reads'] });
  const [first] = file.info.verdict.violations;
  const [lie = -1] = rows(file, 'diskFault');
  expect(file.trace.timesNs[lie]).toBeLessThan(first?.atNs ?? 0);
  expect([first?.id, limitsOf(first)]).toEqual(['history/linearizability', []]);
});

it('the shrinker keeps a tolerable schedule tolerable', { tags: 'slow' }, () => {
  const shrunk = (members: number) => {
    const scenario = scenarioWith(
      function* (nemesis) {
        nemesis.diskFaults(1, { lyingSync: true });
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(1, 100, 'drop');
      },
      { machines: { etcd: withLieInvariant(members) } },
    );
    const { after, violation } = shrink({ scenario, seed: '1' }, { attempts: 80 });
    return [after.members, limitsOf(violation)];
  };
  // Four members tolerate one lying disk, and three do not.
  expect(shrunk(4)).toEqual([4, []]);
  expect(shrunk(3)).toEqual([1, ['etcd/unsafe-disks']]);
});

/** Returns a cluster of any size that fails as soon as n1 loses power after its disk has lied. */
function withLieInvariant(members: number): ReturnType<typeof etcd> {
  const service = etcd({ members, membersMin: 1 });
  return {
    ...service,
    create(context) {
      const check = (): boolean => context.injector.machine(1).disk.lossAfterLieNs === Infinity;
      return {
        ...service.create(context),
        invariants: [{ id: 'test/honest', guarantee: 'No disk loses synced data.', check }],
      };
    },
  };
}
