/**
 * The top level of the modules that a boot evaluates. It must arrive where the scenario's load did, so it
 * gets what that load got:
 *
 * - Any module gets the results of its synchronous calls of `node:fs` and `node:child_process`.
 * - A module that imports detcd configures the scenario, as in `callback(process.env.BUG ? broken : fixed)`.
 *   It also gets the real working directory, and the shell's variables apart from credentials.
 *
 * The program's functions and its other modules see only the machine.
 */
import thread from 'node:process';
import { asLaterEvaluation } from '../../../host/host_calls.ts';
import { inputsOf, recordIn } from '../../../host/inputs.ts';
import { framesOf, readSourceLines } from '../../../run/world/location.ts';
import { isSensitiveName } from '../../../trace/redaction/sensitive_names.ts';
import { withoutGuard } from '../../../world/guard.ts';
import { currentStack } from '../../../world/real_work.ts';
import type { Callable } from '../../javascript/patch.ts';
import { currentLoop } from '../event_loop.ts';
import { realModule } from './boot.ts';

/** The working directory of a program, as under `node()`. At the top level, it stands for the real one. */
const home = '/app';

let loading = false;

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

function isCalledByScenario(): boolean {
  if (!loading) return false;
  const [caller] = framesOf(currentStack());
  if (caller === undefined || caller.isDependency) return false;
  const lines = withoutGuard(() => recordIn(null, () => readSourceLines(caller.source))) ?? [];
  return lines.some((line) => /^(?!import type).*\b(?:from|require\()\s*['"]detcd['"/]/.test(line));
}

/** Implements `process.cwd`. */
export const workingDirectory = (): string => (isCalledByScenario() ? thread.cwd() : home);

/** Returns a machine's variables, and those of the shell where the scenario's own top level reads them. */
export function withScenarioVariables(variables: Record<string, string>): Record<string, string> {
  return new Proxy(variables, {
    get(own, name) {
      if (!loading || typeof name === 'symbol' || name in own) return Reflect.get(own, name) as unknown;
      const value = thread.env[name];
      if (value === undefined || !isCalledByScenario()) return undefined;
      return isSensitiveName(name) ? '[redacted]' : value;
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
