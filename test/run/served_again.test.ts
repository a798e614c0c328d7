import { describe, expect, it } from 'vitest';
import { join } from 'node:path';
import { refused } from '../../sim/run/machines/process.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import { callback } from '../../sim/runtimes/callback/callback.ts';
import { nodeWorkload } from '../../sim/runtimes/node/workload.ts';
import { shrink } from '../../sim/search/shrink.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { Script } from '../../sim/world/script.ts';
import { project, scenarioOf, simulated } from '../runtimes/node/project.ts';

/** A fault at 2 s, in a fault phase of 4 s. */
const faults: Scenario = {
  durationMs: 4000,
  recoveryMs: 0,
  clients: 1,
  *nemesis(nemesis) {
    yield* nemesis.sleep(2000);
    yield* nemesis.bounce(1, 100);
  },
};

const loop = (pauseMs = 100, rounds = Infinity) =>
  function* (client: Client): Script {
    for (let round = 0; round < rounds; round++) {
      for (const member of client.members)
        for (const op of ['health', 'write']) yield* client.request(member, { op });
      yield* client.sleep(pauseMs);
    }
  };

/** Runs a service whose health check always succeeds. `write` returns the response to any other request. */
function infoOf(write: (atMs: number, member: number) => unknown, fields: object = {}, count = 1): RunInfo {
  let nowMs = 0;
  const api = callback(
    ({ number }) => ({
      onRequest: (request, respond) => respond(Object(request).op === 'health' ? 'ok' : write(nowMs, number)),
    }),
    { count },
  );
  const sometimes: Scenario['sometimes'] = { clock: (state) => (nowMs = state.nowMs) < 0 };
  return simulated({}, { ...faults, machines: { api }, workload: loop(), sometimes, ...fields } as Scenario)
    .info;
}

const down = { error: 'unavailable' };
const failsUntil =
  (endMs: number, failure: unknown = down) =>
  (atMs: number) =>
    atMs > 2000 && atMs < endMs ? failure : 'ok';
const idsOf = ({ verdict }: RunInfo): string[] => verdict.violations.map(({ id }) => id);
const uncheckedOf = ({ warnings = [] }: RunInfo) =>
  warnings.flatMap(({ kind, messageId }) => (kind === 'unchecked' ? messageId : []));

describe('a kind of operation', () => {
  it.each([down, { status: 503 }, refused])(
    'fails if it gets %o for good, next to one that works',
    (failure) => {
      expect(infoOf(failsUntil(Infinity, failure)).verdict.violations).toMatchObject([
        {
          id: 'workload/serves-again',
          cause: { operation: 'write' },
          fields: { machine: 'api', seconds: 30 },
        },
      ]);
    },
  );

  it.each([{ ok: false }, { status: 409, error: 'sold out' }])(
    'passes with a note if it gets %o for good',
    (answer) => {
      const info = infoOf(failsUntil(Infinity, answer));
      expect([info.verdict.passed, uncheckedOf(info)]).toEqual([true, ['workload/only-rejected']]);
    },
  );

  it('states its time to recover, which `recoverWithinMs` limits in both directions', () => {
    const { verdict, summary } = infoOf(failsUntil(14_000));
    expect(verdict.passed).toBe(true);
    expect(summary.recovery).toEqual({
      subject: 'write',
      durationNs: expect.closeTo(10.1e9, -8.5) as number,
    });
    expect(idsOf(infoOf(failsUntil(14_000), { recoverWithinMs: 9000 }))).toEqual(['workload/serves-again']);
    expect(idsOf(infoOf(failsUntil(50_000)))).toEqual(['workload/serves-again']);
    expect(idsOf(infoOf(failsUntil(50_000), { recoverWithinMs: 60_000 }))).toEqual([]);
  });

  it('is not blamed for the time that the workload sleeps', () => {
    const fields = { workload: loop(5000), durationMs: 6000, recoverWithinMs: 2000 };
    expect(idsOf(infoOf(failsUntil(7000), fields))).toEqual([]);
    expect(idsOf(infoOf(failsUntil(Infinity), fields))).toEqual(['workload/serves-again']);
  });

  it('is checked again if it fails after it was served again', () => {
    const eventually = { later: { withinMs: 9000, holds: ({ nowMs = 0 }) => nowMs > 8000 } };
    expect(idsOf(infoOf((atMs) => (atMs > 6000 ? down : 'ok'), { eventually }))).toEqual([
      'workload/serves-again',
    ]);
  });

  it('is unchecked if the script ends, unless the final reads show it', () => {
    const workload = loop(100, 25);
    expect(uncheckedOf(infoOf(() => 'ok', { workload }))).toEqual(Array(2).fill('workload/not-repeated'));
    expect(uncheckedOf(infoOf(() => 'ok', { workload, finalReads: loop(0, 1) }))).toEqual([]);
  });

  it('is not waited for if the workload does it only once', () => {
    function* workload(client: Client): Script {
      yield* client.sleep(100);
      yield* client.request(1, { op: 'login' });
      yield* loop()(client);
    }
    const info = infoOf(() => 'ok', { workload });
    expect([info.verdict.passed, uncheckedOf(info)]).toEqual([true, []]);
    expect(info.summary.virtualNs).toBeLessThan(4.5e9);
  });

  it('may be rate-limited for long, but not for good', () => {
    expect(infoOf(failsUntil(900_000, { status: 429 })).verdict.passed).toBe(true);
    expect(idsOf(infoOf(failsUntil(Infinity, { status: 429 })))).toEqual(['workload/serves-again']);
  });

  it.each([0, 1, 2])('has not recovered if only rejections interrupt its errors (phase %i)', (count) => {
    const write = (atMs: number) => ({ status: count++ % 3 === 0 ? 404 : atMs > 2000 ? 503 : 200 });
    expect(idsOf(infoOf(write))).toEqual(['workload/serves-again']);
  });

  it('may report an error as data, under a status of success', () => {
    expect(idsOf(infoOf(failsUntil(Infinity, { status: 200, error: 'the job failed' })))).toEqual([]);
  });

  it('includes all the keys of a route', () => {
    function* workload(client: Client): Script {
      for (let key = 'a'; ; key += 'a') {
        yield* client.request(1, `GET /users/${key}`);
        yield* client.sleep(300);
      }
    }
    expect(infoOf(failsUntil(Infinity), { workload, clients: 3 }).verdict.violations).toMatchObject([
      { cause: { operation: 'GET /users/*' } },
    ]);
  });

  it('is exempt if `operationKind` says so', () => {
    const operationKind = ({ op = '' }) => (op === 'write' ? null : op);
    expect(idsOf(infoOf(failsUntil(Infinity), { operationKind }))).toEqual([]);
    function* workload(client: Client): Script {
      for (; ; yield* client.sleep(300)) yield* client.request(1, { op: 'write' });
    }
    expect(idsOf(infoOf(() => refused, { operationKind, workload }))).toEqual([]);
  });

  it('must be served by every replica, but by only one of a leader and its standby', () => {
    const replicas = infoOf((atMs, member) => (atMs > 2000 && member === 2 ? down : 'ok'), {}, 2);
    expect(replicas.verdict.violations).toMatchObject([{ fields: { machine: 'api-2', kind: 'write' } }]);
    const failover = infoOf((atMs, member) => (member === (atMs > 2000 ? 1 : 2) ? down : 'ok'), {}, 2);
    expect([failover.verdict.passed, uncheckedOf(failover)]).toEqual([true, []]);
  });
});

describe('over HTTP', { tags: 'slow' }, () => {
  /** From its second start on, it responds to /orders with this status. */
  const files = (status: number | string) => ({
    'api.cjs': `const fs = require('fs'); const isLater = fs.existsSync('/started');
      fs.writeFileSync('/started', ''); fs.fsyncSync(fs.openSync('/'));
      require('http').createServer(({ url }, response) => console.log('request') ?? response.writeHead(isLater && url === '/orders' ? ${status} : 200).end('text')).listen(80);`,
  });

  it.each([
    ['throws', 'fetch(url).then(({ ok }) => ok || Promise.reject(new Error()))'],
    ['returns the body', 'fetch(url).then((response) => response.text())'],
    [
      'uses node:http',
      "new Promise((resolve) => require('http').get(url, (body) => resolve(!body.resume())).on('error', () => resolve(null)))",
    ],
  ])('an async workload that %s has the verdict of the status', (_, call) => {
    const source = `module.exports = async (client) => {
      for (;; await client.sleep(900))
        for (const url of ['http://api/health', 'http://api/orders']) await client.operation(url, () => ${call});
    };`;
    const workload = nodeWorkload(join(project({ 'clients.cjs': source }), 'clients.cjs'));
    expect(idsOf(simulated(files(503), { ...faults, workload }).info)).toEqual(['workload/serves-again']);
    expect(idsOf(simulated(files(409), { ...faults, workload }).info)).toEqual([]);
  });

  it('a request that failed until its script ended is retried, which no property sees', () => {
    const requestWith = (status: string) => ({
      seed: '1',
      scenario: scenarioOf(files(status), {
        ...faults,
        *workload(client) {
          for (let round = 0; round < 12; round++) {
            yield* (client as Client).fetch('http://api/orders', { method: 'POST' });
            yield* (client as Client).sleep(300);
          }
        },
        always: { 'no-retry': ({ logs }) => logs('request').every(({ atMs }) => atMs < 4000) },
        check: ({ logs }) => logs('request').every(({ atMs }) => atMs < 4000),
      }),
    });
    const request = requestWith('503');
    const { info } = runScenario(request);
    expect(idsOf(info)).toEqual(['workload/serves-again']);
    expect(runScenario({ ...request, faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
    expect(shrink(request, { attempts: 20 }).file.info.faultSchedule[0]).toMatchObject({ kind: 'crash' });
    const slow = runScenario(requestWith('process.uptime() < 5 ? 503 : 200')).info;
    expect([slow.verdict.passed, uncheckedOf(slow)]).toEqual([true, []]);
  });
});

describe('`eventually`, while the workload makes new work', { tags: 'slow' }, () => {
  const run = (lost: number, withinMs?: number) =>
    simulated(
      {
        'api.cjs': `let jobs = 0; require('http').createServer((_, response) => {
          console.log('accepted'); if (++jobs !== ${lost}) setTimeout(() => console.log('done'), 2000); response.end(); }).listen(80);`,
      },
      {
        durationMs: 4000,
        clients: 1,
        *workload(client) {
          for (; ; yield* (client as Client).sleep(1000)) yield* (client as Client).fetch('http://api/');
        },
        eventually: {
          done: {
            ...(withinMs && { withinMs }),
            holds: ({ logs }) => logs('done').length === logs('accepted').length,
          },
        },
      },
    ).violations;

  it('holds unless work is lost', () => {
    expect(run(0)).toEqual([]);
    expect(run(2)).toMatchObject([{ id: 'eventually/done' }]);
  });

  it('names `windDownMs` if it misses a deadline of its own', () => {
    expect(run(0, 10_000)).toMatchObject([{ details: [{ messageId: 'scenario/new-work' }] }]);
  });
});
