/** Several runtimes in one scenario, and a runtime written outside the package, through the built CLI. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import {
  callback,
  etcd,
  type HttpRequest,
  type HttpResponse,
  impossible,
  node,
  replay,
  run,
  scenario,
} from '../../../sim/api/library.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { installIn } from '../search/swarm/my_scenario.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-mixed-'));
installIn(folder);
afterAll(() => rmSync(folder, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

it(
  'one scenario runs etcd, a callback protocol and a Node program, and replays exactly',
  { tags: 'slow' },
  () => {
    const program = write(
      'put.cjs',
      `setInterval(() => fetch('http://etcd:2379/v3/kv/put', { method: 'POST', body: '{"key":"YQ==","value":"Yg=="}' })
      .then((response) => response.text(), () => {}), 500);`,
    );
    const echo = callback(({ number, send, after, log }) => {
      if (number === 1) after(100, () => send(2, 'hello'));
      return { onMessage: (_, from) => log('greeted', { from }), onRequest: (_, respond) => respond(number) };
    });
    const result = run({
      machines: { writer: node(program), echo, etcd: etcd() },
      primary: 'echo',
      durationMs: 6000,
      recoveryMs: 1000,
      *workload(client) {
        yield* client.sleep(100);
        client.log('echoed', yield* client.request(2, 'which?'));
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        for (const name of ['writer', 'echo-3', 'n1']) nemesis.crash(name);
      },
      check({ services, logs, summary }) {
        expect(services.etcd.keys()).toEqual({ a: 'b' });
        expect(logs('greeted')).toMatchObject([{ machine: 'echo-2', from: 1 }]);
        expect(logs('echoed').map(({ response }) => response)).toEqual([2, 2, 2]);
        expect(summary.crashes).toBe(3);
      },
    });
    expect(result).toMatchObject({ passed: true, violations: [] });
    expect(result.checks.map(({ id }) => id)).toEqual(
      expect.arrayContaining(['raft/election-safety', 'etcd/progress', 'process/no-failure']),
    );
    expect(replay(result).differences).toEqual([]);
  },
);

describe('a workload that calls a Node program over HTTP', () => {
  const server = write(
    'counter.cjs',
    `let count = 0;
    require('node:http').createServer((request, response) => {
      if (request.url === '/next') return response.end(String(++count));
      if (request.url === '/short') response.setHeader('content-length', 9);
      response.write('é');
      if (request.url === '/echo') request.pipe(response);
      else setTimeout(() => response.socket.end(), 10);
    }).listen(80);`,
  );
  const counter = (count: number) =>
    scenario({
      machines: { counter: node(server, { count }) },
      nemesis: { faults: [] },
      durationMs: 1000,
      *workload(client) {
        for (let i = 0; i < 5; i++) yield* client.fetch('http://counter/next', { method: 'POST' });
      },
      model: {
        initial: 0,
        step: (state: number, _: HttpRequest, output?: HttpResponse) =>
          output?.body === String(state + 1) ? state + 1 : impossible,
      },
    });

  it('has its history checked against the model', { tags: 'slow' }, () => {
    expect(run(counter(1))).toMatchObject({ passed: true, summary: { operations: { ok: 15 } } });
    expect(run(counter(2)).violations).toMatchObject([{ id: 'history/linearizability' }]);
  });

  it('distinguishes a complete response from a truncated one and from a refused connection', () => {
    const results: unknown[] = [];
    run({
      machines: { counter: node(server) },
      nemesis: { faults: [] },
      clients: 1,
      *workload(client) {
        for (const path of ['/echo', '/chunked', '/short', ':81/'])
          results.push(yield* client.fetch(`http://counter${path}`, { method: 'PUT', body: 'ü' }));
      },
    });
    expect(results).toEqual([
      { status: 'ok', response: { status: 200, body: 'éü' } },
      { status: 'unknown' },
      { status: 'unknown' },
      { status: 'refused' },
    ]);
  });
});

it(
  'a runtime written with the public exports can be swarmed, shrunk, replayed and viewed',
  { tags: 'slow' },
  () => {
    write(
      'coroutines.mjs',
      `import { scenario, unique } from 'detcd';

    // Runs a generator that yields the milliseconds to sleep.
    const coroutine = (body) => ({
      name: 'coroutine',
      start(host) {
        const steps = body(host);
        const resume = () => host.setTimer(steps.next().value * 1e6, resume);
        resume();
        return {};
      },
    });

    // The file's length is the counter, and it is never synced.
    function* issueIds(host) {
      for (const { disk } = host.machine; ; yield 500) {
        const id = Math.max(0, disk.sizeBytes('ids'));
        disk.write('ids', id, new Uint8Array(1));
        host.log('issued ' + JSON.stringify({ id }));
      }
    }

    export default scenario({
      machines: { ids: { kind: 'ids', members: 1, create: ({ spawn }) => ({ state: spawn(coroutine(issueIds)) }) } },
      nemesis: { faults: ['crash', 'kill', 'pause'] },
      check: ({ logs }) => unique(logs('issued'), 'id'),
    });`,
    );
    const swarm = detcdIn(folder, 'swarm', './coroutines.mjs', '--seeds', '12', '--jobs', '1');
    expect(swarm).toMatchObject({ code: 1, out: expect.stringContaining('scenario/check') });
    const seed = /--seed (\d+)/.exec(swarm.out)?.[1] ?? '';
    detcdIn(folder, 'shrink', './coroutines.mjs', '--seed', seed, '--out', 'small');
    const { info } = readRunFile(join(folder, 'small/trace.detcd'));
    expect(info.faultSchedule).toMatchObject([{ kind: 'crash' }]);
    expect(info.lanes[1]).toMatchObject({ name: 'ids', service: 'ids' });
    expect(existsSync(join(folder, 'small/report.html'))).toBe(true);
    expect(detcdIn(folder, 'replay', 'small/trace.detcd', '--scenario', './coroutines.mjs').out).toContain(
      'identical to',
    );
  },
);
