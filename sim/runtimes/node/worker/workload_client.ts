/** The worker's side of an async workload: it calls the module's exports, and implements their `client`. */
import { basename } from 'node:path';
import { inspect, types } from 'node:util';
import { nearName } from '../../../base/near_name.ts';
import type { RequestOptions, RequestResult, WorkloadPhase } from '../../../run/workload/clients.ts';
import { refused } from '../../../run/machines/process.ts';
import { copyData, copyLogFields } from '../../../run/machines/datagrams.ts';
import { returnedFalse } from '../../../run/machines/thrown.ts';
import type { RandomStream } from '../../../world/random.ts';
import type { AsyncClient } from '../async_client.ts';
import { startProgram } from '../loader/program.ts';
import { asError, captureStack, Exit, locationOf, type NodeProcess } from '../process.ts';
import type { ProgramOptions } from '../launch/executable.ts';
import type { WorkloadCalls, WorkloadCommand } from '../workload.ts';
import { operationCallsOf } from './operation_calls.ts';
import { installWorkloadFetch } from './workload_fetch.ts';

type PhaseFunctions = Partial<Record<WorkloadPhase, (client: AsyncClient) => unknown>>;

/** More overlapping operations than this come from a loop that never waits. */
const pendingMax = 1000;
const reasonLengthMax = 200;

/** Loads the module, and then runs each phase that the simulator's thread asks for. */
export function startWorkload(process: NodeProcess, start: ProgramOptions): void {
  const { send } = process.remote<WorkloadCalls>();
  const random = process.random.fork('client');
  const runs = new Map<WorkloadPhase, PhaseRun>();
  // Keep the process alive after a phase has returned, because later phases run in it too.
  process.activeHandles.add({ what: 'operation' });
  installWorkloadFetch(process);
  const module = startProgram(process, start);
  const functions = Promise.resolve(module.done).then(() =>
    functionsOf(module.exports, (problem) => rejectUsage(process, `${basename(start.program)}: ${problem}`)),
  );
  send.onCommand(
    process.register((...command: WorkloadCommand) => {
      const phase = command[1];
      if (command[0] === 'over') return runs.get(phase)?.setOver();
      const run = new PhaseRun(process, phase);
      runs.set(phase, run);
      // A rejection must end the process, even if a library handles `unhandledRejection`.
      void functions
        .then((all) => all[phase]?.(run.createClient(command[2], random, command[3])))
        .then((result) => run.finish(result))
        .catch((error: unknown) => process.exit(1, asError(error), 'workload'));
    }),
  );
}

/** Aborts the run. The program cannot catch this, because its process has ended. */
function rejectUsage(process: NodeProcess, message: string): never {
  process.remote<WorkloadCalls>().send.rejectUsage(message);
  process.end(1);
  throw new Exit();
}

function functionsOf(exports: unknown, reject: (problem: string) => never): PhaseFunctions {
  const all = Object(exports) as Readonly<Record<string, unknown>>;
  // A CommonJS module may export the function as `module.exports` itself.
  const functions = {
    workload: all['default'] ?? exports,
    setup: all['setup'],
    finalReads: all['finalReads'],
  };
  for (const [phase, value] of Object.entries(functions)) {
    const isValid = typeof value === 'function' && !types.isGeneratorFunction(value);
    if (isValid || (value === undefined && phase !== 'workload')) continue;
    const head = phase === 'workload' ? 'default async function ' : `async function ${phase}`;
    reject(`expected \`export ${head}(client) { ... }\`.`);
  }
  // A misspelt phase would never run, and the test would pass without it.
  const missing = (['setup', 'finalReads'] as const).filter((phase) => functions[phase] === undefined);
  for (const name of Object.keys(all)) {
    const near = typeof all[name] === 'function' && name.length > 3 ? nearName(name, missing) : undefined;
    if (near !== undefined) reject(`detcd never calls the export \`${name}\`. Did you mean ${near}?`);
  }
  return functions as PhaseFunctions;
}

/** One call of one of the module's functions. */
class PhaseRun {
  private readonly process: NodeProcess;
  private readonly send: WorkloadCalls;
  private readonly phase: WorkloadPhase;
  /** The call sites of the operations that have not resolved. */
  private readonly pending = new Set<Error>();
  private isOver = false;
  private hasReturned = false;

  constructor(process: NodeProcess, phase: WorkloadPhase) {
    this.process = process;
    this.send = process.remote<WorkloadCalls>().send;
    this.phase = phase;
  }

  createClient(number: number, random: RandomStream, drawnInput: unknown): AsyncClient {
    const { process, send, phase } = this;
    const isOver = (): boolean => this.isOver;
    return {
      number,
      random,
      input: drawnInput,
      refused,
      get over() {
        return isOver();
      },
      operation: (input, perform, options = {}) => this.operation(input, perform, options),
      sleep: (ms) => {
        if (!(Number.isFinite(ms) && ms >= 0))
          this.reject(`client.sleep(): expected a number of milliseconds, found ${inspect(ms)}.`);
        return new Promise((resolve) => send.sleep(phase, ms, process.registerOnce<[]>(resolve)));
      },
      log: (topic, fields) => send.log(phase, topic, this.copyFields(fields)),
    };
  }

  setOver(): void {
    this.isOver = true;
  }

  finish(result: unknown): void {
    const [callSite] = this.pending;
    if (callSite !== undefined && !this.isOver)
      this.reject(`\`${this.phase}\` returned before this operation ended: is an await missing?`, callSite);
    if (result === false) throw returnedFalse(this.phase);
    this.hasReturned = true;
    this.send.finish(this.phase);
  }

  private operation<Value>(
    input: unknown,
    perform: (signal: AbortSignal) => unknown,
    options: RequestOptions,
  ): Promise<RequestResult<Value>> {
    const { process, send, phase } = this;
    const callSite = captureStack();
    if (typeof perform !== 'function')
      this.reject('expected a function after the input: client.operation(input, () => ...).');
    if (this.hasReturned && !this.isOver)
      this.reject(`this operation starts after \`${phase}\` has returned: is an await missing?`);
    if (this.pending.add(callSite).size > pendingMax && !this.isOver)
      this.reject(`${pendingMax} operations are in progress at once: is an await missing?`);
    const copies = [this.copy(input, "an operation's input"), this.copy(options, 'the options')] as const;
    const abort = new AbortController();
    const [observer, calls] = [process.own(operationCallsOf), new Map<object, number>()];
    let response: unknown;
    let hasSettled = false;
    const attempt = async (): Promise<void> => {
      try {
        const promise = observer.start(calls, () => perform(abort.signal)) as
          Partial<PromiseLike<unknown>> | null | undefined;
        if (typeof promise?.then !== 'function')
          this.reject("the operation's function must return a Promise: is a return missing?", callSite);
        response = await (promise as PromiseLike<unknown>);
        send.complete(
          start,
          this.resultOf(response, callSite),
          undefined,
          observer.end(calls, response === refused),
        );
      } catch (error) {
        // A ReferenceError is a bug in the test, and never due to a fault. An unknown outcome would hide it.
        if (error instanceof ReferenceError) this.reject(String(error), error);
        // A failed assertion fails the run. Compare the name, because each library has its own class.
        if (Object(error).name === 'AssertionError') return process.exit(1, asError(error));
        send.complete(start, { status: 'unknown' }, describeError(error), observer.end(calls, true));
      }
      hasSettled = true;
    };
    const start = process.registerOnce<[]>(process.bound(attempt));
    return new Promise((resolve) => {
      const then = process.registerOnce((status: RequestResult['status']) => {
        process.unregister(start);
        this.pending.delete(callSite);
        observer.end(calls, true);
        if (!hasSettled) abort.abort(new DOMException('The operation timed out', 'TimeoutError'));
        resolve(status === 'ok' ? { status, response: response as Value } : { status });
      });
      send.operation(phase, copies[0], copies[1] as RequestOptions, start, then);
    });
  }

  private resultOf(value: unknown, callSite: Error): RequestResult {
    if (value === refused) return { status: 'refused' };
    // Reject a raw Response. Only the workload knows whether a 500 had an effect, and what the body means.
    if (Object.prototype.toString.call(value) === '[object Response]')
      this.reject(
        "an operation's output: expected plain data, got a Response. Throw unless it is ok, and return its text() or json().",
        callSite,
      );
    return { status: 'ok', response: this.copy(value, "an operation's output", callSite) };
  }

  private copy(data: unknown, place: string, callSite?: Error): unknown {
    try {
      return copyData(data, place);
    } catch (error) {
      return this.reject((error as Error).message, callSite);
    }
  }

  private copyFields(fields: unknown): object | undefined {
    try {
      return copyLogFields(fields);
    } catch (error) {
      return this.reject((error as Error).message);
    }
  }

  private reject(problem: string, callSite = captureStack()): never {
    const { location } = locationOf(callSite);
    return rejectUsage(this.process, location ? `${location.file}:${location.line}: ${problem}` : problem);
  }
}

/** Describes an error on one line. It includes the cause, because `fetch` only says "fetch failed". */
function describeError(error: unknown): string {
  const lineOf = (value: unknown): string =>
    (value instanceof Error ? `${value.name}: ${value.message}` : inspect(value)).split('\n')[0] ?? '';
  const cause = error instanceof Error && error.cause !== undefined ? ` (${lineOf(error.cause)})` : '';
  return `${lineOf(error)}${cause}`.slice(0, reasonLengthMax);
}
