/** `detcd fleet`: swarms around the clock on many machines, over Postgres. Here are its words; fleet_queue.ts says how it works. */
import { once, setMaxListeners } from 'node:events';
import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { availableParallelism, hostname } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { packageOf } from '../sim/runtimes/node/files.ts';
import { parseHost } from './allowed_hosts.ts';
import {
  type Command,
  flagInteger,
  flagText,
  flagTexts,
  onePositional,
  type Parsed,
  parseFlags,
  print,
  printJson,
} from './command.ts';
import { ownFolder, Workshop } from './fleet_builds.ts';
import { Database } from './fleet_database.ts';
import { stop, submit } from './fleet_queue.ts';
import {
  dashboardPath,
  failureLines,
  reportOf,
  serveReport,
  statusLines,
  writeReport,
} from './fleet_report.ts';
import { formatUpload } from './fleet_upload.ts';
import { FleetWorker } from './fleet_worker.ts';
import { plural } from '../sim/api/format.ts';
import { exitCodes, hintFor, UsageError } from '../sim/api/errors.ts';
import { namesFile } from '../sim/api/scenario_file.ts';
import { flagDurationMs } from './which_run.ts';

/** What a subcommand has until it ends. */
interface Session {
  readonly parsed: Parsed;
  readonly workshop: Workshop;
  open(creates: boolean): Promise<Database>;
  /** From now on SIGINT and SIGTERM end it in order. */
  interruption(): AbortSignal;
}

const sizeFlags = ['members', 'clients', 'duration', 'bug'];
const switches = new Set(['forever', 'until-done']);
const repeatable = new Set(['include', 'allow-host']);

const subcommands = new Map<
  string,
  readonly [run: (session: Session) => Promise<number | void>, ...flags: string[]]
>([
  ['submit', [submitCampaign, 'seeds', 'forever', 'from', 'build', 'include', 'batch', ...sizeFlags]],
  ['work', [work, 'jobs', 'until-done', 'name', 'webhook', 'shrink', 'listen', 'allow-host']],
  ['status', [showStatus]],
  ['report', [showReport, 'out', 'listen', 'allow-host']],
  ['stop', [stopCampaign]],
  ['close', [closeFailure]],
]);

export const fleet: Command = {
  help: `usage: detcd fleet submit [SCENARIOS...|FILES...] --seeds N|--forever [--build REF]
       detcd fleet work [--jobs J]
       detcd fleet status | report | stop CAMPAIGN | close FAILURE

Seeds around the clock, on as many machines as there are: each seed counts once, each failure is told once (docs/FLEET.md).

  --db URL|FOLDER   a Postgres, or a folder for one machine (default: DETCD_DB, else runs/fleet)
  --fleet NAME      which fleet of that database (default: DETCD_FLEET, else main)
  --json            print the result as JSON

submit
  --seeds N         runs, all scenarios together, as in \`detcd swarm\`; --from S is the first seed
  --forever         seeds that nobody has tried, until the same is asked of a newer build
  --build REF       a folder, a tarball, a commit, or NAME@VERSION (default: the package of the files, else this detcd)
  --include FILE    upload a file that is excluded by default, such as .env.test (relative to the package; repeatable)
  --batch T         real time of a job (default 1m)
  --members N, --clients N, --duration T, --bug ID   as in \`detcd run\`
work
  --jobs J          jobs at a time (default: the machine's cores)
  --until-done      end when nothing is left (in a folder it always does, unless it listens)
  --name NAME       of this machine in reports (default: its host name)
  --webhook URL     gets a POST for each new failure (default: DETCD_WEBHOOK)
  --shrink T        real time for shrinking a failure (default 1m)
work, report
  --listen [HOST:]PORT   serve the dashboard, read only
  --allow-host NAME,...  host names of the dashboard besides localhost (default: DETCD_ALLOW_HOST)
report
  --out DIR         write the dashboard, for any static host

exit codes: 0 done; 1 from report: a failure is open; 2 a mistake on the command line, or the database refuses`,
  async run([name = '', ...args]) {
    const [run, ...flags] = subcommands.get(name) ?? [];
    const names = [...subcommands.keys()];
    if (run === undefined)
      throw new UsageError(
        `detcd fleet: expected ${names.join(', ')}. ${hintFor(name, names, '`detcd fleet --help` says more.')}`,
      );
    const options = ['db', 'fleet', ...flags].map((flag) => [
      flag,
      { type: switches.has(flag) ? 'boolean' : 'string', multiple: repeatable.has(flag) },
    ]);
    const parsed = parseFlags(`fleet ${name}`, args, Object.fromEntries(options));
    // It may be the database, with its password.
    if (
      parsed.positionals.some((word) => word.includes('://') || !['submit', 'stop', 'close'].includes(name))
    )
      throw new UsageError(
        `detcd fleet ${name}: got a word that it does not take; a database is named by --db.`,
      );
    const [workshop, ending] = [new Workshop(), new AbortController()];
    let db: Database | undefined;
    const open = async (creates: boolean) =>
      (db = await Database.open({
        address: addressOf(parsed),
        name: setting(parsed, 'fleet') ?? 'main',
        creates,
      }));
    const interruption = (): AbortSignal => {
      setMaxListeners(0, ending.signal);
      for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => ending.abort());
      return ending.signal;
    };
    try {
      return (await run({ parsed, workshop, open, interruption })) ?? exitCodes.passed;
    } finally {
      ending.abort();
      await Promise.all([db?.close(), workshop.close()]);
    }
  },
};

const setting = (parsed: Parsed, flag: string) =>
  flagText(parsed, flag) ?? (process.env[`DETCD_${flag.toUpperCase()}`] || undefined);
const addressOf = (parsed: Parsed): string => setting(parsed, 'db') ?? join('runs', 'fleet');

async function submitCampaign(session: Session): Promise<void> {
  const { parsed, workshop } = session;
  const seeds = flagInteger(parsed, 'seeds', 1, 1e12) ?? null;
  if ((seeds === null) !== (parsed.values['forever'] === true))
    throw new UsageError('detcd fleet submit: expected either --seeds N or --forever.');
  const [from, batchMs] = [
    flagInteger(parsed, 'from', 0, 1e15) ?? null,
    flagDurationMs(parsed, 'batch') ?? 60_000,
  ];
  const flags = sizeFlags.flatMap((flag) =>
    flag in parsed.values ? [`--${flag}`, flagText(parsed, flag) ?? ''] : [],
  );
  const file = parsed.positionals.find(namesFile);
  const home = file === undefined ? ownFolder : packageOf(resolve(file));
  if (flagText(parsed, 'build') === undefined && !existsSync(join(home, 'package.json')))
    throw new UsageError(
      `${file}: workers get it with its package, and it has none: run \`npm init -y\` beside it.`,
    );
  const named = parsed.positionals.map((word) =>
    namesFile(word) ? `./${relative(home, word).replaceAll('\\', '/')}` : word,
  );
  const packed = await workshop.pack(flagText(parsed, 'build') ?? home, flagTexts(parsed, 'include'));
  if (parsed.values['json'] !== true) print(formatUpload(packed));
  const unpacked = await workshop.unpack(packed);
  const all = await unpacked.scenariosFor([...named, ...flags]).catch((error: Error) => {
    throw new UsageError(`in the build ${packed.name}: ${error.message}`);
  });
  const { name = '', mutants = null } = unpacked.manifest;
  if (mutants !== null && seeds === null)
    throw new UsageError('--forever: mutants need --seeds N, the runs in which each may be found.');
  const scenarios = named.length > 0 ? named : all;
  const campaign = await submit(await session.open(true), {
    build: { ...packed, package: name },
    scenarios,
    flags,
    seeds,
    from,
    batchMs,
    mutants,
  });
  if (parsed.values['json'] === true)
    return printJson({
      campaign,
      build: packed.name,
      sha256: packed.sha256,
      files: packed.files,
      excluded: packed.excluded,
    });
  print(
    `campaign ${campaign}: ${seeds === null ? 'all seeds' : plural(seeds, 'seed')} of ${plural(scenarios.length, 'scenario')} on ${packed.name}. \`detcd fleet work\` runs them.`,
  );
}

function parseAllowedHosts(parsed: Parsed): string[] {
  const given = flagTexts(parsed, 'allow-host').join(',');
  const names = (given || process.env['DETCD_ALLOW_HOST'])?.match(/[^,\s]+/g) ?? [];
  const invalid = names.find((name) => parseHost(name) === null);
  if (invalid !== undefined)
    throw new UsageError(
      `${given === '' ? 'DETCD_ALLOW_HOST' : '--allow-host'}: expected a host name such as fleet.example.com, got "${invalid}".`,
    );
  return names;
}

/** False if nobody asked for it. */
async function listen(db: Database, session: Session): Promise<boolean> {
  const asked = flagText(session.parsed, 'listen');
  if (asked === undefined) return false;
  const server = await serveReport(db, asked, parseAllowedHosts(session.parsed));
  session.interruption().addEventListener('abort', () => server.close().closeAllConnections());
  const { address, port } = server.address() as AddressInfo;
  print(`dashboard: http://${address}:${port}/`);
  return true;
}

async function work(session: Session): Promise<void> {
  const { parsed, workshop } = session;
  const isShared = addressOf(parsed).includes('://');
  const settings = {
    machine: flagText(parsed, 'name') ?? hostname(),
    jobs: flagInteger(parsed, 'jobs', 1, 1024) ?? availableParallelism(),
    webhook: setting(parsed, 'webhook'),
    shrinkMs: flagDurationMs(parsed, 'shrink') ?? 60_000,
  };
  if (!/^https?:\/\//.test(settings.webhook ?? 'http://'))
    throw new UsageError('--webhook: expected an address that begins with http:// or https://.');
  const db = await session.open(isShared);
  const untilDone = !((await listen(db, session)) || isShared) || parsed.values['until-done'] === true;
  const signal = session.interruption();
  print(`${settings.machine} works for the fleet ${db.name}, ${plural(settings.jobs, 'job')} at a time`);
  await new FleetWorker(db, workshop, { ...settings, untilDone, signal, log: print }).work();
  if (!signal.aborted) print('nothing is left: `detcd fleet report` tells what was found');
}

async function showStatus(session: Session): Promise<void> {
  const report = await reportOf(await session.open(false));
  if (session.parsed.values['json'] === true) printJson(report);
  else print(statusLines(report).join('\n'));
}

async function showReport(session: Session): Promise<number | void> {
  const { parsed } = session;
  const db = await session.open(false);
  if (await listen(db, session)) return void (await once(session.interruption(), 'abort'));
  const [report, out] = [await reportOf(db), flagText(parsed, 'out')];
  if (out !== undefined) await writeReport(db, report, out);
  const share = (counts: object): string =>
    `${Object.values(counts).filter((count) => count > 0).length} of ${Object.keys(counts).length}`;
  const lines = [
    ...statusLines(report),
    `  reached: ${share(report.goals)} goals, ${share(report.failpoints)} armed failpoints`,
    ...report.failures.flatMap((failure) => ['', ...failureLines(failure)]),
    ...(out === undefined ? [] : ['', `dashboard: serve ${out}, and open ${dashboardPath}`]),
  ];
  print(parsed.values['json'] === true ? JSON.stringify(report) : lines.join('\n'));
  return report.failures.some(({ closedBy }) => closedBy === null) ? exitCodes.violation : exitCodes.passed;
}

async function stopCampaign(session: Session): Promise<void> {
  const id = onePositional('fleet stop', session.parsed, 'the number of a campaign');
  const db = await session.open(false);
  if (!/^\d{1,9}$/.test(id) || !(await db.transaction((sql) => stop(sql, Number(id)))))
    throw new UsageError(`there is no campaign ${id}: \`detcd fleet status\` lists them.`);
  print(`campaign ${id} is stopped`);
}

/** For one that no build can close, because its scenario is gone. */
async function closeFailure(session: Session): Promise<void> {
  const id = onePositional('fleet close', session.parsed, 'the number of a failure');
  const closed = await (
    await session.open(false)
  ).sql(
    `update fleet.failures f set closed_by = (select max(id) from fleet.builds where package = f.package)
     where id::text = $1 and closed_by is null returning id`,
    id,
  );
  if (closed.length === 0)
    throw new UsageError(`no failure ${id} is open: \`detcd fleet report\` lists them.`);
  print(`failure ${id} is closed`);
}
