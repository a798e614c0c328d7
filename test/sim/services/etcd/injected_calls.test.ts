import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario, EtcdNemesis } from '../../../../sim/services/etcd/service.ts';
import { type ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { caseOf } from '../../../../sim/search/replays.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { describeShrunkRun } from '../../../../sim/search/shrink/shrunk_steps.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { argument, statusNames } from '../../../../sim/trace/kinds.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { expectExactReplay, rows, scenarioWith } from './fault_scenario.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { builtInFaults } from '../../../../sim/services/etcd/faults/index.ts';

/** A scenario without a workload. The script starts once the members have agreed on the cluster version. */
function quiet(script: (nemesis: EtcdNemesis) => Script, change: Partial<EtcdScenario> = {}): EtcdScenario {
  const begun = function* (nemesis: EtcdNemesis): Script {
    yield* nemesis.sleep(500);
    yield* script(nemesis);
  };
  return scenarioWith(begun, { workload: function* () {}, durationMs: 3000, ...change });
}

/** Formats each injected call and its result: "c1 {...} ok {...}". */
function injectedCalls({ trace, info }: RunFile): string[] {
  const invocations = rows({ trace, info }, 'invoke', (row) => (trace.causes[row] ?? -1) >= 0);
  return invocations.map((row) => {
    const [back = -1] = rows({ trace, info }, 'return', (each) => trace.causes[each] === row);
    const status = back < 0 ? 'open' : statusNames[trace.arg(back, argument('return', 'status'))];
    const text = back < 0 ? '' : trace.text(back, argument('return', 'text'));
    return `${info.lanes[trace.lanes[row] ?? 0]?.name} ${trace.text(row, argument('invoke', 'text'))} ${status} ${text}`.trimEnd();
  });
}

describe('an injected call', () => {
  it('is executed, recorded, checked and replayed', { tags: 'slow' }, () => {
    const scenario = quiet(function* (nemesis) {
      nemesis.call(1, { kind: 'put', key: 'a', value: '1' });
      yield* nemesis.sleep(100);
      nemesis.call(2, { kind: 'get', key: 'a' });
      nemesis.call(2, { kind: 'get', key: 'a', serializable: true, via: 3 });
      nemesis.call(1, { kind: 'range', prefix: '' });
      yield* nemesis.sleep(100);
      nemesis.call(1, { kind: 'delete', key: 'a' });
      yield* nemesis.sleep(100);
      nemesis.call(1, { kind: 'range', prefix: 'a' });
    });
    const file = runScenario({ scenario, seed: '1' });
    expect(injectedCalls(file)).toEqual([
      'c1 {"kind":"put","key":"a","value":"1"} ok null',
      'c2 {"kind":"get","key":"a"} ok "1"',
      'c2 {"description":"range a, serializable","kind":"range","key":"a","serializable":true} ok {"description":"a = 1","count":1}',
      'c1 {"description":"range ..","kind":"range","key":"\\u0000","rangeEnd":"\\u0000"} ok {"description":"a = 1","count":1}',
      'c1 {"kind":"delete","key":"a"} ok true',
      'c1 {"description":"range a..b","kind":"range","key":"a","rangeEnd":"b"} ok {"description":"no such key","count":0}',
    ]);
    expect(file.info.verdict.passed).toBe(true);
    expect(
      file.info.verdict.checks.find(({ id }) => id === 'history/linearizability')?.detail?.message,
    ).toMatch(/^7 operations .* apart from 1 serializable read$/);
    expect(file.info.faultSchedule.map(({ kind }) => kind)).toEqual(Array.from({ length: 6 }, () => 'call'));
    expectExactReplay(scenario, file);
  });

  it('runs concurrently with the script, as its own logical process', { tags: 'slow' }, () => {
    const scenario = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(500);
      for (let i = 0; i < 10; i++) {
        nemesis.call(1, { kind: 'put', key: 'key1', value: `by hand ${i}` });
        yield* nemesis.sleep(20);
      }
    });
    const file = runScenario({ scenario, seed: '1' });
    expect(injectedCalls(file)).toHaveLength(10);
    expect(injectedCalls(file).every((line) => line.endsWith(' ok null'))).toBe(true);
    expect(file.info.verdict.violations).toEqual([]);
    expectExactReplay(scenario, file);
  });

  it('exposes a stale read from an isolated leader', { tags: 'slow' }, () => {
    const scenario = quiet(
      function* (nemesis) {
        const old = nemesis.leader();
        nemesis.isolate(old);
        const leader = yield* nemesis.untilLeader(5000, old);
        nemesis.call(1, { kind: 'put', key: 'a', value: 'new', via: leader });
        yield* nemesis.sleep(100);
        nemesis.call(2, { kind: 'get', key: 'a', via: old });
        yield* nemesis.sleep(100);
      },
      { durationMs: 5000 },
    );
    const { info } = runScenario({ scenario, seed: '1', bugs: ['local-reads'] });
    expect(info.verdict.violations.map(({ id }) => id)).toContain('history/linearizability');
    expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
  });
});

describe('an injected lease', () => {
  const keeping = (kept: boolean): EtcdScenario =>
    quiet(
      function* (nemesis) {
        nemesis.call(1, { kind: 'grant', lease: 7, ttlSeconds: 2, keep: kept });
        yield* nemesis.sleep(200);
        nemesis.call(1, { kind: 'put', key: 'a', value: '1', lease: 7 });
        yield* nemesis.sleep(4500);
        nemesis.call(2, { kind: 'get', key: 'a' });
        yield* nemesis.sleep(100);
        nemesis.call(1, { kind: 'stopKeeping', lease: 7 });
        yield* nemesis.sleep(4500);
        nemesis.call(2, { kind: 'get', key: 'a' });
      },
      { durationMs: 11_500 },
    );

  it('is renewed until stopKeeping, and then expires with its keys', { tags: 'slow' }, () => {
    const file = runScenario({ scenario: keeping(true), seed: '1' });
    const lines = injectedCalls(file);
    expect(lines[0]).toBe(
      'c1 {"description":"grant a lease of 2 s","kind":"leaseGrant","lease":"7","ttl":2} ok {"lease":"7","ttl":2}',
    );
    expect(lines.slice(2)).toEqual([
      'c2 {"kind":"get","key":"a"} ok "1"',
      'c2 {"kind":"get","key":"a"} ok null',
    ]);
    expect(file.info.faultSchedule.map((each) => (each.kind === 'call' ? each.request.kind : ''))).toContain(
      'stopKeeping',
    );
    expect(file.info.verdict.violations).toEqual([]);
    expectExactReplay(keeping(true), file);
  });

  it('expires if it is not kept alive, and stopKeeping is then not recorded', () => {
    const file = runScenario({ scenario: keeping(false), seed: '1' });
    expect(injectedCalls(file)[2]).toBe('c2 {"kind":"get","key":"a"} ok null');
    expect(
      file.info.faultSchedule.map((each) => (each.kind === 'call' ? each.request.kind : '')),
    ).not.toContain('stopKeeping');
    expect(file.info.verdict.violations).toEqual([]);
  });
});

describe('an injected watch', () => {
  it('receives events across a crash, and is checked', { tags: 'slow' }, () => {
    const scenario = quiet(
      function* (nemesis) {
        nemesis.call(1, { kind: 'watch', key: 'job/', prefix: true });
        nemesis.call(1, { kind: 'watch', key: '', prefix: true, startRevision: 1 });
        yield* nemesis.sleep(200);
        nemesis.call(2, { kind: 'put', key: 'job/1', value: 'x' });
        nemesis.crash(nemesis.leader(), 'keep');
        yield* nemesis.sleep(100);
        for (const member of nemesis.members) nemesis.restart(member);
        yield* nemesis.sleep(1500);
        nemesis.call(2, { kind: 'put', key: 'job/2', value: 'y' });
        yield* nemesis.sleep(300);
      },
      { durationMs: 4500 },
    );
    const file = runScenario({ scenario, seed: '1' });
    const received = rows(
      file,
      'watched',
      (row) => file.trace.arg(row, argument('watched', 'count')) > 0,
    ).map((row) => `${file.trace.arg(row, 0)} ${file.trace.text(row, argument('watched', 'text'))}`);
    expect(
      received.some((text) => text.startsWith('1 ') && text.includes('"put","key":"job/2","value":"y"')),
    ).toBe(true);
    expect(
      received.some((text) => text.startsWith('2 ') && text.includes('"put","key":"job/2","value":"y"')),
    ).toBe(true);
    expect(file.info.verdict.checks.some(({ id, status }) => /watch/.test(id) && status === 'passed')).toBe(
      true,
    );
    expect(file.info.verdict.violations).toEqual([]);
    expectExactReplay(scenario, file);
  });
});

describe('a call in the fault schedule', () => {
  const via: ScheduledFault = {
    atNs: 9,
    kind: 'call',
    client: 2,
    request: { kind: 'get', key: 'a', via: 3 },
  };

  it('is removed by the shrinker if the failure does not depend on it', { tags: 'slow' }, () => {
    const broken = {
      id: 'test/always-violated',
      guarantee: 'A property that is always violated.',
      violations: [{ ...verbatim('always violated'), atNs: 0 }],
    };
    const scenario = quiet(
      function* (nemesis) {
        nemesis.call(1, { kind: 'put', key: 'a', value: '1' });
        nemesis.call(2, { kind: 'watch', key: 'a' });
        yield* nemesis.sleep(10);
      },
      { durationMs: 2000, check: () => [broken] },
    );
    const shrunk = shrink({ scenario, seed: '1' }, { attempts: 40 });
    expect(shrunk.after.faultSchedule).toEqual([]);
  });

  it('is renumbered with its client and member, and dropped with either', () => {
    const numbers = new Map([
      [1, 1],
      [3, 2],
    ]);
    expect(builtInFaults.renumbered([via], numbers)).toEqual([
      { atNs: 9, kind: 'call', client: 2, request: { kind: 'get', key: 'a', via: 2 } },
    ]);
    expect(
      builtInFaults.renumbered(
        [via],
        new Map([
          [1, 1],
          [2, 2],
        ]),
      ),
    ).toEqual([]);
    expect(builtInFaults.renumbered([via], numbers, new Map([[1, 1]]))).toEqual([]);
    expect(
      builtInFaults.shrinkCandidates({
        kind: 'call',
        client: 1,
        request: { kind: 'get', key: 'a', serializable: true, via: 2 },
      }),
    ).toEqual([
      { kind: 'call', client: 1, request: { kind: 'get', key: 'a', serializable: true } },
      { kind: 'call', client: 1, request: { kind: 'get', key: 'a', via: 2 } },
    ]);
  });

  it('has a readable description', () => {
    const scenario = quiet(
      function* (nemesis) {
        nemesis.call(1, { kind: 'grant', lease: 1, ttlSeconds: 5, keep: true });
        nemesis.call(2, { kind: 'range', prefix: '', serializable: true, via: 2 });
        yield* nemesis.sleep(50);
      },
      { durationMs: 2000 },
    );
    const file = runScenario({ scenario, seed: '1' });
    expect(
      describeShrunkRun(file, caseOf(file.info), builtInFaults).filter((line) => line.includes('calls:')),
    ).toEqual([
      expect.stringMatching(/c1 calls: grant lease 1 of 5 s and keep it alive$/),
      expect.stringMatching(/c2 calls: get every key at n2, serializable$/),
    ]);
  });
});
