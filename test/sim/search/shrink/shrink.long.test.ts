import { describe, expect, it } from 'vitest';
import { runScenario, type RunRequest } from '../../../../sim/run/run.ts';
import { type ScheduledFault, type FaultAction } from '../../../../sim/faults/schedule.ts';
import { shrink, ShrinkError, type ShrinkResult } from '../../../../sim/search/shrink/shrink.ts';
import { describeShrunkRun, workloadCalls } from '../../../../sim/search/shrink/shrunk_steps.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { defaultLinks } from '../../../../sim/world/network.ts';
import { alwaysFailing, tiny } from './tiny.ts';
import { violationKey } from '../../../../sim/trace/violation.ts';
import { builtInFaults } from '../../../../sim/services/etcd/faults/index.ts';

const failing: RunRequest = { scenario: tiny, seed: '11', bugs: ['respond-before-fsync'] };
const always = { attempts: Infinity };

function replayed({ file }: ShrinkResult) {
  const { info } = decodeRunFile(encodeRunFile(file));
  const { members, clients, durationMs, load } = info.options;
  const { faultSchedule } = info;
  return runScenario({ ...failing, members, clients, durationMs, faultSchedule, load: load ?? [] });
}

/** One fault of every kind. None of them is related to the violation. */
const everyKind: readonly FaultAction[] = [
  { kind: 'note', text: 'all sorts of things' },
  { kind: 'goal', goal: 'a goal' },
  { kind: 'pause', member: 2 },
  { kind: 'resume', member: 2 },
  { kind: 'partition', from: [1], to: [2, 3] },
  { kind: 'hold', from: [2], to: [1] },
  { kind: 'release', from: [2], to: [1] },
  { kind: 'heal' },
  { kind: 'links', ...defaultLinks, duplicatePer10k: 100 },
  { kind: 'disk', member: 3, syncMinNs: 1000, syncMeanNs: 5000, lyingSync: false },
  { kind: 'diskStall', member: 3 },
  { kind: 'diskRelease', member: 3 },
  { kind: 'diskFaults', member: 3, faults: { bytesPerSecond: 1_000_000 } },
  { kind: 'diskFaults', member: 3, faults: {} },
  { kind: 'stop', member: 3 },
  { kind: 'crash', member: 3, mode: 'keep' },
  { kind: 'crash', member: 2, mode: 'keep' },
  { kind: 'diskSwap', members: [2, 3] },
  { kind: 'diskSwap', members: [3, 2] },
  { kind: 'restart', member: 3 },
  { kind: 'restart', member: 2 },
  { kind: 'failpoint', member: 3, site: 'raftBeforeSave', skip: 1_000_000 },
  { kind: 'admin', via: 1, request: 'moveLeader', member: 2 },
  { kind: 'hold', from: [1], to: [2, 3], only: ['MsgApp', 'MsgVote'] },
  { kind: 'letThrough', from: [1], to: [2], how: 'reversed', only: ['MsgApp', 'MsgVote'] },
  { kind: 'partition', from: [3], to: [1], only: ['MsgHeartbeatResp'] },
  { kind: 'repeat', from: [1, 2], to: [3], type: 'MsgApp', last: 3 },
  {
    kind: 'link',
    from: [1],
    to: [2],
    settings: { bytesPerSecond: 100_000, queueBytes: 1000, corruptPer10k: 1 },
  },
  { kind: 'clog', from: [1, 2], to: [3], forNs: 1_000_000 },
  { kind: 'slowClient', client: 1, takeEveryMs: 10 },
  { kind: 'call', client: 2, request: { kind: 'grant', lease: 3, ttlSeconds: 9, keep: true } },
  { kind: 'call', client: 1, request: { kind: 'get', key: 'a', serializable: true, via: 3 } },
  { kind: 'call', client: 2, request: { kind: 'stopKeeping', lease: 3 } },
  { kind: 'slowClient', client: 1, takeEveryMs: 0 },
  { kind: 'switchBug', member: 2, bug: 'local-reads', on: true },
  { kind: 'clockDrift', member: 1, ppm: -300_000 },
  { kind: 'clockFreeze', member: 1 },
  { kind: 'clockThaw', member: 1 },
  { kind: 'clockStep', member: 1, byNs: 2_000_000_000_000 },
  { kind: 'disarm', member: 3 },
];

// Each test performs many runs, which is slow on a busy machine.
describe('a failing run', () => {
  it('becomes small, keeps its violation, and replays', () => {
    // Shrink towards this particular check, because the run's first violation occurs without any fault.
    const check = 'raft/durable-state';
    const shrunk = shrink({ ...failing, failure: { id: check } }, always);
    expect(shrunk.exhausted).toBe(true);
    expect(shrunk.before.faultSchedule.length).toBeGreaterThan(3);
    expect(shrunk.after.faultSchedule.length).toBeLessThanOrEqual(4);
    expect(shrunk.after.durationMs).toBeLessThanOrEqual(4000);
    expect(workloadCalls(shrunk.file).length).toBeLessThanOrEqual(6);
    const wanted = runScenario(failing).info.verdict.violations.find((each) => each.id === check);
    expect(wanted === undefined ? null : violationKey(wanted)).toEqual(violationKey(shrunk.violation));
    const replay = replayed(shrunk);
    expect(replay.info.digest).toBe(shrunk.file.info.digest);
    expect(replay.info.verdict.violations.map(violationKey)).toContainEqual(violationKey(shrunk.violation));
    const steps = describeShrunkRun(shrunk.file, shrunk.after, builtInFaults).join('\n');
    expect(steps).toMatch(/at \d\.\d{3} s {2}crash n\d/);
    expect(steps).toMatch(/at \d\.\d{3} s {2}c\d: (put|compareAndSwap|delete) key\d/);
  });

  it('shrinks deterministically', () => {
    const [one, two] = [25, 25].map((attempts) => shrink(failing, { attempts }));
    expect(one?.file.info.digest).toBe(two?.file.info.digest);
    expect(one?.after).toEqual(two?.after);
  });

  it('loses all irrelevant faults, clients and operations', () => {
    const noise = everyKind.map((action, i): ScheduledFault => ({
      atNs: 600_000_000 + i * 1_000_000,
      ...action,
    }));
    const request = { scenario: alwaysFailing, seed: '1', faultSchedule: noise };
    const done = new Set(runScenario(request).info.faultSchedule.map(({ kind }) => kind));
    expect([...done].sort()).toEqual([...new Set(noise.map(({ kind }) => kind))].sort());
    const { after, file } = shrink(request, always);
    expect(after.faultSchedule).toEqual([]);
    expect(after).toMatchObject({ members: 1, clients: 1 });
    expect(workloadCalls(file).map(({ description }) => description)).toEqual([
      expect.stringMatching(/^put a = \d+$/),
    ]);
  });

  it('is returned unshrunk, and not exhausted, without attempts', () => {
    const shrunk = shrink(failing, { attempts: 0 });
    expect(shrunk).toMatchObject({ tried: 0, accepted: 0, exhausted: false });
    expect(shrunk.after).toEqual(shrunk.before);
    expect(shrunk.file.info.verdict.passed).toBe(false);
  });

  it('keeps the violation of the requested property', () => {
    const { verdict } = runScenario(failing).info;
    const last = verdict.violations.at(-1)?.id ?? '';
    const shrunk = shrink({ ...failing, failure: { id: last } }, { attempts: 5 });
    expect(shrunk.violation.id).toBe(last);
    expect(() => shrink({ ...failing, failure: { id: 'no such' } }, always)).toThrow(ShrinkError);
  });

  it('that passes can not be shrunk', () => {
    expect(() => shrink({ ...failing, bugs: [], durationMs: 1000 }, always)).toThrow('the run passes');
  });
});

describe('shrink candidates of faults', () => {
  it('terminate for every kind: no fault shrinks to itself', () => {
    const actions: readonly FaultAction[] = [
      ...everyKind,
      { kind: 'crash', member: 1, mode: 'random' },
      { kind: 'disk', member: 1, syncMinNs: 1, syncMeanNs: 1, lyingSync: true },
      { kind: 'diskFaults', member: 1, faults: { syncError: true, lostRename: true, lyingSync: true } },
      { kind: 'diskRot', member: 1, file: 'x', bits: [1, 2, 3] },
      { kind: 'failpoint', member: 1, site: 'raftBeforeSave', skip: 3 },
    ];
    for (const action of actions) {
      const seen = new Set([JSON.stringify(action)]);
      let front = [action];
      for (let depth = 0; front.length > 0; depth++) {
        expect(depth).toBeLessThan(10);
        front = front.flatMap((each) => builtInFaults.shrinkCandidates(each));
        for (const each of front) expect(JSON.stringify(each)).not.toBe(JSON.stringify(action));
        front = front.filter((each) => !seen.has(JSON.stringify(each)));
        for (const each of front) seen.add(JSON.stringify(each));
      }
    }
  });
});

describe('renumbering endpoints', () => {
  it('updates the numbers in faults, and drops faults on removed endpoints', () => {
    const numbers = new Map([
      [1, 1],
      [3, 2],
      [4, 3],
    ]);
    const list: ScheduledFault[] = [
      { atNs: 1, kind: 'crash', member: 2, mode: 'drop' },
      { atNs: 2, kind: 'crash', member: 3, mode: 'drop' },
      { atNs: 3, kind: 'partition', from: [1, 2], to: [3, 4] },
      { atNs: 4, kind: 'partition', from: [2], to: [1] },
      { atNs: 5, kind: 'diskSwap', members: [1, 2] },
      { atNs: 6, kind: 'diskSwap', members: [3, 1] },
      { atNs: 7, kind: 'admin', via: 3, request: 'moveLeader', member: 1 },
      { atNs: 8, kind: 'heal' },
      { atNs: 9, kind: 'slowClient', client: 2, takeEveryMs: 5 },
      { atNs: 9, kind: 'repeat', from: [2, 3], to: [1], type: 'MsgApp', last: 1 },
    ];
    const clients = new Map([[2, 1]]);
    expect(builtInFaults.renumbered(list, numbers, clients).at(-2)).toEqual({ ...list[8], client: 1 });
    expect(
      builtInFaults.renumbered(list, numbers, new Map([[1, 1]])).some(({ kind }) => kind === 'slowClient'),
    ).toBe(false);
    expect(builtInFaults.renumbered(list, numbers)).toEqual([
      { atNs: 2, kind: 'crash', member: 2, mode: 'drop' },
      { atNs: 3, kind: 'partition', from: [1], to: [2, 3] },
      { atNs: 6, kind: 'diskSwap', members: [2, 1] },
      { atNs: 7, kind: 'admin', via: 2, request: 'moveLeader', member: 1 },
      { atNs: 8, kind: 'heal' },
      { atNs: 9, kind: 'slowClient', client: 2, takeEveryMs: 5 },
      { atNs: 9, kind: 'repeat', from: [2], to: [1], type: 'MsgApp', last: 1 },
    ]);
  });
});
