/**
 * The `console` of a scenario's own code: its checks, properties, scripts and workloads. One seed is
 * run many times, to confirm, shrink and explain it, so a run prints only if its caller gives it a console.
 */
import { withoutGuard } from '../../world/guard.ts';

type Methods = Record<string, unknown>;

const printingMethods =
  'log info debug warn error trace dir table assert count group groupEnd time timeLog timeEnd'.split(' ');

/** Runs `work` with the global console's output going to the console `target`, or nowhere. */
export function withConsole<Result>(target: object | undefined, work: () => Result): Result {
  const { console: shared, process } = globalThis as { console?: object; process?: object };
  // A browser's console is out of sight until the user opens it.
  if (shared === undefined || process === undefined) return work();
  const originals = printingMethods.map((name) => [name, (shared as Methods)[name]] as const);
  for (const name of printingMethods) {
    const method = (target as Methods | undefined)?.[name];
    // An assignment would throw under Node's `--frozen-intrinsics`.
    Reflect.set(shared, name, (...args: unknown[]): void => {
      // A test runner's console reads the clock.
      if (typeof method === 'function') withoutGuard((): unknown => Reflect.apply(method, target, args));
    });
  }
  try {
    return work();
  } finally {
    for (const [name, original] of originals) Reflect.set(shared, name, original);
  }
}
