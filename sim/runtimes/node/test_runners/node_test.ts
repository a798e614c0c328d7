/**
 * The adapter of node:test. Each process gets its own instance of Node's runner, on its own timers. The
 * runner's reporters get results late and in the order of declaration, so this observes its class `Test`.
 */
import { readOnlyBuiltinOf } from '../builtins.ts';
import { instantiateBuiltin } from '../internals.ts';
import { type Callback, type NodeProcess, replace } from '../process.ts';
import { type TestProcess, testProcessOf } from './test_process.ts';

/** A test, a suite, a hook or the root, in `internal/test_runner/test`. */
interface Task {
  readonly name: string;
  readonly parent: Task | null;
  readonly subtests: readonly Task[];
  readonly hookType?: string;
  readonly timeout: number | null;
  readonly finished: boolean;
  readonly passed: boolean;
  readonly skipped: boolean;
  readonly isTodo: boolean;
  readonly error: Error | null;
  activeSubtests: number;
}

type Classes = Readonly<Record<'Test' | 'Suite', new () => object>>;

/** The modules of which the runner must use the process's instance. */
const simulatedModules = ['timers', 'timers/promises', 'async_hooks'];
/**
 * Like those, but the runner takes only functions from them, and rarely calls one. They load on that call.
 */
const lazyModules = ['fs', 'os'];

/** Returns a process's runner. Use it through `process.own`. */
export const nodeTestOf = (process: NodeProcess): NodeTest => new NodeTest(process.own(testProcessOf));

/** Runs the process's file to its end. */
export async function runNodeTestFile(test: TestProcess): Promise<void> {
  test.catchUncaught();
  await test.loader.importFile(test.loader.main);
  await test.process.own(nodeTestOf).finish();
  // Unlike Jest and vitest, Node's runner fails a file for an assertion that fails after its test.
  await test.awaitIdle();
  // It also fails a file that sets an exit code. After an uncaught error, the runner has set one itself.
  const code = Number(test.process.api.exitCode ?? 0);
  if (code !== 0 && !test.hasUncaught)
    test.listener.onFileFailure({ lines: [`it set \`process.exitCode\` to ${code}`] });
}

class NodeTest {
  readonly exports: object;
  private readonly test: TestProcess;
  private readonly modules = new Map<string, { exports: object }>();
  private readonly classes: Classes;
  private root: Task | undefined;
  /** Settles when the file's `after` hooks have run. */
  private lastHooks: unknown;
  private onTaskEnd: (() => void) | undefined;

  constructor(test: TestProcess) {
    this.test = test;
    this.removeReporters();
    this.classes = this.require('internal/test_runner/test') as Classes;
    this.around('start', (task, start) => {
      this.root ??= rootOf(task);
      return start();
    });
    this.around('run', (task, run) => this.run(task, run));
    this.around('postRun', (task, postRun) => {
      if (task.parent !== null && !task.finished) this.report(task);
      postRun();
      this.onTaskEnd?.();
    });
    const { MockTracker } = this.require('internal/test_runner/mock/mock') as {
      MockTracker: Classes['Test'];
    };
    Object.assign(MockTracker.prototype, test.refusing('mock', ['module']));
    this.exports = this.require('test') as object;
  }

  /** Waits for the tests that the file has declared. */
  async finish(): Promise<void> {
    // The runner starts the first test only after some Promises of its own.
    await new Promise<void>((resolve) => this.test.process.later(resolve));
    while (this.root?.subtests.some(({ finished }) => !finished) === true)
      await new Promise<void>((resolve) => (this.onTaskEnd = resolve));
    await this.lastHooks;
    await this.test.awaitRequests();
    if (this.root !== undefined) this.report(this.root);
  }

  /** Returns the process's instance of one of the runner's modules, or undefined for a shared one. */
  private require(id: string): object | undefined {
    const { process } = this.test;
    if (simulatedModules.includes(id)) return readOnlyBuiltinOf(process, id);
    if (lazyModules.includes(id)) return lazyFunctionsOf(process, id);
    if (id === 'internal/test_runner/runner') return this.test.refusing('test', ['run']);
    if (id !== 'test' && !id.startsWith('internal/test_runner/')) return undefined;
    if (!this.modules.has(id)) {
      const module = { exports: {} };
      this.modules.set(id, module);
      instantiateBuiltin(id, { module, process: process.api, modules: (other) => this.require(other) });
    }
    return this.modules.get(id)?.exports;
  }

  /** Their output would put the version of Node into the digest. */
  private removeReporters(): void {
    const utils = this.require('internal/test_runner/utils') as { parseCommandLine(): object };
    const setup = (): Promise<void> => Promise.resolve();
    Object.assign(utils.parseCommandLine(), { setup });
  }

  private around(method: string, wrapper: (task: Task, original: () => unknown) => unknown): void {
    replace(
      this.classes.Test.prototype,
      method,
      (original) =>
        function (this: Task, ...args: unknown[]) {
          return wrapper(this, () => original.apply(this, args));
        },
    );
  }

  private async run(task: Task, run: () => unknown): Promise<unknown> {
    const { parent } = task;
    if (task === this.root) return (this.lastHooks = run());
    if (task.hookType === undefined && this.test.settings.finished.includes(nameOf(task)))
      Object.assign(task, { skipped: true, fn: () => undefined });
    if (task.hookType?.startsWith('after') === true && this.test.isServing) await this.test.awaitRequests();
    if (parent === null || task.hookType !== undefined || task.skipped) return run();
    if (this.mayPauseIn(parent)) {
      // The test keeps its slot, so that the next one does not start meanwhile.
      parent.activeSubtests++;
      await this.test.pause();
      parent.activeSubtests--;
    }
    this.test.listener.onTestStart(nameOf(task));
    return run();
  }

  /** A pause must not use up a timeout, and a test need not wait for its subtests. */
  private mayPauseIn(task: Task): boolean {
    if (task.parent === null) return true;
    return this.isSuite(task) && !Number.isFinite(task.timeout) && this.mayPauseIn(task.parent);
  }

  private isSuite(task: Task): boolean {
    return task.parent === null || task instanceof this.classes.Suite;
  }

  private report(task: Task): void {
    const { listener } = this.test;
    const { error } = task;
    if (task.skipped || task.isTodo) return listener.onTestEnd(nameOf(task), 'skipped');
    const failure = error === null || task.passed ? undefined : this.test.failureOf(error.cause ?? error);
    if (!this.isSuite(task)) listener.onTestEnd(nameOf(task), failure ?? 'passed');
    else if (failure !== undefined) listener.onFileFailure(failure);
  }
}

function lazyFunctionsOf(process: NodeProcess, id: string): object {
  const get =
    (_: object, name: string) =>
    (...args: unknown[]): unknown =>
      (Reflect.get(readOnlyBuiltinOf(process, id), name) as Callback)(...args);
  return new Proxy({}, { get });
}

const rootOf = (task: Task): Task => (task.parent === null ? task : rootOf(task.parent));

function nameOf({ name, parent }: Task): string {
  return parent?.parent ? `${nameOf(parent)} > ${name}` : name;
}
