/** Global variables whose value each process creates for itself, such as `process`, `console` and `fetch`. */
import { currentOrNone, type NodeProcess } from './process.ts';

const valuesOf = () => new Map<string, unknown>();
const names = new Set<string>();

/** The variables that `defineGlobal` has defined. */
export const privateGlobals: ReadonlySet<string> = names;

/**
 * Makes a global variable private to each program's process. `make` creates its value on first use. The
 * runtime and detcd's built-in programs see `shared`.
 */
export function defineGlobal(name: string, make: (process: NodeProcess) => unknown, shared?: unknown): void {
  names.add(name);
  Object.defineProperty(globalThis, name, {
    configurable: true,
    get() {
      const process = currentOrNone();
      if (process === null || 'builtIn' in process.spec.executable) return shared;
      const values = process.own(valuesOf);
      if (!values.has(name)) values.set(name, make(process));
      return values.get(name);
    },
    set(value) {
      currentOrNone()?.own(valuesOf).set(name, value);
    },
  });
}
