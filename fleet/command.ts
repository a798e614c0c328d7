/**
 * Defines `detcd fleet`, which runs seeds continuously on many machines that share a Postgres.
 * queue.ts explains the scheduling.
 */
import { once, setMaxListeners } from 'node:events';
import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { availableParallelism, hostname } from 'node:os';
import { join, relative, resolve } from 'node:path';
import {
  attemptsDefault,
  type CliCommand,
  exitCodes,
  formatVerdict,
  integer,
  knownFailuresOption,
  namesFile,
  Option,
  packageOf,
  parseDurationMs,
  parseHost,
  parseTestPath,
  plural,
  print,
  printJson,
  repeated,
  checkEnvCanBeStored,
  runArguments,
  type RunFlags,
  runOptions,
  sharedOption,
  styleFor,
  UsageError,
  withAllTests,
} from '../cli/internal.ts';
import { ownFolder, BuildWorkspace } from './builds.ts';
import { Database } from './database.ts';
import { stop, submit } from './queue.ts';
import { dashboardPath, failureLines, reportOf, serveReport, statusLines, writeReport } from './report.ts';
import { formatUpload } from './upload.ts';
import { FleetWorker } from './worker.ts';

/** The arguments and resources of one subcommand. */
interface Session {
  readonly args: readonly string[];
  readonly flags: FleetFlags;
  readonly workspace: BuildWorkspace;
  open(creates: boolean, usesQueue?: boolean): Promise<Database>;
  /** Installs SIGINT and SIGTERM handlers and returns a signal that they abort. */
  interruption(): AbortSignal;
}

type Handler = (session: Session) => Promise<number | void>;

/** The flags of all subcommands. */
interface FleetFlags extends RunFlags {
  readonly db?: string;
  readonly fleet?: string;
  readonly seeds?: number;
  readonly from?: number;
  readonly forever?: true;
  readonly build?: string;
  readonly include?: readonly string[];
  readonly batch?: number;
  readonly jobs?: number;
  readonly untilDone?: true;
  readonly name?: string;
  readonly webhook?: string;
  readonly shrinkAttempts?: number;
  readonly listen?: string;
  readonly allowHost?: readonly string[];
  readonly out?: string;
}

/** Defines `detcd fleet`. */
export function defineFleet(command: CliCommand): void {
  command
    .explain(
      'Runs seeds continuously on any number of machines. Each seed is counted once and each failure is\nreported once (docs/how-to/fleet.md).',
    )
    .option(
      '--db <URL|FOLDER>',
      'a Postgres URL, or a folder for one machine (default: DETCD_DB, else runs/fleet)',
    )
    .option('--fleet <NAME>', "the fleet's name in that database (default: DETCD_FLEET, else main)")
    .withSubcommands()
    .exitCodes(
      '0 done; 1 from report: a failure is open; 2 a usage or database error; 3 from report: the newest campaign is incomplete or checked nothing',
    );
  const add = (usage: string, description: string, handler: Handler): CliCommand => {
    const subcommand = command.command(usage).description(description);
    return subcommand.runs(() => runSession(handler, subcommand.args, subcommand.optsWithGlobals()));
  };
  add('submit [SCENARIOS...]', 'start a campaign of catalogue scenarios or scenario files', submitCampaign)
    .addOptions([sharedOption('seeds', 'all scenarios together'), sharedOption('from', 'the first seed')])
    .option('--forever', 'run untried seeds until the same campaign is submitted for a newer build')
    .option(
      '--build <REF>',
      "a folder, tarball, commit or NAME@VERSION (default: the files' package, else this detcd)",
    )
    .option(
      '--include <FILE>',
      'upload an excluded file such as .env.test (relative to the package; repeatable)',
      repeated,
    )
    .option('--batch <T>', 'wall time of a job (default: 1m)', parseDurationMs)
    .addOptions([...runOptions('seed', 'etcd'), knownFailuresOption()])
    .json();
  add('work', 'run jobs', work)
    .addOption(sharedOption('jobs', "default: the machine's cores"))
    .option('--until-done', 'exit when nothing is left (the default for a folder without --listen)')
    .option('--name <NAME>', "this machine's name in reports (default: its host name)")
    .option('--webhook <URL>', 'POST each new failure to this URL (default: DETCD_WEBHOOK)')
    .option(
      '--shrink-attempts <N>',
      `candidate runs for shrinking a failure (default: ${attemptsDefault})`,
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .addMode(listenOption(), [allowHostOption()]);
  add('status', 'show the progress of the campaigns', showStatus).json();
  add('report', 'show the failures', showReport)
    .addOption(sharedOption('out', 'a folder for the dashboard, for any static host'))
    .json()
    .addMode(listenOption(), [allowHostOption()]);
  add('stop <CAMPAIGN>', 'stop the campaign with this number', stopCampaign);
  add('close <FAILURE>', 'close the failure with this number', closeFailure);
}

function listenOption(): Option {
  return new Option('--listen <ADDRESS>', 'serve the read-only dashboard on [HOST:]PORT').conflicts([
    'out',
    'json',
  ]);
}

function allowHostOption(): Option {
  return new Option(
    '--allow-host <NAMES>',
    'its comma-separated host names besides localhost (default: DETCD_ALLOW_HOST)',
  ).argParser(repeated);
}

async function runSession(run: Handler, args: readonly string[], flags: FleetFlags): Promise<number> {
  // Do not echo the argument: it may contain the database's password.
  if (args.some((word) => word.includes('://')))
    throw new UsageError('detcd fleet: got a URL as an argument; a database is named by --db.');
  const [workspace, ending] = [new BuildWorkspace(), new AbortController()];
  let db: Database | undefined;
  const open = async (creates: boolean, usesQueue = creates) =>
    (db = await Database.open({
      address: addressOf(flags),
      name: setting(flags, 'fleet') ?? 'main',
      creates,
      usesQueue,
      // A dashboard may start before the first worker, as a user that can only read.
      waits: !creates && flags.listen !== undefined && addressOf(flags).includes('://'),
    }));
  const interruption = (): AbortSignal => {
    setMaxListeners(0, ending.signal);
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => ending.abort());
    return ending.signal;
  };
  try {
    return (await run({ args, flags, workspace, open, interruption })) ?? exitCodes.passed;
  } finally {
    ending.abort();
    await Promise.all([db?.close(), workspace.close()]);
  }
}

const setting = (flags: FleetFlags, flag: 'db' | 'fleet' | 'webhook') =>
  flags[flag] ?? (process.env[`DETCD_${flag.toUpperCase()}`] || undefined);
const addressOf = (flags: FleetFlags): string => setting(flags, 'db') ?? join('runs', 'fleet');

async function submitCampaign(session: Session): Promise<void> {
  const { flags, workspace } = session;
  const { seeds = null, from = null, batch: batchMs = 60_000, include = [] } = flags;
  if ((seeds === null) !== (flags.forever === true))
    throw new UsageError('detcd fleet submit: expected either --seeds N or --forever.');
  checkEnvCanBeStored(flags.env);
  const file = session.args.find(namesFile);
  const home = file === undefined ? ownFolder : packageOf(resolve(parseTestPath(file).file));
  if (flags.build === undefined && !existsSync(join(home, 'package.json')))
    throw new UsageError(
      `${file}: a scenario file must be part of an npm package: run \`npm init -y\` in its directory.`,
    );
  const named = withAllTests(session.args).map((word) => {
    const { file: path } = parseTestPath(word);
    return namesFile(word)
      ? `./${relative(home, path).replaceAll('\\', '/')}${word.slice(path.length)}`
      : word;
  });
  const packed = await workspace.pack(flags.build ?? home, include);
  if (flags.json !== true) print(formatUpload(packed));
  const unpacked = await workspace.unpack(packed);
  const all = await unpacked.scenariosFor([...named, ...runArguments(flags)]).catch((error: Error) => {
    throw new UsageError(`in the build ${packed.name}: ${error.message}`);
  });
  const { name = '', mutants = null } = unpacked.manifest;
  if (mutants !== null && seeds === null)
    throw new UsageError('--forever: mutants need --seeds N, the number of runs per mutant.');
  const scenarios = named.length > 0 ? named : all;
  const campaign = await submit(await session.open(true), {
    build: { ...packed, package: name },
    scenarios,
    flags: runArguments(flags),
    ...(flags.knownFailures && { knownFailures: flags.knownFailures }),
    seeds,
    from,
    batchMs,
    mutants,
  });
  if (flags.json === true)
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

function parseAllowedHosts(flags: FleetFlags): string[] {
  const given = flags.allowHost?.join(',') ?? '';
  const names = (given || process.env['DETCD_ALLOW_HOST'])?.match(/[^,\s]+/g) ?? [];
  const invalid = names.find((name) => parseHost(name) === null);
  if (invalid !== undefined)
    throw new UsageError(
      `${given === '' ? 'DETCD_ALLOW_HOST' : '--allow-host'}: expected a host name such as fleet.example.com, got "${invalid}".`,
    );
  return names;
}

/** Starts the dashboard if --listen was given, and returns whether it did. */
async function listen(db: Database, session: Session): Promise<boolean> {
  const listenAddress = session.flags.listen;
  if (listenAddress === undefined) return false;
  const server = await serveReport(db, listenAddress, parseAllowedHosts(session.flags));
  session.interruption().addEventListener('abort', () => server.close().closeAllConnections());
  const { address, port } = server.address() as AddressInfo;
  print(`dashboard: http://${address}:${port}/`);
  return true;
}

async function work(session: Session): Promise<void> {
  const { flags, workspace } = session;
  const isShared = addressOf(flags).includes('://');
  const settings = {
    machine: flags.name ?? hostname(),
    jobs: flags.jobs ?? availableParallelism(),
    webhook: setting(flags, 'webhook'),
    shrinkAttempts: flags.shrinkAttempts ?? attemptsDefault,
  };
  if (!/^https?:\/\//.test(settings.webhook ?? 'http://'))
    throw new UsageError('--webhook: expected an address that begins with http:// or https://.');
  const db = await session.open(isShared, true);
  const untilDone = !((await listen(db, session)) || isShared) || flags.untilDone === true;
  const signal = session.interruption();
  print(`${settings.machine} works for the fleet ${db.name}, ${plural(settings.jobs, 'job')} at a time`);
  await new FleetWorker(db, workspace, { ...settings, untilDone, signal, log: print }).work();
  if (!signal.aborted) print('no jobs are left: `detcd fleet report` shows the results');
}

async function showStatus(session: Session): Promise<void> {
  const report = await reportOf(await session.open(false));
  if (session.flags.json === true) printJson(report);
  else print(statusLines(report).join('\n'));
}

async function showReport(session: Session): Promise<number | void> {
  const { flags } = session;
  const db = await session.open(false);
  if (await listen(db, session)) return void (await once(session.interruption(), 'abort'));
  const [report, out] = [await reportOf(db), flags.out];
  if (out !== undefined) await writeReport(db, report, out);
  const share = (counts: object): string =>
    `${Object.values(counts).filter((count) => count > 0).length} of ${Object.keys(counts).length}`;
  const open = report.failures.filter(({ closedBy }) => closedBy === null).length;
  const flaw = report.outcome === 'failed' ? 'has missed a goal' : 'is incomplete or checked nothing';
  const summary = `${plural(open, 'open failure')}${open === 0 && report.outcome !== 'passed' ? `, but the newest campaign ${flaw}` : ''}`;
  const lines = [
    ...statusLines(report),
    `  reached: ${share(report.goals)} goals, ${share(report.failpoints)} armed failpoints`,
    ...report.failures.flatMap((failure) => ['', ...failureLines(failure)]),
    formatVerdict(report.outcome, summary, styleFor(process.stdout)),
    ...(out === undefined ? [] : ['', `dashboard: serve ${out}, and open ${dashboardPath}`]),
  ];
  print(flags.json === true ? JSON.stringify(report) : lines.join('\n'));
  return exitCodes[report.outcome];
}

async function stopCampaign(session: Session): Promise<void> {
  const [id = ''] = session.args;
  const db = await session.open(false);
  if (!/^\d{1,9}$/.test(id) || !(await db.transaction((sql) => stop(sql, Number(id)))))
    throw new UsageError(`there is no campaign ${id}: \`detcd fleet status\` lists them.`);
  print(`campaign ${id} is stopped`);
}

/** Closes a failure manually, for example because its scenario was removed and no build can recheck it. */
async function closeFailure(session: Session): Promise<void> {
  const [id = ''] = session.args;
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
