/**
 * The calls of `run`, `search`, `replay` and `shrink` that the user's files have made. If one is given a
 * scenario as an object, a boot gets its program by evaluating the caller's code again up to that call
 * (caller_programs.ts). The calls before it simulate nothing then, and return what they returned at first.
 */
import { isAbsolute } from 'node:path';
import { types } from 'node:util';
import { activeGlobals } from '../world/guard.ts';
import { inert, type TestCollector } from './test_collection.ts';
import { isOwnFile, stackBelow } from './user_code.ts';
import { runningVitestTest } from './vitest_modules.ts';

/** One call. */
export interface LibraryCall {
  /** The file that has the call. */
  readonly file: string;
  /** The test file or the script whose code has led to it. */
  readonly entry: string;
  /** The full name of the test that is running, if any. */
  readonly test: string | undefined;
  /** Its place, as `FILE:LINE`. */
  readonly place: string;
  /** Why evaluating the same code might not lead to the same call, if that is so. */
  readonly obstacle: string | undefined;
  /** Returns a function for each call on the way to this one, which repeats its outcome. */
  earlier(): (() => unknown)[];
}

/** Takes the calls of detcd while a boot evaluates the caller's code. */
export interface BootCollector {
  readonly collect: TestCollector;
  onCall(called: Entry, scenario: unknown, isAsync: boolean): unknown;
}

type Entry = (...args: never[]) => unknown;

/** A boot repeats the calls before its own, so their number squared bounds the work. */
const callsMax = 1000;
const callsByEntry = new Map<string, { readonly test: string | undefined; repeat: () => unknown }[]>();
// A global symbol, because the caller's bundle may import another copy of detcd.
const bootKey = Symbol.for('detcd: boot collector');

/** Makes `collector` take the calls of the process whose turn it is. */
export function setBootCollector(collector: BootCollector): void {
  Reflect.set(activeGlobals() as object, bootKey, collector);
}

/** Returns the collector of the process whose turn it is, if any. */
export function bootCollector(): BootCollector | undefined {
  return Reflect.get(Object(activeGlobals()), bootKey) as BootCollector | undefined;
}

/** Returns where a running function was called, as `FILE:LINE`. */
export function placeOfCall(called: Entry): string {
  return placeOf(stackBelow(called));
}

const placeOf = ([frame]: ReturnType<typeof stackBelow>): string => `${frame?.file}:${frame?.line}`;

/**
 * Does the `work` of the function `called`, which the user has given `scenario`, and records its outcome.
 * Only `work` may be an async function, because a boot cannot call one that is not compiled.
 */
export function asLibraryCall<Result>(
  called: Entry,
  scenario: unknown,
  work: (call: LibraryCall) => Result,
): Result {
  const boot = bootCollector();
  if (boot !== undefined) return boot.onCall(called, scenario, types.isAsyncFunction(work)) as Result;
  const frames = stackBelow(called);
  const files = frames.map(({ file }) => file).filter((file) => isAbsolute(file) && !isOwnFile(file));
  const isInPackage = (file: string): boolean => /[\\/]node_modules[\\/]/.test(file);
  const outermost = files.findLastIndex((file) => !isInPackage(file));
  const file = frames[0]?.file ?? 'script';
  const { path: entry = files[outermost] ?? file, name: test } = runningTest();
  const calls = callsByEntry.getOrInsert(entry, []);
  const position = calls.length;
  // A call that has not settled yet stays that way.
  const record = { test, repeat: (): unknown => new Promise(() => undefined) };
  if (position < callsMax) calls.push(record);
  const call: LibraryCall = {
    file,
    entry,
    test,
    place: placeOf(frames),
    obstacle:
      position >= callsMax
        ? `its file has made more than ${callsMax} runs`
        : files.slice(0, outermost).some(isInPackage)
          ? 'a package has called the function that runs it, perhaps with random values'
          : undefined,
    earlier: () =>
      calls
        .slice(0, position)
        .filter((each) => each.test === undefined || `${test} > `.startsWith(`${each.test} > `))
        .map(({ repeat }) => repeat),
  };
  try {
    const result = work(call);
    const keep = (value: unknown, wrap = (data: unknown): unknown => data): void => {
      const data = withoutMethods(value);
      record.repeat = () => wrap(data);
    };
    if (!(result instanceof Promise)) keep(result);
    else
      result.then(
        (value) => keep(value, (data) => Promise.resolve(data)),
        (error: unknown) => void (record.repeat = () => Promise.reject(error)),
      );
    return result;
  } catch (error) {
    record.repeat = () => {
      throw error;
    };
    throw error;
  }
}

/** A result's methods hold its whole trace, and write files. */
function withoutMethods(result: unknown): object {
  const fields = Object.entries(result as object);
  return Object.fromEntries(
    fields.map(([name, value]) => [name, typeof value === 'function' ? inert : value]),
  );
}

interface JestState {
  readonly testPath?: string;
  readonly currentTestName?: string;
  currentConcurrentTestName?(): string | undefined;
}

function runningTest(): { readonly path?: string | undefined; readonly name: string | undefined } {
  const inVitest = runningVitestTest();
  if (inVitest !== undefined) return inVitest;
  const jest = (globalThis as { expect?: { getState?(): JestState } }).expect?.getState?.();
  if (jest === undefined) return { name: process.getBuiltinModule('node:test').getTestContext()?.fullName };
  return { path: jest.testPath, name: jest.currentConcurrentTestName?.() ?? jest.currentTestName };
}
