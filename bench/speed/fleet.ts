/**
 * `npm run bench -- fleet [WORKERS]` measures the queue and database cost per batch. The workers are real but
 * their runs are stubbed. They share 20 connections, as if behind a pooler.
 */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { catalogue } from '../../scenarios/catalogue.ts';
import { print } from '../../cli/shared/command.ts';
import type { UnpackedBuild } from '../../fleet/builds.ts';
import { Database } from '../../fleet/database.ts';
import { submit } from '../../fleet/queue.ts';
import { FleetWorker } from '../../fleet/worker.ts';
import { startPostgres } from '../../test/fleet/postgres.ts';

const [workers, measuredMs] = [Number(process.argv[2] ?? 1000), 20_000];
if (!Number.isInteger(workers) || workers < 1) {
  print('usage: npm run bench -- fleet [WORKERS]\n\nWORKERS is a whole number (default 1000).');
  process.exit(process.argv[2] === '--help' ? 0 : 2);
}
const postgres = await startPostgres();
const db = await Database.open({ address: postgres.url, name: 'main', creates: true, connections: 20 });
const observer = await Database.open({ address: postgres.url, name: 'main', creates: false });
const queryNumber = async (query: string): Promise<number> =>
  (await observer.sql<{ n: number }>(`select (${query})::bigint as n`))[0]?.n ?? 0;

/**
 * A stub for `swarm` that simulates nothing. The run times that it reports make the workers choose batches of
 * 100 seeds. It returns fast enough that the database is the bottleneck.
 */
async function swarm(args: readonly string[]) {
  const [from = 0, length = 0] = args.slice(-2).map((flag) => Number(flag.split('=')[1]));
  await sleep(workers * Math.random());
  return Array.from({ length }, (_, at) => ({
    seed: from + at,
    passed: true,
    digest: '0123456789abcdef',
    wallMs: 599,
    reached: ['a goal'],
    missed: [],
    failures: [],
  }));
}

try {
  const build = { name: 'stub', package: 'stub', sha256: '', tarball: Buffer.alloc(0) };
  await submit(db, {
    build,
    scenarios: catalogue.map(({ name }) => name),
    flags: [],
    seeds: null,
    from: null,
    batchMs: 60_000,
    mutants: null,
  });
  const ending = new AbortController();
  setMaxListeners(0, ending.signal);
  const log = (line: string): unknown => line.endsWith('passed') || print(line);
  const settings = {
    jobs: 1,
    untilDone: false,
    webhook: undefined,
    shrinkAttempts: 0,
    signal: ending.signal,
    log,
  };
  const workspace = { unpack: () => Promise.resolve({ swarm } as unknown as UnpackedBuild) };
  const working = Array.from({ length: workers }, (_, at) =>
    new FleetWorker(db, workspace, { ...settings, machine: `m${at}` }).work(),
  );
  await sleep(measuredMs / 2);
  const [before, startMs, waits] = [
    await queryNumber('select count(*) from fleet.batches'),
    performance.now(),
    [] as number[],
  ];
  while (performance.now() - startMs < measuredMs)
    waits.push(await sleep(100, await queryNumber('select count(*) from pg_locks where not granted')));
  const batches = (await queryNumber('select count(*) from fleet.batches')) - before;
  print(
    `${workers} workers: ${((performance.now() - startMs) / batches).toFixed(2)} ms a batch (at most 5), ${batches} batches`,
  );
  print(
    `waiting for a lock: ${(waits.reduce((a, b) => a + b) / waits.length).toFixed(1)} connections on average; deadlocks: ${await queryNumber('select sum(deadlocks) from pg_stat_database')}`,
  );
  print(
    `${await queryNumber(`select pg_total_relation_size('fleet.results') / count(*) from fleet.results`)} bytes a seed`,
  );
  ending.abort();
  await Promise.all(working);
} finally {
  await Promise.all([db.close(), observer.close()]);
  postgres.end();
}
