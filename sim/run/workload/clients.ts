/**
 * The default workload clients, used unless the primary service provides its own. Each client is a machine
 * that runs one script, so faults apply to it. Client operations form the history that the scenario's `model`
 * checks. A script can also hand its client to a program (workload_program.ts).
 *
 *     client    invoke, requestSend ---+                                +--> responseDeliver, return
 *     machine                          +--> requestDeliver, responseSend
 */
import * as z from 'zod';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { checkInput } from '../../base/input.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import { dropReasons, Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';
import { dispositionOf } from '../../trace/served.ts';
import { msg } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import type { RandomStream } from '../../world/random.ts';
import {
  isSleep,
  isUntil,
  type Script,
  ScriptRunner,
  sleep,
  type ScriptWait,
  wakeDelayNs,
} from '../../world/script.ts';
import { copyData, copyLogFields, ProgramError, transmit } from '../machines/datagrams.ts';
import { type HttpRequest, type HttpResponse, sendHttp } from './http_client.ts';
import { type ProcessHost, refused } from '../machines/process.ts';
import { ProcessMachine } from '../machines/process_machine.ts';
import type { World } from '../world/world.ts';
import { groupBy } from '../../base/group_by.ts';

/** The API of a workload script: `const result = yield* client.request(1, { get: 'x' })`. */
export interface Client {
  /** The client's number, starting at 1. */
  readonly number: number;
  /** The members of the primary service: 1, 2, ... */
  readonly members: readonly number[];
  /** The client's own random stream. */
  readonly random: RandomStream;
  /** True when the script should finish. Only with `windDownMs`. */
  readonly over: boolean;
  /**
   * Sends a request to a process's `onRequest`. `to` is one of `members`, or any machine's name. Throws
   * ProgramError if `to` is not exactly one machine, or if the request is not plain data.
   */
  readonly request: (
    to: number | string,
    request: unknown,
    options?: RequestOptions,
  ) => Script<RequestResult>;
  /**
   * Sends an HTTP request (default GET). A model gets an `HttpRequest` as input and an `HttpResponse` as
   * output.
   */
  readonly fetch: (url: string, options?: FetchOptions) => Script<RequestResult<HttpResponse>>;
  /** Waits for `ms` milliseconds of virtual time. Call it with `yield*`. */
  readonly sleep: (ms: number) => Script;
  /** Logs a line with an object of plain data as its fields. Properties read it with `logs(topic)`. */
  readonly log: (topic: string, fields?: object) => void;
}

/** Options of `client.request`. */
export interface RequestOptions {
  /** The timeout in virtual milliseconds, after which the outcome is unknown (default 1000). */
  readonly timeoutMs?: number;
  /**
   * Whether the operation is added to the history (default true). Use false for requests such as leader
   * discovery.
   */
  readonly inHistory?: boolean;
}

/** Options of `client.fetch`. */
export interface FetchOptions extends RequestOptions, Partial<Omit<HttpRequest, 'url'>> {}

/**
 * The outcome of a request. `refused` means that it certainly had no effect. `unknown` means that it timed
 * out, and may have taken effect or may still do so.
 */
export type RequestResult<Value = unknown> =
  | { readonly status: 'ok'; readonly response: Value }
  | { readonly status: 'refused' }
  | { readonly status: 'unknown' };

/** The script that the clients run, named after its field in the scenario. */
export type WorkloadPhase = 'setup' | 'workload' | 'finalReads';

/** Runs the workload. A service that has its own client protocol implements this. */
export interface ClientPool<ScriptClient> {
  /** See `RunInfo.unscriptedOperations` (default: none). */
  readonly unscriptedOperations?: readonly number[];
  /** The errors that operations threw, by operation id (default: none). */
  readonly errors?: ReadonlyMap<number, string>;
  /** Starts each client's script. It is called once for each phase that the scenario has. */
  start(workload: (client: ScriptClient, number: number) => Script, phase: WorkloadPhase): void;
  /**
   * Ends the workload once the faults are healed. Returns whether all scripts finished within `windDownMs`.
   * A client that is retrying has `deadlineMs()` to get a response. That deadline can grow meanwhile.
   */
  finish(windDownMs: number, deadlineMs: () => number): boolean;
  /** Whether any script of the `workload` phase did more than sleep. */
  hasRequested(): boolean;
  /** The operations for the scenario's `model`. */
  history(): readonly Operation<unknown, unknown>[];
}

const progress: Property = {
  id: 'workload/progress',
  guarantee:
    'When all faults have ended, every client gets a response within a bounded virtual time (liveness).',
};
const progressMs = 20_000;
/** Validates `RequestOptions`. */
export const requestOptions = z.strictObject({
  timeoutMs: z.number().min(0).optional(),
  inHistory: z.boolean().optional(),
});
const fetchOptions = requestOptions
  .extend({ method: z.string(), headers: z.record(z.string(), z.string()), body: z.string() })
  .partial();

/** An operation that has been invoked. Only the first call of `complete` counts. */
export interface PendingOperation {
  readonly id: number;
  readonly event: number;
  /** `reason` says why an operation did not succeed. */
  readonly complete: (result: RequestResult, reason?: string) => void;
}

/** The value that a script yields to perform an operation. */
interface OperationWait {
  readonly kind: 'operation';
  readonly input: unknown;
  readonly options: RequestOptions;
  /** It may return a function that cleans up when the operation ends. */
  readonly send: (host: ProcessHost, operation: PendingOperation) => (() => void) | void;
}

function* perform<Value>(wait: OperationWait): Script<RequestResult<Value>> {
  return (yield { ...wait }) as RequestResult<Value>;
}

/** The value that a script yields to hand its client to a program. */
export interface ProgramWait {
  readonly kind: 'program';
  readonly start: (link: ClientLink) => RunningProgram;
}

/** A program's access to its client. */
export interface ClientLink {
  readonly host: ProcessHost;
  readonly client: Client;
  readonly invoke: (wait: OperationWait, then: (result: RequestResult) => void) => void;
  /** Resumes the script. */
  readonly onReturn: () => void;
}

interface RunningProgram {
  /** Asks the program to finish. */
  readonly windDown: () => void;
  /** Prevents further operations. The process keeps running, for the final reads. */
  readonly stop: () => void;
}

/** One client's state, which outlives its processes. */
interface ClientState {
  /**
   * The client's process id in the history. The client gets a new id whenever an operation may still be
   * pending.
   */
  process: number;
  isFinished: boolean;
  /** Whether the client has received a response since the faults were healed. */
  hasResponse: boolean;
  /** When its last operation ended, or Infinity while one is pending. */
  busyUntilNs: number;
  /** When it started the first operation since its last success, or null if it has not. */
  waitingSinceNs: number | null;
  /** The number of pending operations. Only a program can have several. */
  pending: number;
  /** The reason why its last operation did not succeed, if that is known. */
  reason: string | undefined;
  /** The inputs of its last operation or, once the faults are healed, of all that it has invoked since. */
  inputs: unknown[];
  /** The program that its process runs, if any. */
  program: RunningProgram | null;
}

/** The default client pool. */
export class ScriptClients implements ClientPool<Client> {
  readonly machines: readonly ProcessMachine[];
  readonly errors = new Map<number, string>();
  private readonly world: World;
  private readonly members: readonly number[];
  private readonly isSequential: boolean;
  private readonly commonKindOf: (inputs: readonly unknown[]) => string | null;
  private readonly states: readonly ClientState[];
  private readonly clients: readonly Client[];
  private readonly operations: Operation<unknown, unknown>[] = [];
  private workload: ((client: Client, number: number) => Script) | null = null;
  private phase: WorkloadPhase = 'workload';
  private sequence = 0;
  private isOver = false;
  private requested = false;

  /**
   * `members` are the machine numbers of the primary service. `commonKindOf` names the kind of some
   * operations, or returns null if they differ.
   */
  constructor(
    world: World,
    members: readonly number[],
    isSequential: boolean,
    commonKindOf: ScriptClients['commonKindOf'],
  ) {
    this.commonKindOf = commonKindOf;
    this.world = world;
    this.members = members;
    this.isSequential = isSequential;
    this.states = Array.from({ length: world.sizes.clients }, (_, i) => ({
      process: i + 1,
      isFinished: false,
      hasResponse: false,
      busyUntilNs: 0,
      waitingSinceNs: null,
      pending: 0,
      reason: undefined,
      inputs: [],
      program: null,
    }));
    this.clients = this.states.map((_, i) => this.createClient(i + 1));
    this.machines = this.states.map((state, i) => {
      const start = (host: ProcessHost): object => {
        host.onEnd(() => {
          state.process += this.states.length;
          state.pending = 0;
          state.program = null;
        });
        this.runScript(host, i);
        return {};
      };
      const machine = new ProcessMachine(world, world.endpointOfClient(i + 1));
      machine.install({ name: 'workload', start }, { restart: 'never' });
      return machine;
    });
  }

  start(workload: (client: Client, number: number) => Script, phase: WorkloadPhase): void {
    this.workload = workload;
    this.phase = phase;
    if (phase === 'workload') this.world.declare(progress);
    for (const state of this.states) state.isFinished = false;
    for (const [i, machine] of this.machines.entries()) {
      const [host] = machine.hosts;
      const delayNs = this.world.drawBootDelayNs();
      if (host === undefined) machine.scheduleBoot(delayNs);
      else host.post(() => this.runScript(host, i), delayNs);
    }
  }

  finish(windDownMs: number, deadlineMs: () => number): boolean {
    if (this.workload === null) return false;
    const { states, world } = this;
    const startNs = world.scheduler.nowNs;
    for (const state of states) state.hasResponse = false;
    for (const state of states) state.inputs = state.inputs.slice(-1);
    const isWaiting = (state: ClientState): boolean => !state.isFinished && !state.hasResponse;
    world.run(world.scheduler.nowNs + progressMs * nsPerMs, () => !states.some(isWaiting));
    // A client that only slept was not waiting for the system.
    const isRetrying = (state: ClientState): boolean => isWaiting(state) && state.busyUntilNs > startNs;
    let waitedMs = 0;
    while (states.some(isRetrying) && waitedMs < deadlineMs()) {
      waitedMs = deadlineMs();
      world.run(startNs + waitedMs * nsPerMs, () => !states.some(isRetrying));
    }
    // Clients that wait for different operations may have met different bugs.
    // The first input is from before the wait, so it counts only if the client is still in that operation.
    const awaitedBy = ({ inputs }: ClientState): string =>
      this.commonKindOf(inputs.length > 1 ? inputs.slice(1) : inputs) ?? 'several';
    for (const [operation, stuck] of groupBy(states.filter(isRetrying), awaitedBy)) {
      const clients = stuck.map((state) => `c${states.indexOf(state) + 1}`);
      const fields = { clients, seconds: waitedMs / 1000 };
      const waits = stuck.map(({ waitingSinceNs }, i) =>
        msg('workload/waited', '{client} has waited for {seconds} s in all, since {time}.', {
          client: clients[i] as string,
          seconds: Math.floor((startNs - (waitingSinceNs ?? startNs)) / nsPerSecond + waitedMs / 1000),
          time: formatShortTime(waitingSinceNs ?? startNs),
        }),
      );
      const errors = states.flatMap(({ reason }, i) =>
        reason !== undefined && clients.includes(`c${i + 1}`)
          ? msg('workload/last-error', 'The last error of {client}: {reason}', {
              client: `c${i + 1}`,
              reason,
            })
          : [],
      );
      world.report(
        progress,
        msg(
          'workload/no-response',
          'no operation of {clients} succeeded within {seconds} s after all faults had ended',
          fields,
        ),
        { details: [...errors, ...waits, ...world.timeouts.describeAllowance()], cause: { operation } },
      );
    }
    this.isOver = windDownMs > 0;
    if (this.isOver) for (const { program } of states) program?.windDown();
    const areFinished = (): boolean => states.every(({ isFinished }) => isFinished);
    if (this.isOver && !areFinished()) world.run(world.scheduler.nowNs + windDownMs * nsPerMs, areFinished);
    const hasWoundDown = this.isOver && areFinished();
    for (const [i, { program }] of states.entries())
      if (program === null) this.machines[i]?.shutDown();
      else program.stop();
    // A program's final reads may compare the system with the outcomes of all its operations.
    const areIdle = (): boolean => states.every(({ pending }) => pending === 0);
    if (!areIdle()) world.run(world.scheduler.nowNs + progressMs * nsPerMs, areIdle);
    return hasWoundDown;
  }

  hasRequested(): boolean {
    return this.requested;
  }

  history(): readonly Operation<unknown, unknown>[] {
    return this.operations;
  }

  private createClient(number: number): Client {
    const { world } = this;
    const isOver = (): boolean => this.isOver;
    return {
      number,
      members: this.members.map((_, i) => i + 1),
      random: world.random.fork(`client/${number}`),
      get over() {
        return isOver();
      },
      request: (to, request, options = {}) => {
        checkInput(requestOptions, options, 'client.request()');
        const [server, input] = [this.serverAt(to), copyData(request, 'a request')];
        return perform({
          kind: 'operation',
          input,
          options,
          send: (host, operation) => sendRequest(host, server, input, operation),
        });
      },
      fetch(url, options = {}) {
        const { method = 'GET', headers, body } = checkInput(fetchOptions, options, 'client.fetch()');
        const input = {
          method,
          url,
          ...(headers && { headers: { ...headers } }),
          ...(body !== undefined && { body }),
        };
        const send: OperationWait['send'] = (host, { event, complete }) => {
          host.machine.cause = event;
          return sendHttp(host, input, (response) =>
            complete(typeof response === 'string' ? { status: response } : { status: 'ok', response }),
          );
        };
        return perform({ kind: 'operation', input, options, send });
      },
      sleep,
      log: (topic, fields) =>
        world.addClientLog(number, topic, copyLogFields(fields), this.machines[number - 1]?.cause),
    };
  }

  private serverAt(to: number | string): ProcessMachine {
    const [number = 0, ...others] =
      typeof to === 'string' ? this.world.dns.resolve(to) : [this.members[to - 1]];
    const server = this.world.endpoints[number];
    if (server instanceof ProcessMachine && others.length === 0) return server;
    throw new ProgramError(
      `request: there is no member ${to}: use 1 to ${this.members.length}, or one machine's name`,
    );
  }

  private runScript(host: ProcessHost, index: number): void {
    if (this.workload === null) return;
    const { scheduler } = this.world;
    const [client, state] = [this.clients[index] as Client, this.states[index] as ClientState];
    const runner = new ScriptRunner(this.workload(client, client.number));
    state.busyUntilNs = 0;
    const proceed = (wait: ScriptWait | null): void => {
      state.isFinished = wait === null;
      if (wait === null) return;
      this.requested ||= this.phase === 'workload' && isUntil(wait);
      if (isSleep(wait) || isUntil(wait))
        host.setTimer(wakeDelayNs(wait), () => proceed(runner.wake(scheduler.nowNs)));
      else if (isOperationWait(wait))
        this.invoke(host, state, wait, (result) => proceed(runner.resume(scheduler.nowNs, result)));
      else if (isProgramWait(wait)) {
        const program = wait.start({
          host,
          client,
          invoke: (operation, then) => this.invoke(host, state, operation, then),
          onReturn: () => proceed(runner.resume(scheduler.nowNs, undefined)),
        });
        if (!host.hasEnded) state.program = program;
      } else
        throw new ProgramError(
          `a workload yields ${dataText(wait.kind)}: use yield* with the client's methods`,
        );
    };
    proceed(runner.resume(scheduler.nowNs, undefined));
  }

  /** Records an operation in the history and the trace, sends it, and calls back with its outcome. */
  private invoke(
    host: ProcessHost,
    state: ClientState,
    wait: OperationWait,
    then: (result: RequestResult) => void,
  ): void {
    const { trace, scheduler, counts } = this.world;
    const {
      input,
      options: { inHistory = true, timeoutMs = 1000 },
    } = wait;
    const { number: lane, cause } = host.machine;
    this.requested ||= this.phase === 'workload';
    if (this.phase === 'workload') this.world.activeClients.add(lane);
    // In a history, the operations of one process must not overlap. So a concurrent one gets a new process
    // id.
    if (state.pending++ > 0) state.process += this.states.length;
    const id = this.world.nextOperationId();
    const text = trace.string(JSON.stringify({ kind: 'other', description: dataText(input) }));
    const event = trace.add(
      Kind.invoke,
      lane,
      cause,
      id,
      state.process,
      operationKindNames.indexOf('other'),
      text,
    );
    const call = {
      id,
      process: state.process,
      client: host.name,
      input,
      callNs: scheduler.nowNs,
      callSequence: this.sequence++,
    };
    const index = this.operations.length;
    if (inHistory)
      this.operations.push({ ...call, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } });
    let isPending = true;
    state.busyUntilNs = Infinity;
    state.waitingSinceNs ??= scheduler.nowNs;
    if (this.world.healedNs === Infinity) state.inputs[0] = input;
    else state.inputs.push(input);
    const complete = (result: RequestResult, reason?: string): void => {
      if (!isPending || host.hasEnded) return;
      isPending = false;
      if (--state.pending === 0) state.busyUntilNs = scheduler.nowNs;
      state.reason = reason;
      if (reason !== undefined) this.errors.set(id, reason);
      cleanUp?.();
      host.enter(trace.length - 1, () => {
        // To a model, undefined means that the response is unknown, which would excuse anything.
        const outcome =
          result.status === 'ok'
            ? { status: result.status, output: copyData(result.response) ?? null }
            : { status: result.status === 'refused' ? ('fail' as const) : result.status };
        const returned = { ...call, returnNs: scheduler.nowNs, returnSequence: this.sequence++, outcome };
        if (inHistory) this.operations[index] = returned;
        counts.operations[outcome.status]++;
        const failure = reason === undefined ? result.status : `${result.status}: ${reason}`;
        const description = result.status === 'ok' ? dataText(result.response) : failure;
        // What the script does next follows from this outcome.
        host.machine.cause = trace.add(
          Kind.return,
          lane,
          event,
          id,
          statusNames.indexOf(outcome.status),
          0,
          trace.string(
            JSON.stringify({
              description,
              ...(result.status === 'ok' &&
                dispositionOf(result.response) === 'errored' && { isError: true }),
            }),
          ),
        );
        if (result.status === 'ok') [state.hasResponse, state.waitingSinceNs] = [true, null];
        // Under sequential consistency, a client's program order still applies after an unknown outcome.
        if (result.status === 'unknown' && !this.isSequential) state.process += this.states.length;
        then(result);
      });
    };
    host.setTimer(timeoutMs * nsPerMs, () => complete({ status: 'unknown' }));
    const cleanUp = wait.send(host, { id, event, complete });
  }
}

function isOperationWait(wait: { readonly kind: string }): wait is OperationWait {
  return wait.kind === 'operation';
}

function isProgramWait(wait: { readonly kind: string }): wait is ProgramWait {
  return wait.kind === 'program';
}

/** Carries a request to a process's `onRequest`, and its response back. Neither is ever duplicated. */
function sendRequest(
  { world, machine }: ProcessHost,
  server: ProcessMachine,
  request: unknown,
  operation: PendingOperation,
): void {
  const { trace } = world;
  const carry = (
    leg: 'request' | 'response',
    from: number,
    to: number,
    cause: number,
    then: (event: number) => void,
  ): void => {
    const sent = trace.add(Kind[`${leg}Send`], from, cause, to, operation.id);
    transmit(world, {
      from,
      to,
      mayDuplicate: false,
      onArrival: () => then(trace.add(Kind[`${leg}Deliver`], to, sent, from, operation.id)),
      onDrop(reason) {
        world.counts.dropped++;
        trace.add(Kind.requestDrop, to, sent, from, operation.id, dropReasons.indexOf(reason));
      },
    });
  };
  carry('request', machine.number, server.number, operation.event, (event) => {
    const { host, process } = server.receiverFor('onRequest');
    const reply = (result: RequestResult, cause: number): void =>
      carry('response', server.number, machine.number, cause, () => operation.complete(result));
    if (host === null || process?.onRequest === undefined) return reply({ status: 'refused' }, event);
    let hasResponded = false;
    const respond = (response: unknown): void => {
      if (hasResponded || host.hasEnded) return;
      hasResponded = true;
      reply(
        response === refused
          ? { status: 'refused' }
          : { status: 'ok', response: copyData(response, 'a response') },
        server.cause,
      );
      host.boundary('send', machine.number, response === refused ? 'refusal' : 'response');
    };
    host.enter(
      event,
      () => {
        host.boundary('receive', machine.number, 'request');
        return process.onRequest?.(copyData(request), respond, machine.number - world.sizes.machines);
      },
      'onRequest',
    );
  });
}
