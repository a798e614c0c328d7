/** Livelocks, the correct programs that resemble them, and a run's budget of work. */
import { describe, expect, it } from 'vitest';
import { callback, type Machine, type Scenario } from '../../sim/api/browser.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { shrink } from '../../sim/search/shrink.ts';
import { type RunInfo, verdictNameOf } from '../../sim/trace/run_info.ts';
import { simulated } from '../runtimes/node/project.ts';

const livelock = { id: 'process/no-livelock', kind: 'liveness' };
const warning = { messageId: 'livelock/possible' };
/** Slow links make a loop cheap. */
const links = { delayMinNs: 10_000_000, delayMeanNs: 1_000_000 };

type React = (machine: Machine, turn: number) => unknown;
const repeat: React = ({ send }) => send(2, { type: 'sync' });

/** After its first restart, machine 1 calls `react` for each response. Machine 2 always responds the same. */
function requestOf(react: React, more: Scenario = {}, loopingStart = 2): RunRequest {
  const app = callback(
    (machine) => {
      const { number, disk, send, after, log } = machine;
      if (number === 2) return { onMessage: () => (log('rejected'), send(1, { type: 'reject' })) };
      const start = Number(disk.readText('starts') ?? 0) + 1;
      disk.write('starts', String(start));
      disk.sync('starts', () => undefined);
      if (start === loopingStart) after(60, () => repeat(machine, 0));
      let turn = 0;
      return { onMessage: () => start === loopingStart && react(machine, ++turn) };
    },
    { count: 2 },
  );
  const given: Scenario = {
    machines: { app },
    durationMs: 2000,
    recoveryMs: 3000,
    links,
    *nemesis(nemesis) {
      yield* nemesis.sleep(1200);
      yield* nemesis.bounce(2, 10);
      yield* nemesis.sleep(200);
      if (loopingStart > 1) yield* nemesis.bounce(1, 10);
    },
    ...more,
  };
  return { scenario: completeScenario(given, import.meta.filename), seed: '1' };
}

const run = (...args: Parameters<typeof requestOf>): RunInfo => runScenario(requestOf(...args)).info;
const secondsOf = ({ summary }: RunInfo): number => Math.floor(summary.virtualNs / 1e9);

describe('a livelock', () => {
  it('fails without a workload or a property, and shows one turn', () => {
    const info = run(repeat);
    expect(info.verdict.violations).toMatchObject([
      { ...livelock, fields: { machines: ['app-1', 'app-2'] } },
    ]);
    const texts = info.verdict.violations[0]?.details.flatMap(({ fields }) => fields['text'] ?? []);
    expect(texts).toHaveLength(3);
    expect(new Set(texts)).toEqual(new Set(['{"type":"sync"}', 'rejected', '{"type":"reject"}']));
    expect(secondsOf(info)).toBe(17);
  });

  it('stops the run before the deadline of `eventually`, and skips `check`', () => {
    const { verdict } = run(repeat, { eventually: { never: () => false }, check: () => false });
    expect(verdict.violations).toMatchObject([livelock]);
    expect(verdict.checks.map(({ status }) => status)).toEqual(['violated', 'unknown']);
  });

  it('fails sooner if it redoes writes, although its message grows now and then', () => {
    const info = run(({ disk, send }, turn) => {
      disk.write(`meta-${turn}`, `made in turn ${turn}`);
      disk.write(`copy-${turn}`, 'snapshot');
      send(2, { type: 'sync', entries: Math.floor(turn / 20) });
    });
    expect([info.verdict.violations, secondsOf(info)]).toMatchObject([[livelock], 5]);
  });

  it('shows a whole turn that has several growing messages with the same response', () => {
    const info = run(({ disk, send }, step) => {
      if (step % 4 === 0) disk.write(`copy-${step}`, 'snapshot');
      send(2, { type: 'sync', back: step % 4, entries: Math.floor(step / 20) });
    });
    expect([info.verdict.violations, secondsOf(info)]).toMatchObject([[livelock], 5]);
    const lines = info.verdict.violations[0]?.details ?? [];
    expect(lines.filter(({ fields }) => fields['from'] === 'app-1')).toHaveLength(4);
  });

  it('survives an occasional slow step', () => {
    const react: React = (machine, turn) => machine.after(turn % 50 === 0 ? 2 : 0, () => repeat(machine, 0));
    expect(run(react).verdict.violations).toMatchObject([livelock]);
  });

  it('shrinks to the fault that it needs', { tags: 'slow' }, () => {
    const { file } = shrink(requestOf(repeat), { attempts: 30 });
    expect(file.info.verdict.violations).toMatchObject([livelock]);
    expect(file.info.faultSchedule.filter(({ kind }) => kind === 'crash')).toMatchObject([{ member: 1 }]);
  });

  it('that is a known failure lets the run reach its checks', () => {
    const knownFailures = [{ id: livelock.id, reason: 'reported' }];
    const { verdict } = run(repeat, { knownFailures, check: () => false });
    expect(verdict).toMatchObject({ violations: [{ id: 'scenario/check' }], knownFailures: [{}] });
  });
});

describe('a loop only gets a warning', () => {
  const warned = { verdict: { passed: true }, warnings: [warning] };

  it('if a later fault ends it', () => {
    const info = run(repeat, {
      durationMs: 9000,
      *nemesis(nemesis) {
        for (const ms of [2000, 5000]) {
          yield* nemesis.sleep(ms);
          yield* nemesis.bounce(1, 10);
        }
      },
    });
    expect(info).toMatchObject(warned);
  });

  it('if it ends by itself within `recoverWithinMs`', () => {
    const react: React = (machine, turn) => turn < 400 && repeat(machine, turn);
    expect(run(react)).toMatchObject(warned);
    expect(run(react, { recoverWithinMs: 4000 }).verdict.violations).toMatchObject([livelock]);
  });

  it('if it redoes a write for less than a second', () => {
    const info = run((machine, turn) => {
      machine.disk.write('copy', 'snapshot');
      if (turn < 35) repeat(machine, turn);
    });
    expect(info).toMatchObject(warned);
  });

  it('if the programs do it from their start', () => {
    expect(run(repeat, { *nemesis() {} }, 1)).toMatchObject(warned);
  });
});

it.each<[string, React]>([
  ['polling', (machine) => machine.after(0.2, () => repeat(machine, 0))],
  ['a catch-up', ({ send }, turn) => send(2, { type: 'sync', from: turn })],
  ['a slow catch-up', ({ send }, turn) => send(2, new Map([['from', Math.floor(turn / 30)]]))],
  ['a counter on disk', (machine, turn) => [machine.disk.write('count', String(turn)), repeat(machine, 0)]],
  [
    'a transfer of files with identical blocks',
    ({ disk, send }, turn) => {
      const file = `file-${Math.floor(turn / 10)}`;
      disk.append(file, 'block');
      send(2, { type: 'next', file });
    },
  ],
])('%s is no loop', (_, react) => {
  const { verdict, warnings, summary } = run(react);
  expect([verdict.passed, warnings]).toEqual([true, undefined]);
  expect(summary.messages.delivered).toBeGreaterThan(250);
});

describe('a load generator does not fail', () => {
  /** Its requests and the responses have a session, which changes when it restarts. */
  const generator = (delayMs: number) =>
    callback(
      ({ number, send, after, random }) => {
        if (number === 2) return { onMessage: (message) => send(1, message) };
        const request = { session: random.between(1, 1_000_000) };
        after(delayMs, () => send(2, request));
        return { onMessage: () => send(2, request) };
      },
      { count: 2 },
    );

  it.each([
    ['if a restart changes its messages', 60, 2000],
    ['if it starts late', 1500, 3000],
    ['if it starts only after a fault', 2500, 2000],
  ])('%s', (_, delayMs, faultMs) => {
    const info = run(repeat, {
      machines: { app: generator(delayMs) },
      durationMs: 5000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(faultMs);
        yield* nemesis.bounce(1, 100);
      },
    });
    expect(info).toMatchObject({ verdict: { passed: true }, warnings: [warning] });
  });
});

describe('a Node program', { tags: 'slow' }, () => {
  const runNode = (afterResponse: string, beforeResponse = '', others = {}): RunInfo =>
    simulated(
      {
        'server.mjs': `import http from 'node:http';
          import fs from 'node:fs/promises';
          http.createServer(async (_, response) => { ${beforeResponse}; response.end('stale'); }).listen(80);`,
        'worker.mjs': `import { setTimeout as sleep } from 'node:timers/promises';
          import fs from 'node:fs';
          import net from 'node:net';
          const backend = net.createServer().listen(80);
          if (!fs.existsSync('/data/started')) {
            fs.writeFileSync('/data/started', '');
            await sleep(1e6);
          }
          await sleep(1500);
          backend.close();
          for (;;) { await (await fetch('http://server/sync')).text(); ${afterResponse} }`,
        ...others,
      },
      {
        durationMs: 2000,
        recoveryMs: 3500,
        recoverWithinMs: 3000,
        links,
        *nemesis(nemesis) {
          yield* nemesis.sleep(100);
          nemesis.kill('worker');
          yield* nemesis.sleep(10);
          nemesis.restart('worker');
        },
      },
    ).info;

  it.each([
    ['over HTTP', ''],
    [
      'through its files',
      `await fs.writeFile('/tmp/a', 'x'); await fs.rename('/tmp/a', '/tmp/b'); await fs.readFile('/tmp/b')`,
    ],
  ])('has a livelock %s', (_, beforeResponse) => {
    expect(runNode('', beforeResponse).verdict.violations).toMatchObject([livelock]);
  });

  it('has a livelock although its server has a load generator', () => {
    const load = `for (;;) await fetch('http://server/').then((response) => response.text(), () => {});`;
    expect(runNode('', '', { 'load.mjs': load }).verdict.violations).toMatchObject([
      { ...livelock, fields: { machines: ['server', 'worker'] } },
    ]);
  });

  it.each([
    ['polls', 'await sleep(1)', ''],
    ['polls a server that waits', '', 'await new Promise((resolve) => setTimeout(resolve, 5))'],
    ['retries a server whose backend is down', '', `await fetch('http://worker/').catch(() => {})`],
  ])('that %s has none', (_, afterResponse, beforeResponse) => {
    const { verdict, warnings, summary } = runNode(afterResponse, beforeResponse);
    expect([verdict.passed, warnings]).toEqual([true, undefined]);
    expect(summary.messages.delivered).toBeGreaterThan(250);
  });
});

describe('a run that exceeds its budget', () => {
  const advance: React = ({ send }, turn) => send(2, turn);

  it.each([
    ['fault', 100, 1],
    ['recovery', 700, 3],
  ])('in the %s phase is inconclusive, and its replay stops at the same event', (_, eventsMax, seconds) => {
    const request = requestOf(advance, { eventsMax });
    const { info } = runScenario(request, () => undefined);
    expect([verdictNameOf(info.verdict), secondsOf(info)]).toEqual(['inconclusive', seconds]);
    expect(info.verdict.checks).toMatchObject([
      { id: 'scenario/completes', detail: { fields: { eventsMax } } },
    ]);
    expect(runScenario({ ...request, faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
  });

  it('keeps an earlier violation, and does not pass if that is a known failure', () => {
    const more: Scenario = { eventsMax: 300, always: { early: ({ nowMs }) => nowMs < 1600 } };
    const knownFailures = [{ id: 'always/early', reason: 'reported' }];
    expect(verdictNameOf(run(advance, more).verdict)).toBe('failed');
    expect(verdictNameOf(run(advance, { ...more, knownFailures }).verdict)).toBe('inconclusive');
  });
});
