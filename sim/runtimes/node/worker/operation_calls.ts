/**
 * Observes the HTTP responses that an async workload's operations receive. One workload throws on a 503,
 * another returns its body, and a third catches every error. To the service they are all the same.
 */
import { subscribe } from 'node:diagnostics_channel';
import { current } from '../process.ts';

/** The messages of undici and of `node:http`. */
interface CallMessage {
  readonly request: { readonly upgrade?: unknown };
  readonly response: { readonly statusCode: number };
}

/** The status of each call of one operation, in the order of their starts. It is 0 until a response. */
type Calls = Map<object, number>;

/**
 * Whether a call of `node:http` has switched to another protocol, such as WebSocket. No channel reports that
 * response, and the operation's outcome then depends on the messages that follow.
 */
const hasUpgraded = (request: object): boolean => Reflect.get(request, 'upgradeOrConnect') === true;

/** Returns a process's calls. Use it through `process.own`. */
export const operationCallsOf = (): OperationCalls => new OperationCalls();

/** The calls of one process. */
class OperationCalls {
  private readonly running = new Set<Calls>();
  /** The operation whose function is being called. A later call may belong to any that is running. */
  private starting: Calls | undefined;

  onRequest(request: object): void {
    for (const calls of this.starting ? [this.starting] : this.running) calls.set(request, 0);
  }

  onResponse(request: object, status: number): void {
    for (const calls of this.running) if (calls.has(request)) calls.set(request, status);
  }

  /** Calls an operation's function, and adds its calls to `calls` until `end`. */
  start<Result>(calls: Calls, perform: () => Result): Result {
    this.running.add((this.starting = calls));
    try {
      return perform();
    } finally {
      this.starting = undefined;
    }
  }

  /**
   * Returns the status that stands for an operation, or undefined if it made no call. One that failed did so
   * at its last call. One that returned a value may have tried several servers, so its best response counts.
   */
  end(calls: Calls, hasFailed: boolean): number | undefined {
    this.running.delete(calls);
    const statuses = [...calls].flatMap(([request, status]) => (hasUpgraded(request) ? [] : status));
    const responses = statuses.filter((status) => status > 0);
    return hasFailed || responses.length === 0 ? statuses.at(-1) : Math.min(...responses);
  }
}

/** Subscribes once for the thread. A process's own subscribers would be swapped whenever another one runs. */
export function installOperationCalls(): void {
  const onStart = (message: unknown): void => {
    const { request } = message as CallMessage;
    if (!request.upgrade) current().own(operationCallsOf).onRequest(request);
  };
  const onResponse = (message: unknown): void => {
    const { request, response } = message as CallMessage;
    current().own(operationCallsOf).onResponse(request, response.statusCode);
  };
  for (const name of ['undici:request:create', 'http.client.request.start']) subscribe(name, onStart);
  for (const name of ['undici:request:headers', 'http.client.response.finish']) subscribe(name, onResponse);
}
