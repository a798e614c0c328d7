/**
 * Tests the built CLI on a real Postgres and on a local folder. DETCD_CHAOS_SECONDS sets how long the chaos
 * test kills workers.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Database } from '../../fleet/database.ts';
import { type Batch, type Campaign, finish, type Job, seedRangeOf, submit, take } from '../../fleet/queue.ts';
import { reportOf } from '../../fleet/report.ts';
import { readResults } from '../../sim/files/results_files.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { bin, detcdIn } from '../cli/run_here.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { root } from '../tidy/sources.ts';
import { hasPostgres, password, startPostgres } from './postgres.ts';

vi.setConfig({ testTimeout: 300_000 });

/** Starts a fleet command in its own process group, so that killing it simulates a machine failure. */
function started(cwd: string, ...args: string[]) {
  const env = { ...process.env, DETCD_LEASE_SECONDS: '4', TMPDIR: cwd };
  const child = spawn(process.execPath, [bin, 'fleet', ...args], {
    cwd,
    env,
    detached: true,
  });
  const isAlive = (): boolean => child.exitCode === null && child.signalCode === null;
  const kill = async () =>
    void (isAlive() && process.kill(-(child.pid ?? NaN), 'SIGKILL'), await worker.ended);
  const worker = { output: '', ended: once(child, 'close'), kill, isAlive };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (worker.output += text));
  onTestFinished(kill);
  return worker;
}

const store = (limit: number): string => `import { callback, scenario } from 'detcd';
  export default scenario({ name: 'mine', durationMs: 1000, *workload() {},
    machines: { store: callback((machine) => { if (machine.random.below(10) >= ${limit}) throw new Error('too high'); return {}; }) } });`;
const ownPackage = (limit: number): string =>
  project({ 'package.json': '{"name":"mine","version":"1.0.0"}', 'mine.mjs': store(limit) });

it('works in a folder without a server, and the dashboard is read-only', async () => {
  const folder = ownPackage(7);
  expect(detcdIn(folder, 'fleet', 'status').err).toContain('there is no fleet in');
  expect(detcdIn(folder, 'fleet', 'submit', 'mine.mjs', '--seeds', '10')).toMatchObject({ err: '', code: 0 });
  expect(detcdIn(folder, 'fleet', 'work', '--shrink-attempts', '10').out).toMatch(
    /failure 1[^]*too high[^]*no jobs are left/,
  );
  expect(detcdIn(folder, 'fleet', 'report', '--out', 'site')).toMatchObject({
    code: 1,
    out: expect.stringContaining('10 of 10 seeds'),
  });
  expect(detcdIn(folder, 'replay', 'site/failures/1.detcd', '--scenario', 'mine.mjs').out).toContain(
    'identical to site/failures/1.detcd',
  );
  expect(detcdIn(folder, 'fleet', 'close', '1').out).toBe('failure 1 is closed\n');
  const dashboard = started(folder, 'report', '--listen', '0', '--allow-host', 'a.example,b.example');
  const [url] = await vi.waitUntil(() => /http\S+/.exec(dashboard.output), 60_000);
  expect(Buffer.from(await (await fetch(`${url}failures/1.detcd`)).arrayBuffer())).toEqual(
    readFileSync(join(folder, 'site/failures/1.detcd')),
  );
  const requests = [
    fetch(url),
    fetch(`${url}fleet.json`),
    fetch(`${url}fleet.json`, { method: 'POST' }),
    fetch(`${url}..%2f..%2fpackage.json`),
  ];
  expect((await Promise.all(requests)).map(({ status }) => status)).toEqual([200, 200, 405, 404]);
  const [named] = await once(get(`${url}fleet.json`, { headers: { host: 'b.example' } }), 'response');
  expect(named.resume().statusCode).toBe(200);
  expect(detcdIn(folder, 'fleet', 'status').err).toContain('one command at a time');
});

it('runs the tests of a test file', () => {
  const folder = project({
    'package.json': '{"name":"mine","version":"1.0.0"}',
    'a.test.mjs': `import { callback } from 'detcd';
import { simTest } from 'detcd/vitest';
const base = { machines: { a: callback(() => ({})) }, durationMs: 1000, nemesis: { faults: [] }, seeds: 1 };
simTest('holds', { ...base, check: () => true });
simTest('reads/writes ../ fail', { ...base, check: () => 'too high' });`,
  });
  expect(detcdIn(folder, 'fleet', 'submit', 'a.test.mjs', '--seeds', '4')).toMatchObject({
    err: '',
    code: 0,
  });
  expect(detcdIn(folder, 'fleet', 'work', '--shrink-attempts', '1').out).toMatch(
    /too high[^]*no jobs are left/,
  );
  expect(detcdIn(folder, 'fleet', 'report', '--out', 'site').out).toContain('4 of 4 seeds');
  const test = 'a.test.mjs#reads/writes ../ fail';
  expect(detcdIn(folder, 'replay', 'site/failures/1.detcd', '--scenario', test).out).toContain('identical');
});

describe.runIf(hasPostgres)('on Postgres, with one fleet per test', () => {
  let postgres: Awaited<ReturnType<typeof startPostgres>>;
  beforeAll(async () => void (postgres = await startPostgres()));
  afterAll(() => postgres.end());

  async function fleetOf(name: string, folder: string) {
    const db = await Database.open({ address: postgres.url, name, creates: true });
    onTestFinished(() => db.close());
    const where = ['--db', postgres.url, '--fleet', name];
    return {
      db,
      submitted: (...args: string[]) =>
        expect(detcdIn(folder, 'fleet', 'submit', ...args, ...where)).toMatchObject({ err: '', code: 0 }),
      worker: (...args: string[]) =>
        started(folder, 'work', '--jobs=1', '--until-done', '--shrink-attempts=10', ...args, ...where),
    };
  }

  const chaosSeconds = Number(process.env['DETCD_CHAOS_SECONDS'] ?? 20);

  it(
    'records each seed once, with the same result as a local run, despite worker and database crashes',
    { timeout: 300_000 + chaosSeconds * 2000 },
    async () => {
      const folder = project({});
      const { db, submitted, worker } = await fleetOf('chaos', folder);
      const requests = ['calm-days', 'leader-isolated', '--duration=1s', `--seeds=${3 * chaosSeconds}`];
      submitted(...requests, '--batch=1s');
      const [workers, random] = [[worker(), worker(), worker(), worker()], new RandomStream('chaos')];
      const rounds = chaosSeconds / 2.5;
      for (let round = 1; round <= rounds; round++) {
        await sleep(2500);
        await random
          .shuffle(workers)
          .find(({ isAlive }) => isAlive())
          ?.kill();
        await db
          .sql(
            `select pg_terminate_backend(pid) from pg_stat_activity where usename = user and pid <> pg_backend_pid()`,
          )
          .catch(() => undefined);
        if (round % Math.ceil(rounds / 2.5) === 0) await sleep(1000, postgres.kill()).then(postgres.start);
        while (workers.filter(({ isAlive }) => isAlive()).length < 4) workers.push(worker());
      }
      await Promise.all(workers.map(({ ended }) => ended));
      detcdIn(folder, 'swarm', ...requests, '--no-canary', '--out=alone');
      const alone = readResults(join(folder, 'alone/results.jsonl')).results.map(
        ({ scenario, seed, digest }) => `${scenario} ${seed} ${digest}`,
      );
      const rows = await db.sql<{ line: string }>(
        `select concat_ws(' ', scenario, seed, digest) as line from fleet.results join fleet.ranges on id = range`,
      );
      expect(new Set(rows.map(({ line }) => line))).toEqual(new Set(alone));
      expect(await reportOf(db)).toMatchObject({
        jobs: { waiting: 0, running: 0 },
        campaigns: [{ state: 'done', done: alone.length }],
      });
      expect(workers.map(({ output }) => output).join()).not.toContain(password);
    },
  );

  it('reports a failure once with its first bad commit, and closes it when it is fixed', async () => {
    const folder = ownPackage(10);
    const { db, submitted, worker } = await fleetOf('bisect', folder);
    const notifications: unknown[] = [];
    const hook = createServer(
      (request, response) =>
        void json(request).then((body) => response.end(String(notifications.push(body)))),
    ).listen(0);
    onTestFinished(() => void hook.close());
    const git = (...args: string[]) =>
      execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b', ...args], {
        cwd: folder,
        stdio: 'pipe',
      });
    git('init');
    git('add', 'package.json', 'mine.mjs');
    const commit = (message: string, limit: number): void => {
      writeFileSync(join(folder, 'mine.mjs'), store(limit));
      git('commit', '-am', message);
      submitted('mine.mjs', '--seeds=8', '--build=HEAD');
    };
    const work = () => worker(`--webhook=http://localhost:${(hook.address() as AddressInfo).port}`).ended;
    for (const [message, limit] of [
      ['good', 10],
      ['guilty', 7],
      ['later', 6],
    ] as const)
      commit(message, limit);
    await work();
    writeFileSync(join(folder, 'mine.mjs'), "import 'absent';");
    submitted('calm-days', '--duration=1s', '--seeds=1', '--build=.');
    await work();
    expect((await reportOf(db)).failures).toMatchObject([{ closedBy: null }]);
    // Commit a revert, which builds to the same tarball as the first commit.
    commit('fixed', 10);
    await work();
    expect(notifications).toMatchObject([
      { text: expect.stringMatching(/too high[^]*later.*first bad: \w+ guilty/) },
    ]);
    expect((await reportOf(db)).failures).toMatchObject([{ closedBy: expect.stringContaining('fixed') }]);
  });

  it('does not run a build that was tampered with', async () => {
    const { db, submitted, worker } = await fleetOf('forged', ownPackage(10));
    submitted('mine.mjs', '--seeds=8');
    await db.sql(`update fleet.builds set tarball = tarball || '\\x00'::bytea`);
    await worker().ended;
    expect((await reportOf(db)).campaigns).toMatchObject([
      { state: 'stopped', done: 0, lastError: expect.stringContaining('it is not run') },
    ]);
  });

  it('loses no results while the database’s disk is full', async () => {
    const { db, submitted, worker } = await fleetOf('full', ownPackage(10));
    submitted('mine.mjs', '--seeds=4');
    await db.sql(`create function fleet.refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
      create trigger refuse before insert on fleet.results execute function fleet.refuse()`);
    const waiting = worker();
    await vi.waitUntil(() => waiting.output.includes('Its disk is full'), 60_000);
    await db.sql('drop function fleet.refuse cascade');
    await waiting.ended;
    expect((await reportOf(db)).campaigns).toMatchObject([{ state: 'done', done: 4 }]);
  });

  it('scores a sample of mutants', async () => {
    const folder = project({});
    const { db, submitted, worker } = await fleetOf('mutants', folder);
    execFileSync(process.execPath, [
      join(root, 'bench/mutants/pack.ts'),
      '--only=storage/wal',
      '--sample=4',
      // One short run finds some of this sample's mutants, but not all.
      '--sample-seed=2',
      join(folder, 'build'),
    ]);
    submitted('power-failure', '--duration=3s', '--seeds=1', '--build=build');
    await worker().ended;
    const { campaigns, failures } = await reportOf(db);
    expect([campaigns, failures]).toMatchObject([
      [{ isMutants: true, done: 4, failed: expect.toBeOneOf([1, 2, 3]) }],
      [],
    ]);
  });

  it('schedules new builds, then untried seeds (favouring failing scenarios), then mutants, and finishes each job once', async () => {
    const { db } = await fleetOf('order', '');
    const submitBuild = (name: string, more: Partial<Campaign>) =>
      submit(db, {
        build: { name, package: name[0] ?? '', sha256: name, tarball: Buffer.alloc(0) },
        scenarios: ['a', 'b'],
        flags: [],
        seeds: null,
        from: null,
        batchMs: 1,
        mutants: null,
        ...more,
      });
    const next = async (count: number): Promise<string[]> => {
      if (count === 0) return [];
      const job = (await take(db)) as Job & { data: Batch };
      expect([
        await finish(db, job, () => sleep(0)),
        await finish(db, job, () => expect.unreachable()),
      ]).toEqual([true, false]);
      return [
        `${job.data.campaign}${(await seedRangeOf(db.sql, job.data.range)).scenario}${job.data.from}`,
        ...(await next(count - 1)),
      ];
    };
    await submitBuild('m', { seeds: 1, mutants: ['x'] });
    await submitBuild('p1', { scenarios: ['a'], seeds: 12 });
    await submitBuild('p2', { scenarios: ['a'], seeds: 4 });
    expect(new Set(await next(4))).toEqual(new Set(['3a1', '2a1', '2a5', '2a9']));
    expect([await next(1), await take(db)]).toEqual([['1mutants0'], 'done']);
    await submitBuild('p3', {});
    await submitBuild('p4', {});
    expect(new Set(await next(2))).toEqual(new Set(['5a13', '5b1']));
    await db.sql(
      `insert into fleet.failures (package, signature, message, range, seed, seeds, last_build) values ('p', '', '', 2, 1, 1, 1)`,
    );
    expect((await next(20)).filter((each) => each.startsWith('5a'))).toHaveLength(16);
  });

  it('explains database errors without revealing the password', async () => {
    const { db } = await fleetOf('newer', '');
    await db.sql(
      `update fleet.format set format = 99; create schema detcd_taken; create user guest password '${password}'`,
    );
    const { url } = postgres;
    for (const [address, name, creates, expected] of [
      [url.replace(/\d+\/p/, '1/p'), 'a', true, 'Is a Postgres running there?'],
      [`${url}2`, 'a', true, 'createdb'],
      [url.replace('@', '2@'), 'a', true, 'Check the user and the password'],
      [url.replace('fleet:', 'fleet:1/'), 'a', true, 'percent-encoded'],
      [url.replace('fleet', 'guest'), 'a', true, 'needs CREATE'],
      [url, 'newer', true, 'wrote this fleet, in format version 99'],
      [url, 'taken', true, 'is not a fleet'],
      [url, 'absent', false, 'has no fleet "absent"'],
    ] as const) {
      const output = await Database.open({ address, name, creates }).catch(String);
      expect(output).toContain(expected);
      expect(output).not.toContain(password);
    }
  });
});
