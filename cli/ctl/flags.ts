/** Flags as etcdctl reads them (pflag): the global ones, the command line and the environment. */
import { assert } from '../../core/base/assert.ts';
import { compareStrings } from '../../core/base/bytes.ts';
import { ValueError, parseInt64, parseBool, parseDuration } from './go_values.ts';

/** How a flag's value is written; Go's names of the types. */
type FlagKind = 'bool' | 'int' | 'int64' | 'string' | 'stringSlice' | 'duration';

export interface FlagSpec {
  readonly name: string;
  readonly kind: FlagKind;
  /** One letter, or none. */
  readonly short?: string;
  /** In the form of the command line. */
  readonly standard: string;
  readonly help: string;
}

function flagOf(kind: FlagKind, standardOf: string) {
  return (name: string, help: string, standard: string = standardOf): FlagSpec => ({
    name,
    kind,
    standard,
    help,
  });
}

export const boolFlag = flagOf('bool', 'false');
export const textFlag = flagOf('string', '');
export const int64Flag = flagOf('int64', '0');
export const intFlag = flagOf('int', '0');
const durationFlag = flagOf('duration', '0s');
const listFlag = flagOf('stringSlice', '');

/** Flags that every command takes: etcdctl 3.4's. */
export const globalFlags: readonly FlagSpec[] = [
  textFlag('cacert', 'certificate authorities that servers are verified with (PEM)'),
  textFlag('cert', 'the certificate of this client (PEM)'),
  durationFlag('command-timeout', 'how long a short command may take', '5s'),
  boolFlag('debug', 'tell more of the connections on stderr'),
  durationFlag('dial-timeout', 'how long making a connection may take', '2s'),
  { ...textFlag('discovery-srv', 'the domain whose SRV records name the endpoints'), short: 'd' },
  textFlag('discovery-srv-name', 'the service name in those records'),
  listFlag('endpoints', 'where the members serve clients', '127.0.0.1:2379'),
  { ...boolFlag('help', 'tell about the command'), short: 'h' },
  boolFlag('hex', 'print keys and values byte by byte in hex'),
  boolFlag('insecure-discovery', 'take SRV records of members without TLS', 'true'),
  boolFlag('insecure-skip-tls-verify', 'take any certificate of a server (for tests)'),
  boolFlag('insecure-transport', 'no TLS for endpoints that do not say https', 'true'),
  durationFlag('keepalive-time', 'how long a connection may be silent until it is tried', '2s'),
  durationFlag('keepalive-timeout', 'how long the answer to that may take', '6s'),
  textFlag('key', 'the key of --cert (PEM)'),
  textFlag('password', 'the password of --user, which then must hold none'),
  textFlag('user', 'NAME or NAME:PASSWORD; without a password it is asked for'),
  { ...textFlag('write-out', 'simple, fields, json, table or protobuf', 'simple'), short: 'w' },
];

/** What was given for the flags of one command; those that were not given have their standard value. */
export class FlagValues {
  private readonly specs: ReadonlyMap<string, FlagSpec>;
  private readonly given = new Map<string, string>();

  constructor(specs: readonly FlagSpec[]) {
    this.specs = new Map(specs.map((spec) => [spec.name, spec]));
  }

  spec(name: string): FlagSpec | undefined {
    return this.specs.get(name);
  }

  get all(): readonly FlagSpec[] {
    return [...this.specs.values()];
  }

  /** Takes a value from the command line or the environment; one for a list is added to it. Throws ValueError. */
  set(spec: FlagSpec, text: string): void {
    if (spec.kind === 'bool') parseBool(text);
    if (spec.kind === 'int' || spec.kind === 'int64') parseInt64(text);
    if (spec.kind === 'duration') parseDuration(text);
    const before = spec.kind === 'stringSlice' ? this.given.get(spec.name) : undefined;
    this.given.set(spec.name, before === undefined || before === '' ? text : `${before},${text}`);
  }

  isGiven(name: string): boolean {
    return this.given.has(name);
  }

  text(name: string): string {
    const spec = this.specs.get(name);
    assert(spec !== undefined, `there is no flag --${name}`);
    return this.given.get(name) ?? spec.standard;
  }

  isSet(name: string): boolean {
    return parseBool(this.text(name));
  }

  /** All 64 bits. */
  integer(name: string): bigint {
    return parseInt64(this.text(name));
  }

  /** An integer that counts something: beyond 2^53 it is as good as 2^53. */
  count(name: string): number {
    const value = this.integer(name);
    const max = BigInt(Number.MAX_SAFE_INTEGER);
    return Number(value > max ? max : value < -max ? -max : value);
  }

  durationMs(name: string): number {
    return parseDuration(this.text(name));
  }

  list(name: string): readonly string[] {
    return this.text(name)
      .split(',')
      .filter((part) => part !== '');
  }
}

/** The same, with an error that names the flag. */
function setFlag(values: FlagValues, spec: FlagSpec, text: string): void {
  try {
    values.set(spec, text);
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    const name = spec.short === undefined ? `--${spec.name}` : `-${spec.short}, --${spec.name}`;
    throw new ValueError(`invalid argument ${JSON.stringify(text)} for "${name}" flag: ${error.message}`);
  }
}

/** What is left of a command line when the flags are taken out. */
interface Words {
  readonly words: readonly string[];
  /** How many of them stand before `--`; all, if there is none. */
  readonly beforeDash: number;
}

/**
 * Reads flags as etcdctl does (pflag): `--name value`, `--name=value`, `-x value`, `-xvalue`, booleans alone, also between words and several
 * letters in one; everything after `--` is a word. Throws ValueError.
 */
export function parseFlags(args: readonly string[], values: FlagValues): Words {
  const words: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] as string;
    if (arg === '--') {
      const beforeDash = words.length;
      return { words: [...words, ...args.slice(at + 1)], beforeDash };
    }
    if (arg.startsWith('--')) at += parseLong(arg, args[at + 1], values);
    else if (arg.startsWith('-') && arg.length > 1) at += parseShort(arg, args[at + 1], values);
    else words.push(arg);
  }
  return { words, beforeDash: words.length };
}

/** Returns how many of the following words were its value. */
function parseLong(arg: string, following: string | undefined, values: FlagValues): 0 | 1 {
  const equals = arg.indexOf('=');
  const name = equals < 0 ? arg.slice(2) : arg.slice(2, equals);
  if (name === '' || name.startsWith('-')) throw new ValueError(`bad flag syntax: ${arg}`);
  const spec = values.spec(name);
  if (spec === undefined) throw new ValueError(`unknown flag: --${name}`);
  if (equals >= 0) {
    setFlag(values, spec, arg.slice(equals + 1));
    return 0;
  }
  if (spec.kind === 'bool') {
    setFlag(values, spec, 'true');
    return 0;
  }
  if (following === undefined) throw new ValueError(`flag needs an argument: ${arg}`);
  setFlag(values, spec, following);
  return 1;
}

function parseShort(arg: string, following: string | undefined, values: FlagValues): 0 | 1 {
  for (let at = 1; at < arg.length; at++) {
    const letter = arg.charAt(at);
    const spec = values.all.find(({ short }) => short === letter);
    if (spec === undefined)
      throw new ValueError(`unknown shorthand flag: '${letter}' in ${arg.replace(/^-/, '-')}`);
    const rest = arg.slice(at + 1);
    if (rest.startsWith('=')) {
      setFlag(values, spec, rest.slice(1));
      return 0;
    }
    if (spec.kind === 'bool') {
      setFlag(values, spec, 'true');
      continue;
    }
    if (rest !== '') {
      setFlag(values, spec, rest);
      return 0;
    }
    if (following === undefined) throw new ValueError(`flag needs an argument: '${letter}' in ${arg}`);
    setFlag(values, spec, following);
    return 1;
  }
  return 0;
}

/** Finds the words that are no flags and no values of `known` ones: among them is the command. An unknown flag counts as one with a value. */
export function wordPositions(args: readonly string[], known: readonly FlagSpec[]): readonly number[] {
  const takesNone = (test: (spec: FlagSpec) => boolean): boolean => known.find(test)?.kind === 'bool';
  const positions: number[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] as string;
    if (arg === '--') break;
    if (arg.startsWith('--')) {
      if (!arg.includes('=') && !takesNone(({ name }) => name === arg.slice(2))) at++;
    } else if (arg.startsWith('-') && arg.length > 1) {
      if (arg.length === 2 && !takesNone(({ short }) => short === arg.charAt(1))) at++;
    } else positions.push(at);
  }
  return positions;
}

const prefix = 'ETCDCTL_';
/** Read elsewhere: the API's version, and what `watch` watches. */
const others = ['ETCDCTL_API', 'ETCDCTL_WATCH_KEY', 'ETCDCTL_WATCH_RANGE_END'];

/**
 * Global flags from the environment: ETCDCTL_DIAL_TIMEOUT is --dial-timeout. One that is given in both places is refused, as etcdctl does;
 * values are not shown, since some are secret. Returns what a person should know. Throws ValueError.
 */
export function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  values: FlagValues,
): readonly string[] {
  const warnings: string[] = [];
  for (const variable of Object.keys(environment).toSorted(compareStrings)) {
    const value = environment[variable] ?? '';
    if (!variable.startsWith(prefix) || value === '' || others.includes(variable)) continue;
    const name = variable.slice(prefix.length).toLowerCase().replaceAll('_', '-');
    const spec = globalFlags.find((flag) => flag.name === name);
    if (spec === undefined || name === 'help') {
      warnings.push(`unrecognized environment variable ${variable}`);
    } else if (values.isGiven(name)) {
      throw new ValueError(
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
      );
    } else setFlag(values, spec, value);
  }
  return warnings;
}
