/**
 * The `Response` that the shortcut of a workload's `fetch` returns (worker/workload_fetch.ts). A process's
 * own class takes a dozen modules of undici, which each round of `tests()` would load again. Those modules
 * keep no state for a response that is constructed directly. So the processes share one instance of them,
 * unless their code names a class of undici, and could then tell the two apart.
 */
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import type { Mounts } from '../../../host/mounts.ts';
import { outsideProcesses, reach } from '../isolation.ts';
import type { NodeProcess } from '../process.ts';
import type { CompiledModule } from './compile.ts';

const requireReal = createRequire(import.meta.url);
/** The classes of the objects that a response leads to. */
const classFiles = { Response: 'response.js', Headers: 'headers.js', FormData: 'formdata.js' };
const mentions = new WeakMap<CompiledModule, boolean>();
const sharers = new WeakSet<NodeProcess>();

interface SharedModules {
  readonly classes: Readonly<Record<string, typeof Response>>;
  readonly blockedPorts: ReadonlySet<string>;
  /** The real paths of the modules. */
  readonly files: readonly string[];
}

let shared: SharedModules | undefined;

function sharedModules(): SharedModules {
  return (shared ??= outsideProcesses(() => {
    const folder = dirname(requireReal.resolve('undici/index-fetch.js'));
    const load = (file: string) => requireReal(`${folder}/lib/web/fetch/${file}`) as Record<string, never>;
    return {
      classes: Object.fromEntries(
        Object.entries(classFiles).map(([name, file]) => [name, load(file)[name] as never]),
      ),
      blockedPorts: load('constants.js')['badPortsSet'] as never,
      files: Object.keys(requireReal.cache).filter((file) => file.startsWith(folder)),
    };
  }));
}

/** Whether `fetch` refuses to connect to a port. */
export const isBlockedPort = (port: string): boolean => sharedModules().blockedPorts.has(port);

/** Whether a module with this text needs the classes of its process's own undici. */
export function namesResponseClass(module: CompiledModule, text: string): boolean {
  return mentions.getOrInsertComputed(module, () => /\b(?:Response|Headers|[Ff]ormData)\b/.test(text));
}

/** Returns the shared class, and keeps the changes that the process makes to it private. */
export function sharedResponseOf(process: NodeProcess, mounts: Mounts): typeof Response {
  const { classes, files } = sharedModules();
  if (!sharers.has(process)) {
    sharers.add(process);
    reach(process, 'shared Response', () => Object.values(classes));
    // A stack must not show where detcd is installed.
    for (const realPath of files) {
      const filename = mounts.simulatedPathOf(realPath);
      for (const name of [realPath, filename])
        process.scripts.set(name, { filename, realPath, sourceMap: undefined });
    }
  }
  return classes['Response'] as typeof Response;
}

/** Makes `instanceof` accept a process's earlier, shared responses, once it has loaded its own `undici`. */
export function acceptSharedResponses(process: NodeProcess, undici: Readonly<Record<string, unknown>>): void {
  if (!sharers.has(process)) return;
  const isInstance = Function.prototype[Symbol.hasInstance];
  for (const [name, sharedClass] of Object.entries(sharedModules().classes))
    Object.defineProperty(undici[name], Symbol.hasInstance, {
      configurable: true,
      value(this: unknown, value: unknown): boolean {
        return isInstance.call(this, value) || (this === undici[name] && value instanceof sharedClass);
      },
    });
}
