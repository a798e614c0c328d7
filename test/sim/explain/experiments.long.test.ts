/** The experiments as users meet them: through the commands and `simTest`, and in the built-in etcd. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { etcd, scenario as defineScenario } from '../../../sim/api/library.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';
import { explain } from './support.ts';

const files = {
  'app.cjs': `const fs = require('fs');
    const count = fs.existsSync('/count') ? Number(fs.readFileSync('/count', 'utf8')) : 0;
    console.log('opened', { count });
    let next = count;
    setInterval(() => {
      for (const name of ['/count', '/scratch']) fs.writeFileSync(name, String(next + 1), { flush: next === 0 });
      console.log('saved', { count: ++next });
    }, 200);`,
  'store.mjs': `import { node, scenario } from 'detcd';
    export default scenario({
      machines: { app: node('./app.cjs') },
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1100);
        nemesis.crash('app', 'drop');
      },
      check: ({ logs }) => logs('opened').slice(1).every(({ count }) => count > 1),
    });`,
  'store.test.mjs': `import { simTest } from 'detcd'; import store from './store.mjs';
    simTest('keeps its count', { seeds: 2 }, store);`,
};
const detcd = join(root, 'cli/detcd.mjs');

it.each([
  ['run', [detcd, 'run', './store.mjs']],
  ['swarm', [detcd, 'swarm', './store.mjs', '--seeds', '2', '--jobs', '1']],
  ['simTest', ['store.test.mjs']],
])('%s prints the results', (_, args) => {
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: project(files),
    env: { PATH: process.env['PATH'], HOME: process.env['HOME'] },
    encoding: 'utf8',
  });
  expect((stderr + stdout).replaceAll(/\s+/g, ' ')).toMatch(
    /only the loss of the contents of \/count on app/,
  );
});

it("names the rename whose loss etcd's failure needs", () => {
  const { id, script } = injectedBugs.find((bug) => bug.id === 'rename-not-synced') ?? expect.fail();
  const { scenario, seed } = script ?? expect.fail();
  const { explanation } = explain({ scenario, seed, bugs: [id] }, { hasExperiments: true });
  expect(explanation.experiments?.losses?.needed).toMatchObject([{ kind: 'rename', path: '/member/wal' }]);
});

it('tells a sync that was under way from one that is missing', () => {
  const { id, script } = injectedBugs.find((bug) => bug.id === 'torn-tail-is-fatal') ?? expect.fail();
  const { scenario, seed } = script ?? expect.fail();
  const { explanation } = explain({ scenario, seed, bugs: [id] }, { hasExperiments: true });
  expect(explanation.experiments?.losses?.needed).toMatchObject([{ kind: 'contents', wasSyncing: true }]);
});

it('finds the window of a kill inside etcd, beyond which the moved fault passes', () => {
  const given = defineScenario({
    machines: { etcd: etcd({ members: 1 }) },
    durationMs: 20_000,
    clients: 1,
    *workload(client) {
      yield* client.sleep(500);
      yield* client.put('k', 'v');
    },
    // A wrong belief: that a put without a response has no effect.
    check: ({ history, services }) =>
      history({ kind: 'put' }).some(({ status }) => status === 'ok') || !('k' in services.etcd.keys()),
  });
  const scenario = loader.loadObject(given, import.meta.filename);
  const killAt = (atNs: number): ScheduledFault[] => [{ atNs, kind: 'kill', member: 1 }];
  const passes = (atNs: number): boolean =>
    runScenario({ scenario, seed: '1', faultSchedule: killAt(atNs) }).info.verdict.passed;
  const { trace } = runScenario({ scenario, seed: '1', faultSchedule: [] });
  const arrivalNs = trace.timesNs[eventsOfKind(trace, 'requestDeliver')[0] ?? -1] ?? expect.fail();
  const { explanation } = explain(
    { scenario, faultSchedule: killAt(arrivalNs + 1) },
    { hasExperiments: true },
  );
  const { opens, closes } = explanation.experiments?.window ?? expect.fail();
  expect([opens.atNs - 1, opens.atNs + 1, closes.atNs - 1, closes.atNs + 1].map(passes)).toEqual([
    true,
    false,
    false,
    true,
  ]);
});
