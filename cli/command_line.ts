/**
 * The table of commands, and one command line from its words to the exit code. Commands are loaded when they are named: most of them bring
 * the simulator.
 */
import { printError } from '../core/serve/host/printing.ts';
import { version } from '../core/version.ts';
import { type Command, print } from './command.ts';
import { brokenBy, exitCodes, hintFor, UsageError } from '../sim/api/errors.ts';

interface CommandEntry {
  readonly name: string;
  /** One line for `detcd --help`. */
  readonly summary: string;
  /** Most commands bring the simulator, which takes longer to load than many take to answer. */
  readonly load: () => Promise<Command>;
}

/** In the order in which `detcd --help` shows them. */
export const commands: readonly CommandEntry[] = [
  {
    name: 'list',
    summary: 'show the catalogue of scenarios',
    load: async () => (await import('./list.ts')).list,
  },
  {
    name: 'run',
    summary: 'run a scenario, judge it, write its trace and timeline',
    load: async () => (await import('./run.ts')).run,
  },
  {
    name: 'view',
    summary: 'open the page: lessons, a live cluster, a trace, or a system of your own',
    load: async () => (await import('./view.ts')).view,
  },
  {
    name: 'replay',
    summary: 'run a trace file again and compare',
    load: async () => (await import('./replay.ts')).replay,
  },
  {
    name: 'shrink',
    summary: 'make a failing run smaller while its violation stays',
    load: async () => (await import('./shrink.ts')).shrinkCommand,
  },
  {
    name: 'fork',
    summary: 'continue a run from any virtual time under other faults',
    load: async () => (await import('./fork.ts')).forkCommand,
  },
  {
    name: 'explore',
    summary: 'search beyond chance: every order of events in a small cluster, or runs that reach new states',
    load: async () => (await import('./explore.ts')).exploreCommand,
  },
  {
    name: 'swarm',
    summary: 'run many seeds on all cores, group the failures',
    load: async () => (await import('./swarm.ts')).swarm,
  },
  {
    name: 'report',
    summary: "turn a swarm's results into a table or a page",
    load: async () => (await import('./swarm.ts')).reportSwarm,
  },
  {
    name: 'fleet',
    summary: 'run seeds around the clock on many machines, over Postgres',
    load: async () => (await import('./fleet.ts')).fleet,
  },
  {
    name: 'bugs',
    summary: 'show, reproduce and hunt the planted bugs',
    load: async () => (await import('./bugs.ts')).bugs,
  },
  {
    name: 'compare',
    summary: 'put the same trouble to several systems, and show a table',
    load: async () => (await import('./compare.ts')).compare,
  },
  {
    name: 'diff',
    summary: 'find the first event in which two runs differ',
    load: async () => (await import('./diff.ts')).diff,
  },
  {
    name: 'convert',
    summary: 'write a trace in another format: JSON lines, for Perfetto, or as a page',
    load: async () => (await import('./convert.ts')).convert,
  },
  {
    name: 'check',
    summary: 'judge recorded histories, or check that a scenario replays exactly',
    load: async () => (await import('./check.ts')).check,
  },
  {
    name: 'dump-logs',
    summary: "print a member directory's log: ours or a real etcd's",
    load: async () => (await import('./dump_logs.ts')).dumpLogs,
  },
  {
    name: 'dump-db',
    summary: "print a member's database or one of its buckets: ours or a real etcd's",
    load: async () => (await import('./dump_db.ts')).dumpDatabase,
  },
  {
    name: 'export',
    summary: "write a simulated member's directory as it was at a virtual time",
    load: async () => (await import('./export.ts')).exportMember,
  },
  {
    name: 'import',
    summary: "run a scenario on real members' directories: ours or a real etcd's",
    load: async () => (await import('./import.ts')).importDirectory,
  },
  {
    name: 'serve',
    summary: 'run a member for real: gRPC and HTTP clients, on the real clock and disk',
    load: async () => (await import('./serve.ts')).serve,
  },
  {
    name: 'ctl',
    summary: "ask and command members, detcd's or etcd's own, in etcdctl's words",
    load: async () => (await import('./serve.ts')).ctl,
  },
];

const nameWidth = Math.max(...commands.map(({ name }) => name.length));

const help = `detcd ${version}: a deterministic simulator that runs a real etcd-like core through seeded chaos

usage: detcd COMMAND [options]

${commands.map(({ name, summary }) => `  ${name.padEnd(nameWidth)}  ${summary}`).join('\n')}

\`detcd COMMAND --help\` tells more. Try: detcd run leader-isolated --seed 7`;

/** The command that a command line names; an exit code if it names none, and what there was to say is said. */
export function commandNamed(name: string | undefined): CommandEntry | number {
  if (name === undefined || name === '--help' || name === '-h' || name === 'help') {
    print(help);
    return name === undefined ? exitCodes.usage : exitCodes.passed;
  }
  if (name === '--version') {
    print(version);
    return exitCodes.passed;
  }
  const command = commands.find((candidate) => candidate.name === name);
  if (command !== undefined) return command;
  const names = commands.map((candidate) => candidate.name);
  const hint = hintFor(name, names, `Commands: ${names.join(', ')}.`);
  return tellMistake(
    new UsageError(`detcd: there is no command "${name}". ${hint} \`detcd --help\` tells more.`),
  );
}

/** Runs a command and returns the exit code. A person's mistake is told in a sentence on stderr. */
export function runCommand(command: Command, args: readonly string[]): number | Promise<number> {
  if (command.tellsHelp !== true && (args.includes('--help') || args.includes('-h'))) {
    print(command.help);
    return exitCodes.passed;
  }
  try {
    const code = command.run(args);
    return typeof code === 'number' ? code : code.catch(tellMistake);
  } catch (error) {
    return tellMistake(error);
  }
}

/** Runs one command line and returns the exit code. */
export async function runCommandLine([name, ...args]: readonly string[]): Promise<number> {
  const entry = commandNamed(name);
  return typeof entry === 'number' ? entry : runCommand(await entry.load(), args);
}

function tellMistake(error: unknown): number {
  if (!(error instanceof Error)) throw error;
  const said = isMistake(error) ? error.message : brokenBy(error);
  if (said === null) throw error;
  printError(`${said}\n`);
  return exitCodes.usage;
}

/** Of what was asked of the simulator. Known by their names: their modules would bring it. */
const mistakes = ['InterventionError', 'StoryError', 'ProgramsError'];

function isMistake(error: Error): boolean {
  return error instanceof UsageError || mistakes.includes(error.name);
}
