import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { readRunFile } from '../../../../sim/files/run_files.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { TraceFacts } from '../../../../sim/trace/facts/facts.ts';
import type { EntryId } from '../../../../sim/trace/facts/log_shape.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { threeMembers, TraceBuilder } from '../../../viz/trace_builder.ts';
import { runs, sample } from '../../../support/runs.ts';
import { scenarioWith } from '../../services/etcd/fault_scenario.ts';
import { expectRealFacts } from './real_members.ts';

/** Two disks of three lie and lose power, so that the next leader reuses the indexes of committed entries. */
const lostWrites: EtcdScenario = scenarioWith(
  function* (nemesis) {
    yield* nemesis.sleep(1000);
    const leader = nemesis.leader();
    const [follower, isolated] = [1, 2, 3].filter((member) => member !== leader) as [number, number];
    nemesis.isolate(isolated);
    for (const member of [leader, follower]) nemesis.diskFaults(member, { lyingSync: true });
    yield* nemesis.sleep(1500);
    for (const member of [leader, follower]) nemesis.crash(member, 'drop');
    for (const member of [leader, follower]) nemesis.diskFaults(member, {});
    nemesis.heal();
    yield* nemesis.sleep(100);
    nemesis.restart(follower);
    yield* nemesis.untilLeader();
    nemesis.restart(leader);
  },
  { durationMs: 8000, clients: 4 },
);

/** Disks start and stop lying at random, and their machines lose power or are killed. */
const randomLies: EtcdScenario = scenarioWith(
  function* (nemesis) {
    const { random } = nemesis;
    for (;;) {
      const member = 1 + random.below(3);
      nemesis.diskFaults(member, { lyingSync: true });
      yield* nemesis.sleep(50 + random.below(200));
      if (random.chance(1, 2)) nemesis.diskFaults(member, {});
      yield* nemesis.sleep(random.below(100));
      if (random.chance(1, 3)) nemesis.kill(member);
      else nemesis.crash(member, 'random');
      yield* nemesis.sleep(50);
      nemesis.restart(member);
      yield* nemesis.sleep(100);
      nemesis.diskFaults(member, {});
    }
  },
  { durationMs: 4000 },
);

describe('the reader agrees with the real members', { tags: 'slow' }, () => {
  it.each(sample(catalogue, 20))('in $name', (scenario) => {
    for (let seed = 1; seed <= runs(1, 3); seed++)
      expectRealFacts({ scenario, seed: `${seed}`, durationMs: 4000 });
  });

  it('when power losses keep, drop and tear unsynced entries', () => {
    const scenario = scenarioWith(
      function* (nemesis) {
        for (const member of [1, 2, 3]) nemesis.slowDisk(member, { syncMinMs: 20 });
        for (;;) {
          yield* nemesis.sleep(300 + nemesis.random.below(100));
          const follower = 1 + (nemesis.leader() % 3);
          nemesis.crash(follower, 'random');
          nemesis.restart(follower);
        }
      },
      { durationMs: 5000, clients: 4 },
    );
    const losses = Array.from(
      { length: runs(2, 40) },
      (_, seed) => expectRealFacts({ scenario, seed: `${seed}` }).facts.losses ?? [],
    ).flat();
    expect(losses.filter(({ by, syncedCount }) => by !== 'crash' || syncedCount > 0)).toEqual([]);
    expect(losses.some(({ holders }) => holders.length > 0)).toBe(true);
  });

  it('while disks lie at random', () => {
    const losses = Array.from({ length: runs(3, 40) }, (_, seed) => {
      const { facts } = expectRealFacts({ scenario: randomLies, seed: `${seed}` });
      return facts.losses ?? [];
    });
    expect(losses.flat().some(({ by, syncedCount }) => by === 'crash' && syncedCount > 0)).toBe(true);
  });

  it('when committed entries are lost and their indexes reused', () => {
    const { facts, paths } = expectRealFacts({ scenario: lostWrites, seed: '1' });
    expect(facts.losses).toHaveLength(2);
    for (const { by, firstIndex, lastIndex, committedCount, holders, lane, event } of facts.losses ?? []) {
      expect({ by, holders }).toEqual({ by: 'crash', holders: [] });
      expect(committedCount).toBeGreaterThan(0);
      const durable = firstIndex - 1;
      expect(facts.stateAt(lane, event - 1)).toMatchObject({ lastIndex, durable, isDiskLying: true });
      expect(facts.stateAt(lane, event)).toMatchObject({ status: 'down', lastIndex: durable, commit: null });
    }
    const all = paths.flatMap(({ entries }) => entries ?? []);
    const isReused = ({ index, term }: EntryId) =>
      all.some((each) => each.index === index && each.term > term);
    const lost = paths.find(({ entries }) => entries?.some(isReused));
    const steps = lost?.steps.filter((step) => step.entry !== undefined) ?? [];
    expect(new Set(steps.map(({ lane }) => lane))).toEqual(new Set(facts.losses?.map(({ lane }) => lane)));
    expect(new Set(steps.map(({ kind }) => kind))).toEqual(
      new Set(['append', 'falseSync', 'commit', 'apply', 'lose']),
    );
  });

  it('when a new leader overwrites entries that only its predecessor has', () => {
    const scenario = scenarioWith(
      function* (nemesis) {
        yield* nemesis.sleep(1000);
        const leader = nemesis.leader();
        for (const other of [1, 2, 3]) if (other !== leader) nemesis.partition([leader], [other]);
        yield* nemesis.sleep(3000);
      },
      { durationMs: 6000, clients: 6 },
    );
    const { facts, paths } = expectRealFacts({ scenario, seed: '1' });
    const [first, second] = facts.elections;
    expect(second?.term).toBeGreaterThan(first?.term ?? Infinity);
    expect(facts.losses).toMatchObject([
      { by: 'append', lane: first?.lane, runs: [{ term: first?.term }], committedCount: 0, holders: [] },
    ]);
    const lost = paths.filter(({ steps }) => steps.some(({ kind }) => kind === 'lose'));
    const kinds = lost.flatMap(({ steps }) => steps.filter(({ entry }) => entry).map(({ kind }) => kind));
    expect(new Set(kinds)).toEqual(new Set(['append', 'sync', 'lose']));
  });

  it('when a member catches up by snapshot, and the membership changes', () => {
    const scenario = scenarioWith(
      function* (nemesis) {
        yield* nemesis.moveLeader(1);
        nemesis.crash(3, 'drop');
        yield* nemesis.sleep(500);
        yield* nemesis.admin('removeMember', 2, 1);
        yield* nemesis.sleep(3000);
        nemesis.restart(3);
        // etcd adds a member only if the others have been connected for 5 s.
        yield* nemesis.sleep(7000);
        yield* nemesis.addMember(4, 'addLearner');
      },
      {
        machines: {
          etcd: etcd({ members: 3, spares: 1, knobs: { snapshotCount: 10, catchUpEntries: 5 } }),
        },
        durationMs: 16_000,
      },
    );
    const { facts, paths } = expectRealFacts({ scenario, seed: '1' });
    const installed = facts.snapshots.find(({ kind }) => kind === 'installed');
    expect(installed).toMatchObject({ lane: 3 });
    const event = installed?.event ?? -1;
    const before = facts.stateAt(1, event).log?.map(({ term, firstIndex }) => [term, firstIndex]);
    expect(facts.stateAt(3, event).log?.map(({ term, firstIndex }) => [term, firstIndex])).toEqual(before);
    expect(paths.some(({ steps }) => steps.some(({ kind, lane }) => kind === 'gain' && lane === 3))).toBe(
      true,
    );
    expect(facts.membershipChanges?.[0]).toMatchObject({ action: 'remove', member: 2, index: null });
    expect(facts.membershipChanges?.filter(({ refusal }) => refusal === null)).toMatchObject([
      { action: 'addLearner', member: 4, index: expect.any(Number) },
    ]);
  });
});

describe('a trace before version 5', () => {
  it.each(['c9e1ce23/power-failure.detcd', '7b392fbe/passed.detcd'])('has unknown facts: %s', (name) => {
    const { info, trace } = readRunFile(
      fileURLToPath(new URL(`../../../support/formats/${name}`, import.meta.url)),
    );
    const facts = new TraceFacts(trace, info.lanes);
    expect([facts.isRecorded(), facts.losses, facts.membershipChanges]).toEqual([false, null, null]);
    expect(facts.elections).toHaveLength(info.summary.elections);
    const apply = eventsOfKind(trace, 'apply').at(-1) ?? -1;
    const index = trace.arg(apply, 0);
    const state = facts.stateAt(trace.lanes[apply] as number, apply);
    expect(state).toMatchObject({ status: 'up', applied: index, synced: null, durable: null });
    expect(state.lastIndex).toBeGreaterThanOrEqual(index);
    const path = facts.pathOf(trace.arg(eventsOfKind(trace, 'return').at(-1) ?? -1, 0));
    expect(path).toMatchObject({ entries: null, rounds: null });
    expect(new Set(path.steps.map(({ kind }) => kind))).toEqual(new Set(['request', 'response']));
  });

  it('has no log from a power loss to the next start, and no term that its events leave open', () => {
    const builder = new TraceBuilder();
    for (const lane of [1, 2]) builder.at(0, lane, 'boot');
    builder.at(1, 1, 'append', { firstIndex: 1, count: 2, term: 1 });
    builder.at(2, 1, 'append', { firstIndex: 3, count: 2, term: 2 });
    const mixed = builder.at(3, 2, 'append', { firstIndex: 1, count: 4, term: 2 });
    const crash = builder.at(4, 1, 'crash');
    builder.at(5, 1, 'boot');
    const start = builder.at(5, 1, 'recovered', { entries: 3, commit: 2 });
    const facts = new TraceFacts(builder.trace, threeMembers);
    expect(facts.stateAt(2, mixed).log).toEqual([
      { term: null, firstIndex: 1, lastIndex: 2 },
      { term: 2, firstIndex: 3, lastIndex: 4 },
    ]);
    expect(facts.stateAt(1, crash)).toMatchObject({ status: 'down', log: null, lastIndex: null });
    expect(facts.stateAt(1, start)).toMatchObject({ status: 'up', lastIndex: 3, commit: 2, applied: null });
  });
});

it('does not take a request that arrives at a machine which is down as received', () => {
  const builder = new TraceBuilder();
  builder.at(0, 1, 'boot');
  const failed = builder.at(1, 1, 'failed', { text: 'bad crc' });
  const send = builder.at(2, 4, 'requestSend', { to: 1, operation: 7 });
  const arrival = builder.at(3, 1, 'requestDeliver', { from: 4, operation: 7 }, send);
  builder.at(3, 1, 'responseSend', { to: 4, operation: 7 }, arrival);
  const facts = new TraceFacts(builder.trace, threeMembers);
  expect(facts.pathOf(7).steps).toMatchObject([{ kind: 'unreachable', event: arrival }]);
  expect(facts.lifeOf(1).gaps).toMatchObject([{ event: failed, endEvent: null, reason: 'bad crc' }]);
});
