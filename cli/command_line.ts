/**
 * The table of commands, and one command line from its words to the exit code. Commands are loaded when they are named: most of them bring
 * the simulator.
 */
import { CommanderError } from 'commander';
import { printError, printOut } from '../core/serve/host/printing.ts';
import { version } from '../core/version.ts';
import { brokenBy, exitCodes } from '../sim/api/errors.ts';
import { UsageError } from '../sim/base/usage_error.ts';
import { CliCommand, type ExitCode } from './shared/command.ts';

/** Adds a command's arguments, flags and handler. */
type Definition = (command: CliCommand) => void;

interface CommandEntry {
  readonly name: string;
  /** One line for `detcd --help`. */
  readonly summary: string;
  /** Most commands bring the simulator, which takes longer to load than many take to answer. */
  readonly load: () => Promise<Definition>;
}

/** In the order in which `detcd --help` shows them. */
export const commands: readonly CommandEntry[] = [
  {
    name: 'list',
    summary: 'show the catalogue of scenarios',
    load: async () => (await import('./commands/list.ts')).defineList,
  },
  {
    name: 'run',
    summary: 'run a scenario, judge it, write its trace and timeline',
    load: async () => (await import('./commands/run.ts')).defineRun,
  },
  {
    name: 'view',
    summary: 'open the page: lessons, a live cluster, a trace, or a system of your own',
    load: async () => (await import('./commands/view.ts')).defineView,
  },
  {
    name: 'replay',
    summary: 'run a trace file again and compare',
    load: async () => (await import('./commands/replay.ts')).defineReplay,
  },
  {
    name: 'shrink',
    summary: 'make a failing run smaller while its violation stays',
    load: async () => (await import('./commands/shrink.ts')).defineShrink,
  },
  {
    name: 'fork',
    summary: 'continue a run from any virtual time under other faults',
    load: async () => (await import('./commands/fork.ts')).defineFork,
  },
  {
    name: 'explore',
    summary: 'search beyond chance: every order of events in a small cluster, or runs that reach new states',
    load: async () => (await import('./commands/explore.ts')).defineExplore,
  },
  {
    name: 'swarm',
    summary: 'run many seeds on all cores, group the failures',
    load: async () => (await import('./commands/swarm.ts')).defineSwarm,
  },
  {
    name: 'report',
    summary: "turn a swarm's results into a table or a page",
    load: async () => (await import('./commands/swarm.ts')).defineReport,
  },
  {
    name: 'fleet',
    summary: 'run seeds around the clock on many machines, over Postgres',
    load: async () => (await import('./commands/fleet.ts')).defineFleet,
  },
  {
    name: 'bugs',
    summary: 'show, reproduce and hunt the planted bugs',
    load: async () => (await import('./commands/bugs.ts')).defineBugs,
  },
  {
    name: 'compare',
    summary: 'put the same trouble to several systems, and show a table',
    load: async () => (await import('./commands/compare.ts')).defineCompare,
  },
  {
    name: 'diff',
    summary: 'find the first event in which two runs differ',
    load: async () => (await import('./commands/diff.ts')).defineDiff,
  },
  {
    name: 'convert',
    summary: 'write a trace in another format: JSON lines, for Perfetto, or as a page',
    load: async () => (await import('./commands/convert.ts')).defineConvert,
  },
  {
    name: 'check',
    summary: 'judge recorded histories, or check that a scenario replays exactly',
    load: async () => (await import('./commands/check.ts')).defineCheck,
  },
  {
    name: 'dump-logs',
    summary: "print a member directory's log: ours or a real etcd's",
    load: async () => (await import('./commands/dump_logs.ts')).defineDumpLogs,
  },
  {
    name: 'dump-db',
    summary: "print a member's database or one of its buckets: ours or a real etcd's",
    load: async () => (await import('./commands/dump_db.ts')).defineDumpDb,
  },
  {
    name: 'export',
    summary: "write a simulated member's directory as it was at a virtual time",
    load: async () => (await import('./commands/export.ts')).defineExport,
  },
  {
    name: 'import',
    summary: "run a scenario on real members' directories: ours or a real etcd's",
    load: async () => (await import('./commands/import.ts')).defineImport,
  },
  {
    name: 'serve',
    summary: 'run a member for real: gRPC and HTTP clients, on the real clock and disk',
    load: async () => (await import('./commands/serve.ts')).defineServe,
  },
  {
    name: 'ctl',
    summary: "ask and command members, detcd's or etcd's own, in etcdctl's words",
    load: async () => (await import('./commands/serve.ts')).defineCtl,
  },
];

/** Runs one command line and returns the exit code. */
export async function runCommandLine(args: readonly string[]): Promise<number> {
  const entry = commands.find(({ name }) => name === args[args[0] === 'help' ? 1 : 0]);
  return runLoaded(args, entry === undefined ? {} : { [entry.name]: await entry.load() });
}

/** The same, given the definition of at least the command that `args` names. */
export function runLoaded(
  args: readonly string[],
  definitions: Readonly<Record<string, Definition>>,
): ExitCode {
  const program = new CliCommand('detcd')
    .description(`detcd ${version}: a deterministic simulator for distributed systems`)
    .version(version, '--version')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: printOut,
      writeErr: printError,
      // A misplaced or misspelt --db would otherwise echo the database's password.
      outputError: (text) => printError(text.replace(/:\/\/.*'/, "://...'")),
    })
    .showHelpAfterError('`detcd --help` lists the commands.')
    .addHelpText('after', '\nTry: detcd run leader-isolated --seed 7');
  for (const { name, summary } of commands) {
    const command = program
      .command(name)
      .summary(summary)
      .showHelpAfterError(`\`detcd ${name} --help\` shows the usage.`);
    definitions[name]?.(command);
  }
  try {
    const code = program.execute(args);
    return typeof code === 'number' ? code : code.catch(reportError);
  } catch (error) {
    return reportError(error);
  }
}

/** Prints a usage error without its stack and returns the exit code. Rethrows our own bugs. */
function reportError(error: unknown): number {
  // Commander has printed the error or the help already.
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.passed : exitCodes.usage;
  if (!(error instanceof Error)) throw error;
  // By name, because a scenario's file may import another copy of detcd.
  const message =
    error instanceof UsageError || error.name === 'UsageError' ? error.message : brokenBy(error);
  if (message === null) throw error;
  printError(`${message}\n`);
  return exitCodes.usage;
}
