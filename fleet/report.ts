/**
 * Reports a fleet's results as text, as a static site or over HTTP. The site and the server offer the same
 * files: the viewer, `fleet.json` and one trace per failure. All queries run in read-only transactions.
 */
import { once } from 'node:events';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import {
  type CampaignRow,
  failureReason,
  type FleetFailure,
  type FleetReport,
  grouped,
  headersOf,
  plural,
  readViewerFile,
  requireAllowedHost,
  shellQuote,
  UsageError,
  viewerFolder,
  describeReason,
  noteLines,
  outcomeOf,
  sumNotes,
  type FleetResults,
  migrateResult,
  namesFile,
  type SwarmResult,
  tallySubject,
  verdictOf,
  type TestVerdict,
} from '../cli/internal.ts';
import { absencesOf } from './closing.ts';
import type { Database } from './database.ts';
import { isDecided } from './goals.ts';
import type { Sql } from './sql.ts';
import { countJobs } from './queue.ts';

const limits = { campaigns: 50, failures: 200, batches: 2000, shrunkLines: 12 };

export async function failuresOf(sql: Sql, only: number | null = null): Promise<FleetFailure[]> {
  const nameOf = (column: string): string => `(select name from fleet.builds where id = ${column})`;
  const rows = await sql<Omit<FleetFailure, 'reproduce' | 'absence'> & RangeArguments & { seed: number }>(
    `select f.id, message, outcome, entry, f.seeds, shrunk, scenario, seed, flags, known_failures ->> 'path' as list,
       case when trace is not null then 'failures/' || f.id || '.detcd' end as trace,
       ${nameOf('build')} as build, ${nameOf('first_bad')} as "firstBad", ${nameOf('closed_by')} as "closedBy"
     from fleet.failures f join fleet.ranges s on s.id = range join fleet.campaigns c on c.id = campaign
     where f.id = coalesce($1, f.id) order by closed_by is not null, f.id desc limit ${limits.failures}`,
    only,
  );
  const open = rows.filter(({ closedBy }) => closedBy === null).map(({ id }) => id);
  const absences = await absencesOf(sql, open);
  return rows.map(({ scenario, seed, flags, list, ...row }) => ({
    ...row,
    absence: absences.get(row.id)?.absence ?? null,
    reproduce: commandFor({ scenario, flags, list }, String(seed)),
  }));
}

/** One of the results that a range keeps. Its batches replay no stored failure. */
export type LatestResult = Omit<SwarmResult, 'hasRecurred' | 'untried' | 'patch'>;

/** The arguments of a range's runs. `list` is the path of its known failures. */
interface RangeArguments {
  readonly scenario: string;
  readonly flags: readonly string[];
  readonly list: string | null;
}

function commandFor({ scenario, flags, list }: RangeArguments, seed: string): string {
  const known = list === null ? [] : ['--known-failures', list];
  const words = ['npx', 'detcd', 'run', scenario, '--seed', seed, ...flags, ...known];
  return words.map((word) => (/^--[\w-]+$/.test(word) ? word : shellQuote(word))).join(' ');
}

/** Returns the content of `fleet.json`. */
async function pageData(db: Database, report: FleetReport): Promise<string> {
  const ranges = await db.transaction(
    (sql) =>
      sql<RangeArguments & { latest: string }>(`
        select scenario, flags, known_failures ->> 'path' as list, latest
        from fleet.ranges join fleet.campaigns c on c.id = campaign
        where latest is not null and campaign = (select max(campaign) from fleet.ranges where latest is not null)`),
    'read only',
  );
  const subjects = ranges.map((range) => {
    const runs = (JSON.parse(range.latest) as unknown[]).map(migrateResult) as LatestResult[];
    const address = namesFile(range.scenario) ? range.scenario : undefined;
    const tally = tallySubject(runs, { address, commandOf: ({ seed }) => commandFor(range, seed) });
    return { name: range.scenario, status: verdictOf(runs, 'sample').outcome, tally };
  });
  return JSON.stringify({ ...report, subjects } satisfies FleetResults);
}

/** Returns the dashboard's data, which is empty until the fleet exists. */
async function currentPageData(db: Database): Promise<string> {
  if (await db.hasFleet()) return pageData(db, await reportOf(db));
  return JSON.stringify({
    kind: 'detcd fleet',
    outcome: 'inconclusive',
    name: db.name,
    at: new Date().toISOString(),
    jobs: { waiting: 0, running: 0 },
    machines: [],
    campaigns: [],
    failures: [],
    goals: {},
    failpoints: {},
    subjects: [],
  } satisfies FleetResults);
}

export function reportOf(db: Database): Promise<FleetReport> {
  return db.transaction(async (sql) => {
    const totals = async (column: string) => {
      const rows = await sql<{ key: string; sum: number }>(`
        select key, sum(value::int) from (select ${column} from fleet.batches order by ended desc limit ${limits.batches}) b, jsonb_each_text(${column})
        group by key order by key`);
      return Object.fromEntries(rows.map(({ key, sum }) => [key, sum]));
    };
    const campaignRows = await sql<CampaignRow & { verdicts: string[] }>(`
        select c.id, name as build, last_error as "lastError", mutants is not null as "isMutants", coalesce(jsonb_array_length(mutants), seeds) as seeds, done, failed,
          case when done = coalesce(jsonb_array_length(mutants), seeds) then 'done' when stopped then 'stopped' else 'running' end as state,
          (select coalesce(json_agg(verdict order by id), '[]') from fleet.ranges where campaign = c.id and verdict is not null) as verdicts
        from fleet.campaigns c join fleet.builds b on b.id = build,
          lateral (select sum(done)::bigint as done, sum(failed)::bigint as failed from fleet.ranges where campaign = c.id) s
        order by seeds is null and not stopped desc, c.id desc limit ${limits.campaigns}`);
    const campaigns = campaignRows.map(({ verdicts, ...row }): CampaignRow => {
      const ranges = verdicts.map((json) => migrateResult(JSON.parse(json)) as Omit<TestVerdict, 'outcome'>);
      return {
        ...row,
        ...sumNotes(ranges),
        reasons: ranges.flatMap(({ reasons }) => reasons).filter(isDecided),
      };
    });
    const failures = await failuresOf(sql);
    // An older campaign counts only through its open failures, because nothing could ever complete it.
    const [newest] = campaigns.toSorted((a, b) => b.id - a.id);
    const isComplete = newest !== undefined && newest.done >= (newest.seeds ?? 1);
    return {
      kind: 'detcd fleet',
      outcome: outcomeOf([
        ...failures.filter(({ closedBy }) => closedBy === null),
        ...(isComplete ? newest.reasons : [{ outcome: 'inconclusive' } as const]),
      ]),
      name: db.name,
      at: new Date().toISOString(),
      jobs: await countJobs(sql),
      machines: await sql<FleetReport['machines'][number]>(`
        select machine as name, (sum(seeds) * 3600 / extract(epoch from max(ended) - min(ended - wall_ms * interval '1 ms')))::bigint as "seedsPerHour"
        from fleet.batches where ended > now() - interval '1 hour' group by machine order by machine`),
      campaigns,
      failures,
      goals: await totals('goals'),
      failpoints: await totals('failpoints'),
    };
  }, 'read only');
}

export function failureLines({
  id,
  message,
  seeds,
  build,
  firstBad,
  closedBy,
  absence,
  shrunk,
  reproduce,
  entry,
}: FleetFailure): string[] {
  const head = `failure ${id}, ${plural(seeds, 'seed')}: ${message}`;
  if (closedBy !== null) return [head, `  closed by ${closedBy}`];
  const faultLines = shrunk.slice(0, limits.shrunkLines).map((line) => `    ${line}`);
  return [
    head,
    `  in ${build}; first bad: ${firstBad ?? 'not known yet'}`,
    ...(absence === null
      ? []
      : [
          `  not seen in ${plural(absence.passedSeeds, 'seed')} of newer builds; at its rate, ${grouped(absence.neededSeeds)} distinct passing seeds close it`,
        ]),
    ...faultLines,
    ...(shrunk.length > faultLines.length
      ? [`    and ${shrunk.length - faultLines.length} more, which --json lists`]
      : []),
    ...(entry === null ? [] : [`  as a known failure: ${entry}`]),
    `  reproduce: ${reproduce}`,
  ];
}

export function statusLines({ name, jobs, machines, campaigns, failures }: FleetReport): string[] {
  const perHour = machines.reduce((sum, { seedsPerHour }) => sum + seedsPerHour, 0);
  return [
    `fleet ${name}: ${plural(jobs.running, 'job')} running, ${grouped(jobs.waiting)} waiting; ${plural(machines.length, 'machine')} at ${grouped(perHour)} seeds an hour; ${plural(failures.filter(({ closedBy }) => closedBy === null).length, 'open failure')}`,
    ...campaigns.flatMap(
      ({ id, state, done, seeds, failed, isMutants, build, lastError, reasons, ...notes }) => [
        `  campaign ${id}  ${state.padEnd(7)}  ${grouped(done)}${seeds === null ? '' : ` of ${grouped(seeds)}`} ${isMutants ? 'mutants' : 'seeds'}, ${grouped(failed)} ${isMutants ? 'found' : 'failed'}  ${build}`,
        ...[...noteLines(notes), ...reasons.map(describeReason)].map((line) => `    ${line}`),
        ...(lastError === null || state === 'done' ? [] : [`    ${lastError}`]),
      ],
    ),
  ];
}

async function traceOf(db: Database, id: number): Promise<Uint8Array | null> {
  const [row] = await db.transaction(
    (sql) => sql<{ trace: Uint8Array | null }>('select trace from fleet.failures where id = $1', id),
    'read only',
  );
  return row?.trace ?? null;
}

export const dashboardPath = 'index.html#results=fleet.json';

export async function writeReport(db: Database, report: FleetReport, folder: string): Promise<void> {
  try {
    await mkdir(join(folder, 'failures'), { recursive: true });
    await cp(viewerFolder(), folder, { recursive: true });
    await writeFile(join(folder, 'fleet.json'), await pageData(db, report));
    for (const { id, trace } of report.failures)
      if (trace !== null) await writeFile(join(folder, trace), (await traceOf(db, id)) ?? '');
  } catch (error) {
    throw new UsageError(`--out ${folder}: ${failureReason(error)}`);
  }
}

/**
 * Serves the dashboard. `address` is `PORT` (localhost only) or `HOST:PORT`. `allowedHosts` lists additional
 * names to accept in the Host header.
 */
export async function serveReport(
  db: Database,
  address: string,
  allowedHosts: readonly string[],
): Promise<Server> {
  // In a clone, build the viewer before the first request.
  viewerFolder();
  const [, host = '127.0.0.1', port] = /^(?:(.+):)?(\d+)$/.exec(address) ?? [];
  if (!(Number(port) < 65_536))
    throw new UsageError(`--listen: expected PORT or HOST:PORT, got "${address}".`);
  // Concurrent requests share one database query.
  let pendingReport: Promise<string> | null = null;
  const bodyOf = async (path: string): Promise<Uint8Array | string | null> => {
    if (path === '/fleet.json')
      return (pendingReport ??= currentPageData(db).finally(() => (pendingReport = null)));
    const [, id] = /^\/failures\/(\d{1,9})\.detcd$/.exec(path) ?? [];
    if (id !== undefined) return (await db.hasFleet()) ? traceOf(db, Number(id)) : null;
    return readViewerFile(path);
  };
  const fix = 'To allow it, start the dashboard with --allow-host NAME or set DETCD_ALLOW_HOST.';
  const handler = requireAllowedHost(
    { allowed: [host, ...allowedHosts], fix },
    ({ method, url = '' }, response) => {
      const [path = ''] = url.split('?');
      if (method !== 'GET' && method !== 'HEAD')
        return void response.writeHead(405, { allow: 'GET, HEAD' }).end();
      if (path === '/') return void response.writeHead(302, { location: dashboardPath }).end();
      bodyOf(path).then(
        (body) => response.writeHead(body === null ? 404 : 200, headersOf(path)).end(body),
        () => response.writeHead(503).end('the database is unavailable'),
      );
    },
  );
  const server = createServer(handler);
  await once(server.listen(Number(port), host), 'listening').catch((error: unknown) => {
    throw new UsageError(`--listen ${address}: ${failureReason(error)}`);
  });
  return server;
}
