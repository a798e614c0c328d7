import { describe, expect, it } from 'vitest';
import type { ReadyCondition } from '../../../sim/run/machines/readiness.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { processes, versions } from '../../../sim/run/scenario/deployment.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { factsOf } from '../../../sim/trace/summary/notes.ts';
import { inconclusiveReasons } from '../../../sim/run/verdict/tested_something.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import type { Violation } from '../../../sim/trace/violation.ts';
import { scenarioOf, simulated } from '../runtimes/node/project.ts';

/** Listens after `DELAY` ms, and is healthy 500 ms later. With `ONCE`, only its first start gets that far. */
const server = `
  import { existsSync, writeFileSync } from 'node:fs';
  import { createServer } from 'node:http';
  const isStuck = process.env.ONCE && existsSync('started');
  writeFileSync('started', '');
  let status = 503;
  setInterval(() => undefined, 500);
  if (!isStuck) setTimeout(() => {
    createServer((_, response) => response.writeHead(status).end()).listen(3000, process.env.IP);
    setTimeout(() => ((status = 200), console.log('\\x1b[32mnow\\x1b[0m serving')), 500);
  }, Number(process.env.DELAY ?? 0));`;
const files = { 'api.mjs': server, 'later.mjs': "console.log('later')" };

const detailOf = (violation: Violation | undefined, id: string) =>
  violation?.details.find(({ messageId }) => messageId === id)?.fields;

const restartApi: Scenario['nemesis'] = function* (nemesis) {
  nemesis.kill('api');
  yield* nemesis.sleep(100);
  nemesis.restart('api');
};

describe('the boot phase', () => {
  it.each<[ReadyCondition, number]>([
    [{ port: 3000 }, 30_000],
    [{ port: true }, 30_000],
    [{ url: 'http://localhost:3000/health' }, 30_500],
    [{ log: 'now serving' }, 30_500],
    [{ log: /^now s/g }, 30_500],
  ])('waits for %o, and the faults still get their duration', { tags: 'slow' }, (ready, readyMs) => {
    const { logs, info, violations } = simulated(files, (program) => ({
      machines: { api: program('api.mjs', { ready, env: { DELAY: '30000' } }), later: program('later.mjs') },
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1900);
        nemesis.kill('api');
      },
    }));
    expect(violations).toEqual([]);
    expect(info.verdict.passed).toBe(true);
    const laterMs = logs.find(({ text }) => text === 'later')?.atMs;
    expect(laterMs).toBeGreaterThan(readyMs);
    expect(laterMs).toBeLessThan(readyMs + 500);
    expect(info.faultSchedule).toMatchObject([{ kind: 'kill' }]);
  });

  it('names the port that the process listens on instead', { tags: 'slow' }, () => {
    const { violations } = simulated(files, (program) => ({
      machines: { api: program('api.mjs', { ready: { port: 8080 }, env: { IP: '127.0.0.1' } }) },
      *workload(client: Client) {
        yield* client.fetch('http://api:8080/');
      },
    }));
    expect(violations).toMatchObject([
      { id: 'service/ready', messageId: 'ready/never', fields: { service: 'api', seconds: 120 } },
    ]);
    expect(detailOf(violations[0], 'ready/ports')).toEqual({ ports: ['localhost:3000'] });
    expect(detailOf(violations[0], 'scenario/log-line')?.['text']).toContain('serving');
  });

  it('reports the last status of the URL', () => {
    const { violations } = simulated(files, (program) => ({
      machines: { api: program('api.mjs', { ready: { url: 'http://api:3000/', withinMs: 300 } }) },
    }));
    expect(detailOf(violations[0], 'ready/last-probe')).toEqual({ outcome: 'status 503' });
  });

  it('gives up on a process that keeps exiting, and points out the order of the services', () => {
    const { violations, exits } = simulated({ ...files, 'api.mjs': 'process.exit(3)' }, (program) => ({
      machines: {
        api: program('api.mjs', { ready: { port: true }, mayFail: true }),
        later: program('later.mjs'),
      },
    }));
    expect(violations).toMatchObject([{ id: 'service/ready', messageId: 'ready/exited' }]);
    expect(detailOf(violations[0], 'ready/exits')).toMatchObject({ code: 3 });
    expect(detailOf(violations[0], 'ready/boot-order')).toMatchObject({ later: ['later'] });
    expect(exits.length).toBeLessThan(12);
  });

  it("does not take another process's port or line for its own", { tags: 'slow' }, () => {
    const idle = { ...files, 'idle.mjs': 'setInterval(() => undefined, 500)' };
    for (const ready of [{ port: 3000 }, { log: 'serving' }]) {
      const { violations } = simulated(idle, (program) => ({
        machines: {
          box: processes(
            { api: program('api.mjs', { ready }), idle: program('idle.mjs', { ready }) },
            { count: 2 },
          ),
        },
      }));
      expect(violations).toMatchObject([{ id: 'service/ready', cause: { service: 'box', process: 'idle' } }]);
    }
  });

  it('rejects an invalid condition', () => {
    const create = (ready: object) => () => node(import.meta.filename, { ready: ready as ReadyCondition });
    expect(create({})).toThrow('exactly one of');
    expect(create({ port: 1, log: 'a' })).toThrow('exactly one of');
    expect(create({ url: '/health' })).toThrow('`ready.url` to be a URL such as');
    expect(() =>
      simulated(files, (program) => ({
        machines: { api: program('api.mjs', { ready: { url: 'http://db/' } }) },
      })),
    ).toThrow('use localhost');
  });
});

describe('a rolling restart', { tags: 'slow' }, () => {
  it.each<['graceful' | 'crash', ReadyCondition, number]>([
    ['graceful', { port: 3000 }, 1000],
    ['crash', { url: 'http://localhost:3000/' }, 1000],
    ['graceful', { log: 'serving' }, 30_000],
  ])('(%s) stops the next replica only once the last meets %o', (how, ready, bootMs) => {
    let endMs = 0;
    const { info, violations } = simulated(files, (program) => ({
      machines: { api: program('api.mjs', { ready, count: 3, env: { DELAY: String(bootMs) } }) },
      durationMs: 4 * (bootMs + 1000),
      *nemesis(nemesis) {
        yield* nemesis.rollingRestart(how);
        endMs = nemesis.nowNs / 1e6;
      },
    }));
    expect(violations).toEqual([]);
    const stops = info.faultSchedule.filter(({ kind }) => kind !== 'restart').map(({ atNs }) => atNs / 1e6);
    const waits = stops.map((atMs, index) => (stops[index + 1] ?? endMs) - atMs);
    expect(waits).toHaveLength(3);
    expect(Math.min(...waits)).toBeGreaterThan(bootMs);
    expect(Math.max(...waits)).toBeLessThan(bootMs + 1000);
  });

  it('does not hide a replica that never becomes ready again', () => {
    const ready = { port: 3000, withinMs: 1000 };
    const { info, violations } = simulated(files, (program) => ({
      machines: { api: program('api.mjs', { ready, count: 2, env: { ONCE: '1' } }) },
      durationMs: 25_000,
      nemesis: (nemesis) => nemesis.rollingRestart(),
    }));
    expect(info.faultSchedule.filter(({ kind }) => kind === 'restart')).toHaveLength(2);
    expect(violations).toContainEqual(expect.objectContaining({ messageId: 'ready/not-again' }));
  });
});

describe('a rollout', { tags: 'slow' }, () => {
  const rollOut = (durationMs: number) =>
    simulated(files, (program) => {
      const version = program('api.mjs', { ready: { port: 3000 }, env: { DELAY: '4000' } });
      return {
        machines: { api: versions({ v1: version, v2: version }, { count: 3 }) },
        durationMs,
        nemesis: { strategies: ['rollout'] },
        failover: { api: false },
      };
    }).info;

  it('upgrades the next replica only once the last is ready', () => {
    const { faultSchedule, warnings } = rollOut(18_000);
    const times = faultSchedule.filter(({ kind }) => kind === 'upgrade').map(({ atNs }) => atNs / 1e6);
    expect(times.slice(1).map((atMs, at) => atMs - (times[at] as number) > 4000)).toEqual([true, true]);
    expect(warnings).toBeUndefined();
  });

  it('is listed as unchecked if the faults end before it', () => {
    expect(rollOut(5000).warnings).toMatchObject([{ messageId: 'versions/unfinished', kind: 'unchecked' }]);
  });
});

describe('after the faults', () => {
  it.each<ReadyCondition>([{ port: 3000 }, { url: 'http://localhost:3000/' }, { log: 'serving' }])(
    'a restarted process must meet %o again',
    { tags: 'slow' },
    (ready) => {
      const { violations } = simulated(files, (program) => ({
        machines: { api: program('api.mjs', { ready, env: { ONCE: '1' } }) },
        nemesis: restartApi,
      }));
      expect(violations).toMatchObject([{ id: 'service/ready', messageId: 'ready/not-again' }]);
    },
  );

  it('a URL is requested again although the process has kept running', { tags: 'slow' }, () => {
    const failing = `${server}; setTimeout(() => (status = 500), 5000);`;
    const { violations } = simulated({ 'api.mjs': failing }, (program) => ({
      machines: { api: program('api.mjs', { ready: { url: 'http://localhost:3000/' } }) },
    }));
    expect(violations).toMatchObject([{ messageId: 'ready/not-again' }]);
    expect(detailOf(violations[0], 'ready/last-probe')).toEqual({ outcome: 'status 500' });
  });

  it('the condition of the installed version counts', { tags: 'slow' }, () => {
    const violationsWith = (port: number) =>
      simulated(files, (program) => ({
        machines: {
          api: versions({
            v1: program('api.mjs', { ready: { log: 'serving' } }),
            v2: program('api.mjs', { ready: { port } }),
          }),
        },
      })).violations;
    expect(violationsWith(3000)).toEqual([]);
    expect(violationsWith(3001)).toMatchObject([{ messageId: 'ready/not-again' }]);
  });

  it('a scenario without a workload earns a pass, and replays', { tags: 'long' }, () => {
    const scenario = scenarioOf(files, (program) => ({
      machines: { api: program('api.mjs', { ready: { url: 'http://localhost:3000/' }, count: 2 }) },
      nemesis: {},
    }));
    const runs = ['1', '2', '3', '4'].map((seed) => runScenario({ scenario, seed }).info);
    for (const { seed, faultSchedule, digest, verdict, bootMs = 0 } of runs) {
      expect(verdict.checks).toContainEqual(
        expect.objectContaining({ id: 'service/ready', status: 'passed' }),
      );
      expect(faultSchedule.filter(({ atNs }) => atNs <= (bootMs - 1) * 1e6)).toEqual([]);
      expect(runScenario({ scenario, seed, faultSchedule }).info.digest).toBe(digest);
    }
    // A seed that only resets connections injects nothing, because this server has no clients.
    expect(runs.filter(({ faultSchedule }) => faultSchedule.length > 0).length).toBeGreaterThan(1);
    expect(inconclusiveReasons(runs.map(factsOf), 'test')).toEqual([]);
  });
});
