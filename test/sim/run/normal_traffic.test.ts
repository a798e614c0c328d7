/** Rule 3 for traffic: endless exchanges, and the correct programs that resemble them. And a run's budget. */
import { describe, expect, it } from 'vitest';
import { callback, type Machine, type Scenario } from '../../../sim/api/browser.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import { shrink } from '../../../sim/search/shrink/shrink.ts';
import { type RunInfo, verdictNameOf } from '../../../sim/trace/run_info.ts';
import { simulated } from '../runtimes/node/project.ts';

const livelock = { id: 'process/no-livelock', kind: 'liveness' };
/** Slow links make a loop cheap. */
const links = { delayMinNs: 5_000_000, delayMeanNs: 1_000_000 };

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

describe('an endless exchange', () => {
  it.each<[string, React]>([
    ['the same bytes', repeat],
    ['a counter', ({ send }, turn) => send(2, { type: 'sync', turn })],
    ['a short delay', (machine) => machine.after(2, () => repeat(machine, 0))],
  ])('with %s fails at the deadline, without a workload or a property', (_, react) => {
    const info = run(react);
    expect(info.verdict.violations).toMatchObject([
      { ...livelock, fields: { machines: ['app-1', 'app-2'], normal: 0 } },
    ]);
    expect(secondsOf(info)).toBe(32);
  });

  it('fails long before the deadline if it is fast, and skips the other checks', { tags: 'slow' }, () => {
    const info = run(repeat, { links: {}, eventually: { never: () => false }, check: () => false });
    expect(info.verdict.violations).toMatchObject([livelock]);
    expect(info.verdict.checks.map(({ status }) => status)).toEqual(['violated', 'unknown']);
    expect(secondsOf(info)).toBeLessThan(16);
  });

  it('shrinks to the fault that it needs', { tags: 'slow' }, () => {
    const { file } = shrink(requestOf(repeat), { attempts: 30 });
    expect(file.info.verdict.violations).toMatchObject([livelock]);
    expect(file.info.faultSchedule.filter(({ kind }) => kind === 'crash')).toMatchObject([{ member: 1 }]);
  });

  it.each([links, {}])('that is a known failure lets the run reach its checks (%j)', (each) => {
    const knownFailures = [{ id: livelock.id, reason: 'reported' }];
    const { verdict } = run(repeat, { knownFailures, links: each, check: () => false });
    expect(verdict.violations).toMatchObject([{ id: 'scenario/check' }]);
    expect(verdict.knownFailures).not.toEqual([]);
  });

  it.each([
    [
      'TCP',
      `require('net').createServer((peer) => peer.on('error', () => {}).pipe(peer)).listen(80);`,
      `const peer = require('net').connect(80, 'echo').on('data', () => peer.write('x')); peer.write('x');`,
    ],
    [
      'UDP',
      `const udp = require('dgram').createSocket('udp4', (data, from) => udp.send(data, from.port, from.address)); udp.bind(80);`,
      `const send = () => udp.send('x', 80, 'echo'), udp = require('dgram').createSocket('udp4', send); send();`,
    ],
  ])('of Node programs fails over %s', { tags: 'slow' }, (_, echo, exchange) => {
    const app = `const fs = require('fs'); setInterval(() => {}, 1000);
      if (fs.existsSync('/started')) { ${exchange} } else fs.writeFileSync('/started', '');`;
    const { violations } = simulated(
      { 'echo.cjs': echo, 'app.cjs': app },
      {
        durationMs: 1000,
        recoverWithinMs: 4000,
        links,
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          nemesis.kill('app');
        },
      },
    );
    expect(violations).toMatchObject([livelock]);
  });
});

describe('much traffic passes', () => {
  it('if it ends by the deadline, which `recoverWithinMs` sets', () => {
    const react: React = (machine, turn) => turn < 800 && repeat(machine, turn);
    expect(run(react).verdict.passed).toBe(true);
    expect(run(react, { recoverWithinMs: 4000 }).verdict.violations).toMatchObject([livelock]);
  });

  it('if the baseline has it too', () => {
    const { verdict, summary } = run(
      repeat,
      {
        *nemesis(nemesis) {
          yield* nemesis.sleep(1000);
          nemesis.pause(2);
        },
      },
      1,
    );
    expect(verdict.passed).toBe(true);
    expect(summary.messages.delivered).toBeGreaterThan(500);
  });

  it('if it has moved to another machine', () => {
    const app = callback(({ number, disk, send, after }) => {
      const server = disk.readText('started') === null ? 2 : 3;
      disk.write('started', '');
      const poll = (): unknown => (send(server, 'get'), after(10, poll));
      if (number === 1) poll();
      return { onMessage() {} };
    });
    function* nemesis(own: Nemesis) {
      yield* own.sleep(500);
      own.kill(1);
    }
    expect(run(repeat, { machines: { app }, nemesis }).verdict.passed).toBe(true);
  });

  it('if it is a poll', () => {
    const { verdict, summary } = run((machine) => machine.after(50, () => repeat(machine, 0)));
    expect(verdict.passed).toBe(true);
    expect(summary.messages.delivered).toBeGreaterThan(100);
  });
});

describe('a run that exceeds its budget', () => {
  const advance: React = ({ send }, turn) => send(2, turn);

  it.each([
    ['fault', 100, 1],
    ['recovery', 1200, 3],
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
