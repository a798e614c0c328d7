/** The graceful restart of each program: its time, its name, and its place in a test. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { callback, type Client, node, replay, run, type Scenario } from '../../../sim/api/library.ts';
import { compareSeeds } from '../../../sim/base/seed.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { planSingleFaults } from '../../../sim/search/seed_run.ts';
import { project } from '../runtimes/node/project.ts';
import { hideFailureNotices } from '../testing/quiet_notices.ts';

hideFailureNotices();

const testPath = fileURLToPath(import.meta.url);
const server = (count = 1) => callback(() => ({ onRequest: (_, respond) => respond(1) }), { count });

/** Its client sends requests from `fromMs` to `toMs`. */
const serving = (fromMs: number, toMs: number, more: Scenario = {}): Scenario => ({
  machines: { api: server() },
  clients: 1,
  durationMs: 10_000,
  recoveryMs: 100,
  *workload(client: Client) {
    yield* client.sleep(fromMs);
    for (let ms = fromMs; ms < toMs; ms += 20) {
      yield* client.request(1, { op: 'read' }, { timeoutMs: 100 });
      yield* client.sleep(20);
    }
  },
  ...more,
});

const seedsOf = (scenario: Scenario, count = 12, isChosen = false): string[] =>
  planSingleFaults({ scenario: loader.loadObject(scenario, testPath), seed: '1' }, count, isChosen).seeds;

describe('a restart', () => {
  it.each([
    [100, 400],
    [4000, Infinity],
  ])('comes during a request, if the client works from %d to %d ms', (fromMs, toMs) => {
    const result = run(serving(fromMs, toMs), { seed: '1r1' });
    const [stop, restart] = result.faultSchedule;
    expect([stop, restart]).toMatchObject([{ kind: 'stop' }, { kind: 'restart' }]);
    expect((stop?.atNs ?? 0) / nsPerMs).toBeGreaterThan(fromMs + 100);
    expect(stop?.trigger?.kind).toBe('receive');
    expect(replay(result).differences).toEqual([]);
  });

  it('takes the replicas in turn, even if they are idle, and leaves the other programs', () => {
    const scenario = { machines: { api: server(), worker: server(2) }, durationMs: 500 };
    const { faultSchedule } = run(scenario, { seed: '1r2' });
    expect(faultSchedule).toMatchObject(
      [2, 3].flatMap((member) => ['stop', 'restart'].map((kind) => ({ kind, member }))),
    );
  });
});

describe('the restarts of a test', () => {
  const scenario = serving(100, 1000, { machines: { api: server(), worker: server() }, primary: 'api' });

  it('replace up to half of the default single faults, which keep their names', () => {
    expect(seedsOf(scenario, 5)).toEqual(['1f1', '1f2', '1f3', '1r1', '1r2']);
    expect(seedsOf(scenario, 1)).toEqual(['1f1', '1r1', '1r2']);
    expect(seedsOf(scenario, 2, true)).toEqual(['1f1', '1f2', '1r1', '1r2']);
    expect(['1', '1r1', '1f2'].sort(compareSeeds)).toEqual(['1f2', '1r1', '1']);
  });

  it("follow the nemesis's options", () => {
    const restartsWith = (nemesis: Scenario['nemesis']) =>
      seedsOf({ ...scenario, nemesis } as Scenario).filter((seed) => seed.includes('r'));
    expect([restartsWith({ exempt: ['worker'] }), restartsWith({ faults: ['kill'] })]).toEqual([['1r1'], []]);
  });

  it(
    'find a client that reconnects after an error, but not after a clean end',
    { tags: 'slow' },
    async () => {
      const folder = project({
        'server.cjs': `const streams = new Set();
        setInterval(() => streams.forEach((each) => each.write('x')), 500);
        require('http').createServer((_, response) => streams.add(response)).listen(80);
        process.on('SIGTERM', () => (streams.forEach((each) => each.end()), streams.clear(), setTimeout(process.exit, 100)));`,
        'agent.cjs': `setInterval(() => {}, 1000);
        const again = () => setTimeout(watch, 500);
        async function watch() {
          try {
            for await (const _ of (await fetch('http://server/')).body) console.log('applied');
            if (process.env.FIXED) again();
          } catch { again(); }
        }
        watch();`,
      });
      const watching = (FIXED: string): Scenario => ({
        machines: {
          server: node(`${folder}/server.cjs`),
          agent: node(`${folder}/agent.cjs`, { env: { FIXED } }),
        },
        nemesis: { faults: ['stop', 'kill'] },
        eventually: { current: ({ logs, nowMs }) => (logs('applied').at(-1)?.atMs ?? 0) > nowMs - 2000 },
      });
      expect(run(watching(''), { seed: '1r1' }).violations).toMatchObject([{ id: 'eventually/current' }]);
      const { summary } = await runSimTest(loader, 'test', { jobs: 1, seeds: 1 }, watching('1'), testPath);
      expect(summary).toMatch(/^1 seed and 1 of [\d,]+ single faults, plus 2 graceful restarts/);
    },
  );
});
