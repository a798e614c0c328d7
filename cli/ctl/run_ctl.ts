/**
 * The entry point of `detcd etcd ctl`. Finds the command among the positional arguments, parses its flags and
 * the environment, and runs it.
 */
import { fromText } from '../../core/base/bytes.ts';
import { version as build } from '../../core/version.ts';
import { userCommands } from './auth.ts';
import { roleCommands } from './role.ts';
import { checkCommands } from './check.ts';
import { CallFailure, CtlClient } from './client.ts';
import type { ConnectChoice, Ctl, CtlArguments, CtlCommand, CtlIo } from './command.ts';
import { tlsChoiceOf } from './connection.ts';
import { endpointCommands } from './endpoint.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import {
  boolFlag,
  type FlagSpec,
  FlagValues,
  globalFlags,
  parseFlags,
  readEnvironment,
  positionalIndexes,
} from './flags.ts';
import { ValueError } from './go_values.ts';
import { compaction, del, get, put } from './kv.ts';
import { txn } from './txn.ts';
import { leaseCommands } from './lease.ts';
import { elect, lock } from './lock.ts';
import { memberCommands } from './member.ts';
import { makeMirror } from './mirror.ts';
import { type OutputFormat, outputFormats, renderOutput } from './output.ts';
import { snapshotCommands } from './snapshot.ts';
import { watch } from './watch.ts';
import { alarmCommands } from './alarm.ts';

/** Runs one command line and returns its exit code. Errors go to stderr. */
export function runCtl(args: readonly string[], io: CtlIo): Promise<number> {
  return exitCodeOf(dispatch(args, io), io);
}

/**
 * Like `runCtl`, for a given command and the arguments after its name.
 * @internal
 */
export function runKnown(command: CtlCommand, args: readonly string[], io: CtlIo): Promise<number> {
  return exitCodeOf(runParsed(command, args, io), io);
}

async function exitCodeOf(work: Promise<void>, io: CtlIo): Promise<number> {
  try {
    await work;
    return ctlExit.success;
  } catch (error) {
    if (error instanceof CtlFailure) {
      if (error.message !== '') io.err(`Error: ${error.message}\n`);
      return error.code;
    }
    if (!(error instanceof CallFailure || error instanceof ValueError)) throw error;
    io.err(`Error: ${error.message}\n`);
    return ctlExit.error;
  }
}

async function dispatch(args: readonly string[], io: CtlIo): Promise<void> {
  const { command, rest, words } = findCommand(args);
  if (command === null) {
    if (words[0] !== undefined && words[0] !== 'help' && !isGroup(words[0]))
      throw new CtlFailure(
        ctlExit.error,
        `unknown command ${JSON.stringify(words[0])} for "detcd etcd ctl"\nRun 'detcd etcd ctl --help' for usage.`,
      );
    // Validate the flags even though only the help is printed.
    parseFlags(rest, new FlagValues([...globalFlags, boolFlag('cluster', '')]));
    io.out(fromText(helpOf(words[0] === 'help' ? words.slice(1) : words)));
    return;
  }
  await runParsed(command, rest, io);
}

async function runParsed(command: CtlCommand, rest: readonly string[], io: CtlIo): Promise<void> {
  const flags = new FlagValues([...(command.flags ?? []), ...globalFlags]);
  let parsed: CtlArguments;
  try {
    parsed = parseFlags(rest, flags);
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    throw new ValueError(`${error.message}\nRun 'detcd etcd ctl ${command.name} --help' for usage.`);
  }
  if (flags.isSet('help')) {
    io.out(fromText(helpOf([command.name])));
    return;
  }
  for (const warning of readEnvironment(io.environment, flags)) io.err(`warning: ${warning}\n`);
  await runCommand(command, parsed, flags, io);
}

interface CommandMatch {
  /** Null if the arguments name no command, or only a group such as `lease`. */
  readonly command: CtlCommand | null;
  /** The positional arguments, including the command name. */
  readonly words: readonly string[];
  /** All arguments except the command name. */
  readonly rest: readonly string[];
}

function findCommand(args: readonly string[]): CommandMatch {
  const positions = positionalIndexes(args, [...globalFlags, boolFlag('cluster', '')]);
  const words = positions.map((position) => args[position] as string);
  for (const count of [2, 1]) {
    const command = words.length < count ? undefined : commandNamed(words.slice(0, count).join(' '));
    if (command === undefined) continue;
    const named = positions.slice(0, count);
    return { command, words, rest: args.filter((_, position) => !named.includes(position)) };
  }
  return { command: null, words, rest: args };
}

async function runCommand(
  command: CtlCommand,
  args: CtlArguments,
  flags: FlagValues,
  io: CtlIo,
): Promise<void> {
  const form = flags.text('write-out') as OutputFormat;
  if (!outputFormats.includes(form)) throw new CtlFailure(ctlExit.badFeature, 'unsupported output format');
  const given = flags.list('endpoints');
  const endpoints = given.length === 0 ? ['127.0.0.1:2379'] : given;
  const opened: CtlClient[] = [];
  const ctl: Ctl = {
    io,
    flags,
    endpoints,
    commandTimeoutMs: flags.durationMs('command-timeout'),
    async connect(choice = {}) {
      const client = newClient(flags, endpoints, choice);
      opened.push(client);
      if (choice.isAnonymous !== true) await signIn(client, flags, io);
      return client;
    },
    show: (output) => io.out(renderOutput(output, form, flags.isSet('hex'))),
    println: (line) => io.out(fromText(`${line}\n`)),
  };
  try {
    if (flags.text('discovery-srv') !== '')
      throw badArgs('--discovery-srv: SRV discovery is not supported; use --endpoints');
    await command.run(ctl, args);
  } finally {
    for (const client of opened) client.close();
  }
}

function newClient(flags: FlagValues, defaults: readonly string[], choice: ConnectChoice): CtlClient {
  return new CtlClient({
    endpoints: choice.endpoints ?? defaults,
    tls: choice.tls ?? tlsChoiceOf(flags),
    requireLeader: choice.requireLeader ?? false,
    dialTimeoutMs: flags.durationMs('dial-timeout'),
    commandTimeoutMs: flags.durationMs('command-timeout'),
    keepaliveMs: flags.durationMs('keepalive-time'),
    keepaliveTimeoutMs: flags.durationMs('keepalive-timeout'),
    ...(choice.observer === undefined ? {} : { observer: choice.observer }),
  });
}

/** Caches a typed password, so that a command with several connections prompts only once. */
const typedPasswords = new WeakMap<FlagValues, string>();

/** Authenticates with --user NAME:PASSWORD, or NAME and --password, or NAME and a prompt. */
async function signIn(client: CtlClient, flags: FlagValues, io: CtlIo): Promise<void> {
  const user = flags.text('user');
  if (user === '') return;
  const password = flags.text('password');
  const colon = user.indexOf(':');
  if (password !== '') {
    await client.signIn(user, password);
    return;
  }
  if (colon >= 0) {
    await client.signIn(user.slice(0, colon), user.slice(colon + 1));
    return;
  }
  const known = typedPasswords.get(flags) ?? (await io.readSecret('Password: '));
  if (known === '') throw badArgs('empty password');
  typedPasswords.set(flags, known);
  await client.signIn(user, known);
}

const version: CtlCommand = {
  name: 'version',
  usage: '',
  summary: 'prints the program and API versions',
  async run(ctl) {
    ctl.println(`detcd etcd ctl version: ${build}`);
    ctl.println('API version: 3.4');
  },
};

/** All commands, in help order. */
export const ctlCommands: readonly CtlCommand[] = [
  put,
  get,
  del,
  txn,
  watch,
  compaction,
  ...leaseCommands,
  ...memberCommands,
  ...endpointCommands,
  ...alarmCommands,
  ...userCommands,
  ...roleCommands,
  ...snapshotCommands,
  lock,
  elect,
  makeMirror,
  ...checkCommands(),
  version,
];

/** The width of the longest flag name plus two spaces. */
const flagWidth = 'initial-advertise-peer-urls'.length + 2;

function flagLine({ name, short, kind, defaultValue: defaults, help }: FlagSpec): string {
  const letter = short === undefined ? '    ' : `-${short}, `;
  const isPlain = kind === 'bool' ? defaults === 'false' : defaults === '';
  return `  ${letter}--${name.padEnd(flagWidth)}${help}${isPlain ? '' : ` (${defaults})`}`;
}

function flagLines(flags: readonly FlagSpec[]): string {
  return flags.map(flagLine).join('\n');
}

function commandLines(commands: readonly CtlCommand[]): string {
  return commands.map(({ name, summary }) => `  ${name.padEnd(24)}${summary}`).join('\n');
}

const more =
  'Global flags: `detcd etcd ctl help`. Each can also be set in the environment: ETCDCTL_ENDPOINTS sets --endpoints.';

/** Returns the help for one command, a group such as `lease`, or the whole program. */
export function helpOf(words: readonly string[]): string {
  const name = words.join(' ');
  const command = commandNamed(name);
  if (command !== undefined) {
    const flags = command.flags ?? [];
    const own = flags.length === 0 ? '' : `flags:\n${flagLines(flags)}\n\n`;
    return `usage: detcd etcd ctl ${command.name} ${command.usage}\n\n${command.summary}\n\n${own}${more}\n`;
  }
  const group = ctlCommands.filter((one) => one.name.startsWith(`${words[0]} `));
  if (group.length > 0)
    return `usage: detcd etcd ctl ${words[0]} COMMAND\n\n${commandLines(group)}\n\n${more}\n`;
  return `usage: detcd etcd ctl COMMAND [flags] [args]

An etcdctl-compatible client for detcd and etcd servers.

${commandLines(ctlCommands)}

global flags:
${flagLines(globalFlags)}

Each global flag can also be set in the environment: ETCDCTL_ENDPOINTS sets --endpoints.
\`detcd etcd ctl COMMAND --help\` describes a command.
`;
}

function commandNamed(name: string): CtlCommand | undefined {
  return ctlCommands.find((one) => one.name === name || one.aliases?.includes(name) === true);
}

/** Whether `word` is the first word of a two-word command. */
function isGroup(word: string): boolean {
  return ctlCommands.some(({ name }) => name.startsWith(`${word} `));
}
