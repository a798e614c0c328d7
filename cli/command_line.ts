/**
 * The command table, and the dispatch from arguments to an exit code. A command's module is loaded on demand,
 * because most of them import the simulator.
 */
import { CommanderError } from 'commander';
import { printError, printOut } from '../core/host/printing.ts';
import { version } from '../core/version.ts';
import { exitCodes } from '../sim/report/exit_codes.ts';
import { describeInputError, isHostFailure } from '../sim/files/errors.ts';
import { UsageError } from '../sim/base/usage_error.ts';
import { CliCommand, type ExitCode } from './shared/command.ts';

/** Adds a command's arguments, flags and handler. */
type Definition = (command: CliCommand) => void;

interface CommandEntry {
  readonly name: string;
  /** One line for `detcd --help`. */
  readonly summary: string;
  /**
   * Imports the command's module. This happens only on demand, because loading the simulator takes longer
   * than many commands take to run.
   */
  readonly load: () => Promise<Definition>;
}

/** The commands under their headings, in the order in which `detcd --help` shows them. */
const groups: Readonly<Record<string, readonly CommandEntry[]>> = {
  'Test your service': [
    {
      name: 'init',
      summary: 'write a first test for the service in a directory, and boot it',
      load: async () => (await import('./commands/init.ts')).defineInit,
    },
  ],
  'Run a scenario': [
    {
      name: 'list',
      summary: 'list the built-in scenarios',
      load: async () => (await import('./commands/list.ts')).defineList,
    },
    {
      name: 'run',
      summary: 'run a scenario, check it, and write its trace and report',
      load: async () => (await import('./commands/run.ts')).defineRun,
    },
    {
      name: 'view',
      summary: 'open the viewer: lessons, a live cluster, a trace, or your own scenario',
      load: async () => (await import('./commands/view.ts')).defineView,
    },
  ],
  'Search for failures': [
    {
      name: 'swarm',
      summary: 'run many seeds on all cores and group the failures',
      load: async () => (await import('./commands/swarm.ts')).defineSwarm,
    },
    {
      name: 'report',
      summary: "summarize a swarm's results as a table or as HTML",
      load: async () => (await import('./commands/swarm.ts')).defineReport,
    },
    {
      name: 'explore',
      summary: 'check all event orders of a small Raft cluster',
      load: async () => (await import('./commands/explore.ts')).defineExplore,
    },
    {
      name: 'fleet',
      summary: 'run seeds continuously on many machines, coordinated through Postgres',
      load: async () => (await import('./commands/fleet.ts')).loadFleet(),
    },
  ],
  'Understand a failure': [
    {
      name: 'replay',
      summary: 'replay a trace and compare the result with it',
      load: async () => (await import('./commands/replay.ts')).defineReplay,
    },
    {
      name: 'shrink',
      summary: 'reduce a failing run to the faults that reproduce its violation',
      load: async () => (await import('./commands/shrink.ts')).defineShrink,
    },
    {
      name: 'fork',
      summary: 'continue a run from any virtual time with different faults',
      load: async () => (await import('./commands/fork.ts')).defineFork,
    },
    {
      name: 'diff',
      summary: 'find the first event at which two runs differ',
      load: async () => (await import('./commands/diff.ts')).defineDiff,
    },
    {
      name: 'convert',
      summary: "convert a trace to JSON lines, Perfetto's format or HTML",
      load: async () => (await import('./commands/convert.ts')).defineConvert,
    },
    {
      name: 'export-test',
      summary: 'write a failure as a test with a nemesis script',
      load: async () => (await import('./commands/export_test.ts')).defineExportTest,
    },
    {
      name: 'check',
      summary: 'check recorded histories, or check that a scenario is deterministic',
      load: async () => (await import('./commands/check.ts')).defineCheck,
    },
  ],
  'Learn from known bugs and other systems': [
    {
      name: 'lab',
      summary: 'write your own Raft in five stages, and test or grade it',
      load: async () => (await import('./commands/lab.ts')).defineLab,
    },
    {
      name: 'bugs',
      summary: 'list, reproduce and search for known etcd bugs',
      load: async () => (await import('./commands/bugs.ts')).defineBugs,
    },
    {
      name: 'compare',
      summary: 'inject the same fault into several systems and compare them',
      load: async () => (await import('./commands/compare.ts')).defineCompare,
    },
  ],
  "Work with etcd's data directories": [
    {
      name: 'dump-logs',
      summary: 'print the WAL of a detcd or etcd data directory',
      load: async () => (await import('./commands/dump_logs.ts')).defineDumpLogs,
    },
    {
      name: 'dump-db',
      summary: 'print the backend database of a detcd or etcd data directory',
      load: async () => (await import('./commands/dump_db.ts')).defineDumpDb,
    },
    {
      name: 'export',
      summary: "write a simulated member's data directory as of a virtual time",
      load: async () => (await import('./commands/export.ts')).defineExport,
    },
    {
      name: 'import',
      summary: 'run a scenario on existing detcd or etcd data directories',
      load: async () => (await import('./commands/import.ts')).defineImport,
    },
  ],
  'Run a real server': [
    {
      name: 'serve',
      summary: 'run a member as a real server, with gRPC and HTTP endpoints',
      load: async () => (await import('./commands/serve.ts')).defineServe,
    },
    {
      name: 'ctl',
      summary: 'an etcdctl-compatible client for detcd and etcd',
      load: async () => (await import('./commands/serve.ts')).defineCtl,
    },
  ],
};

/** All commands. */
export const commands: readonly CommandEntry[] = Object.values(groups).flat();

/** Runs one command line and returns the exit code. */
export async function runCommandLine(args: readonly string[]): Promise<number> {
  const entry = commands.find(({ name }) => name === args[args[0] === 'help' ? 1 : 0]);
  return runLoaded(args, entry === undefined ? {} : { [entry.name]: await entry.load() });
}

/** Like `runCommandLine`, with the definition of the command that `args` names already loaded. */
export function runLoaded(
  args: readonly string[],
  definitions: Readonly<Record<string, Definition>>,
): ExitCode {
  const program = new CliCommand('detcd')
    .description(`detcd ${version}: a deterministic simulator for distributed systems`)
    .version(version, '--version')
    .commandsGroup('Get help:')
    .helpCommand(true)
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: printOut,
      writeErr: printError,
      // Hide the rest of any URL in the message. A misplaced or misspelt --db would otherwise echo the
      // database's password.
      outputError: (text) => printError(text.replace(/:\/\/.*'/, "://...'")),
    })
    .showHelpAfterError('`detcd --help` lists the commands.')
    .addHelpText(
      'after',
      '\nExit codes: 0 PASSED, 1 FAILED, 2 usage error, 3 INCONCLUSIVE, 4 internal error\n\nTry: detcd run leader-failover',
    );
  for (const [heading, entries] of Object.entries(groups))
    for (const { name, summary } of entries) {
      const command = program
        .command(name)
        .helpGroup(`${heading}:`)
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

/** Prints an error, without its stack unless DETCD_STACK is set. Returns the exit code. */
export function reportError(thrown: unknown): number {
  // Commander has printed the error or the help already.
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? exitCodes.passed : exitCodes.usage;
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  // Also check the error's name: a scenario file may import another copy of detcd, whose UsageError fails
  // `instanceof`.
  const isDescribed = error instanceof UsageError || error.name === 'UsageError';
  const isOfHost = isDescribed ? isHostFailure(error.cause) : 'syscall' in error;
  const message = isDescribed ? error.message : isOfHost ? null : describeInputError(error);
  printError(`${message ?? describeInternalError(error)}\n`);
  return message === null || isOfHost ? exitCodes.internal : exitCodes.usage;
}

function describeInternalError(error: Error): string {
  if (process.env['DETCD_STACK'] !== undefined) return error.stack ?? error.message;
  const advice =
    'syscall' in error
      ? 'Check that the output and the temporary directory (TMPDIR) are writable and have space.'
      : 'Set DETCD_STACK=1 for the stack trace.';
  return `internal error: ${error.message}\nThis says nothing about the program under test. ${advice}`;
}
