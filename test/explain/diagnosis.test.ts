/** The diagnoses of hangs, crashes and races in Node programs. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import { unique } from '../../sim/run/properties/findings.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import { nodeWorkload } from '../../sim/runtimes/node/workload.ts';
import { decodeRunFile, encodeRunFile } from '../../sim/trace/codec.ts';
import { project, scenarioOf } from '../runtimes/node/project.ts';
import { explain, findingsOf, outline } from './support.ts';

const quickly = { replays: 0 };
const stuck: Scenario = {
  durationMs: 2000,
  recoveryMs: 0,
  eventually: { works: { withinMs: 4000, holds: ({ logs }) => logs('ok').some(({ atMs }) => atMs > 3000) } },
};

describe('a hang', () => {
  const store = `require('net').createServer((socket) => socket.on('error', () => {}).on('data', () => setTimeout(() => socket.write('welcome'), 600))).listen(7);`;
  const app = (
    more = '',
  ) => `import { once } from 'node:events'; import net from 'node:net'; import http from 'node:http';
    await new Promise((resolve) => setTimeout(resolve, 200));
    const socket = net.connect(7, 'store', () => socket.write('hello')); ${more}
    await once(socket, 'data');
    http.createServer((_, response) => response.end()).listen(80);`;

  it('leads from a refused client to the await on a half-open connection', { tags: 'slow' }, () => {
    const scenario = scenarioOf(
      { 'store.cjs': store, 'app.mjs': app() },
      {
        primary: 'app',
        clients: 1,
        durationMs: 3000,
        *workload(given) {
          const client = given as Client;
          for (; ; yield* client.sleep(2000)) yield* client.fetch('http://app/');
        },
      },
    );
    const file = explain(
      { scenario, faultSchedule: [{ atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' }] },
      quickly,
    );
    const { explanation } = file;
    expect(findingsOf(explanation)).toEqual([
      'hang/refused',
      'hang/waits app.mjs:4',
      'hang/request',
      'hang/peer-lost-power',
      'hang/sentence',
    ]);
    expect(explanation.diagnosis?.findings.at(-1)?.label.fields['text']).toMatchObject({
      fields: { first: { messageId: 'hang/no-keep-alive' }, second: { messageId: 'hang/no-timer' } },
    });
    expect(outline(explanation)).toContainEqual('app > store delivered: hello');
    expect(
      explanation.steps.filter(({ source }) => source?.line === 4),
      'a wait has no row',
    ).toEqual([]);
    expect(decodeRunFile(encodeRunFile(file)).info.explanation?.diagnosis).toEqual(explanation.diagnosis);
  });

  it("counts a response as a dead connection's last message", { tags: 'slow' }, () => {
    const files = {
      'store.cjs': `require('http').createServer((_, response) => setTimeout(() => response.end(), 600)).listen(80);`,
      'app.cjs': `setTimeout(() => require('net').connect(80, 'store').resume().write('GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n'), 200);`,
    };
    const { explanation } = explain(
      {
        scenario: scenarioOf(files, stuck),
        faultSchedule: [{ atNs: 1500e6, kind: 'crash', member: 1, mode: 'drop' }],
      },
      quickly,
    );
    expect(explanation.diagnosis?.findings[0]?.label).toMatchObject({
      messageId: 'hang/silent-connection',
      fields: { time: expect.stringMatching(/^0\.8/) as string },
    });
  });

  it('counts the silence of a dead connection without messages from its opening', () => {
    const files = {
      'store.cjs': store,
      'app.cjs': `setTimeout(() => require('net').connect(7, 'store').resume(), 200);`,
    };
    const { explanation } = explain(
      {
        scenario: scenarioOf(files, stuck),
        faultSchedule: [{ atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' }],
      },
      quickly,
    );
    expect(findingsOf(explanation)[0]).toBe('hang/silent-connection app.cjs:1');
    expect(explanation.diagnosis?.findings[0]?.label.fields['time']).toMatch(/^0\.2/);
  });

  it("leaves out a library's promise that is older than the dead connection", () => {
    const files = {
      'store.cjs': store,
      'node_modules/client/index.js': `exports.untilClosed = async () => { await new Promise((resolve) => (exports.close = resolve)); };
        exports.greet = async () => {
          const socket = require('net').connect(7, 'store', () => socket.write('hello'));
          await new Promise((resolve) => socket.on('data', resolve));
        };`,
      'app.cjs': `const client = require('client'); client.untilClosed(); setTimeout(client.greet, 200);`,
    };
    const scenario = scenarioOf(files, (program) => ({
      ...stuck,
      machines: { store: program('store.cjs'), app: program('app.cjs') },
    }));
    const { explanation } = explain(
      { scenario, faultSchedule: [{ atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' }] },
      quickly,
    );
    expect(findingsOf(explanation).filter((each) => each.startsWith('hang/waits'))).toEqual([
      'hang/waits client/index.js:4',
    ]);
  });

  it(
    'names a slow keep-alive and a timeout that is postponed forever, but never extendFaults',
    { tags: 'slow' },
    () => {
      const more = `socket.setKeepAlive(true, 600_000); const timeout = setTimeout(() => {}, 5000); setInterval(() => timeout.refresh(), 400);`;
      const { explanation } = explain(
        {
          scenario: scenarioOf({ 'store.cjs': store, 'app.mjs': app(more) }, stuck),
          faultSchedule: [
            { atNs: 400e6, kind: 'extendFaults', forNs: 100e6, pace: 'slow' },
            { atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' },
          ],
        },
        quickly,
      );
      expect(explanation.faults.map(({ kind }) => kind)).toEqual(['crash']);
      expect(explanation.diagnosis?.findings.at(-1)?.label.fields['text']).toMatchObject({
        fields: {
          first: { messageId: 'hang/slow-keep-alive' },
          second: {
            fields: { timers: [{ messageId: 'hang/postponed-timer' }, { messageId: 'hang/timer' }] },
          },
        },
      });
    },
  );

  it('follows a request through the services that it waits for', { tags: 'slow' }, () => {
    const service = (peer: string, starts: boolean) => `let queue = Promise.resolve();
      const call = () => fetch('http://${peer}/work');
      require('http').createServer((request, response) => {
        queue = queue.then(async () => { await call(); response.end(); });
      }).listen(80);
      ${starts ? 'setTimeout(call, 200);' : ''}`;
    const { explanation } = explain(
      { scenario: scenarioOf({ 'a.cjs': service('b', true), 'b.cjs': service('a', false) }, stuck) },
      quickly,
    );
    // The queue is the program's own, so the chain ends at the request that waits in it.
    expect(findingsOf(explanation).filter((each) => each.startsWith('hang/unanswered'))).toHaveLength(3);
  });

  it('does not count the timers of another line as restarts', () => {
    const source = `for (let i = 0; i < 5; i++) clearTimeout(setTimeout(() => {}, 60_000));
      setTimeout(() => {}, 60_000);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }, stuck) }, quickly);
    expect(explanation.diagnosis?.findings.at(-1)?.label.fields['text']).toMatchObject({
      fields: { timers: [{ messageId: 'hang/timer' }] },
    });
  });

  it("states the program's own wait before an older long poll", { tags: 'slow' }, () => {
    const files = {
      'settings.cjs': `require('http').createServer(() => {}).listen(80);`,
      'app.mjs': `import http from 'node:http'; http.get('http://settings/watch');
        await new Promise((resolve) => setTimeout(resolve, 1000));
        await new Promise(() => {});`,
    };
    const { explanation } = explain({ scenario: scenarioOf(files, stuck) }, quickly);
    expect(findingsOf(explanation).slice(0, 2)).toEqual([
      'hang/waits app.mjs:3',
      'hang/unanswered app.mjs:1',
    ]);
  });

  it('starts at the program that would log what the property reads', { tags: 'slow' }, () => {
    const files = {
      'store.cjs': store,
      'bystander.mjs': app(),
      'worker.mjs': `setInterval(() => {}, 1000); await new Promise(() => {}); console.log('ok');`,
    };
    const { explanation } = explain(
      {
        scenario: scenarioOf(files, stuck),
        faultSchedule: [{ atNs: 500e6, kind: 'crash', member: 1, mode: 'drop' }],
      },
      quickly,
    );
    expect(findingsOf(explanation)[0]).toBe('hang/waits worker.mjs:1');
  });

  it(
    'names a response that is never finished, and not an earlier connection that was done',
    { tags: 'slow' },
    () => {
      const files = {
        'done.cjs': `require('http').createServer((_, response) => response.end()).listen(80);`,
        'slow.cjs': `require('http').createServer((_, response) => response.write('part')).listen(80);`,
        'app.cjs': `const get = (url, next) => require('http').get(url, { agent: false }, (body) => body.resume().on('end', next));
        setTimeout(() => get('http://done/', () => get('http://slow/', () => console.log('ok'))), 200);`,
      };
      const { explanation } = explain({ scenario: scenarioOf(files, stuck) }, quickly);
      expect(findingsOf(explanation)[0]).toBe('hang/unfinished slow.cjs:1');
    },
  );

  it('shows what a client omits after it has reconnected', () => {
    const files = {
      'feed.cjs': `require('net').createServer((socket) => socket.on('data', () => setInterval(() => socket.write('news'), 300))).listen(7);`,
      'reader.cjs': `const connect = () => require('net').connect(7, 'feed').on('data', () => console.log('ok'))
          .on('error', () => {}).on('close', () => setTimeout(connect, 500));
        setTimeout(() => connect().write('subscribe'), 200);`,
    };
    const { explanation } = explain(
      { scenario: scenarioOf(files, stuck), faultSchedule: [{ atNs: 1e9, kind: 'kill', member: 1 }] },
      quickly,
    );
    expect(findingsOf(explanation)[0]).toBe('hang/omitted');
  });
});

describe('a crash', () => {
  const idle = 'setInterval(() => {}, 1000);';
  const faultSchedule = [{ atNs: 150e6, kind: 'partition', from: [1], to: [2] } as const];

  it("names the emitter of an 'error' event, and the warning before it", { tags: 'slow' }, () => {
    const source = `class Client extends require('events') {}
      console.warn('no spare connection'); console.error('debug: no warning');
      setTimeout(() => new Client().emit('error', new Error('lost')), 10);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(explanation.diagnosis?.findings.map(({ label }) => label)).toMatchObject([
      { messageId: 'node/unhandled-event-at', fields: { emitter: 'Client', place: 'app.cjs:3' } },
      { messageId: 'error/logged', fields: { text: 'no spare connection' } },
    ]);
  });

  it(
    'names the connection that the server has just closed, and leaves out the other machines',
    { tags: 'slow' },
    () => {
      const files = {
        'store.cjs': `require('net').createServer().listen(7);`,
        'app.cjs': `setTimeout(() => require('net').connect(7, 'store').on('end', () => { throw new Error('ended'); }).resume(), 100);`,
        'other.cjs': `setInterval(() => console.log('tick'), 100);`,
      };
      const { explanation } = explain({
        scenario: scenarioOf(files, { durationMs: 1000, recoveryMs: 0 }),
        faultSchedule: [
          { atNs: 300e6, kind: 'kill', member: 3 },
          { atNs: 400e6, kind: 'restart', member: 3 },
          { atNs: 500e6, kind: 'kill', member: 1 },
        ],
      });
      expect(findingsOf(explanation)).toEqual(['crash/connection-closed app.cjs:1']);
      expect(explanation.columns.map(({ name }) => name).sort()).toEqual(['app', 'store']);
    },
  );

  it('names the child process that threw', () => {
    const source = `require('child_process').spawn('node', ['-e', 'null.field']);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(explanation.diagnosis?.findings[0]?.label.fields).toEqual({ process: 'main#1' });
  });

  it('names the call whose promise was dropped', { tags: 'slow' }, () => {
    const source = `async function save() { await null; throw new Error('full'); }
      setTimeout(() => { save(); }, 10);`;
    const { explanation } = explain({ scenario: scenarioOf({ 'app.cjs': source }) }, quickly);
    expect(findingsOf(explanation)).toEqual(['node/unhandled-rejection', 'crash/promise-caller app.cjs:2']);
  });

  it.each([
    ["throw new Error('refused')", true],
    ['null.field', false],
    ["void Promise.reject(new Error('refused'))", false],
    ["setTimeout(() => new (require('events'))().emit('error', new Error('reset')))", false],
  ])('advises client.operation() only for a call of the workload itself: %s', (code, isAdvised) => {
    const folder = project({
      'client.cjs': `module.exports = async (client) => { await client.sleep(200); ${code}; await client.sleep(50); };`,
    });
    const scenario = scenarioOf(
      { 'a.cjs': idle, 'b.cjs': idle },
      { clients: 1, durationMs: 500, workload: nodeWorkload(join(folder, 'client.cjs')) },
    );
    const [violation] = runScenario({ scenario, seed: '1', faultSchedule }).info.verdict.violations;
    expect(violation?.id).toBe('process/no-failure');
    expect(violation?.details.some(({ messageId }) => messageId.endsWith('-hint'))).toBe(isAdvised);
  });
});

it('shows both requests of a race inside one process', { tags: 'slow' }, () => {
  const files = {
    'shop.cjs': `let next = 0;
      require('http').createServer(async (request, response) => {
        const seat = next;
        await new Promise((resolve) => setTimeout(resolve, 100));
        next = seat + 1;
        console.log('sold', { seat });
        response.end();
      }).listen(80);`,
    'buyer.cjs': `for (const ms of [200, 220]) setTimeout(() => fetch('http://shop/' + ms), ms);`,
  };
  const scenario = scenarioOf(files, { durationMs: 1000, check: ({ logs }) => unique(logs('sold'), 'seat') });
  const { explanation } = explain({ scenario }, quickly);
  expect(findingsOf(explanation)).toEqual([
    'race/interleaved',
    'race/task shop.cjs:6',
    'race/task shop.cjs:6',
  ]);
});
