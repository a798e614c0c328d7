/**
 * Notices async code in a scenario's own functions, as in `items.forEach(async (item) => assert(item))`. A
 * run is one synchronous call, so nothing awaits such code, and its assertions fail only after the verdict.
 */
import { UsageError } from '../../base/usage_error.ts';
import { isGuardedCode } from '../../world/guard.ts';
import { framesOf } from './location.ts';

/** The parts of `node:v8` and `node:util` that this needs. A browser has neither, and no user's code. */
interface NodeModules {
  readonly promiseHooks: { onInit(hook: (promise: Promise<unknown>) => void): () => void };
  inspect(value: unknown, options: object): string;
}

const { process: host } = globalThis as { process?: { getBuiltinModule?(name: string): NodeModules } };

/** The promises that the scenario's code has created in one run. */
export class UnawaitedPromises {
  private readonly created: { readonly promise: Promise<unknown>; readonly place: string }[] = [];

  /** Runs a part of the run. */
  watch<Result>(work: () => Result): Result {
    const { created } = this;
    const known = created.length;
    const stop = host?.getBuiltinModule?.('node:v8').promiseHooks.onInit(function onInit(promise) {
      const place = isGuardedCode() ? placeOfCaller(onInit) : undefined;
      if (place !== undefined) created.push({ promise, place });
    });
    try {
      return work();
    } finally {
      stop?.();
      // A rejection must not hide the report, by ending the process.
      for (const { promise } of created.slice(known)) promise.catch(() => undefined);
    }
  }

  /** Throws UsageError if one of them is rejected or pending. */
  requireFulfilled(): void {
    const unawaited = this.created.find(({ promise }) => !isFulfilled(promise));
    if (unawaited === undefined) return;
    throw new UsageError(
      `${unawaited.place}: nothing awaits this async code, so its assertions check nothing. Properties and scripts are synchronous: remove \`async\`, and use \`yield*\` in a script.`,
    );
  }
}

/** Returns `FILE:LINE` if the user's own code has created the promise, directly or through Node's API. */
function placeOfCaller(hook: (...args: never[]) => unknown): string | undefined {
  const origin = { stack: '' };
  (Error as { captureStackTrace?(holder: object, above: unknown): void }).captureStackTrace?.(origin, hook);
  const lines = origin.stack.split('\n').slice(1);
  // The loader of modules has promises of its own.
  const caller = lines.find((line) => !/node:(?!internal\/modules)|\(<anonymous>\)$/.test(line));
  const [frame] = framesOf(caller);
  return frame?.isDependency === false ? `${frame.source.file}:${frame.source.line}` : undefined;
}

/** Only `inspect` reads the state of a promise synchronously. */
function isFulfilled(promise: Promise<unknown>): boolean {
  const text = host?.getBuiltinModule?.('node:util').inspect(promise, { depth: 0 }) ?? '';
  return !/^[^{]*\{\s*<(?:pending|rejected)>/.test(text);
}
