/** Parses flags and environment variables as etcdctl does (pflag), and defines the global flags. */
import { assert } from '../../core/base/assert.ts';
import { compareStrings } from '../../core/base/bytes.ts';
import { ValueError, parseInt64, parseBool, parseDuration } from './go_values.ts';

/** The type of a flag's value, by its pflag name. */
type FlagKind = 'bool' | 'int' | 'int64' | 'string' | 'stringSlice' | 'duration';

export interface FlagSpec {
  readonly name: string;
  readonly kind: FlagKind;
  /** The one-letter shorthand, if any. */
  readonly short?: string;
  /** The default, in command-line syntax. */
  readonly defaultValue: string;
  readonly help: string;
}

function flagOfKind(kind: FlagKind, kindDefault: string) {
  return (name: string, help: string, defaultValue: string = kindDefault): FlagSpec => ({
    name,
    kind,
    defaultValue,
    help,
  });
}

export const boolFlag = flagOfKind('bool', 'false');
export const textFlag = flagOfKind('string', '');
export const int64Flag = flagOfKind('int64', '0');
export const intFlag = flagOfKind('int', '0');
const durationFlag = flagOfKind('duration', '0s');
const listFlag = flagOfKind('stringSlice', '');

/** etcdctl 3.4's global flags, which every command accepts. */
export const globalFlags: readonly FlagSpec[] = [
  textFlag('cacert', 'CA bundle for verifying servers (PEM)'),
  textFlag('cert', 'client certificate (PEM)'),
  durationFlag('command-timeout', 'timeout for short commands', '5s'),
  boolFlag('debug', 'log connection details to stderr'),
  durationFlag('dial-timeout', 'timeout for connecting', '2s'),
  { ...textFlag('discovery-srv', 'domain to query for SRV records (not supported)'), short: 'd' },
  textFlag('discovery-srv-name', 'service name for SRV discovery'),
  listFlag('endpoints', 'client URLs of the members', '127.0.0.1:2379'),
  { ...boolFlag('help', 'print help for the command'), short: 'h' },
  boolFlag('hex', 'print keys and values in hex'),
  boolFlag('insecure-discovery', 'accept SRV records without TLS', 'true'),
  boolFlag('insecure-skip-tls-verify', 'skip server certificate verification (for tests)'),
  boolFlag('insecure-transport', 'disable TLS for endpoints without a scheme', 'true'),
  durationFlag('keepalive-time', 'idle time before a keepalive ping', '2s'),
  durationFlag('keepalive-timeout', 'timeout for a keepalive ping', '6s'),
  textFlag('key', 'private key for --cert (PEM)'),
  textFlag('password', 'password for --user, which must then be only a name'),
  textFlag('user', 'NAME or NAME:PASSWORD; prompts if the password is missing'),
  { ...textFlag('write-out', 'simple, fields, json, table or protobuf', 'simple'), short: 'w' },
];

/** One command's parsed flags. A flag that was not given has its default value. */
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

  /** Sets a flag, or appends to a list flag. Throws ValueError. */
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
    assert(spec !== undefined, `unknown flag --${name}`);
    return this.given.get(name) ?? spec.defaultValue;
  }

  isSet(name: string): boolean {
    return parseBool(this.text(name));
  }

  /** Returns the full 64-bit value. */
  integer(name: string): bigint {
    return parseInt64(this.text(name));
  }

  /** Returns the value clamped to the safe integer range. */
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

/** Like `FlagValues.set`, but the error names the flag. */
function setFlag(values: FlagValues, spec: FlagSpec, text: string): void {
  try {
    values.set(spec, text);
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    const name = spec.short === undefined ? `--${spec.name}` : `-${spec.short}, --${spec.name}`;
    throw new ValueError(`invalid argument ${JSON.stringify(text)} for "${name}" flag: ${error.message}`);
  }
}

/** The arguments that remain after the flags are removed. */
interface PositionalArguments {
  readonly words: readonly string[];
  /** The number of positional arguments before `--`, or all of them if there is no `--`. */
  readonly beforeDash: number;
}

/**
 * Parses flags as pflag does: `--name value`, `--name=value`, `-x value`, `-xvalue`, bare booleans and
 * combined shorthands. Flags may appear between positional arguments. Everything after `--` is positional.
 * Throws ValueError.
 */
export function parseFlags(args: readonly string[], values: FlagValues): PositionalArguments {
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

/** Parses one `--name` flag. Returns 1 if it consumed the following argument as its value, otherwise 0. */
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

/**
 * Returns the indexes of the positional arguments, which include the command name. Assumes that an unknown
 * flag takes a value.
 */
export function positionalIndexes(args: readonly string[], known: readonly FlagSpec[]): readonly number[] {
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
/**
 * The ETCDCTL_ variables that do not correspond to a flag: the API version, and the key range for `watch`.
 */
const others = ['ETCDCTL_API', 'ETCDCTL_WATCH_KEY', 'ETCDCTL_WATCH_RANGE_END'];

/**
 * Sets global flags from the environment: ETCDCTL_DIAL_TIMEOUT sets --dial-timeout. Like etcdctl, it rejects
 * a flag that is set in both places. Returns warnings, which omit the values because they may be secret.
 * Throws ValueError.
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
