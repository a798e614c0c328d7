/**
 * The run-time determinism guard. During a run, it makes calls throw if they would read real time or entropy,
 * or use the event loop. Static checks catch such calls in this repository's own code, but a user's scenario
 * is checked only by this guard.
 */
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

let isSuspended = false;

/** Runs `work` with the guard off. It is for detcd's own calls of host functions, which may be patched. */
export function withoutGuard<Result>(work: () => Result): Result {
  const wasSuspended = isSuspended;
  isSuspended = true;
  try {
    return work();
  } finally {
    isSuspended = wasSuspended;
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

/** Runs `work` with the forbidden functions replaced by ones that throw, and restores them afterwards. */
export function deterministic<Result>(work: () => Result): Result {
  const replaced = [exemptClosing()];
  for (const [holderName, name] of forbidden) {
    const holder = holderOf(holderName);
    const original = holder[name];
    if (typeof original !== 'function') continue;
    const refuse = (): never => {
      const what = holderName === 'globalThis' ? name : `${holderName}.${name}`;
      throw new DeterminismError(
        `${what} was called during a run: use the script's sleep and random, or the machine's after, nowMs, wallMs and random`,
      );
    };
    // `new Date(time)` does not read the clock, so it is allowed.
    const construct = (target: typeof original, args: unknown[]): object =>
      args.length === 0 && !isSuspended ? refuse() : (Reflect.construct(target, args) as object);
    const apply = (target: typeof original, self: unknown, args: unknown[]): unknown =>
      isSuspended ? Reflect.apply(target, self, args) : refuse();
    // An assignment would throw under Node's `--frozen-intrinsics`.
    Reflect.set(holder, name, new Proxy(original, { apply, construct }));
    replaced.push(() => Reflect.set(holder, name, original));
  }
  const wasSuspended = isSuspended;
  isSuspended = false;
  try {
    return work();
  } finally {
    isSuspended = wasSuspended;
    for (const restore of replaced) restore();
  }
}
