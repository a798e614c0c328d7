/**
 * Keeps what a program changes in shared objects private to its process.
 *
 * All processes share one realm and one instance of Node's modules. That makes a boot cheap, keeps optimized
 * code across restarts and seeds, and keeps `instanceof` true for whatever Node returns. The price is that
 * programs patch `Array.prototype`, `Date.now` or `http.Server.prototype.emit` in the same objects. So the
 * patches are swapped whenever another process is about to run:
 *
 *     a's turns -> compare the shared objects with snapshots -> undo a's patches -> redo b's -> b's turns
 *
 * An assignment cannot be intercepted, so it is found by that comparison. To keep it short, it covers only
 * what the process can reach: the language's core, the built-in modules that it has loaded, and the globals
 * that its code names. `Object.defineProperty` and its relatives are intercepted, and keep a shared object's
 * properties configurable, so that they can be undone.
 *
 * The code behind `fetch` uses most of Node but patches none of it, so its modules and globals do not count.
 */
import { types } from 'node:util';
import { runInNewContext } from 'node:vm';
import { msg } from '../../base/message.ts';
import { privateGlobals } from './globals.ts';
import {
  type Callback,
  currentOrNone,
  locationOf,
  type NodeProcess,
  withoutProcess,
  replace,
} from './process.ts';

// Programs may replace these.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor, getPrototypeOf, ownKeys, setPrototypeOf } =
  Reflect;
const { getOwnPropertySymbols, is, keys: enumerableKeys } = Object;

type Properties = Readonly<Record<PropertyKey, unknown>>;

/** Counts the keys that an assignment usually adds. Libraries use symbols as keys of the global object. */
function countKeys(object: object): number {
  return enumerableKeys(object).length + (object === globalThis ? getOwnPropertySymbols(object).length : 0);
}

/** The state of one object. */
class Snapshot {
  readonly descriptors = new Map<PropertyKey, PropertyDescriptor>();
  readonly prototype: object | null;
  private readonly writableKeys: PropertyKey[] = [];
  private readonly values: unknown[] = [];
  private readonly keyCount: number;

  constructor(object: object) {
    this.prototype = getPrototypeOf(object);
    this.keyCount = countKeys(object);
    for (const key of ownKeys(object)) {
      const descriptor = getOwnPropertyDescriptor(object, key) as PropertyDescriptor;
      // A program may add `get` or `value` to `Object.prototype`.
      setPrototypeOf(descriptor, null);
      this.descriptors.set(key, descriptor);
      if (descriptor.writable !== true) continue;
      this.writableKeys.push(key);
      this.values.push(descriptor.value);
    }
  }

  /**
   * Whether no assignment or deletion has changed the object since. Listing all keys doubles the cost, so
   * without `isThorough` this misses a new symbol key and a deleted accessor that is not enumerable.
   */
  matches(object: object, isThorough = true): boolean {
    const { writableKeys, values } = this;
    for (let at = 0; at < values.length; at++)
      if (!is((object as Properties)[writableKeys[at] as PropertyKey], values[at])) return false;
    const hasSameKeys = isThorough
      ? ownKeys(object).length === this.descriptors.size
      : countKeys(object) === this.keyCount;
    return hasSameKeys && getPrototypeOf(object) === this.prototype;
  }

  keysThatDiffer(other: Snapshot): PropertyKey[] {
    const fields = ['value', 'get', 'set', 'writable', 'enumerable'] as const;
    return [...new Set([...this.descriptors.keys(), ...other.descriptors.keys()])].filter((key) => {
      const [own, others] = [this, other].map(
        ({ descriptors }) => descriptors.get(key) as Properties | undefined,
      );
      return fields.some((field) => !is(own?.[field], others?.[field]));
    });
  }

  restore(object: object, keys: readonly PropertyKey[]): void {
    for (const key of keys) {
      const descriptor = this.descriptors.get(key);
      if (descriptor !== undefined) defineProperty(object, key, descriptor);
      // A script's global `var` cannot be deleted.
      else if (!deleteProperty(object, key)) defineProperty(object, key, { value: undefined });
    }
    setPrototypeOf(object, this.prototype);
  }
}

/** A shared object. */
interface Watched {
  readonly object: object;
  original: Snapshot;
  /** Whether the running process has defined a property, which `matches` may not notice. */
  isRedefined: boolean;
}

/** A change to state that no property shows. `enter` makes it, and `leave` undoes it. */
export interface Toggle {
  enter(): void;
  leave(): void;
}

/** One process's changes to the objects that all processes share. */
class Overlay {
  readonly reached = new Set<Watched>();
  readonly roots = new Set<unknown>();
  /** The global variables that its modules have named so far. */
  readonly globals = new Set<string>();
  /** Whether a module has run since the last comparison. That is when nearly all patches are made. */
  hasLoadedCode = false;
  readonly toggles = new Set<Toggle>();
  private readonly patches = new Map<Watched, { readonly state: Snapshot; readonly keys: PropertyKey[] }>();

  enter(): void {
    for (const toggle of this.toggles) toggle.enter();
    for (const [{ object }, { state, keys }] of this.patches) state.restore(object, keys);
  }

  leave(): void {
    for (const each of this.reached) {
      const expected = this.patches.get(each)?.state ?? each.original;
      if (each.isRedefined || !expected.matches(each.object, this.hasLoadedCode)) this.record(each);
    }
    this.hasLoadedCode = false;
    for (const [{ object, original }, { keys }] of this.patches) original.restore(object, keys);
    for (const toggle of this.toggles) toggle.leave();
  }

  private record(each: Watched): void {
    each.isRedefined = false;
    const state = new Snapshot(each.object);
    const keys = state.keysThatDiffer(each.original);
    if (keys.length > 0 || state.prototype !== each.original.prototype)
      this.patches.set(each, { state, keys });
    else this.patches.delete(each);
  }
}

const overlayOf = (): Overlay => new Overlay();
const watched = new Map<unknown, Watched>();
/** The shared objects behind each global variable or built-in module that some process has used. */
const groups = new Map<string, readonly Watched[]>();
let active: Overlay | null = null;

/** Puts a process's changes in place of those of the process that ran before. Null restores the originals. */
export function switchTo(process: NodeProcess | null): void {
  const next = process?.own(overlayOf) ?? null;
  if (next === active) return;
  const previous = active;
  active = null;
  withoutProcess(() => {
    previous?.leave();
    next?.enter();
  });
  active = next;
}

/**
 * Restores every shared object, including those that a program has reached in a way that was not foreseen.
 */
export function restoreSharedObjects(): void {
  switchTo(null);
  for (const { object, original } of watched.values())
    if (!original.matches(object)) original.restore(object, original.keysThatDiffer(new Snapshot(object)));
}

/**
 * Runs the runtime's own work, such as a compiler, as if no process existed. It sees no patches and draws
 * none of a process's random numbers, so it may be skipped in a later run.
 */
export function outsideProcesses<Result>(work: () => Result): Result {
  const overlay = active;
  const hasLoadedCode = overlay?.hasLoadedCode ?? false;
  switchTo(null);
  try {
    return withoutProcess(work);
  } finally {
    withoutProcess(() => overlay?.enter());
    if (overlay !== null) overlay.hasLoadedCode = hasLoadedCode;
    active = overlay;
  }
}

/** Runs the first load of one of Node's modules. What that changes in shared objects is permanent. */
function loadPermanently<Result>(load: () => Result): Result {
  return outsideProcesses(() => {
    // A change that no process's comparison has found must still be undone when the run ends.
    const unchanged = [...watched.values()].filter(({ object, original }) => original.matches(object));
    const result = load();
    for (const each of unchanged)
      if (each.isRedefined || !each.original.matches(each.object))
        Object.assign(each, { original: new Snapshot(each.object), isRedefined: false });
    return result;
  });
}

/** Applies `toggle` whenever this process runs, from its next turn on. Returns a function that removes it. */
export function addToggle(process: NodeProcess, toggle: Toggle): () => void {
  const { toggles } = process.own(overlayOf);
  toggles.add(toggle);
  return () => void toggles.delete(toggle);
}

/** Gives a process its own value of a setting that Node keeps in a variable, such as a stream default. */
export function isolateSetting<Value>(
  process: NodeProcess,
  get: () => Value,
  set: (value: Value) => void,
): void {
  const original = get();
  let own = original;
  addToggle(process, {
    enter: () => own === original || set(own),
    leave: () => (own = get()) === original || set(original),
  });
}

// --- Finding the shared objects

/** Whether programs may keep state in an object or patch it. Most functions are only ever called. */
function isWorthWatching(value: unknown): value is object {
  if (typeof value === 'function')
    return (
      /^[A-Z]/.test(value.name) ||
      Object.keys(value).length > 0 ||
      ownKeys(Object(value.prototype)).length > 1
    );
  // The state of an emitter, such as an agent, belongs to Node.
  return (
    typeof value === 'object' && value !== null && !types.isProxy(value) && !Object.hasOwn(value, '_events')
  );
}

/**
 * Watches an object's own setters, whose effect no comparison of values would find. Node has two kinds. A
 * lazy one, such as that of `TextEncoder`, replaces itself on first use. Others keep their value in a
 * variable.
 */
function watchAccessors(object: object): void {
  // A prototype's setters are for its instances.
  if (Object.hasOwn(object, 'constructor') || object === RegExp) return;
  for (const key of ownKeys(object)) {
    const { get, set, configurable } = getOwnPropertyDescriptor(object, key) as {
      get?: Callback;
      set?: Callback;
      configurable: boolean;
    };
    if (get === undefined || set === undefined || !configurable) continue;
    if (object === globalThis && privateGlobals.has(String(key))) continue;
    const isolated = new WeakSet<NodeProcess>();
    let isLazy: boolean | undefined;
    const read = (): unknown => {
      const value = get.call(object);
      isLazy ??= getOwnPropertyDescriptor(object, key)?.get !== read;
      if (isLazy) markRedefined(object);
      return value;
    };
    const write = function (this: unknown, value: unknown): void {
      const process = currentOrNone();
      read();
      if (process !== null && isLazy === false && !isolated.has(process))
        isolateSetting(process, read, set.bind(object));
      if (process !== null) isolated.add(process);
      set.call(this, value);
    };
    defineProperty(object, key, { get: read, set: write });
  }
}

function markRedefined(object: unknown): void {
  const each = watched.get(object);
  if (each === undefined) return;
  each.isRedefined = true;
  active?.reached.add(each);
}

/** Watches the objects that data properties and prototypes lead to from `roots`. */
function watchFrom(roots: readonly unknown[]): Watched[] {
  const objects = new Set(roots.filter((root) => Object(root) === root) as object[]);
  return Array.from(objects.values(), (object) => {
    if (!watched.has(object)) watchAccessors(object);
    const each = watched.get(object) ?? { object, original: new Snapshot(object), isRedefined: false };
    watched.set(object, each);
    if (object === globalThis) return each;
    const { descriptors, prototype } = each.original;
    for (const [key, { value }] of descriptors)
      if (typeof key === 'string' && !ArrayBuffer.isView(value) && isWorthWatching(value)) objects.add(value);
    if (prototype !== null) objects.add(prototype);
    return each;
  });
}

/**
 * Returns a group of shared objects, which are then restored when a run ends. `load` returns its roots,
 * and is called once for each `name` in a thread. Call this before a process gets hold of any of them.
 */
export function watchGroup(name: string, load: () => readonly unknown[]): readonly Watched[] {
  const group = groups.get(name) ?? loadPermanently(() => watchFrom(load()));
  groups.set(name, group);
  return group;
}

/** Like `watchGroup`, but also includes the group in a process's comparisons. */
export function reach(process: NodeProcess, name: string, load: () => readonly unknown[]): void {
  const { reached, roots } = process.own(overlayOf);
  if (roots.has(name)) return;
  for (const each of watchGroup(name, load)) reached.add(each);
  roots.add(name);
}

let globalNames = /$^/g;

/** Returns the shared global variables whose names occur in some code. */
export function globalsMentionedIn(text: string): string[] {
  return [...new Set(text.match(globalNames))];
}

/** Calls `reach` for the global variables of a module that is about to run. */
export function reachGlobals(process: NodeProcess, names: readonly string[]): void {
  const overlay = process.own(overlayOf);
  overlay.hasLoadedCode = true;
  for (const name of names) {
    if (overlay.globals.has(name)) continue;
    overlay.globals.add(name);
    reach(process, `global ${name}`, () => rootsOfGlobal(name));
  }
}

/** Like `reachGlobals`, for a module that is known to patch none of them. */
export function watchGlobals(names: readonly string[]): void {
  for (const name of names) watchGroup(`global ${name}`, () => rootsOfGlobal(name));
}

function rootsOfGlobal(name: string): unknown[] {
  return name === 'crypto' ? [crypto, crypto.subtle] : [Reflect.get(globalThis, name)];
}

/** Calls `reach` for what a program can get hold of without naming it. */
export function reachLanguageCore(process: NodeProcess): void {
  reach(process, 'language', () => {
    const samples = [[].values(), (function* () {})(), (async function* () {})(), async () => undefined];
    const constructors = [Object, Function, Array, String, Number, Boolean, RegExp, Promise, Error, Buffer];
    return [globalThis, ...constructors, ...samples.map((each) => getPrototypeOf(each))];
  });
  // A computed name or an instance leads to the rest of the language. Comparing it at every switch would be
  // too slow, so it is only restored when the run ends.
  watchGroup('intrinsics', () =>
    (runInNewContext('Object.getOwnPropertyNames(this)') as string[])
      .filter((name) => !privateGlobals.has(name))
      .map((name) => Reflect.get(globalThis, name)),
  );
}

// --- Keeping changes reversible

/** Returns the descriptor to use instead of the one that a program gave. */
function reversible(target: unknown, key: PropertyKey, descriptor: unknown): unknown {
  if (!watched.has(target) || Object(descriptor) !== descriptor) return descriptor;
  markRedefined(target);
  const existing = getOwnPropertyDescriptor(target as object, key);
  if (existing?.configurable !== false)
    return Object.create(descriptor as object, { configurable: { value: true } });
  return existing.writable === true
    ? Object.create(descriptor as object, { writable: { value: true } })
    : descriptor;
}

/** Starts the isolation. Call it after the runtime has made its own changes to shared objects. */
export function installIsolation(): void {
  const names = Object.getOwnPropertyNames(globalThis).filter((name) => !privateGlobals.has(name));
  globalNames = new RegExp(`\\b(?:${names.filter((name) => /^\w+$/.test(name)).join('|')})\\b`, 'g');
  for (const holder of [Object, Reflect])
    replace(
      holder,
      'defineProperty',
      (define) => (target: unknown, key: PropertyKey, descriptor: unknown) =>
        define(target, key, reversible(target, key, descriptor)),
    );
  replace(Object, 'defineProperties', (define) => (target: unknown, all: Properties) => {
    if (!watched.has(target)) return define(target, all);
    const keys = ownKeys(all).filter((key) => getOwnPropertyDescriptor(all, key)?.enumerable);
    return define(target, Object.fromEntries(keys.map((key) => [key, reversible(target, key, all[key])])));
  });
  for (const name of ['__defineGetter__', '__defineSetter__'])
    replace(
      Object.prototype,
      name,
      (define) =>
        function (this: unknown, key: PropertyKey, accessor: unknown) {
          markRedefined(this);
          return define.call(this, key, accessor);
        },
    );
  for (const [holder, name] of [
    [Object, 'freeze'],
    [Object, 'seal'],
    [Object, 'preventExtensions'],
    [Reflect, 'preventExtensions'],
  ] as const)
    replace(holder, name, (lock) => (target: unknown) => {
      if (!watched.has(target) || !Object.isExtensible(target)) return lock(target);
      const message = msg('node/lock-ignored', 'Object.{name} has no effect on a built-in object', { name });
      currentOrNone()?.system.send.warn(message, locationOf());
      return holder === Reflect || target;
    });
}
