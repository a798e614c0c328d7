/** Rule 3 for the operations of a workload, and rule 4 for `eventually`. */
import { describe, expect, it } from 'vitest';
import { join } from 'node:path';
import { refused } from '../../../sim/run/machines/process.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { callback, type Machine, type Program } from '../../../sim/runtimes/callback/callback.ts';
import { nodeWorkload } from '../../../sim/runtimes/node/workload.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import type { Script } from '../../../sim/world/script.ts';
import { project, simulated } from '../runtimes/node/project.ts';
import { firstProblemIn } from './support.ts';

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

/** Returns a callback service. `start` gets a clock that reads 0 until the first fault of a run. */
function serviceOf(start: (machine: Machine, atMs: () => number) => Program, count = 1): Service {
  return {
    ...callback(() => ({}), { count }),
    create(context) {
      const { world } = context;
      const atMs = (): number => (world.hasHadFault ? world.scheduler.nowNs / 1e6 : 0);
      return callback((machine) => start(machine, atMs), { count }).create(context);
    },
  };
}

/** Runs a service whose health check always succeeds. `write` returns the response to any other request. */
function infoOf(write: (atMs: number, member: number) => unknown, fields: object = {}, count = 1): RunInfo {
  const api = serviceOf(
    ({ number }, atMs) => ({
      onRequest: (request, respond) =>
        respond(Object(request).op === 'health' ? 'ok' : write(atMs(), number)),
    }),
    count,
  );
  return simulated({}, { ...faults, machines: { api }, workload: loop(), ...fields } as Scenario).info;
}

const down = { error: 'unavailable' };
const failsUntil =
  (endMs: number, failure: unknown = down) =>
  (atMs: number) =>
    atMs > 2000 && atMs < endMs ? failure : 'ok';
const idsOf = ({ verdict }: RunInfo): string[] => verdict.violations.map(({ id }) => id);
const uncheckedOf = ({ warnings = [] }: RunInfo) =>
  warnings.flatMap(({ kind, messageId }) => (kind === 'unchecked' ? messageId : []));

describe('a kind of operation', { tags: 'slow' }, () => {
  it.each([down, { status: 503 }, refused, { ok: false }, { status: 401 }, { status: 429 }])(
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

  it('may be rejected if it is in the baseline, but must not fail', () => {
    const soldOut = (later: number) => {
      let count = 0;
      return (atMs: number) => ({ status: atMs > 0 ? later : count++ % 8 === 0 ? 200 : 409 });
    };
    expect(idsOf(infoOf(soldOut(409)))).toEqual([]);
    expect(idsOf(infoOf(soldOut(503)))).toEqual(['workload/serves-again']);
  });

  it('may fail now and then if it does in the baseline', () => {
    let count = 0;
    expect(idsOf(infoOf(() => (count++ % 4 === 3 ? down : 'ok')))).toEqual([]);
    expect(idsOf(infoOf((atMs) => (atMs > 0 && count++ % 4 === 3 ? down : 'ok')))).toEqual([
      'workload/serves-again',
    ]);
  });

  it('names the line that exempts it', () => {
    const [violation] = infoOf(failsUntil(Infinity)).verdict.violations;
    expect(violation?.details.at(-1)?.message.trim()).toBe(
      "operationKind: (_, kind) => (kind === 'write' ? null : kind)",
    );
    const operationKind = (_: unknown, kind: string) => (kind === 'write' ? null : kind);
    expect(infoOf(failsUntil(Infinity), { operationKind }).verdict.passed).toBe(true);
  });

  it('has a deadline that `recoverWithinMs` moves in both directions', () => {
    expect(infoOf(failsUntil(14_000)).verdict.passed).toBe(true);
    expect(idsOf(infoOf(failsUntil(14_000), { recoverWithinMs: 9000 }))).toEqual(['workload/serves-again']);
    expect(idsOf(infoOf(failsUntil(50_000)))).toEqual(['workload/serves-again']);
    expect(idsOf(infoOf(failsUntil(50_000), { recoverWithinMs: 60_000 }))).toEqual([]);
  });

  it('is not blamed for the time that the workload sleeps', () => {
    const fields = { workload: loop(5000), durationMs: 6000, recoverWithinMs: 2000 };
    expect(idsOf(infoOf(failsUntil(7000), fields))).toEqual([]);
    expect(idsOf(infoOf(failsUntil(Infinity), fields))).toEqual(['workload/serves-again']);
  });

  it('must stay normal for `recoveryMs`, and ends the run as soon as it has', () => {
    const relapse = (atMs: number) => (atMs > 7000 ? down : 'ok');
    expect(idsOf(infoOf(relapse, { recoveryMs: 5000 }))).toEqual(['workload/serves-again']);
    const { verdict, summary } = infoOf(() => 'ok', { recoveryMs: 5000 });
    expect([verdict.passed, Math.floor(summary.virtualNs / 1e9)]).toEqual([true, 14]);
  });

  it('has not recovered with a lucky series between its failures', () => {
    let count = 0;
    const write = (atMs: number) =>
      atMs > 4000 && ++count % 2 === 0 && Math.abs(count - 70) > 10 ? down : 'ok';
    expect(idsOf(infoOf(write))).toEqual(['workload/serves-again']);
  });

  it('may have a rare outcome that the baseline has missed', () => {
    let count = 0;
    const write = (atMs: number) => ({ status: atMs > 0 && ++count % 30 === 0 ? 404 : 200 });
    expect(infoOf(write, { recoveryMs: 5000 }).verdict.passed).toBe(true);
    expect(count).toBeGreaterThan(60);
  });

  it('may have a few rare errors, but not for good', () => {
    const failsEvery15th = (timesMax: number) => {
      let count = 0;
      return (atMs: number) => (atMs > 4000 && ++count % 15 === 0 && count <= 15 * timesMax ? down : 'ok');
    };
    expect(infoOf(failsEvery15th(4), { recoveryMs: 5000 }).verdict.passed).toBe(true);
    expect(idsOf(infoOf(failsEvery15th(Infinity), { recoveryMs: 5000 }))).toEqual(['workload/serves-again']);
  });

  it.each([
    [1, []],
    [Infinity, ['workload/serves-again']],
  ])('goes on after a late error, which occurs %d times and violates %j', (timesMax, ids) => {
    let [count, errors] = [0, 0];
    const write = (atMs: number) =>
      atMs > 4000 && ++count % 40 === 0 && errors < timesMax ? (errors++, down) : 'ok';
    expect(idsOf(infoOf(write, { recoveryMs: 5000 }))).toEqual(ids);
    expect([errors > 0, count >= 160]).toEqual([true, true]);
  });

  it.each([
    ['{"ok":false}', ['workload/serves-again']],
    [' { "id": 1, "success": false }', ['workload/serves-again']],
    [{ ok: false }, ['workload/serves-again']],
    ['{"ok":true,"job":{"ok":false}}', []],
    ['[{"ok":false}]', []],
    ['{"ok":false', []],
  ])('that gets 200 with the body %j for good violates %j', (body, ids) => {
    expect(idsOf(infoOf(failsUntil(Infinity, { status: 200, body })))).toEqual(ids);
  });

  it.each([
    [Infinity, 'workload/stopped'],
    [20, 'workload/ended-failing'],
  ])('must not stop being served without faults, in a workload of %d rounds', (rounds, messageId) => {
    const api = callback(
      () => {
        let count = 0;
        return { onRequest: (_, respond) => respond(count++ < 6 ? 'ok' : down) };
      },
      { count: 1 },
    );
    const { verdict } = infoOf(() => 'ok', { machines: { api }, workload: loop(100, rounds) });
    expect(firstProblemIn(verdict)).toMatchObject({ messageId });
  });

  it('must not hang', () => {
    function* workload(client: Client): Script {
      for (; ; yield* client.sleep(100)) yield* client.request(1, { op: 'write' }, { timeoutMs: 3_600_000 });
    }
    const api = serviceOf((_machine, atMs) => ({ onRequest: (_, respond) => atMs() === 0 && respond('ok') }));
    expect(infoOf(() => 'ok', { machines: { api }, workload }).verdict.violations).toMatchObject([
      { id: 'workload/serves-again', details: [{ messageId: 'workload/waited' }, {}, {}, {}] },
    ]);
  });

  it('is undecided if the workload ends while it fails', () => {
    const { verdict } = infoOf(failsUntil(Infinity), { workload: loop(100, 60) });
    expect([verdict.passed, verdict.violations]).toEqual([false, []]);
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
    expect(info.summary.virtualNs).toBeLessThan(5e9);
  });

  it.each([0, 1, 2])('has not recovered if only rejections interrupt its errors (phase %i)', (count) => {
    const write = (atMs: number) => ({ status: count++ % 3 === 0 ? 404 : atMs > 2000 ? 503 : 200 });
    expect(idsOf(infoOf(write))).toEqual(['workload/serves-again']);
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
    expect(idsOf(simulated(files(200), { ...faults, workload }).info)).toEqual([]);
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

  it('holds with a deadline of its own', () => {
    expect(run(0, 10_000)).toEqual([]);
  });
});

it('`eventually` must hold again after the workload', () => {
  const api = serviceOf(({ log }, atMs) => ({
    onRequest(_, respond) {
      respond('ok');
      log('accepted');
      if (atMs() === 0) log('done');
    },
  }));
  function* workload(client: Client): Script {
    for (; ; yield* client.sleep(5000)) yield* client.request(1, { op: 'write' });
  }
  const eventually: Scenario['eventually'] = {
    done: ({ logs }) => logs('done').length === logs('accepted').length,
  };
  const [violation] = infoOf(() => 'ok', { machines: { api }, workload, eventually }).verdict.violations;
  expect(violation).toMatchObject({
    id: 'eventually/done',
    details: [{ messageId: 'scenario/held-before' }, {}],
  });
});
