/** Translates the flags of `go test` into those of a test binary. */
import { UsageError } from '../../base/input.ts';
import { splitFlags, valuesOf } from '../flags.ts';

/** The meaning of a list of flags. */
export interface TestFlags {
  readonly tags: readonly string[];
  /** `-v` and `-fullpath` only select the output, so a seed gives the same run with and without them. */
  readonly isVerbose: boolean;
  readonly hasFullPaths: boolean;
  readonly failsFast: boolean;
  /** Whether stalls may outlast the tests' timeouts. `-overrun` is detcd's own flag. */
  readonly allowsOverruns: boolean;
  /** The pattern of `-skip`, if any. */
  readonly skip: string | undefined;
  /** The binary's other flags, and then the words after `-args`. */
  readonly args: readonly string[];
}

const valueFlags = ['-run', '-skip', '-count', '-timeout', '-parallel', '-shuffle', '-tags'];
const switches = ['-v', '-short', '-failfast', '-fullpath', '-overrun'];
/** The binary does not get these as they are. */
const ownFlags = ['-tags', '-skip', '-v', '-fullpath', '-overrun'];
/** A process has one CPU, so by default the tests that call `t.Parallel` would not overlap. */
const fixedArgs = ['-test.v=test2json', '-test.fullpath', '-test.paniconexit0', '-test.parallel=8'];

/** `call` names the packages in errors. Throws UsageError. */
export function parseTestFlags(call: string, words: readonly string[]): TestFlags {
  const end = words.includes('-args') ? words.indexOf('-args') : words.length;
  // Go also accepts `--run` and `-test.run`.
  const own = words.slice(0, end).map((word) => word.replace(/^--?(?:test\.)?(?=[a-z])/, '-'));
  const { flags, rest } = splitFlags(own, valueFlags);
  const unknown = flags.find(({ name }) => ![...valueFlags, ...switches].includes(name))?.name ?? rest[0];
  if (unknown === '-race')
    throw new UsageError(
      `${call}: -race does not work, because the race detector needs cgo. Remove the flag, and look for data races with \`go test -race\`.`,
    );
  if (unknown !== undefined)
    throw new UsageError(
      `${call}: "${unknown}" is not one of the supported flags of go test: ${[...valueFlags, ...switches].join(', ')}. The tests' own flags come after -args.`,
    );
  const empty = flags.find(({ name, value }) => valueFlags.includes(name) && value === undefined);
  if (empty !== undefined) throw new UsageError(`${call}: ${empty.name} needs a value.`);
  const isOn = (name: string): boolean =>
    flags.some((each) => each.name === name && !/^(?:0|f|false)$/i.test(each.value ?? ''));
  const passed = flags.filter(({ name }) => !ownFlags.includes(name));
  return {
    tags: valuesOf(flags, '-tags').flatMap((list) => list.split(/[ ,]/)),
    isVerbose: isOn('-v'),
    hasFullPaths: isOn('-fullpath'),
    failsFast: isOn('-failfast'),
    allowsOverruns: isOn('-overrun'),
    skip: valuesOf(flags, '-skip').at(-1),
    args: [...passed.map((flag) => `-test.${flag.words.join('=').slice(1)}`), ...words.slice(end + 1)],
  };
}

/** The default of `go test`. With faults, its timer would count among the program's timeouts. */
export const defaultTimeout = '-test.timeout=10m0s';

/** Returns the arguments of a process that leaves out these tests. */
export function binaryArgs({ skip, args }: TestFlags, leftOut: readonly string[]): string[] {
  const names = leftOut.filter((name) => !name.includes('/'));
  const patterns = [...names.map((name) => `^${name}$`), ...(skip ? [skip] : [])];
  return [...fixedArgs, ...(patterns.length > 0 ? [`-test.skip=${patterns.join('|')}`] : []), ...args];
}
