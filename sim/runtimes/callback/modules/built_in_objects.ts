/**
 * Makes a crash lose what a program has stored on the language's built-in objects, such as `Math` or
 * `Array.prototype`.
 *
 * An assignment cannot be intercepted, and a comparison after each turn would cost more than the turn. So
 * each boot compares. What has changed since the last one becomes a property of the processes that were
 * running, and the new process starts without it.
 */
import { runInNewContext } from 'node:vm';
import { outsideProcess } from '../../../world/guard.ts';
import { type EventLoop, ProgramPromise } from '../event_loop.ts';

type Property = readonly [holder: object, key: PropertyKey, descriptor: PropertyDescriptor | undefined];

/** These have enumerable properties of their own, or an instance for each boot. */
const otherGlobals = new Set(['globalThis', 'console', 'WebAssembly', 'WeakRef', 'FinalizationRegistry']);
let holders: readonly object[] | undefined;

/** The state at a run's first boot, and the processes that have booted since. */
interface RunState {
  readonly original: Map<object, Map<PropertyKey, PropertyDescriptor>>;
  loops: EventLoop[];
}

/** Another copy of detcd than the one that boots a program may end the run. */
const shared = ((globalThis as Record<symbol, { run?: RunState | undefined } | undefined>)[
  Symbol.for('detcd: built-in objects')
] ??= {});

function findHolders(): object[] {
  const names = runInNewContext('Object.getOwnPropertyNames(this)') as string[];
  const roots = names.flatMap((name) =>
    otherGlobals.has(name) ? [] : [Reflect.get(globalThis, name) as unknown],
  );
  return [...roots, ProgramPromise]
    .flatMap((root) => [root, (root as { prototype?: unknown } | undefined)?.prototype])
    .filter((each): each is object => Object(each) === each);
}

/** detcd itself sets the options of stack traces. */
const keysOf = (holder: object): PropertyKey[] =>
  Reflect.ownKeys(holder).filter((key) => key !== 'stackTraceLimit' && key !== 'prepareStackTrace');

const descriptorOf = (holder: object, key: PropertyKey): PropertyDescriptor =>
  Reflect.getOwnPropertyDescriptor(holder, key) as PropertyDescriptor;

/** Takes back the properties that were added or replaced during the run, and returns them. */
function takeChanges(): Property[] {
  const changes: Property[] = [];
  for (const [holder, original] of shared.run?.original ?? [])
    for (const key of keysOf(holder)) {
      const [before, now] = [original.get(key), descriptorOf(holder, key)];
      if (before !== undefined && Object.is(before.value, now.value) && before.get === now.get) continue;
      if (before ? Reflect.defineProperty(holder, key, before) : Reflect.deleteProperty(holder, key))
        changes.push([holder, key, now]);
    }
  return changes;
}

/** Gives a process that is about to evaluate its modules built-in objects without the data of any other. */
export function resetBuiltIns(loop: EventLoop): void {
  if (shared.run?.loops.includes(loop) === true) return;
  outsideProcess(() => {
    const changes = takeChanges();
    const run = (shared.run ??= {
      original: new Map(
        (holders ??= findHolders()).map((holder) => [
          holder,
          new Map(keysOf(holder).map((key) => [key, descriptorOf(holder, key)])),
        ]),
      ),
      loops: [],
    });
    const running = run.loops.filter(({ host }) => !host.hasEnded);
    for (const { properties } of running) for (const change of changes) properties.set(...change);
    run.loops = [...running, loop];
    // The scenario's file has also been evaluated outside any process. A function may be the test's polyfill.
    for (const [holder, original] of run.original)
      for (const [key, { enumerable, value }] of original)
        if (enumerable === true && typeof value !== 'function') loop.properties.set(holder, key, undefined);
  });
}

/** Takes back the changes of a run that has ended. */
export function restoreBuiltIns(): void {
  takeChanges();
  shared.run = undefined;
}
