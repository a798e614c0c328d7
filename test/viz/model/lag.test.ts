import { describe, expect, it } from 'vitest';
import { lagAt, lagKinds, lastingLags, type MemberLag } from '../../../viz/model/lag.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { lossOf, lostWriteRun, storageRun } from '../storage_runs.ts';

const lagsAt = ({ lags }: RunModel, lane: number, atNs: number): number[] =>
  lagKinds.map((kind) => lagAt((lags.get(lane) as MemberLag)[kind], atNs));
const commitAt = ({ facts }: RunModel, lane: number, atNs: number): number =>
  facts.stateAt(lane, facts.eventAt(atNs)).commit ?? NaN;

describe("a member's lag", { tags: 'slow' }, () => {
  it('grows while it is down, and ends with a snapshot', () => {
    const model = storageRun(
      4000,
      function* (nemesis) {
        nemesis.kill('n3');
        yield* nemesis.sleep(2000);
        nemesis.restart('n3');
      },
      { snapshotCount: 10, catchUpEntries: 2 },
    );
    expect(model.facts.snapshots.filter(({ kind }) => kind === 'installed')).toMatchObject([{ lane: 3 }]);
    const atNs = (model.lives.get(3)?.gaps[0]?.endNs ?? NaN) - 1;
    const missed =
      commitAt(model, 1, atNs) - (model.facts.stateAt(3, model.facts.eventAt(atNs)).lastIndex ?? NaN);
    expect(missed).toBeGreaterThan(10);
    const [log, , applied] = lagsAt(model, 3, atNs);
    expect([log, applied]).toEqual([missed, NaN]);
    expect(lagsAt(model, 1, atNs)[0]).toBe(0);
    expect(lagsAt(model, 3, model.durationNs)).toEqual([0, 0, 0]);
  });

  it('is on the disk alone while that lies, and follows the next leader to a lower commit index', () => {
    const model = lostWriteRun();
    const { atNs, committedCount } = lossOf(model, 1);
    expect(lagsAt(model, 1, atNs - 1)).toEqual([0, committedCount, 0]);
    expect(lagsAt(model, 1, atNs)).toEqual([committedCount, committedCount, NaN]);
    const election = model.facts.elections.find((each) => each.atNs > atNs);
    expect(lagsAt(model, election?.lane ?? 0, (election?.atNs ?? NaN) + 100e6)[0]).toBe(0);
  });

  it('does not count the entries that a deposed leader has appended', () => {
    const model = storageRun(5000, function* (nemesis) {
      yield* nemesis.sleep(200);
      for (const other of ['n2', 'n3']) nemesis.partition(['n1'], [other]);
      yield* nemesis.sleep(3000);
      nemesis.heal();
    });
    const { atNs, firstIndex, by } = lossOf(model, 1);
    const commit = Math.max(commitAt(model, 2, atNs - 1), commitAt(model, 3, atNs - 1));
    expect([by, lagsAt(model, 1, atNs - 1)[0]]).toEqual(['append', commit - firstIndex + 1]);
  });

  it('ends when the member is removed', () => {
    const model = storageRun(7000, function* (nemesis) {
      // etcd removes a member only if the others have been connected for 5 s.
      yield* nemesis.sleep(5500);
      yield* nemesis.admin('removeMember', 3, 1);
    });
    expect(model.facts.membershipChanges?.[0]).toMatchObject({ action: 'remove', member: 3, refusal: null });
    expect(lagsAt(model, 3, model.durationNs)).toEqual([NaN, NaN, NaN]);
  });
});

it('a lag is drawn only where it lasts for a whole interval', () => {
  const series = {
    timesNs: Float64Array.of(0, 5, 12, 14, 20, 25, 40),
    entries: Float32Array.of(NaN, 0, 9, 0, 3, 7, NaN),
  };
  expect([...lastingLags(series, 0, 10, 5)]).toEqual([0, 0, 3, 7, 0]);
});
