/** The API that an async workload gets. worker/workload_client.ts implements it. */
import type { Client, RequestOptions, RequestResult } from '../../run/workload/clients.ts';
import type { refused } from '../../run/machines/process.ts';

/**
 * The global `AbortSignal`. It is looked up, so that detcd's types also compile without Node's or the DOM's.
 */
export type OperationSignal = typeof globalThis extends { AbortSignal: { prototype: infer Signal } }
  ? Signal
  : unknown;

/**
 * The argument of the functions that a `nodeWorkload` module exports. Import it with `import type`, because
 * the module runs inside the simulation.
 *
 * @example
 * import type { AsyncClient } from 'detcd';
 *
 * export default async function (client: AsyncClient): Promise<void> {
 *   while (!client.over) {
 *     await client.operation({ f: 'read' }, async (signal) => {
 *       const response = await fetch('http://store/', { signal });
 *       return response.ok ? response.text() : client.refused;
 *     });
 *     await client.sleep(100);
 *   }
 * }
 */
export interface AsyncClient<Input = unknown> extends Pick<Client, 'number' | 'random' | 'log'> {
  /** The value that this run drew from the scenario's `input`, or undefined if it has none. */
  readonly input: Input;
  /**
   * True when the workload should return. After that, it has `windDownMs` to finish. An operation that it
   * starts any later never runs and never resolves.
   */
  readonly over: boolean;
  /** The value for an operation's function to return if the operation certainly had no effect. */
  readonly refused: typeof refused;
  /**
   * Calls `perform` and records it as one operation of the history. The model gets `input`, and the value of
   * `perform` as the output (null for undefined). Both must be plain data. The promise never rejects. Its
   * `status` is one of:
   *
   * - `ok`: `perform` resolved.
   * - `refused`: it resolved to `client.refused`, or the shrinker removed the operation.
   * - `unknown`: it threw, or `timeoutMs` passed and `signal` was aborted. It may still take effect.
   *
   * Operations may overlap. Invalid arguments, and a ReferenceError in `perform`, abort the run with a
   * UsageError. An AssertionError in `perform` fails the run.
   */
  readonly operation: <Value>(
    input: unknown,
    perform: (signal: OperationSignal) => PromiseLike<Value>,
    options?: RequestOptions,
  ) => Promise<RequestResult<Exclude<Value, symbol>>>;
  /**
   * Waits for `ms` milliseconds of virtual time, and at least 1. The shrinker can skip this wait, but not a
   * `setTimeout`.
   */
  readonly sleep: (ms: number) => Promise<void>;
}
