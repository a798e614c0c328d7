/** The steps of a failure in which something never happened. */
import { describe, expect, it } from 'vitest';
import type { RunRequest } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { headlineOf } from '../../../sim/trace/summary/headline.ts';
import { argument, Kind } from '../../../sim/trace/kinds.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, notesOf, outline } from './support.ts';

const quickly = { replays: 0 };
const slow = { tags: 'slow' };
const idle = 'setInterval(() => {}, 1000);';
const http = (handler: string): string =>
  `require('http').createServer((_, response) => { ${handler} }).listen(80);`;
const tcp = `require('net').createServer((socket) => socket.on('error', () => {}).resume()).listen(80);`;
const powerLoss = { atNs: 1000e6, kind: 'crash', member: 1, mode: 'drop' } as const;
const stuck: Scenario = {
  durationMs: 2000,
  recoveryMs: 0,
  eventually: { works: { withinMs: 4000, holds: ({ logs }) => logs('ok').length > 1 } },
};

/** Explains why the app logs `ok` only once, at 0.2 s. `before` is line 1, and `after` is line 3. */
function explainHang(
  { before = '', after = '', store = idle },
  faultSchedule: RunRequest['faultSchedule'] = [],
  options: Scenario = stuck,
) {
  const app = `${before}
    setTimeout(async () => { console.log('ok');
    ${after} }, 200);`;
  const scenario = scenarioOf({ 'store.cjs': store, 'app.cjs': app }, options);
  return explain({ scenario, faultSchedule }, quickly).explanation;
}

function* polling(given: unknown) {
  const client = given as Client;
  for (; ; yield* client.sleep(1000)) yield* client.fetch('http://api/export');
}

it('shows the last success, the fault, and each failure since with its line and count', slow, () => {
  const api = `let isBusy = false;
    require('http').createServer((_, response) => {
      if (isBusy) return response.writeHead(429).end('busy');
      isBusy = true;
      fetch('http://archive/').then(() => { isBusy = false; response.end('done'); },
        () => response.writeHead(500).end('failed'));
    }).listen(80);`;
  const scenario = scenarioOf(
    { 'archive.cjs': http('response.end()'), 'api.cjs': api },
    { clients: 1, durationMs: 5000, recoverWithinMs: 5000, workload: polling },
  );
  const faultSchedule = [
    { atNs: 2500e6, kind: 'kill', member: 1 },
    { atNs: 3500e6, kind: 'restart', member: 1 },
    { atNs: 4500e6, kind: 'clockStep', member: 1, byNs: 1e9 },
  ] as const;
  const file = explain({ scenario, faultSchedule }, quickly);
  const { explanation, trace } = file;
  const refusals = Array.from({ length: trace.length }, (_, event) => event).filter(
    (event) =>
      trace.kinds[event] === Kind.return &&
      (trace.timesNs[event] as number) <= explanation.violation.atNs &&
      trace.text(event, argument('return', 'text')).includes('busy'),
  );
  expect(outline(explanation)).toEqual([
    'c1 > api delivered: GET /export => 200 done',
    'fault',
    'c1 > api delivered: GET /export',
    expect.stringMatching(/^api: GET archive.*ECONNREFUSED/),
    'api > c1 delivered: 500 failed',
    `c1 > api delivered: ${refusals.length} times: GET /export => 429 busy`,
    'violation',
  ]);
  expect(explanation.steps.slice(-3, -1).map(({ source }) => source?.line)).toEqual([6, 3]);
  expect(headlineOf(explanation.violation, [])?.fields).toEqual({ kind: 'GET /export' });
  expect(decodeRunFile(encodeRunFile(file)).info.explanation).toEqual(explanation);
});

it('shows the call that a fault interrupted long before the progress stopped, and its retry', slow, () => {
  const store = `let count = 0; ${http('setTimeout((n) => response.end(`${n}`), 100, ++count)')}`;
  const app = `const incr = () => fetch('http://store/incr').then((body) => body.text(), incr);
    setTimeout(incr, 200); setTimeout(() => console.log('ok'), 1500); ${idle}`;
  const scenario = scenarioOf({ 'store.cjs': store, 'app.cjs': app }, stuck);
  const faultSchedule = [
    { atNs: 280e6, kind: 'kill', member: 1 },
    { atNs: 280e6 + 1, kind: 'restart', member: 1 },
  ] as const;
  expect(outline(explain({ scenario, faultSchedule }, quickly).explanation).join('\n')).toMatch(
    /^app > store delivered: GET \/incr\nfault\napp: GET \/incr: .*\napp > store .*GET \/incr => 200 1\napp: ok\n/,
  );
});

it('prefers the faults after the last progress to nearer ones that it has survived', slow, () => {
  const drift = (atNs: number) => ({ atNs, kind: 'clockDrift', member: 1, ppm: atNs / 1e6 }) as const;
  const faultSchedule = [...[150e6, 160e6, 170e6, 180e6].map(drift), powerLoss];
  const { steps, faults } = explainHang({ before: idle }, faultSchedule);
  expect(steps.flatMap((step) => (step.kind === 'fault' ? faults[step.fault]?.kind : []))).toContain('crash');
});

it('shows the last success of the client that fails, if others are still served', slow, () => {
  const api = `const fs = require('fs'), hasRestarted = fs.existsSync('/seen'); fs.writeFileSync('/seen', '');
    require('http').createServer((request, response) =>
    response.writeHead(request.headers['x-id'] === '1' && hasRestarted ? 429 : 200).end()).listen(80);`;
  function* workload(given: unknown) {
    const client = given as Client;
    const headers = { 'x-id': `${client.number}` };
    for (; ; yield* client.sleep(500)) yield* client.fetch('http://api/quote', { headers });
  }
  const scenario = scenarioOf(
    { 'api.cjs': api },
    { clients: 2, durationMs: 3000, recoverWithinMs: 5000, workload },
  );
  const faultSchedule = [
    { atNs: 1300e6, kind: 'kill', member: 1 },
    { atNs: 1300e6 + 1, kind: 'restart', member: 1 },
  ] as const;
  expect(outline(explain({ scenario, faultSchedule }, quickly).explanation).join('\n')).toMatch(
    /^c1 > api delivered: GET \/quote => 200 OK\nfault\n[^]*\d+ times: GET \/quote => 429/,
  );
});

describe('log lines', () => {
  const every = (line: string) => `${idle} for (let n = 1; n <= 17; n++) setTimeout(() => ${line}, 300 * n);`;

  it.each([
    ["console.error('Error: no row')", '17 times: Error: no row'],
    ["console.error('Error: no row', n)", '17 similar: Error: no row 1'],
    ["console.log('retrying')", '17 times: retrying'],
  ])('are folded: %s', slow, (line, label) => {
    expect(outline(explainHang({ after: every(line) }))).toEqual(['app: ok', `app: ${label}`, 'violation']);
  });

  it('are left out if they are routine, or errors from before the last progress', slow, () => {
    const before = "console.error('Error: busy'); setInterval(() => console.log('polling'), 100);";
    expect(outline(explainHang({ before }))).toEqual(['app: ok', 'violation']);
  });

  it('show the progress of the machine that has stopped, and not of one that goes on', slow, () => {
    const ticking = (last: number) =>
      `let n = 0; setInterval(() => ++n <= ${last} && console.log('ok', n), 100);`;
    const scenario = scenarioOf(
      { 'well.cjs': ticking(999), 'stuck.cjs': ticking(3) },
      { ...stuck, eventually: { works: { withinMs: 4000, holds: ({ logs }) => logs('ok').length < 0 } } },
    );
    expect(outline(explain({ scenario }, quickly).explanation)).toEqual(['stuck: ok 3', 'violation']);
  });
});

describe('a wait', () => {
  const forever = 'await new Promise(() => {});';

  it('is shown if it began with the last progress, and not if it is older', slow, () => {
    const explanation = explainHang({ before: `${idle} (async () => { ${forever} })();`, after: forever });
    expect(notesOf(explanation)).toEqual(['wait/forever app.cjs:3']);
  });

  it('is the line of an exit because of an empty event loop', slow, () => {
    expect(explainHang({ after: forever }).steps.at(-2)).toMatchObject({
      label: { messageId: 'explain/exits-idle' },
      source: { line: 3 },
    });
  });

  it.each([
    ['', 'wait/response'],
    ["response.write('part')", 'wait/response-end'],
  ])('can be a request to a server that does `%s`', slow, (handler, id) => {
    const after = "require('http').get('http://store/', (body) => body.resume());";
    expect(notesOf(explainHang({ after, store: http(handler) }))).toEqual([id]);
  });

  const connect = "require('net').connect(80, 'store').resume();";

  it('is no idle connection', slow, () => {
    expect(notesOf(explainHang({ after: connect, store: tcp }))).toEqual([]);
  });

  it.each([stuck, { durationMs: 2000, recoveryMs: 0, check: () => false }])(
    'is a half-open connection, also for a final check',
    slow,
    (options) => {
      const explanation = explainHang({ after: connect, store: tcp }, [powerLoss], options);
      expect(notesOf(explanation)).toEqual(['wait/dead-connection app.cjs:3']);
    },
  );
});

it("does not take detcd's readiness probes for the program's calls", slow, () => {
  const scenario = scenarioOf(
    { 'app.cjs': `console.error('Error: no table'); ${http('response.writeHead(503).end()')}` },
    (program) => ({
      machines: { app: program('app.cjs', { ready: { url: 'http://localhost/health', withinMs: 3000 } }) },
    }),
  );
  const { explanation } = explain({ scenario }, quickly);
  expect(explanation.violation.id).toBe('service/ready');
  expect(outline(explanation)).toEqual(['app: Error: no table', 'violation']);
});

it('shows the steps of a baseline that has taken the place of a seed', slow, () => {
  const api = `let left = 2; ${http('response.writeHead(left-- > 0 ? 200 : 503).end()')}`;
  const scenario = scenarioOf(
    { 'api.cjs': api },
    { clients: 1, durationMs: 5000, recoverWithinMs: 15_000, workload: polling },
  );
  const { explanation } = explain({ scenario, seed: '7' });
  expect(explanation.faults).toEqual([]);
  expect(outline(explanation)).toEqual([
    'c1 > api delivered: GET /export => 200 OK',
    expect.stringMatching(/^c1 > api delivered: \d+ times: GET \/export => 503/),
    'violation',
  ]);
});

it('shows the messages of a livelock', slow, () => {
  const echo = "on('error', () => {}).on('data', function () { setTimeout(() => this.write('again'), 10); })";
  const files = {
    'store.cjs': `require('net').createServer((socket) => socket.${echo}).listen(80);`,
    'app.cjs': `const connect = () => require('net').connect(80, 'store').${echo};
      setTimeout(() => connect().on('close', () => setTimeout(() => connect().write('again'), 500)), 100);`,
  };
  const scenario = scenarioOf(files, { durationMs: 2000, recoverWithinMs: 4000 });
  const faultSchedule = [
    { atNs: 1000e6, kind: 'kill', member: 1 },
    { atNs: 1100e6, kind: 'restart', member: 1 },
  ] as const;
  const { explanation } = explain({ scenario, faultSchedule });
  expect(explanation.violation.id).toBe('process/no-livelock');
  expect(outline(explanation).map((line) => line.replace(/\d+/, 'N'))).toEqual([
    'fault',
    'app > store delivered: N times: again',
    'store > app delivered: N times: again',
    'violation',
  ]);
});
