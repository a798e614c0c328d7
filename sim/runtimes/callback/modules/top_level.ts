/**
 * The top level of the modules that a boot evaluates. It must arrive where the scenario's load did, so it
 * gets what that load got:
 *
 * - Any module gets the results of its synchronous calls of `node:fs` and `node:child_process`.
 * - The scenario's file and any module that imports detcd configure the scenario, as in
 *   `callback(process.env.BUG ? broken : fixed)`. They also get the real working directory and command line,
 *   and the shell's variables apart from credentials.
 *
 * The program's functions see only the machine. So do its other modules, unless the `ShellView` is open.
 */
import thread from 'node:process';
import { asLaterEvaluation } from '../../../host/host_calls.ts';
import { inputsOf, recordIn } from '../../../host/inputs.ts';
import { framesOf, readSourceLines, type StackFrame } from '../../../run/world/location.ts';
import { isSensitiveName } from '../../../trace/redaction/sensitive_names.ts';
import { withoutGuard } from '../../../world/guard.ts';
import { currentStack } from '../../../world/real_work.ts';
import type { Callable } from '../../javascript/patch.ts';
import { currentLoop } from '../event_loop.ts';
import { realModule } from './boot.ts';

/** The working directory of a program, as under `node()`. At the top level, it stands for the real one. */
const home = '/app';

/** The part of the shell that the top level of one bundle's modules can read. */
export interface ShellView {
  /** The scenario's file, as `nameProjectFile` names it. */
  readonly entry: string;
  /** Whether all of the user's own modules can read it, and can list its variables. */
  readonly isOpen: boolean;
  /** Called when a module misses something that an open view would give it. */
  readonly onHidden?: () => void;
}

let loading = false;
let view: ShellView | undefined;

/** Calls a function that evaluates modules, which see the shell in this way. */
export function withShellView<Result>(given: ShellView, evaluate: () => Result): Result {
  const outer = view;
  view = given;
  try {
    return whileLoading(evaluate);
  } finally {
    view = outer;
  }
}

/** Whether a boot is evaluating modules. */
export const isLoading = (): boolean => loading;

/** Calls a function that evaluates modules. */
export function whileLoading<Result>(evaluate: () => Result): Result {
  const wasLoading = loading;
  const world = currentLoop()?.host.world;
  loading = true;
  try {
    return recordIn(world === undefined ? null : inputsOf(world), () => asLaterEvaluation(evaluate));
  } finally {
    loading = wasLoading;
  }
}

function configuresScenario({ source }: StackFrame): boolean {
  if (source.file === view?.entry) return true;
  const lines = withoutGuard(() => recordIn(null, () => readSourceLines(source))) ?? [];
  return lines.some((line) => /^(?!import type).*\b(?:from|require\()\s*['"]detcd['"/]/.test(line));
}

/** Whether the code of this frame can read the shell. To list its variables takes an open view. */
function seesShell(frame: StackFrame | undefined, isListing = false): boolean {
  if (frame === undefined || frame.isDependency) return false;
  if (view?.isOpen === true || (!isListing && configuresScenario(frame))) return true;
  view?.onHidden?.();
  return false;
}

const callers = (): StackFrame[] => (loading ? framesOf(currentStack()) : []);

/** Implements `process.cwd`. */
export const workingDirectory = (): string => (seesShell(callers()[0]) ? thread.cwd() : home);

/** Returns the real command line if the caller can read it. A package may parse it for that caller. */
export function scenarioArguments(): string[] | undefined {
  return seesShell(callers().find(({ isDependency }) => !isDependency)) ? [...thread.argv] : undefined;
}

/** Returns a machine's variables, and those of the shell where the scenario's own top level reads them. */
export function withScenarioVariables(variables: Record<string, string>): Record<string, string> {
  const ofShell = (name: string | symbol): string | undefined => {
    if (!loading || typeof name === 'symbol' || name in variables) return undefined;
    const value = thread.env[name];
    if (value === undefined || !seesShell(callers()[0])) return undefined;
    return isSensitiveName(name) ? '[redacted]' : value;
  };
  return new Proxy(variables, {
    get: (own, name) => ofShell(name) ?? (Reflect.get(own, name) as unknown),
    set: (own, name, value) => Reflect.set(own, name, value),
    has: (own, name) => name in own || ofShell(name) !== undefined,
    ownKeys: (own) => [
      ...new Set([
        ...Reflect.ownKeys(own),
        ...(seesShell(callers()[0], true) ? Object.keys(thread.env) : []),
      ]),
    ],
    getOwnPropertyDescriptor(own, name) {
      const value = ofShell(name);
      if (value === undefined) return Reflect.getOwnPropertyDescriptor(own, name);
      return { value, writable: true, enumerable: true, configurable: true };
    },
  });
}

const onHost = (argument: unknown): unknown =>
  typeof argument === 'string' && `${argument}/`.startsWith(`${home}/`) && !isInRealHome()
    ? thread.cwd() + argument.slice(home.length)
    : argument;

/** In a container, the project may really be there. */
const isInRealHome = (): boolean => `${thread.cwd()}/`.startsWith(`${home}/`);

/**
 * Makes a call that only the top level may make, or returns undefined. `id` is that of one of Node's modules.
 */
export function callOfTopLevel(
  id: string,
  name: string,
  args: unknown[],
): { readonly result: unknown } | undefined {
  if (!loading || (id !== 'fs' && id !== 'child_process')) return undefined;
  const real = realModule(id);
  // `realpathSync.native` has the same result.
  const sync = /^(\w+Sync)(?:\.native)?$/.exec(name)?.[1];
  if (sync !== undefined) return { result: (real[sync] as Callable)(...args.map(onHost)) };
  if (name !== 'close') return undefined;
  // detect-libc, which many packages load, closes the file that it has read without waiting.
  const [descriptor, callback] = args;
  (real['closeSync'] as Callable)(descriptor);
  if (typeof callback === 'function') setImmediate(callback as Callable, null);
  return { result: undefined };
}
