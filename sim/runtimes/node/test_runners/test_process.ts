/** The parts that the adapters of all test runners share. They run in the worker thread. */
import { inspect, stripVTControlCharacters } from 'node:util';
import { nsPerMs, nsPerSecond } from '../../../../core/limits.ts';
import { msg } from '../../../base/message.ts';
import { assertionOf } from '../../../run/machines/thrown.ts';
import type { TestFailure, TestListener } from '../../../run/workload/test_runner.ts';
import { loopOf } from '../event_loop.ts';
import type { TestSettings } from '../launch/executable.ts';
import type { Loader } from '../loader/loader.ts';
import { loaderOf } from '../loader/program.ts';
import { asError, locationOf, type NodeProcess } from '../process.ts';
import type { ThrownError } from '../system_calls.ts';

/** The calls that a process of tests has besides its system calls. */
export interface TestCalls extends TestListener {
  /** Reports an error that would have ended the process, if its runner had not caught it. */
  onCrash(error: ThrownError): void;
}

const pollNs = 100 * nsPerMs;
/** The limit of `awaitIdle`. A pool or an interval that the tests have left would never let it end. */
const idleNsMax = nsPerSecond;

const timerLeft = msg(
  'tests/timer-left',
  'A test file still had a timer 1 s after its last test. If that leads to an assertion, await it. Otherwise clear it in `after`.',
);

/** Returns the state of a process that runs a test file. Use it through `process.own`. */
export const testProcessOf = (process: NodeProcess): TestProcess => new TestProcess(process);

/** A process that runs one test file. */
export class TestProcess {
  readonly process: NodeProcess;
  readonly loader: Loader;
  /** Its `config` is a simulated path. */
  readonly settings: TestSettings;
  readonly listener: Omit<TestCalls, 'isServing'>;
  /** See `TestFailure.ignoredOption`. */
  ignoredOption: string | undefined;
  /** Whether `catchUncaught` has failed the file. */
  hasUncaught = false;
  private hasStarted = false;
  /** The missing feature that was called since the last result. */
  private unsupported: string | undefined;

  constructor(process: NodeProcess) {
    this.process = process;
    this.loader = loaderOf(process);
    const { test } = process.spec.executable as { readonly test: TestSettings };
    this.settings = { ...test, config: test.config && this.loader.mounts.simulatedPathOf(test.config) };
    this.listener = process.remote<TestCalls>().send;
  }

  /** Waits between two tests. Fake timers do not affect it. */
  async pause(): Promise<void> {
    if (this.isServing) await this.awaitRequests();
    if (this.hasStarted)
      await new Promise<void>((resolve) => this.process.later(resolve, this.settings.pauseMs * nsPerMs));
    this.hasStarted = true;
  }

  /** Whether a server in this process has yet to end a request, after a fault. */
  get isServing(): boolean {
    return this.process.remote<TestCalls>().call.isServing();
  }

  /** Waits for those requests. A hook that closes the server, or the exit, would hide a hang. */
  async awaitRequests(): Promise<void> {
    while (this.isServing) await new Promise<void>((resolve) => this.process.later(resolve, pollNs));
  }

  /** Waits until the work that the tests have left unawaited has ended. */
  async awaitIdle(): Promise<void> {
    const { process } = this;
    const pending = (): string[] => {
      process.own(loopOf).updateHandle();
      return [...process.activeHandles].flatMap(({ what }) => (what === 'server' ? [] : what));
    };
    // One handle is that of `startTestFile`.
    for (let waitNs = nsPerMs; waitNs < idleNsMax && pending().length > 1; waitNs *= 2)
      await new Promise<void>((resolve) => process.later(resolve, waitNs));
    if (pending().includes('timer')) process.system.send.noteUnchecked(timerLeft);
  }

  /** Imports a module. The caller states its type. */
  async import<Exports>(specifier: string, from = this.loader.main): Promise<Exports> {
    return (await this.loader.import(specifier, from)) as Exports;
  }

  /** Returns a module's default export, even if it was compiled to CommonJS. */
  async importDefault<Value>(specifier: string, from?: string): Promise<Value> {
    const { default: value } = await this.import<{ default: unknown }>(specifier, from);
    return (Object(value).__esModule === true ? Object(value).default : value) as Value;
  }

  /** Fails the running test, or else the file, because it needs a feature that the simulation lacks. */
  refuse(feature: string): never {
    this.unsupported = feature;
    throw new Error(`${feature} is not supported in the simulation`);
  }

  /** Returns methods of the object `owner` that `refuse`. */
  refusing(owner: string, methods: readonly string[]): object {
    return Object.fromEntries(methods.map((name) => [name, () => this.refuse(`${owner}.${name}()`)]));
  }

  /** Makes uncaught errors fail the file without ending the process. */
  catchUncaught(): void {
    for (const event of ['uncaughtException', 'unhandledRejection'])
      this.process.api.on(event, (error) => {
        this.hasUncaught = true;
        this.onUncaught(error);
        this.listener.onFileFailure(this.failureOf(error));
      });
  }

  /** Reports a crash, unless an assertion has failed in a callback of a test, which only fails that test. */
  onUncaught(thrown: unknown): void {
    const error = this.process.errors.describe(asError(thrown), 'throw');
    if (error.assertion === undefined && this.unsupported === undefined) this.listener.onCrash(error);
  }

  /** Describes a thrown value, which a runner may have copied to a plain object. */
  failureOf(thrown: unknown): TestFailure {
    const { unsupported, ignoredOption } = this;
    this.unsupported = undefined;
    const error = Object(thrown) as Error;
    const text = this.loader.mounts.hideRealPaths(stripVTControlCharacters(describeThrown(thrown)));
    return {
      lines: text.split('\n').filter(Boolean),
      ...locationOf(error),
      ...(unsupported !== undefined && { unsupported }),
      ...(ignoredOption !== undefined && { ignoredOption }),
    };
  }
}

function describeThrown(thrown: unknown): string {
  const error = Object(thrown) as Error;
  if (typeof error.message !== 'string') return typeof thrown === 'string' ? thrown : inspect(thrown);
  // `fetch` only says "fetch failed", and an AggregateError of `connect` says nothing.
  const inner = (error.cause ?? (error as Partial<AggregateError>).errors?.[0]) as Partial<Error> | undefined;
  const cause = inner?.message ? ` (${inner.message})` : '';
  return assertionOf(error)?.join('\n') ?? `${error.name}: ${error.message}${cause}`;
}
