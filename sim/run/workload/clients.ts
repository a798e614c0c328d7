/**
 * The default workload clients, used unless the primary service provides its own. Each client is a machine
 * that runs one script, so faults apply to it. Client operations form the history that the scenario's `model`
 * checks. A script can also hand its client to a program (workload_program.ts).
 *
 *     client    invoke, requestSend ---+                                +--> responseDeliver, return
 *     machine                          +--> requestDeliver, responseSend
 */
import * as z from 'zod';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput, syncFunction } from '../../base/input.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { dropReasons, Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';
import { dispositionOf, httpStatusOf, isServed } from '../../trace/summary/served.ts';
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
import { windDown } from './wind_down.ts';
import type { Attempt, RouteFacts, WorkloadPhase } from './attempt.ts';

/** The API of a workload script: `const result = yield* client.request(1, { get: 'x' })`. */
export interface Client {
  /** The client's number, starting at 1. */
  readonly number: number;
  /** The members of the primary service: 1, 2, ... */
  readonly members: readonly number[];
  /** The client's own random stream. */
  readonly random: RandomStream;
  /** Whether the workload should end. The script then has the scenario's `windDownMs` to finish. */
  readonly over: boolean;
  /**
   * Sends a request to a process's `onRequest`. `to` is one of `members`, or any machine's name. Throws
   * ProgramError if `to` is not exactly one machine, or if the request is not plain data.
   */
  readonly request: (
    to: number | string,
    request: unknown,
    options?: RequestOptions & OutcomeOptions<unknown>,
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

/** The option of `client.request` and `client.fetch` that interprets a response. */
export interface OutcomeOptions<Response> {
  /**
   * Returns what a response shows about the operation's effect (default: `ok` for every response). A model
   * gets only the responses that are `ok`. A 500 may follow a commit, so use
   * `({ status }) => (status >= 500 ? 'unknown' : 'ok')` for a service that sends such errors.
   */
  readonly outcomeOf?: (response: Response) => RequestResult['status'];
}

/** Options of `client.fetch`. */
export interface FetchOptions
  extends RequestOptions, OutcomeOptions<HttpResponse>, Partial<Omit<HttpRequest, 'url'>> {}

/**
 * The outcome of a request. `refused` means that it certainly had no effect. `unknown` means that it may
 * have taken effect or may still do so, as after a timeout.
 */
export type RequestResult<Value = unknown> =
  | { readonly status: 'ok'; readonly response: Value }
  | { readonly status: 'refused' }
  | { readonly status: 'unknown' };

export type { WorkloadPhase };

/** The facts about an operation that a `model` does not get. */
export interface OperationDetails {
  /** The machine that it was last sent to, or 0. */
  readonly server: number;
  readonly phase: WorkloadPhase;
  /** Why it did not succeed, if that is known. */
  readonly error?: string | undefined;
  /**
   * Only the calls of a `script` must succeed (the default). A ready-made workload has `generated` others at
   * random, and a lease's renewals and a call that the nemesis injects are in the `background`.
   */
  readonly origin?: 'script' | 'generated' | 'background';
  /** See `ClientPool.kinds`. */
  readonly kinds?: readonly string[];
}

/** Runs the workload. A service that has its own client protocol implements this. */
export interface ClientPool<ScriptClient> {
  /** See `RunInfo.unscriptedOperations` (default: none). */
  readonly unscriptedOperations?: readonly number[];
  /**
   * The operations that have ended, in that order (default: only the history is known).
   * @internal
   */
  readonly ended?: readonly Attempt[];
  /** Returns the kinds by which a filter selects each operation, by its id (default: from its request). */
  kinds?(): ReadonlyMap<number, readonly string[]>;
  /** Starts each client's script. It is called once for each phase that the scenario has. */
  start(workload: (client: ScriptClient, number: number) => Script, phase: WorkloadPhase): void;
  /**
   * Ends the workload after the faults. Returns whether all scripts finished within `windDownMs`. If that is
   * 0, it waits up to `graceMs` for the scripts that have read `client.over`.
   */
  finish(windDownMs: number, graceMs: number): boolean;
  /** Stops the background work of a client whose script has thrown, such as its renewals of leases. */
  abort?(number: number): void;
  /** Whether a script has read `client.over`, and so expects time to finish (default: none has). */
  hasReadOver?(): boolean;
  /** Whether any script of the `workload` phase did more than sleep. */
  hasRequested(): boolean;
  /** The operations for the scenario's `model` and its properties, in the order of their calls. */
  history(): readonly Operation<unknown, unknown>[];
  /**
   * Returns the details of the operation at this position in the last result of `history`.
   * @internal
   */
  detailsAt?(position: number): OperationDetails;
}

/** The time that the operations in progress get when the workload ends. */
const drainMs = 20_000;
/** Validates `RequestOptions`. */
export const requestOptions = z.strictObject({
  timeoutMs: z.number().min(0).optional(),
  inHistory: z.boolean().optional(),
});
const scriptOptions = requestOptions.extend({ outcomeOf: syncFunction.optional() });
const fetchOptions = scriptOptions
  .extend({ method: z.string(), headers: z.record(z.string(), z.string()), body: z.string() })
  .partial();

/** An operation that has been invoked. Only the first call of `complete` counts. */
export interface PendingOperation {
  readonly id: number;
  readonly event: number;
  /** `reason` says why there is no response. `status` is that of its HTTP call, or 0 if that failed. */
  readonly complete: (result: RequestResult, reason?: string, status?: number) => void;
}

/** The value that a script yields to perform an operation. */
export interface OperationWait {
  readonly kind: 'operation';
  readonly input: unknown;
  readonly options: RequestOptions & OutcomeOptions<never>;
  /** The machine that it goes to (default: the one that the client has last used when it ends). */
  readonly server?: number;
  readonly route?: RouteFacts;
  /** Whether the program has already sent it. It then has no timeout, and the shrinker cannot remove it. */
  readonly isObserved?: boolean;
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
  /** The number of pending operations. Only a program can have several. */
  pending: number;
  /** The program that its process runs, if any. */
  program: RunningProgram | null;
}

/** The default client pool. */
export class ScriptClients implements ClientPool<Client> {
  /** When the workload was stopped. */
  stoppedNs = Infinity;
  readonly machines: readonly ProcessMachine[];
  readonly ended: Attempt[] = [];
  /** The operations in progress, oldest first. */
  readonly pending = new Set<Attempt>();
  readonly unscriptedOperations: number[] = [];
  /** Called when an operation has ended. */
  onEnd: ((attempt: Attempt) => void) | undefined;
  private readonly world: World;
  private readonly members: readonly number[];
  private readonly isSequential: boolean;
  private readonly states: readonly ClientState[];
  private readonly clients: readonly Client[];
  private readonly operations: Operation<unknown, unknown>[] = [];
  /** The attempt of each of the `operations`. */
  private readonly attempts: Attempt[] = [];
  private workload: ((client: Client, number: number) => Script) | null = null;
  private phase: WorkloadPhase = 'workload';
  private sequence = 0;
  private isOver = false;
  /** The numbers of the clients whose scripts have read `over`. */
  private readonly overReaders = new Set<number>();
  private requested = false;

  /** `members` are the machine numbers of the primary service. */
  constructor(world: World, members: readonly number[], isSequential: boolean) {
    this.world = world;
    this.members = members;
    this.isSequential = isSequential;
    this.states = Array.from({ length: world.sizes.clients }, (_, i) => ({
      process: i + 1,
      isFinished: false,
      pending: 0,
      program: null,
    }));
    this.clients = this.states.map((_, i) => this.createClient(i + 1));
    this.machines = this.states.map((state, i) => {
      const start = (host: ProcessHost): object => {
        host.onEnd(() => {
          state.process += this.states.length;
          state.pending = 0;
          state.program = null;
          for (const each of this.pending) if (each.client === host.name) this.pending.delete(each);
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
    for (const state of this.states) state.isFinished = false;
    for (const [i, machine] of this.machines.entries()) {
      const [host] = machine.hosts;
      const delayNs = this.world.drawBootDelayNs();
      if (host === undefined) machine.scheduleBoot(delayNs);
      else host.post(() => this.runScript(host, i), delayNs);
    }
  }

  /** The names of the clients whose scripts have neither returned nor failed. */
  get running(): string[] {
    return this.machines
      .filter(({ isFinished }, i) => !isFinished && this.states[i]?.isFinished === false)
      .map(({ number }) => this.world.nameOf(number));
  }

  finish(windDownMs: number, graceMs: number): boolean {
    if (this.workload === null) return false;
    const { states, world } = this;
    if (windDownMs > 0) for (const { program } of states) program?.windDown();
    const scripts = {
      setOver: (isOver: boolean) => void (this.isOver = isOver),
      haveFinished: () => states.every(({ isFinished }) => isFinished),
      haveReadersFinished: () => this.overReaders.values().every((number) => states[number - 1]?.isFinished),
    };
    const hasWoundDown = windDown(world, scripts, windDownMs, graceMs);
    this.stoppedNs = world.scheduler.nowNs;
    for (const [i, { program }] of states.entries())
      if (program === null) this.machines[i]?.shutDown();
      else program.stop();
    // A program's final reads may compare the system with the outcomes of all its operations.
    const areIdle = (): boolean => states.every(({ pending }) => pending === 0);
    if (!areIdle()) world.run(world.scheduler.nowNs + drainMs * nsPerMs, areIdle);
    return hasWoundDown;
  }

  hasReadOver(): boolean {
    return this.overReaders.size > 0;
  }

  hasRequested(): boolean {
    return this.requested;
  }

  history(): readonly Operation<unknown, unknown>[] {
    return this.operations;
  }

  detailsAt(position: number): OperationDetails {
    const { server, phase, outcome } = this.attempts[position] as Attempt;
    return { server, phase, error: outcome };
  }

  private createClient(number: number): Client {
    const { world } = this;
    const isOver = (): boolean => {
      this.overReaders.add(number);
      return this.isOver;
    };
    return {
      number,
      members: this.members.map((_, i) => i + 1),
      random: world.random.fork(`client/${number}`),
      get over() {
        return isOver();
      },
      request: (to, request, options = {}) => {
        checkInput(scriptOptions, options, 'client.request()');
        const [server, input] = [this.serverAt(to), copyData(request, 'a request')];
        return perform({
          kind: 'operation',
          input,
          options,
          server: server.number,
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
        return perform({
          kind: 'operation',
          input,
          options,
          send(host, { event, complete }) {
            host.machine.cause = event;
            return sendHttp(host, input, (response) =>
              complete(typeof response === 'string' ? { status: response } : { status: 'ok', response }),
            );
          },
        });
      },
      sleep,
      log: (topic, fields) => {
        const machine = this.machines[number - 1];
        const line = world.addClientLog(number, topic, copyLogFields(fields), machine?.cause);
        machine?.hosts[0]?.boundary('log', '', line);
      },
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
      route,
      isObserved = false,
      options: { inHistory = true, timeoutMs = 1000, outcomeOf },
    } = wait;
    const { number: lane, cause } = host.machine;
    const isScripted = this.phase === 'workload';
    this.requested ||= isScripted;
    if (isScripted) this.world.activeClients.add(lane);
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
    if (isObserved) this.unscriptedOperations.push(id);
    const attempt: Attempt = {
      id,
      client: host.name,
      isScripted,
      phase: this.phase,
      input,
      event,
      startNs: scheduler.nowNs,
      route,
      isObserved,
      server: wait.server ?? 0,
      endNs: Infinity,
      disposition: 'pending',
    };
    this.pending.add(attempt);
    if (inHistory) this.attempts.push(attempt);
    const complete: PendingOperation['complete'] = (received, reason, status) => {
      if (!this.pending.delete(attempt)) return;
      state.pending--;
      const response = received.status === 'ok' ? received.response : undefined;
      attempt.server ||= host.lastPeer;
      attempt.endNs = scheduler.nowNs;
      attempt.status = httpStatusOf(response) ?? (status || undefined);
      // A workload may throw on a status that it does not expect, or catch a connection's error.
      const isAnswered = received.status === 'ok' ? status !== 0 : (status ?? 0) >= 400;
      attempt.disposition = isAnswered ? dispositionOf(response, attempt.status) : 'unanswered';
      const isError = !isServed(attempt.disposition);
      const refusal = received.status === 'refused' ? 'refused' : undefined;
      attempt.outcome = received.status === 'ok' ? dataText(response) : (reason ?? refusal);
      this.ended.push(attempt);
      this.onEnd?.(attempt);
      cleanUp?.();
      host.enter(trace.length - 1, () => {
        const result = interpret(received, outcomeOf);
        // To a model, undefined means that the response is unknown, which would excuse anything.
        const outcome =
          result.status === 'ok'
            ? { status: result.status, output: copyData(result.response) ?? null }
            : { status: result.status === 'refused' ? ('fail' as const) : result.status };
        const returned = { ...call, returnNs: scheduler.nowNs, returnSequence: this.sequence++, outcome };
        if (inHistory) this.operations[index] = returned;
        counts.operations[outcome.status]++;
        const failure = reason === undefined ? result.status : `${result.status}: ${reason}`;
        const description = received.status === 'ok' ? attempt.outcome : failure;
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
              ...(isError === (result.status === 'ok') && { isError }),
            }),
          ),
        );
        // Under sequential consistency, a client's program order still applies after an unknown outcome.
        if (result.status === 'unknown' && !this.isSequential) state.process += this.states.length;
        then(result);
      });
    };
    if (!isObserved) host.setTimer(timeoutMs * nsPerMs, () => complete({ status: 'unknown' }));
    const cleanUp = wait.send(host, { id, event, complete });
  }
}

/** Applies the user's `outcomeOf` to a response. Throws ProgramError if that returns anything else. */
function interpret(received: RequestResult, outcomeOf: OperationWait['options']['outcomeOf']): RequestResult {
  if (received.status !== 'ok' || outcomeOf === undefined) return received;
  const status: unknown = outcomeOf(copyData(received.response) as never);
  if (status === 'ok') return received;
  if (status === 'refused' || status === 'unknown') return { status };
  throw new ProgramError(`\`outcomeOf\` returned ${dataText(status)}: return 'ok', 'refused' or 'unknown'`);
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
