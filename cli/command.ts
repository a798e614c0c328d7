/**
 * What every command of `detcd` has: its help, its flags, and how it prints. Kept free of the simulator, which takes longer to load than
 * `detcd --help` to answer.
 */
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { printOut } from '../core/serve/host/printing.ts';
import { UsageError } from '../sim/api/errors.ts';

/** One subcommand of `detcd`; its name is in the table of commands. */
export interface Command {
  readonly help: string;
  /** True: it answers `--help` itself, having commands of its own. */
  readonly tellsHelp?: boolean;
  /** Returns the exit code. Throws UsageError for a person's mistakes. */
  run(args: readonly string[]): number | Promise<number>;
}

export function print(text: string): void {
  printOut(`${text}\n`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, null, 2));
}

export type Options = NonNullable<ParseArgsConfig['options']>;

export interface Parsed {
  readonly values: Readonly<Record<string, string | boolean | undefined | readonly string[]>>;
  readonly positionals: readonly string[];
}

/** Parses a command's arguments; Node's errors become sentences that name the command and the flag. */
export function parseFlags(command: string, args: readonly string[], options: Options): Parsed {
  const all: Options = { ...options, help: { type: 'boolean', short: 'h' }, json: { type: 'boolean' } };
  const tokens = parseArgs({
    args: [...args],
    options: all,
    allowPositionals: true,
    strict: false,
    tokens: true,
  });
  for (const token of tokens.tokens) {
    if (token.kind !== 'option') continue;
    const known = all[token.name];
    if (known === undefined) {
      throw new UsageError(
        `detcd ${command}: unknown flag ${token.rawName}. \`detcd ${command} --help\` lists them.`,
      );
    }
    if (known.type === 'string' && (token.value === undefined || token.value === '')) {
      throw new UsageError(`detcd ${command}: ${token.rawName} needs a value.`);
    }
    if (known.type === 'boolean' && token.value !== undefined) {
      throw new UsageError(`detcd ${command}: ${token.rawName} takes no value, got "${token.value}".`);
    }
  }
  return { values: tokens.values as Parsed['values'], positionals: tokens.positionals };
}

/** The one positional argument a command takes. */
export function onePositional(command: string, parsed: Parsed, what: string): string {
  const [first, ...more] = parsed.positionals;
  if (first === undefined) throw new UsageError(`detcd ${command}: expected ${what}, got nothing.`);
  if (more.length > 0) {
    throw new UsageError(`detcd ${command}: expected only ${what}, got also "${more.join(' ')}".`);
  }
  return first;
}

export function flagText(parsed: Parsed, flag: string): string | undefined {
  const value = parsed.values[flag];
  return typeof value === 'string' ? value : undefined;
}

/** Of a flag that may be given several times: its values in order. */
export function flagTexts(parsed: Parsed, flag: string): readonly string[] {
  const given = parsed.values[flag];
  return Array.isArray(given) ? (given as readonly string[]) : [];
}

export function flagInteger(parsed: Parsed, flag: string, low: number, high: number): number | undefined {
  const given = flagText(parsed, flag);
  if (given === undefined) return undefined;
  const value = /^\d+$/.test(given) ? Number(given) : NaN;
  if (Number.isSafeInteger(value) && value >= low && value <= high) return value;
  throw new UsageError(`--${flag}: expected a whole number from ${low} to ${high}, got "${given}".`);
}
