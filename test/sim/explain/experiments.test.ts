/** The experiments on a failure. Each test then does what the result states, without the experiments' code. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { etcd, none, type Scenario, scenario as defineScenario } from '../../../sim/api/library.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { explained } from '../../../sim/report/explained_run.ts';
import { formatMarkdown } from '../../../sim/report/failure_document.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import { instrumentConditions } from '../../../sim/runtimes/node/instrument_conditions.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { project, scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

const slow = { tags: 'slow' };
const withExperiments = { hasExperiments: true, mayForce: () => true };

const passes = (request: Omit<RunRequest, 'seed'>): boolean =>
  runScenario({ seed: '1', ...request }).info.verdict.passed;

const downAt = (kind: 'kill' | 'crash', atNs: number): ScheduledFault[] => [
  kind === 'kill' ? { atNs, kind, member: 1 } : { atNs, kind, member: 1, mode: 'drop' },
  { atNs: atNs + 50e6, kind: 'restart', member: 1 },
];

describe('the window of a fault', () => {
  /** Marks each of three jobs as taken on line 4, and does it on line 6. */
  const jobs = (between: string) =>
    scenarioOf(
      {
        'app.mjs': `import fs from 'node:fs'; import { setTimeout as sleep } from 'node:timers/promises';
          setInterval(() => console.log('alive'), 70);
          for (let job = fs.existsSync('/next') ? Number(fs.readFileSync('/next', 'utf8')) : 0; job < 3; job++) {
            await sleep(200); fs.writeFileSync('/new', String(job + 1)); fs.renameSync('/new', '/next');
            ${between}
            console.log('done', { job });
          }`,
      },
      { durationMs: 1500, recoveryMs: 0, check: ({ logs }) => logs('done').length === 3 },
    );

  it('has the nearest steps beyond which the moved fault passes', slow, () => {
    const scenario = jobs('await sleep(200);');
    const file = explain({ scenario, faultSchedule: downAt('kill', 700e6) }, withExperiments);
    const { opens, closes } = file.explanation.experiments?.window ?? expect.fail();
    expect(opens).toMatchObject({ label: { messageId: 'explain/rename' }, source: { line: 4 } });
    expect(closes).toMatchObject({ label: { message: 'logs done { job: 1 }' }, source: { line: 6 } });
    const times = [opens.atNs - 1, opens.atNs + 1, closes.atNs - 1, closes.atNs + 1];
    const results = times.map((atNs) => passes({ scenario, faultSchedule: downAt('kill', atNs) }));
    expect(results).toEqual([true, false, false, true]);
    expect(decodeRunFile(encodeRunFile(file)).info.explanation).toEqual(file.explanation);
    expect(formatMarkdown(file.explanation, file.info)).toMatch(/between these steps.*\n.*renames.*\n.*done/);
  });

  it('can lie inside one turn', slow, () => {
    const trigger = { machine: 1, kind: 'rename', target: '/next' };
    const [kill, restart] = downAt('kill', 300e6) as [ScheduledFault, ScheduledFault];
    const request = { scenario: jobs(''), faultSchedule: [{ ...kill, trigger }, restart] };
    const { window } = explain(request, withExperiments).explanation.experiments ?? {};
    expect([window?.opens.source?.line, window?.closes.source?.line]).toEqual([4, 6]);
    expect(window?.opens.atNs).toBe(window?.closes.atNs);
  });

  it('is not stated if only the passing of time closes it', slow, () => {
    const scenario = scenarioOf(
      { 'app.cjs': `console.log('up'); setInterval(() => console.log('alive'), 100);` },
      {
        durationMs: 1500,
        recoveryMs: 0,
        check: ({ logs }) => !logs('up').some(({ atMs }) => atMs > 540 && atMs < 840),
      },
    );
    const { explanation } = explain({ scenario, faultSchedule: downAt('kill', 600e6) }, withExperiments);
    expect(explanation.passing).toBeDefined();
    expect(explanation.experiments).toBeUndefined();
  });
});

describe('the needed losses', () => {
  const store = (synced: string, check: Scenario['check'] = ({ logs }) => logs('empty').length === 0) =>
    scenarioOf(
      {
        'app.cjs': `const fs = require('fs'); setInterval(() => {}, 1000);
          if (fs.existsSync('/c')) return console.log(fs.readFileSync('/c', 'utf8') === 'old' ? 'empty' : 'full');
          for (const name of 'abcde') fs.writeFileSync('/' + name, 'old', { flush: true });
          for (const name of 'abcde') fs.appendFileSync('/' + name, 'new', { flush: '${synced}'.includes(name) });`,
      },
      { durationMs: 1000, recoveryMs: 0, check },
    );
  const faultSchedule = downAt('crash', 300e6);

  it('are the one file whose survival makes the run pass', slow, () => {
    const { explanation } = explain({ scenario: store(''), faultSchedule }, withExperiments);
    expect(explanation.experiments?.losses).toMatchObject({
      lostCount: 5,
      needed: [
        { kind: 'contents', path: '/c', change: { source: { line: 4 } }, sync: { source: { line: 3 } } },
      ],
    });
    expect(outline(explanation).filter((line) => line.includes('sync'))).toEqual([
      expect.stringContaining('writes `new` to /c'),
    ]);
    expect(passes({ scenario: store('c'), faultSchedule })).toBe(true);
    expect(passes({ scenario: store('abde'), faultSchedule })).toBe(false);
  });

  it('are none if the restart alone fails the run', slow, () => {
    const scenario = store('', ({ logs }) => logs().length === 0);
    const { explanation } = explain({ scenario, faultSchedule }, withExperiments);
    expect(explanation.experiments?.losses).toBeUndefined();
    expect(outline(explanation).filter((line) => line.includes('unsynced'))).toEqual([]);
  });
});

describe('the deciding condition', () => {
  /** A reader whose package subscribes only if `condition` holds. */
  const reconnecting = (condition: string) => ({
    scenario: scenarioOf(
      {
        'feed.cjs': `require('net').createServer((socket) => {
          let timer;
          socket.once('data', () => (timer = setInterval(() => socket.write('price'), 100)));
          socket.on('error', () => {}).on('close', () => clearInterval(timer));
        }).listen(7000);`,
        'reader.ts': `import subscribe from 'subscriber';
          setTimeout(() => subscribe((text: string) => text === 'price' && console.log(text)), 100);`,
        'node_modules/subscriber/index.js': `let isFirst = true;
          module.exports = function open(onText) {
            const socket = require('net').connect(7000, 'feed', () => {
              if (${condition}) socket.write('subscribe');
              isFirst = false;
            });
            socket.on('data', (data) => onText(String(data))).on('error', () => {});
            socket.on('close', (hadError) => setTimeout(open, hadError ? 50 : 10, onText));
          };`,
      },
      (program) => ({
        machines: { feed: program('feed.cjs'), reader: program('reader.ts') },
        durationMs: 2000,
        recoveryMs: 0,
        check: ({ logs }) => logs('price').some(({ atMs }) => atMs > 1800),
      }),
    ),
    faultSchedule: [{ atNs: 900e6, kind: 'tcpReset' as const, from: [1], to: [2] }],
  });

  it('is found in a package, and the run passes with that outcome', slow, () => {
    const { explanation } = explain(reconnecting('isFirst'), withExperiments);
    expect(explanation.experiments?.condition).toMatchObject({
      code: 'isFirst',
      source: { file: 'subscriber/index.js', line: 4 },
      passesIf: true,
      otherRuns: 3,
    });
    expect(explanation.steps.map(({ label }) => label.messageId)).toContain('close/silent');
    expect(passes(reconnecting('true'))).toBe(true);
  });

  it('comes with the successor of the connection, and the first message on that', slow, () => {
    const request = reconnecting(`isFirst || void socket.end('hello')`);
    const steps = outline(explain(request, { replays: 0 }).explanation);
    expect(steps.slice(steps.indexOf('fault')).join('\n')).toMatch(/connects to feed:7000 again\n.*hello/);
  });

  it('is not one that only keeps the program from its work', slow, () => {
    const scenario = scenarioOf(
      {
        'app.cjs': `let count = 0;
          setInterval(() => { if (process.pid > 0) console.log('number', { count: ++count }); }, 100);`,
      },
      {
        durationMs: 2000,
        recoveryMs: 0,
        check: ({ logs }) => logs('number').filter(({ count }) => count === 1).length <= 1,
      },
    );
    const { explanation } = explain({ scenario, faultSchedule: downAt('kill', 900e6) }, withExperiments);
    expect(explanation.passing).toBeDefined();
    expect(explanation.experiments?.condition).toBeUndefined();
  });

  it('is found in a callback program', slow, () => {
    const folder = project({});
    const scenarioWith = (condition: string) => {
      const path = join(folder, `${condition.length}.mjs`);
      writeFileSync(
        path,
        `import { callback, scenario } from 'detcd';
        function peer(machine) {
          let hasRetried = false;
          const ping = async () => { await machine.sleep(100); machine.send(2, { type: 'ping' }); wait(); };
          let timer;
          const wait = () => (timer = machine.after(50, () => {
            if (${condition}) ping();
            hasRetried = true;
          }));
          if (machine.number === 1) ping();
          return { onMessage: () => machine.number === 1 ? (timer.cancel(), machine.log('pong'), ping()) : machine.send(1, {}) };
        }
        export default scenario({
          machines: { n: callback(peer, { count: 2 }) }, durationMs: 3000, recoveryMs: 0, nemesis: { faults: [] },
          check: ({ logs }) => logs('pong').some(({ atMs }) => atMs > 2700),
        });`,
      );
      const faultSchedule: ScheduledFault[] = [
        { atNs: 1000e6, kind: 'partition', from: [1], to: [2] },
        { atNs: 1500e6, kind: 'heal' },
      ];
      return { scenario: loader.load(path), faultSchedule };
    };
    const { explanation } = explain(scenarioWith('!hasRetried'), withExperiments);
    expect(explanation.experiments?.condition).toMatchObject({
      code: 'hasRetried',
      source: { line: 7 },
      passesIf: false,
    });
    expect(passes(scenarioWith('!false'))).toBe(true);
  });

  it.each([
    'if (a && !b) return 1; return 2',
    'return(a||b)?"x":b?1:0',
    'a&&(b=5)\n;(b||a)&&(a=7);return[a,b]',
    'if (a, b) return 1; else if ((a ?? b) || `${a ? 1 : 2}`) return 2',
  ])('is probed without a change to the result of %s', (body) => {
    const source = `function f(a, b) { ${body} }`;
    const probed = instrumentConditions('/f.js', source);
    expect(probed).toContain('$detcdIf');
    expect(probed.split('\n')).toHaveLength(source.split('\n').length);
    const results = (text: string): unknown => {
      // oxlint-disable-next-line typescript/no-implied-eval
      const f = new Function('$detcdIf', `return ${text}`)((_: string, value: unknown) => Boolean(value));
      return [0, 1, null].flatMap((a) => [0, 1, null].map((b) => f(a, b)));
    };
    expect(results(probed)).toEqual(results(source));
  });
});

it('makes no replay for a run that passes', slow, () => {
  const request = { scenario: scenarioOf({ 'app.cjs': `console.log('up');` }), seed: '1' };
  const file = runScenario(request);
  expect(file.info.verdict.passed).toBe(true);
  explained(request, file, { ...withExperiments, onReplay: () => expect.fail() });
});

it('shows a needed fault that follows the operation which a check cites', slow, () => {
  const given = defineScenario({
    machines: { etcd: etcd() },
    durationMs: 4000,
    clients: 1,
    *workload(client) {
      for (const key of 'abc') {
        yield* client.put(key, 'v');
        yield* client.sleep(300);
      }
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(100);
      yield* nemesis.saveSnapshot();
      yield* nemesis.sleep(1500);
      yield* nemesis.restoreSnapshot();
    },
    check: ({ history, services }) =>
      none(history({ kind: 'put' }).filter(({ request }) => !(request.key in services.etcd.keys()))),
  });
  const { explanation } = explain({ scenario: loader.loadObject(given, import.meta.filename) });
  const shown = explanation.steps.flatMap((step) =>
    step.kind === 'fault' ? [explanation.faults[step.fault]] : [],
  );
  expect(shown.at(-1)?.kind).toBe('restoreSnapshot');
  expect(shown.at(-1)?.atNs).toBeGreaterThan(explanation.violation.atNs);
});
