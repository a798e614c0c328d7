/**
 * Substitutes for a test runner's functions, which record what a test file declares:
 *
 *     describe, suite      evaluate their bodies
 *     simTest              records its name, options and scenario, also with `.skip` or `.only`
 *     it, test, hooks      record their bodies
 *     mocks                do nothing, and make the tests in their scope unavailable
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { hooksAndMocks } from '../runtimes/node/bundler_scenario.ts';
import { changesOuterVariable } from './shared_variables.ts';
import { argumentsOfRow, formatTitle } from './test_title.ts';
import { type LinkedModule, linkModules, type LinkOptions } from './vitest_linker.ts';

/** The modifier of `simTest.skip` or `simTest.only`. */
export type TestModifier = 'skip' | 'only';

/** How a `simTest` was declared. */
export interface TestForm {
  readonly modifier?: TestModifier | undefined;
  /** For `simTest.each`: the name with its placeholders, and the index of the test's row. */
  readonly table?: { readonly template: string; readonly index: number };
}

type Call = (...args: unknown[]) => unknown;

/** A test of any kind that a file has declared. */
export interface TestInSuite {
  readonly name: string;
  /** The names of its suites and its own, joined by ` > `. */
  readonly fullName: string;
  readonly modifier?: TestModifier | undefined;
  /** The name of a hook or a mock that applies to it, and that only the test runner can execute. */
  readonly needs: string | undefined;
  /** The bodies of the hooks that run before it, in their order. */
  readonly setup: readonly Call[];
  /** The name of an ordinary test before it that changes a variable, which the scenario may read. */
  readonly follows: string | undefined;
}

/** A `simTest` that a file has declared. */
export interface DeclaredTest extends TestInSuite, TestForm {
  readonly options: Readonly<Record<string, unknown>>;
  readonly scenario: object;
}

/** A test that is not a `simTest`. */
export interface OrdinaryTest extends TestInSuite {
  readonly body: Call;
  /** The arguments of its body, if it comes from a table. */
  readonly row: readonly unknown[] | undefined;
}

/** Called by `simTest` in place of declaring a test. */
export type TestCollector = (name: string, options: object, scenario: object, form?: TestForm) => void;

interface Suite {
  readonly names: readonly string[];
  readonly parent: Suite | null;
  /** The calls of its hooks and mocks, each with the name of the function. */
  readonly calls: { readonly name: string; readonly body: Call | undefined }[];
}

/** The declarations of one evaluation of a test file. */
export class TestCollection {
  readonly simTests: DeclaredTest[] = [];
  readonly ordinaryTests: OrdinaryTest[] = [];
  /** The name of the first mock, or hook that wraps a test, that the file has used so far. */
  mock: string | undefined;
  /** The substitutes, by the names of the runner's functions. */
  readonly substitutes = this.createSubstitutes();
  private readonly root: Suite = { names: [], parent: null, calls: [] };
  /** The body of an async suite goes on after its caller has returned. */
  private readonly suites = new AsyncLocalStorage<Suite>();
  private readonly pending: Promise<unknown>[] = [];
  private deferred: (() => void)[] = [];
  private isVitest = false;

  /** The object that a test file's bundle expects (bundler_scenario.ts, vitest_modules.ts). */
  readonly runner = {
    ...this.substitutes,
    muted: (expect: unknown): unknown => expect,
    useVitest: (): void => void (this.isVitest = true),
    link: (modules: readonly LinkedModule[], options: LinkOptions): void => {
      this.isVitest = true;
      linkModules(modules, options, this.substitutes);
    },
  };

  readonly collect: TestCollector = (name, options, scenario, form) =>
    void this.simTests.push(
      Object.assign(this.testNamed(name), { options: { ...options }, scenario, ...form }),
    );

  /** Evaluates the remaining suites, after the file itself. Returns a promise if one of them does. */
  finish(): Promise<void> | undefined {
    for (const inner of this.deferred.splice(0)) inner();
    const bodies = this.pending.splice(0);
    if (bodies.length === 0) return void this.suites.disable();
    // No body may go on after the substitutes are gone, or else it would declare real tests.
    return Promise.allSettled(bodies)
      .then(() => Promise.all(bodies))
      .then(() => this.finish());
  }

  private get suite(): Suite {
    return this.suites.getStore() ?? this.root;
  }

  /** A hook also applies to the tests above it, so the properties are computed when they are read. */
  private testNamed(name: string): TestInSuite {
    const { suite, ordinaryTests } = this;
    const position = ordinaryTests.length;
    return {
      name,
      fullName: [...suite.names, name].join(' > '),
      get needs() {
        return callsIn(suite).at(-1)?.name;
      },
      get setup() {
        const bodiesOf = (pattern: RegExp): Call[] =>
          callsIn(suite).flatMap((call) => (pattern.test(call.name) && call.body) || []);
        return [...bodiesOf(/^before(?:All)?$/), ...bodiesOf(/^beforeEach$/)];
      },
      get follows() {
        return ordinaryTests.slice(0, position).find(({ body }) => changesOuterVariable(body))?.name;
      },
    };
  }

  private addSuite(name: string, body: Call): void {
    const suite = { names: [...this.suite.names, name], parent: this.suite, calls: [] };
    const evaluate = (): void => {
      const outer = this.deferred;
      this.deferred = [];
      const result = this.suites.run(suite, body);
      if (result instanceof Promise) this.pending.push(result);
      for (const inner of this.deferred) inner();
      this.deferred = outer;
    };
    // The order decides which value a body sees in a variable that is assigned again.
    if (this.isVitest) this.deferred.push(evaluate);
    else evaluate();
  }

  /** Returns `describe` or `test`, with the modifiers that change what it declares. */
  private declaring(
    add: (name: string, body: Call, row?: readonly unknown[]) => void,
    members: object = {},
  ): Call {
    const declare = (name: unknown, rest: readonly unknown[], row?: readonly unknown[], index = 0): void => {
      const body = rest.find(isFunction);
      const template = typeof name === 'function' ? name.name : String(name);
      if (body === undefined) return;
      const title = row && formatTitle(template, row, index, { quotesStrings: this.isVitest });
      add(title ?? template, body, row);
    };
    const table = (argumentsOf: (row: unknown) => readonly unknown[]) => (rows: readonly unknown[]) =>
      chainable((name, ...rest) =>
        rows.forEach((row, index) => declare(name, rest, argumentsOf(row), index)),
      );
    const declaring: Call = chainable((name, ...rest) => declare(name, rest), {
      ...members,
      each: table(argumentsOfRow),
      for: table((row) => [row]),
      skip: inert,
      skipIf: (isSkipped: unknown) => (isSkipped ? inert : declaring),
      runIf: (runs: unknown) => (runs ? declaring : inert),
    });
    return declaring;
  }

  private createSubstitutes(): Record<string, unknown> {
    const describe = this.declaring((name, body, row = []) => this.addSuite(name, () => body(...row)));
    const record = (name: string): Call =>
      chainable((...args) => {
        this.suite.calls.push({ name, body: args.find(isFunction) });
        if (!/^(?:before|after)/.test(name)) this.mock ??= name;
      });
    const members = {
      ...Object.fromEntries(hooksAndMocks.map((name) => [name, record(name)])),
      describe,
      suite: describe,
    };
    // node:test also has all of its functions as members of `test`.
    const test = this.declaring(
      (name, body, row) => void this.ordinaryTests.push(Object.assign(this.testNamed(name), { body, row })),
      members,
    );
    return { ...members, it: test, test };
  }
}

const isFunction = (value: unknown): value is Call => typeof value === 'function';

/** Returns the hooks and mocks that apply in a suite, outermost first. */
const callsIn = (suite: Suite | null): Suite['calls'] =>
  suite === null ? [] : [...callsIn(suite.parent), ...suite.calls];

/** Returns a function that accepts any chain of modifiers, such as `.skipIf(x).concurrent`. */
function chainable(call: Call, members: Readonly<Record<string, unknown>> = {}): Call {
  const chain: Call = new Proxy(() => undefined, {
    apply: (_, __, args: unknown[]) => call(...args) ?? chain,
    get: (_, key) => (typeof key === 'symbol' || key === 'then' ? undefined : (members[key] ?? chain)),
  });
  return chain;
}

/** Accepts any chain of calls and members, and does nothing. */
export const inert: Call = chainable(() => undefined);
