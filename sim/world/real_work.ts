/**
 * Notices work that code starts on the host's real event loop. A run is one synchronous call, so the
 * callbacks of such work would run only after it.
 */

/** Receives the kind of the work, and the stack trace that started it. */
export type RealWorkListener = (kind: 'promise' | 'callback', stack: string) => void;

interface AsyncHooks {
  createHook(hooks: { init(id: number, type: string, trigger: number, resource: object): void }): {
    enable(): { disable(): void };
  };
}

/** The types of Node's async resources that always call back later. */
const deferred =
  /^(?:Timeout|Immediate|TickObject|Microtask|MESSAGEPORT|WORKER|FSREQ\w+|(?:FSEVENT|PROCESS|QUERY|UDP|TCP\w*|PIPE(?:CONNECT|SERVER)|GET\w+REQ)WRAP|STATWATCHER)$/;
/** These also serve synchronous calls, such as `pbkdf2Sync`. Only the others get a callback afterwards. */
const maybeDeferred = /^(?:ZLIB|\w+REQUEST)$/;
const framesMax = 40;

/** Returns a stack trace that is deep enough to reach the user's code through its libraries. */
export function currentStack(): string {
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
  Reflect.set(Error, 'stackTraceLimit', framesMax);
  const { stack = '' } = new Error();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return stack;
}

/** Returns the name of the function of Node's that has started the work, unless the caller's own code has. */
export function nodeApiIn(stack: string): string | undefined {
  const frames = stack.split('\n');
  const afterHooks = frames.slice(
    frames.findLastIndex((frame) => /node:internal\/\w+_hooks:/.test(frame)) + 1,
  );
  const caller = afterHooks.findIndex((frame) => !/node:|<anonymous>\)/.test(frame));
  return /at (?:Object\.|new )?_?([\w.]+) .*node:/.exec(afterHooks[caller - 1] ?? '')?.[1];
}

/** Watches the thread until `stop` is called. */
export class RealWorkWatch {
  readonly stop: () => void;
  private readonly undecided: (() => void)[] = [];

  /** `currentListener` returns null while the host's own code runs. */
  constructor(currentListener: () => RealWorkListener | null) {
    const { process } = globalThis as { process?: { getBuiltinModule?(name: string): AsyncHooks } };
    const asyncHooks = process?.getBuiltinModule?.('node:async_hooks');
    if (asyncHooks === undefined) {
      this.stop = watchThen(currentListener);
      return;
    }
    const promises: Promise<unknown>[] = [];
    const init = (_id: number, type: string, _trigger: number, resource: object): void => {
      const listener = currentListener();
      if (listener === null) return;
      if (type === 'PROMISE') promises.push(resource as Promise<unknown>);
      if (type === 'PROMISE' || deferred.test(type))
        return listener(type === 'PROMISE' ? 'promise' : 'callback', currentStack());
      if (!maybeDeferred.test(type)) return;
      // V8 formats a stack only when it is read.
      const origin = new Error();
      this.undecided.push(() => {
        if (Reflect.get(resource, 'ondone') ?? Reflect.get(resource, 'cb'))
          listener('callback', origin.stack ?? '');
      });
    };
    const hook = asyncHooks.createHook({ init }).enable();
    this.stop = () => {
      hook.disable();
      // Their code goes on after the run, and fails. That must not hide the report, by ending the process.
      for (const promise of promises) promise.catch(() => undefined);
    };
  }

  /** Reports the work that looked synchronous when it started. Call it once the code has returned. */
  flush(): void {
    if (this.undecided.length > 0) for (const decide of this.undecided.splice(0)) decide();
  }
}

/**
 * A browser has no hooks. But it runs only compiled code, which waits for a real promise by calling `then`.
 */
function watchThen(currentListener: () => RealWorkListener | null): () => void {
  const { prototype } = Promise;
  const original = Reflect.get(prototype, 'then');
  const apply = (target: typeof original, self: unknown, args: unknown[]): unknown => {
    currentListener()?.('promise', currentStack());
    return Reflect.apply(target, self, args);
  };
  Reflect.set(prototype, 'then', new Proxy(original, { apply }));
  return () => void Reflect.set(prototype, 'then', original);
}
