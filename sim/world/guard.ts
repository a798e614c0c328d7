/**
 * The run-time determinism guard. During a run, it makes calls throw if they would read real time or entropy,
 * or use the event loop. Static checks catch such calls in this repository's own code, but a user's scenario
 * is checked only by this guard.
 *
 * While a callback program runs, the same calls go to its process instead, and `Promise` is the process's.
 */
import { type RealWorkListener, RealWorkWatch } from './real_work.ts';

type Holder = Record<string, unknown>;

type Functions = readonly (readonly [holder: string, name: string])[];

const forbidden: Functions = [
  ['Math', 'random'],
  ['Date', 'now'],
  ['globalThis', 'setTimeout'],
  ['globalThis', 'setInterval'],
  ['globalThis', 'setImmediate'],
  ['globalThis', 'queueMicrotask'],
  ['globalThis', 'requestAnimationFrame'],
  ['globalThis', 'Date'],
  ['globalThis', 'fetch'],
  ['performance', 'now'],
  ['crypto', 'randomUUID'],
  ['crypto', 'getRandomValues'],
  ...Object.getOwnPropertyNames(holderOf('Temporal.Now')).map((name) => ['Temporal.Now', name] as const),
];

/** The functions that a process has its own version of, and that other code may call as they are. */
const alsoReplaced: Functions = [
  ['globalThis', 'clearTimeout'],
  ['globalThis', 'clearInterval'],
  ['globalThis', 'clearImmediate'],
  ['AbortSignal', 'timeout'],
  ['Array', 'fromAsync'],
  ['process', 'exit'],
  ['process', 'nextTick'],
  ['process', 'uptime'],
  ['process.hrtime', 'bigint'],
  ['process', 'hrtime'],
];

/** The globals of a process whose code runs in this thread. */
export interface ProcessGlobals {
  readonly Promise: PromiseConstructor;
  /** By the name of the function that they replace, such as `setTimeout` or `Math.random`. */
  readonly functions: Readonly<Record<string, (...args: never[]) => unknown>>;
  /** Its other changes to shared objects. `swap` puts them in place, and the next call takes them back. */
  readonly properties: { swap(): void };
  /** Ends the run, because the process has called `api`. Returns the error to throw. */
  refuse(api: string): Error;
  /** Called if the process's code starts work on the real event loop. It must not throw. */
  onRealWork(...args: Parameters<RealWorkListener>): void;
}

/** Thrown when code uses entropy, real time or the event loop during a run. */
export class DeterminismError extends Error {
  override readonly name = 'DeterminismError';
}

/** Returns the object at a path such as `Temporal.Now`, or an empty one if this engine lacks it. */
function holderOf(path: string): Holder {
  let holder = globalThis as unknown as Holder;
  for (const name of path.split('.')) holder = (holder[name] ?? {}) as Holder;
  return holder;
}

interface GuardState {
  isSuspended: boolean;
  /** The globals of the process whose code is running. */
  active: ProcessGlobals | null;
  hostPromise: PromiseConstructor;
  /** See `sealProcesses`. */
  seal?: () => () => void;
  /** The innermost call of `deterministic`. It gets its watch when the first process runs. */
  scope: { readonly undo: (() => void)[]; watch?: RealWorkWatch } | null;
}

/**
 * The globals belong to the realm, and a scenario may import another copy of detcd than the one that runs it.
 */
const state = ((globalThis as Record<symbol, GuardState | undefined>)[Symbol.for('detcd: guard')] ??= {
  isSuspended: false,
  active: null,
  hostPromise: Promise,
  scope: null,
});

/** Returns the globals of the process whose code is running, if any. */
export function activeGlobals(): ProcessGlobals | null {
  return state.active;
}

/**
 * Registers the changes to the host's globals that its processes need. `seal` is called when the first
 * process of a run starts, and its result when the run ends.
 */
export function sealProcesses(seal: () => () => void): void {
  state.seal = seal;
}

/** Whether this code was called during a run. */
export function isInRun(): boolean {
  return state.scope !== null;
}

/** Whether this code was called during a run, outside any process, and with the guard on. */
export function isGuardedCode(): boolean {
  return state.scope !== null && state.active === null && !state.isSuspended;
}

/** Makes the globals those of a process, or the guarded ones. Returns the previous ones, to switch back. */
export function switchGlobals(next: ProcessGlobals | null): ProcessGlobals | null {
  const previous = state.active;
  if (next === previous) return previous;
  if (previous === null) state.hostPromise = globalThis.Promise;
  else previous.properties.swap();
  if (next !== null && state.scope !== null && state.scope.watch === undefined) {
    state.scope.watch = new RealWorkWatch(() => state.active && state.active.onRealWork.bind(state.active));
    state.scope.undo.push(state.scope.watch.stop, ...alsoReplaced.map((each) => intercept(each, 'allow')));
    if (state.seal !== undefined) state.scope.undo.push(state.seal());
  }
  state.scope?.watch?.flush();
  state.active = next;
  globalThis.Promise = next === null ? state.hostPromise : next.Promise;
  next?.properties.swap();
  return previous;
}

/** Runs `work`, which a process's code has called but which is not a part of that process. */
export function outsideProcess<Result>(work: () => Result): Result {
  const globals = switchGlobals(null);
  try {
    return work();
  } finally {
    switchGlobals(globals);
  }
}

/** Runs `work` with the guard off. It is for detcd's own calls of host functions, which may be patched. */
export function withoutGuard<Result>(work: () => Result): Result {
  const wasSuspended = state.isSuspended;
  state.isSuspended = true;
  try {
    return outsideProcess(work);
  } finally {
    state.isSuspended = wasSuspended;
  }
}

/**
 * Exempts `fs.closeSync`, which Node's `readFileSync` and `writeFileSync` call. graceful-fs, which Jest,
 * Playwright and fs-extra load, replaces it with a function that reads the clock. Returns the undo.
 */
function exemptClosing(): () => void {
  const host = holderOf('process') as { getBuiltinModule?(name: string): Holder };
  const fs = host.getBuiltinModule?.('node:fs');
  if (fs === undefined) return () => undefined;
  const close = fs['closeSync'] as (descriptor: number) => void;
  fs['closeSync'] = (descriptor: number) => withoutGuard(() => close(descriptor));
  return () => void (fs['closeSync'] = close);
}

/** Replaces a function with one that calls the active process's, or else `otherwise`. Returns the undo. */
function intercept([holderName, name]: Functions[number], otherwise: 'throw' | 'allow'): () => void {
  const holder = holderOf(holderName);
  const original = holder[name];
  if (typeof original !== 'function') return () => undefined;
  const what = holderName === 'globalThis' ? name : `${holderName}.${name}`;
  const call = (key: string, args: unknown[], callOriginal: () => unknown): unknown => {
    const own = state.active?.functions[key];
    if (own !== undefined) return own(...(args as never[]));
    if (state.isSuspended || otherwise === 'allow') return callOriginal();
    throw new DeterminismError(
      `${what} was called during a run, outside a program: use the script's sleep and random`,
    );
  };
  const apply = (target: typeof original, self: unknown, args: unknown[]): unknown =>
    call(what, args, () => Reflect.apply(target, self, args));
  // Only `Date` is a constructor, and it reads the clock only without arguments.
  const construct = (target: typeof original, args: unknown[], made: typeof original): object => {
    const given = args.length > 0 ? args : [call('Date.now', [], () => Date.now())];
    return Reflect.construct(target, given, made === proxy ? target : made) as object;
  };
  const proxy: typeof original = new Proxy(original, { apply, construct });
  // An assignment would throw under Node's `--frozen-intrinsics`.
  Reflect.set(holder, name, proxy);
  return () => void Reflect.set(holder, name, original);
}

/** Runs `work` with the forbidden functions replaced by ones that throw, and restores them afterwards. */
export function deterministic<Result>(work: () => Result): Result {
  const outer = { ...state };
  switchGlobals(null);
  const undo = [exemptClosing(), ...forbidden.map((each) => intercept(each, 'throw'))];
  state.scope = { undo };
  state.isSuspended = false;
  try {
    return work();
  } finally {
    // The watchdog ends a turn without running its `finally` blocks.
    switchGlobals(null);
    for (const restore of undo.reverse()) restore();
    state.scope = outer.scope;
    state.isSuspended = outer.isSuspended;
    switchGlobals(outer.active);
  }
}
