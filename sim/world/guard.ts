/**
 * The fourth layer of determinism (after types, lint and tidy): while a run goes on, whatever would let the outside in throws.
 * A scenario from outside this repository is checked by nothing else.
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
];

/** What reached for entropy, real time or the event loop during a run. */
export class DeterminismError extends Error {
  override readonly name = 'DeterminismError';
}

function holderOf(name: string): Holder {
  return name === 'globalThis'
    ? (globalThis as unknown as Holder)
    : ((globalThis as unknown as Holder)[name] as Holder);
}

/** Runs `work` with the forbidden functions replaced by ones that throw, and puts them back whatever happens. */
export function deterministic<Result>(work: () => Result): Result {
  const replaced: (() => void)[] = [];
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
    // A date that is told its time asks no clock.
    const construct = (target: typeof original, args: unknown[]): object =>
      args.length === 0 ? refuse() : (Reflect.construct(target, args) as object);
    holder[name] = new Proxy(original, { apply: refuse, construct });
    replaced.push(() => (holder[name] = original));
  }
  try {
    return work();
  } finally {
    for (const restore of replaced) restore();
  }
}
