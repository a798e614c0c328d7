/** The watchdog's connection to the inspector of another thread of the process. */
import { Session } from 'node:inspector';
import { type Probe, probeKey } from './probe.ts';

interface Evaluated {
  readonly result?: { readonly value?: unknown };
  readonly exceptionDetails?: object;
}

/** Close it after use, because Node warns about a session that is open at exit. */
export class ThreadInspector {
  private readonly session = new Session();
  /** Resolves once the worker is attached, or to null for the main thread. */
  private readonly workerSession: Promise<string | null>;
  private onResponse: (response: Evaluated | undefined) => void = () => undefined;
  private hasEnded = false;

  constructor(threadId: number) {
    const { session } = this;
    session.connectToMainThread();
    this.workerSession = new Promise((resolve) => {
      if (threadId === 0) return resolve(null);
      let ownId: string | undefined;
      session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
        // The title has the thread's id. `workerId` only counts the threads that this session has seen.
        if (workerInfo.title.startsWith(`[worker ${threadId}]`)) resolve((ownId = sessionId));
      });
      session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
        this.onResponse((JSON.parse(params.message) as { result?: Evaluated }).result),
      );
      session.on('NodeWorker.detachedFromWorker', ({ params: { sessionId } }) => {
        if (sessionId !== ownId) return;
        this.hasEnded = true;
        this.onResponse(undefined);
      });
      // Node attaches all existing workers before it responds.
      session.post('NodeWorker.enable', { waitForDebuggerOnStart: false }, () => {
        this.hasEnded ||= ownId === undefined;
        resolve(ownId ?? null);
      });
    });
  }

  /** Calls a method of the thread's probe. Resolves to null if the thread cannot run it. */
  async probe<Name extends keyof Probe>(
    name: Name,
    ...args: Parameters<Probe[Name]>
  ): Promise<ReturnType<Probe[Name]> | null> {
    const expression = `globalThis[Symbol.for('${probeKey}')].${name}(...${JSON.stringify(args)})`;
    const evaluated = await this.post('Runtime.evaluate', { expression, returnByValue: true });
    // V8 throws the string "illegal access" if the thread may not run JavaScript at that moment, as during a
    // worker's shutdown.
    if (evaluated?.exceptionDetails !== undefined) return null;
    return (evaluated?.result?.value ?? null) as ReturnType<Probe[Name]> | null;
  }

  /** Calls a method of the inspector's protocol. Resolves to undefined if the thread has ended. */
  async post(method: string, params: object = {}): Promise<Evaluated | undefined> {
    const sessionId = await this.workerSession;
    if (this.hasEnded) return undefined;
    return new Promise((resolve) => {
      if (sessionId === null) return this.session.post(method, params, (_, response) => resolve(response));
      this.onResponse = resolve;
      const message = JSON.stringify({ id: 1, method, params });
      this.session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
  }

  close(): void {
    this.session.removeAllListeners().disconnect();
  }
}
