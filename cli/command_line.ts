/**
 * The command table, and the dispatch from arguments to an exit code. A command's module is loaded on demand,
 * because most of them import the simulator.
 */
import { CommanderError } from 'commander';
import { printError, printOut } from '../core/host/printing.ts';
import { version } from '../core/version.ts';
import { exitCodes } from '../sim/report/exit_codes.ts';
import { describeInputError, isHostFailure } from '../sim/files/errors.ts';
import { isUsageError } from '../sim/base/usage_error.ts';
import { CliCommand, type ExitCode } from './shared/command.ts';

/** Adds a command's arguments, flags and handler. */
type Definition = (command: CliCommand) => void;

interface CommandEntry {
  readonly name: string;
  /** One line for `--help`. */
  readonly summary: string;
  /**
   * Imports the command's module. This happens only on demand, because loading the simulator takes longer
   * than many commands take to run. A command may leave out what the command line `args` cannot need.
   */
  readonly load?: (args: readonly string[]) => Promise<Definition>;
  /** The commands of a group that has no module of its own. */
  readonly subcommands?: readonly CommandEntry[];
}

const etcdCommands: readonly CommandEntry[] = [
  {
    name: 'bugs',
    summary: 'list, reproduce and search for known etcd bugs',
    load: async () => (await import('./etcd/bugs.ts')).defineBugs,
  },
  {
    name: 'explore',
    summary: 'check every order of events in a small Raft cluster',
    load: async () => (await import('./etcd/explore.ts')).defineExplore,
  },
  {
    name: 'serve',
    summary: 'run a member as a real server, with gRPC and HTTP endpoints',
    load: async () => (await import('./etcd/serve.ts')).defineServe,
  },
  {
    name: 'ctl',
    summary: 'an etcdctl-compatible client for detcd and etcd',
    load: async () => (await import('./etcd/serve.ts')).defineCtl,
  },
  {
    name: 'dump-logs',
    summary: 'print the WAL of a data directory',
    load: async () => (await import('./etcd/dump_logs.ts')).defineDumpLogs,
  },
  {
    name: 'dump-db',
    summary: 'print the backend database of a data directory',
    load: async () => (await import('./etcd/dump_db.ts')).defineDumpDb,
  },
  {
    name: 'import',
    summary: 'run a scenario on existing data directories',
    load: async () => (await import('./etcd/import.ts')).defineImport,
  },
  {
    name: 'export',
    summary: "write a simulated member's data directory",
    load: async () => (await import('./etcd/export.ts')).defineExport,
  },
];

/** The commands under their headings, in the order in which `detcd --help` shows them. */
const sections: Readonly<Record<string, readonly CommandEntry[]>> = {
  Test: [
    {
      name: 'init',
      summary: 'write a first test for the service in a directory, and boot it',
      load: async () => (await import('./commands/init.ts')).defineInit,
    },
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
      name: 'check',
      summary: 'check recorded histories, or that a scenario is deterministic',
      load: async (args) => (await import('./commands/check.ts')).loadCheck(args),
    },
    {
      name: 'swarm',
      summary: 'run many seeds on all cores, and group the failures',
      load: async () => (await import('./commands/swarm.ts')).defineSwarm,
    },
    {
      name: 'compare',
      summary: 'compare the outages and latency of scenarios on the same seeds',
      load: async () => (await import('./commands/compare.ts')).defineCompare,
    },
  ],
  'Understand a run (default: the last failure)': [
    {
      name: 'view',
      summary: 'open a run, a swarm, a live scenario or the lessons in the browser',
      load: async () => (await import('./commands/view.ts')).defineView,
    },
    {
      name: 'shrink',
      summary: 'reduce a failing run to the faults that reproduce its violation',
      load: async () => (await import('./commands/shrink.ts')).defineShrink,
    },
    {
      name: 'show',
      summary: 'summarize a run or a swarm',
      load: async () => (await import('./commands/show.ts')).defineShow,
    },
    {
      name: 'replay',
      summary: 'repeat a run, fork it with other faults, or diff it with another',
      load: async () => (await import('./commands/replay.ts')).defineReplay,
    },
    {
      name: 'export',
      summary: 'write a run as a test, JSON lines, HTML, Markdown or for Perfetto',
      load: async () => (await import('./commands/export.ts')).defineExport,
    },
  ],
  Groups: [
    {
      name: 'lab',
      summary: 'write your own Raft in five stages, and test or grade it',
      load: async () => (await import('./commands/lab.ts')).defineLab,
    },
    {
      name: 'fleet',
      summary: 'run seeds continuously on many machines',
      load: async () => (await import('./commands/fleet.ts')).loadFleet(),
    },
    {
      name: 'etcd',
      summary: 'known bugs, a real server and client, and data directory tools',
      subcommands: etcdCommands,
    },
  ],
};

/** The top-level commands. */
export const commands: readonly CommandEntry[] = Object.values(sections).flat();

/** The command lines to suggest for a word that is not a top-level command. */
const suggestions = new Map([
  ...etcdCommands.map(({ name }) => [name, `etcd ${name}`] as const),
  ...['test', 'grade'].map((name) => [name, `lab ${name}`] as const),
  ...['submit', 'work', 'status', 'stop', 'close'].map((name) => [name, `fleet ${name}`] as const),
  ['report', 'show'],
  ['convert', 'export --out FILE'],
  ['fork', 'replay --at T'],
  ['diff', 'replay A --diff B'],
  ['crash-points', 'swarm --single-faults all'],
]);

/** Runs one command line and returns the exit code. */
export async function runCommandLine(args: readonly string[]): Promise<number> {
  const [first, second] = args.filter((word) => word !== 'help');
  const outer = commands.find(({ name }) => name === first);
  const entry = outer?.subcommands?.find(({ name }) => name === second) ?? outer;
  return runLoaded(args, await loadDefinitions(entry === undefined ? [] : [entry], args));
}

type Definitions = ReadonlyMap<CommandEntry, Definition | undefined>;

/** Imports the modules of these commands: those that `args` needs, or else all. */
export async function loadDefinitions(
  entries: readonly CommandEntry[],
  args: readonly string[] = [],
): Promise<Definitions> {
  return new Map(await Promise.all(entries.map(async (entry) => [entry, await entry.load?.(args)] as const)));
}

/** Like `runCommandLine`, with the definition of the command that `args` names already loaded. */
export function runLoaded(args: readonly string[], definitions: Definitions): ExitCode {
  try {
    const code = createProgram(definitions, args[0]).execute(args);
    return typeof code === 'number' ? code : code.catch(reportError);
  } catch (error) {
    return reportError(error);
  }
}

/** Builds the tree of commands. If `firstWord` turns out not to be one, it selects the error's suggestion. */
export function createProgram(definitions: Definitions, firstWord = ''): CliCommand {
  const program = new CliCommand('detcd')
    .version(version, '--version')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: printOut,
      writeErr: printError,
      // Hide the rest of any URL in the message. A misplaced or misspelt --db would otherwise echo the
      // database's password.
      outputError: (text) => printError(text.replace(/:\/\/.*'/, "://...'")),
    });
  const add = (parent: CliCommand, entry: CommandEntry): void => {
    const command = parent.command(entry.name).summary(entry.summary);
    const path = parent === program ? entry.name : `${parent.name()} ${entry.name}`;
    command.showHelpAfterError(`\`detcd ${path} --help\` shows the usage.`);
    definitions.get(entry)?.(command);
    for (const each of entry.subcommands ?? []) add(command, each);
  };
  for (const entry of commands) add(program, entry);
  const suggestion = suggestions.get(firstWord);
  // These settings come last, so that the commands do not inherit them.
  return program
    .configureHelp({ formatHelp })
    .showSuggestionAfterError(suggestion === undefined)
    .showHelpAfterError(
      suggestion === undefined
        ? '`detcd --help` lists the commands.'
        : `Did you mean \`detcd ${suggestion}\`?`,
    );
}

/** Formats `detcd --help` for a screen of 24 rows and 80 columns, which commander's layout would exceed. */
function formatHelp(): string {
  const width = Math.max(...commands.map(({ name }) => name.length));
  return [
    `detcd ${version}: a deterministic simulator for distributed systems`,
    'Usage: detcd COMMAND [--help], or detcd --version',
    '',
    ...Object.entries(sections).flatMap(([heading, entries]) => [
      `${heading}:`,
      ...entries.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`),
    ]),
    '',
    'Exit codes: 0 PASSED, 1 FAILED, 2 usage error, 3 INCONCLUSIVE, 4 internal error',
    'Try: detcd run leader-failover\n',
  ].join('\n');
}

/** Prints an error, without its stack unless DETCD_STACK is set. Returns the exit code. */
export function reportError(thrown: unknown): number {
  // Commander has printed the error or the help already.
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? exitCodes.passed : exitCodes.usage;
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const isDescribed = isUsageError(error);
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
