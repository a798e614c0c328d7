/** The default nemesis spreads the pairs of I/O site and fault over the seeds, and a pass reports them. */
import { expect, it } from 'vitest';
import { PairCoverage } from '../../sim/faults/pair_coverage.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import { ProtocolStep } from '../../sim/world/protocol_step.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

const seedsFrom = (first: number, length = 16): string[] =>
  Array.from({ length }, (_, i) => String(first + i));

it('assigns each pair to exactly one seed of a block, and reassigns it in the next block', () => {
  const ownersIn = (first: number): string[][] =>
    seedsFrom(0, 40).map((site) =>
      seedsFrom(first).filter((seed) => new PairCoverage(seed).add(site, 'kill').isDue),
    );
  const [one, next] = [ownersIn(0), ownersIn(16)];
  expect([...one, ...next].filter(({ length }) => length !== 1)).toEqual([]);
  expect(new Set(one.flat()).size).toBe(8);
  expect(next.flat().map((seed) => String(Number(seed) - 16))).not.toEqual(one.flat());
});

it('names the steps of a handshake apart from later requests', () => {
  const step = new ProtocolStep();
  const request = (text: string, atNs: number): string => {
    step.onWrite('client', Buffer.from(text, 'latin1'), atNs);
    step.onWrite('client', Buffer.from('body'), atNs);
    step.onWrite('server', Buffer.from('+OK'), atNs + 1);
    return step.name;
  };
  expect(
    ['*1\r\n$4\r\ninfo\r\n', 'GET / HTTP/1.1', '\x32\x05topic', 'GET /a', '*2\r\n$3\r\nset'].map(request),
  ).toEqual(['1 info', '2 GET', '3 0x3', 'GET', 'set']);
});

/** The client loses its session only if its first connection breaks in the second step of the handshake. */
const files = {
  'server.js':
    "require('net').createServer((s) => s.on('error', () => {}).on('data', () => s.write('ok'))).listen(1);",
  'client.js': `let connections = 0;
(function open() {
  const [s, isFirst] = [require('net').connect(1, 'server', () => s.write('hello')), connections++ === 0];
  let replies = 0;
  s.on('data', () => (++replies === 1 ? s.write('auth') : setTimeout(() => s.write('get'), 200)));
  s.on('error', () => {}).on('close', () => {
    if (isFirst && replies === 1) console.log('no-session');
    setTimeout(open, 20);
  });
})();`,
};
const fields: Scenario = {
  nemesis: { faults: ['connection'] },
  durationMs: 1500,
  recoveryMs: 0,
  check: ({ logs }) => logs('no-session').length === 0,
};

it.each([1, 100, 1000])(
  "hits one step of a program's first handshake, from seed %i",
  { tags: 'slow' },
  (first) => {
    const scenario = scenarioOf(files, fields);
    const fails = (seed: string): boolean =>
      runScenario({ scenario, seed }).info.verdict.violations.length > 0;
    expect(seedsFrom(first, 64).some(fails)).toBe(true);
  },
);

it('reports the pairs that the seeds have tried, of those that they have seen', { tags: 'slow' }, () => {
  const scenario = scenarioOf(files, { ...fields, durationMs: 10_000 });
  const activities = seedsFrom(0).map((seed) => runScenario({ scenario, seed }).info.activity);
  const countsAfter = (length: number): number[] =>
    (['tried', 'seen'] as const).map(
      (field) => new Set(activities.slice(0, length).flatMap((each) => each?.pairs?.[field] ?? [])).size,
    );
  const [[early = 0], [tried = 0, seen = 0]] = [countsAfter(2), countsAfter(16)];
  expect(tried).toBeGreaterThan(Math.max(2 * early, seen / 3));
  expect(tried).toBeLessThan(seen);
});
