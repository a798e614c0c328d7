/**
 * `detcd ctl`: from a command line to an exit code. The words that are no flags name the command; then its flags and the global ones are read,
 * then those of the environment; then it runs. Mistakes and failures are one sentence on stderr.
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
  wordPositions,
} from './flags.ts';
import { ValueError } from './go_values.ts';
import { compaction, del, get, put } from './kv.ts';
import { txn } from './txn.ts';
import { leaseCommands } from './lease.ts';
import { elect, lock } from './lock.ts';
import { memberCommands } from './member.ts';
import { makeMirror } from './mirror.ts';
import { type Form, forms, textOf } from './output.ts';
import { snapshotCommands } from './snapshot.ts';
import { watch } from './watch.ts';
import { alarmCommands } from './alarm.ts';

/** Runs one command line and returns its exit code. Mistakes and failures go to stderr. */
export function runCtl(args: readonly string[], io: CtlIo): Promise<number> {
  return exitCodeOf(dispatch(args, io), io);
}

/** The same for a command that is known, and the words and flags after it. */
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
        `unknown command ${JSON.stringify(words[0])} for "detcd ctl"\nRun 'detcd ctl --help' for usage.`,
      );
    // Flags are checked all the same.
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
    throw new ValueError(`${error.message}\nRun 'detcd ctl ${command.name} --help' for usage.`);
  }
  if (flags.isSet('help')) {
    io.out(fromText(helpOf([command.name])));
    return;
  }
  for (const warning of readEnvironment(io.environment, flags)) io.err(`warning: ${warning}\n`);
  await runCommand(command, parsed, flags, io);
}

interface Found {
  /** Null: none is named, or only a group. */
  readonly command: CtlCommand | null;
  /** The words that are no flags. */
  readonly words: readonly string[];
  /** The command line without the command. */
  readonly rest: readonly string[];
}

function findCommand(args: readonly string[]): Found {
  const positions = wordPositions(args, [...globalFlags, boolFlag('cluster', '')]);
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
  const form = flags.text('write-out') as Form;
  if (!forms.includes(form)) throw new CtlFailure(ctlExit.badFeature, 'unsupported output format');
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
    show: (shown) => io.out(textOf(shown, form, flags.isSet('hex'))),
    say: (line) => io.out(fromText(`${line}\n`)),
  };
  try {
    if (flags.text('discovery-srv') !== '')
      throw badArgs('--discovery-srv: endpoints from SRV records are not looked up; give --endpoints');
    await command.run(ctl, args);
  } finally {
    for (const client of opened) client.close();
  }
}

function newClient(flags: FlagValues, standard: readonly string[], choice: ConnectChoice): CtlClient {
  return new CtlClient({
    endpoints: choice.endpoints ?? standard,
    tls: choice.tls ?? tlsChoiceOf(flags),
    dialTimeoutMs: flags.durationMs('dial-timeout'),
    commandTimeoutMs: flags.durationMs('command-timeout'),
    keepaliveMs: flags.durationMs('keepalive-time'),
    keepaliveTimeoutMs: flags.durationMs('keepalive-timeout'),
    ...(choice.observer === undefined ? {} : { observer: choice.observer }),
  });
}

/** Passwords that were asked for, so that a command with many connections asks once. */
const typedPasswords = new WeakMap<FlagValues, string>();

/** --user NAME:PASSWORD, or NAME and --password, or NAME and a question. */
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
  summary: 'prints the version of this program and of the API that it speaks',
  async run(ctl) {
    ctl.say(`detcd ctl version: ${build}`);
    ctl.say('API version: 3.4');
  },
};

/** Everything that `detcd ctl` can do, in the order of the help. */
const ctlCommands: readonly CtlCommand[] = [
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

/** The longest name and a space. */
const flagWidth = 'initial-advertise-peer-urls'.length + 1;

function flagLine({ name, short, kind, standard, help }: FlagSpec): string {
  const letter = short === undefined ? '    ' : `-${short}, `;
  const isPlain = kind === 'bool' ? standard === 'false' : standard === '';
  return `  ${letter}--${name.padEnd(flagWidth)}${help}${isPlain ? '' : ` (${standard})`}`;
}

function flagLines(flags: readonly FlagSpec[]): string {
  return flags.map(flagLine).join('\n');
}

function commandLines(commands: readonly CtlCommand[]): string {
  return commands.map(({ name, summary }) => `  ${name.padEnd(24)}${summary}`).join('\n');
}

const more =
  'Global flags: `detcd ctl help`. Each may also come from the environment: ETCDCTL_ENDPOINTS is --endpoints.';

/** About everything, a group of commands (`lease`), or one command. */
function helpOf(words: readonly string[]): string {
  const name = words.join(' ');
  const command = commandNamed(name);
  if (command !== undefined) {
    const flags = command.flags ?? [];
    const own = flags.length === 0 ? '' : `flags:\n${flagLines(flags)}\n\n`;
    return `usage: detcd ctl ${command.name} ${command.usage}\n\n${command.summary}\n\n${own}${more}\n`;
  }
  const group = ctlCommands.filter((one) => one.name.startsWith(`${words[0]} `));
  if (group.length > 0) return `usage: detcd ctl ${words[0]} COMMAND\n\n${commandLines(group)}\n\n${more}\n`;
  return `usage: detcd ctl COMMAND [flags] [words]

Asks and commands etcd members, detcd's or etcd's own, in etcdctl's words.

${commandLines(ctlCommands)}

global flags:
${flagLines(globalFlags)}

Each global flag may also come from the environment: ETCDCTL_ENDPOINTS is --endpoints.
\`detcd ctl COMMAND --help\` tells more of a command.
`;
}

function commandNamed(name: string): CtlCommand | undefined {
  return ctlCommands.find((one) => one.name === name || one.otherNames?.includes(name) === true);
}

/** Whether there are commands of two words that begin with this one. */
function isGroup(word: string): boolean {
  return ctlCommands.some(({ name }) => name.startsWith(`${word} `));
}
