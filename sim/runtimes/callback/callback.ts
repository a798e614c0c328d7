/**
 * The `callback` runtime, for protocols and libraries whose transport and storage are passed in. A program is
 * a function that is called at every boot and returns its handlers.
 *
 * Operations that take time, such as timers and syncs, complete through a callback or a promise
 * (event_loop.ts). A crash loses the program's memory, with its timers, promises and unfinished syncs.
 *
 * Each boot takes the program from a new instance of its modules (run/scenario/origin.ts), in which `await`
 * is compiled (async_functions.ts).
 */
import * as z from 'zod';
import { membersMax, nsPerMs } from '../../../core/limits.ts';
import {
  checkInput,
  describeValue,
  syncFunction,
  typeBy,
  UsageError,
  wholeNumber,
} from '../../base/input.ts';
import { msg } from '../../base/message.ts';
import { nearName } from '../../base/near_name.ts';
import { ProgramError } from '../../run/machines/datagrams.ts';
import { type Process, type ProcessHost, refused, type Runtime } from '../../run/machines/process.ts';
import type { NodeStatus } from '../../run/machines/status.ts';
import type { AnyService, Service } from '../../run/scenario/service.ts';
import { checkThrown } from '../../run/verdict/nothing_crashes.ts';
import { warnOfSharedVariables } from '../../run/verdict/tested_something.ts';
import type { MachineView } from '../../trace/machine_view.ts';
import { withoutGuard } from '../../world/guard.ts';
import type { RandomStream } from '../../world/random.ts';
import { currentLoop, EventLoop, ProgramPromise } from './event_loop.ts';
import { type Files, filesOf } from './files.ts';
import { StormGuard } from './storm_guard.ts';
import { toExactJson } from '../../trace/literals.ts';

/**
 * The event handlers that a program returns when its machine boots. They last until the machine stops.
 * Messages are copied, as if they crossed a real network. `onMessage` and `onRequest` may be async. Their
 * results are ignored, and other events are handled while they wait.
 */
export interface Program {
  /**
   * Handles a message from another machine. Messages may be late, duplicated, reordered or lost. `sender` is
   * the sending machine's name. `from` is its number in this group, or 0 if it is not in the group.
   */
  onMessage?(message: unknown, from: number, sender: string): unknown;
  /**
   * Handles a request that a workload sent with `client.request`. `respond` may be called at once, later or
   * never. If the response is undefined, the checker's model sees null.
   */
  onRequest?(request: unknown, respond: (response: unknown) => void, client: number): unknown;
  /**
   * Returns what the viewer's stage draws of this machine, such as its data and timer. Its fields replace
   * the votes and the log that follow from `Machine.show`. Only the viewer calls it, after each of the
   * machine's events. It must not change anything. If it returns anything but a `MachineView`, the viewer
   * stops with a UsageError.
   */
  inspect?(): MachineView;
}

/** A callback program: the function that is called at each boot. It may be async. */
export type ProgramFunction<Running extends Program = Program> = (
  machine: Machine,
) => Running | Promise<Running>;

/** A timer that `Machine.after` has started. */
export interface Timer {
  /** Prevents the callback. It does nothing if the timer has fired or was cancelled. */
  readonly cancel: () => void;
}

/** A machine, as its program sees it. */
export interface Machine {
  /** The machine's number within its group, starting at 1. */
  readonly number: number;
  /** The numbers of all machines that run this program. */
  readonly members: readonly number[];
  /** The program's random stream. It continues across restarts. */
  readonly random: RandomStream;
  /** The machine's files. Only synced writes are certain to survive a power loss. */
  readonly disk: Files;
  /** Monotonic time on the machine's clock, which can drift or freeze. */
  readonly nowMs: () => number;
  /** Wall-clock time in milliseconds since 1970. Clock faults can make it jump. */
  readonly wallMs: () => number;
  /** Calls back after this many milliseconds on the machine's clock. */
  readonly after: (ms: number, then: () => unknown) => Timer;
  /** Resolves after this many milliseconds on the machine's clock. */
  readonly sleep: (ms: number) => Promise<void>;
  /** Sends plain data to another member, or to any machine by name. */
  readonly send: (to: number | string, message: unknown) => void;
  /**
   * Logs a line, optionally with structured `fields`. The scenario's property checks can read both through
   * `logs()`.
   */
  readonly log: (text: string, fields?: object) => void;
  /**
   * Publishes the program's status, for the viewer, the nemesis and the consensus checks. Its `leader` and
   * `vote` are numbers from `members`. A function is called after each event from now on, and must not change
   * anything. Throws ProgramError for an invalid status.
   */
  readonly show: (status: NodeStatus | (() => NodeStatus)) => void;
  /**
   * Ends the program at once. With a code other than 0 (the default), it starts again one second later. Its
   * unsynced writes stay in the page cache.
   */
  readonly exit: (code?: number) => never;
}

/** One machine's state, as the scenario's property checks read it in `services.NAME`. */
export interface NodeState<Running extends Program = Program> {
  /** The machine's number. */
  readonly number: number;
  /** Whether the program is running. A paused program is up. */
  readonly isUp: boolean;
  /** The value that the program returned at its last boot. Null while it is down or still booting. */
  readonly program: Running | null;
  /** The status that the program last published with `Machine.show`. */
  readonly status: NodeStatus;
}

/** Options of `callback`. */
export interface CallbackOptions {
  /** The number of machines (default 3). */
  readonly count?: number;
  /**
   * The smallest number of machines that the program supports. The `--members` option cannot go below it
   * (default 1).
   */
  readonly countMin?: number;
  /**
   * Names the machines `PREFIX1`, `PREFIX2`, ... instead of `NAME-1`, `NAME-2`, ..., where NAME is the
   * group's key in `machines`.
   */
  readonly namePrefix?: string;
  /**
   * The most messages that a machine may send per second, and the most timers that it may start (default
   * 10,000). A burst may be ten times as large. Beyond that, the run fails with `process/no-storm`.
   */
  readonly eventsPerSecondMax?: number;
  /**
   * The program's environment variables (default: none). `process.env` has nothing of the host's environment,
   * but it has HOSTNAME and HOME. TZ and LANG set the time zone and the locale (default: UTC and en-US).
   */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Whether all machines and boots call the very function that you pass (default false). The variables
   * outside it are then shared with the test, and survive a crash, so a program that keeps data there can
   * pass although it loses that data. Such a program cannot be async.
   */
  readonly sharesVariables?: boolean;
  /** Describes a message on the timeline, which otherwise shows its `type`. */
  describe?(this: void, message: unknown): string;
}

/** A group of machines that run one program. */
export type CallbackService<Running extends Program = Program> = Service<readonly NodeState<Running>[]>;

const unsealed = msg(
  'callback/unsealed',
  "A program with `sharesVariables` runs the test's own modules. It was not checked that it reads none of your shell's variables through them.",
);

const aFunction = typeBy((value) => typeof value === 'function', 'a function');

const optionsSchema = z
  .strictObject({
    count: wholeNumber(1, membersMax),
    countMin: wholeNumber(1, membersMax),
    namePrefix: z.string().min(1),
    eventsPerSecondMax: wholeNumber(1),
    env: z.record(z.string(), z.string()),
    sharesVariables: z.boolean(),
    describe: syncFunction,
  })
  .partial();

/**
 * Runs a program on several machines. Throws UsageError for an invalid option.
 *
 * The global timers, clocks and random values are the machine's. The program's function may be async, and
 * messages and requests then wait until it has returned. An uncaught error or an unhandled rejection is a
 * crash, unless the disk has just returned EIO or has failed the boot. The program then starts again.
 *
 * Each boot has new instances of the program's modules, so their variables are the memory of one process. For
 * that, detcd evaluates the code that has made the scenario again. If it cannot, a run that restarts the
 * program is inconclusive, unless the program uses no outer variable or has `sharesVariables`.
 *
 * @example
 * import { callback, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: {
 *     echo: callback(() => ({ onRequest: (request, respond) => respond(request) }), { count: 3 }),
 *   },
 * });
 */
export function callback<Running extends Program>(
  program: ProgramFunction<Running & Program>,
  options: CallbackOptions = {},
): CallbackService<Running> {
  checkInput(z.object({ program: aFunction }), { program }, 'callback()');
  const { count = 3, countMin = 1, namePrefix } = checkInput(optionsSchema, options, 'callback()');
  return {
    kind: 'callback',
    members: count,
    membersMin: countMin,
    ...(namePrefix !== undefined && { namePrefix }),
    ...(options.env && { env: options.env }),
    hasRoles: true,
    options: { ...options, program },
    create({ spawn, members, reload, sharing, world }) {
      const booted = new Set<number>();
      const start: ProgramFunction<Running> = (machine) => {
        const isDeclared = options.sharesVariables === true;
        const fresh = isDeclared ? undefined : (programOf(reload?.()) as typeof program | undefined);
        if (fresh !== undefined) return fresh(machine);
        (currentLoop() as EventLoop).whyUncompiled = isDeclared
          ? 'it has `sharesVariables`'
          : sharing?.problem;
        if (isDeclared) world.warn(unsealed, { kind: 'unchecked' });
        const isRestart = booted.has(machine.number);
        booted.add(machine.number);
        if (isRestart && !isDeclared && sharing && !withoutGuard(() => sharing.isSelfContained(program)))
          warnOfSharedVariables(world, sharing.problem);
        return program(machine);
      };
      const machines = spawn(callbackRuntime(start, members, options));
      return {
        startsEarly: () => true,
        get state() {
          return machines.map(({ isUp, process }, i) => ({
            number: i + 1,
            isUp,
            program: process?.program ?? null,
            status: process?.status() ?? initialStatus,
          }));
        },
      };
    },
  };
}

/** Returns the function that was passed to `callback`, unless it has `sharesVariables`. */
export function programOf(service: AnyService | undefined): unknown {
  if (service?.kind !== 'callback') return undefined;
  const { program, sharesVariables } = Object(service.options) as CallbackOptions & { program?: unknown };
  return sharesVariables === true ? undefined : program;
}

const initialStatus: NodeStatus = { role: 'follower' };

/**
 * Creates the runtime that runs one callback program on a group of machines. The program numbers the group's
 * members from 1, and `group` lists their simulation-wide machine numbers.
 */
function callbackRuntime<Running extends Program>(
  start: ProgramFunction<Running>,
  group: readonly number[],
  { describe, env, eventsPerSecondMax = 10_000 }: CallbackOptions,
): Runtime<CallbackProcess<Running>> {
  const members = group.map((_, i) => i + 1);
  const peer = (host: ProcessHost, to: number): number => {
    const number = group[to - 1];
    if (number !== undefined && number !== host.machine.number) return number;
    const others = members.filter((member) => group[member - 1] !== host.machine.number).join(', ');
    throw new ProgramError(
      `send: ${host.name} sends to ${number === undefined ? to : 'itself'}; the others are ${others}`,
    );
  };
  return {
    name: 'callback',
    start(host) {
      let status = initialStatus;
      const storms = new StormGuard(host, eventsPerSecondMax);
      const loop = new EventLoop(host, storms, { ...env, ...host.world.env });
      const publish = (given: NodeStatus): void => {
        host.setStatus(withMachineNumbers(given, group));
        status = { ...given };
      };
      const machine: Machine = {
        number: group.indexOf(host.machine.number) + 1,
        members,
        random: host.random,
        disk: filesOf(host, loop),
        nowMs: () => host.nowNs() / nsPerMs,
        wallMs: () => Number(host.wallNs() / BigInt(nsPerMs)),
        after(ms, then) {
          let pending: (() => unknown) | null = then;
          loop.startTimer(checkDelay('after', ms), () => pending?.());
          return { cancel: () => void (pending = null) };
        },
        sleep(ms) {
          const { promise, resolve } = ProgramPromise.withResolvers<void>();
          loop.startTimer(checkDelay('sleep', ms), resolve);
          return promise;
        },
        send(to, message) {
          host.checkRunning();
          storms.onMessage(message);
          host.send(typeof to === 'string' ? to : peer(host, to), message, describe?.(message));
        },
        log: (text, fields) => {
          host.checkRunning();
          const json = fields && toExactJson(fields);
          host.log(json === undefined ? text : `${text} ${json}`, { fields: json });
        },
        show(given) {
          host.checkRunning();
          host.afterCallback =
            typeof given === 'function' ? () => loop.run(() => publish(given())) : undefined;
          if (typeof given !== 'function') publish(given);
        },
        exit(code = 0) {
          host.checkRunning();
          if (!Number.isInteger(code) || code < 0 || code > 255)
            throw new ProgramError(`exit: expected a code from 0 to 255, got ${String(code)}`);
          return loop.exit(code);
        },
      };
      const process = new CallbackProcess<Running>(host, loop, group, () => status);
      const { faultsHit } = host.machine.disk;
      host.checkThrown = (error) =>
        checkThrown(host, error, process.program === null && host.machine.disk.faultsHit > faultsHit);
      loop.run(() => process.boot(start(withSourceLines(machine, host))));
      return process;
    },
  };
}

/** A program's process. While an async program boots, its messages and requests wait for its handlers. */
class CallbackProcess<Running extends Program> implements Process {
  /** Null until the program has returned its handlers. */
  program: Running | null = null;
  readonly status: () => NodeStatus;
  onMessage: NonNullable<Process['onMessage']> = (...args) => this.hold(() => this.onMessage(...args));
  onRequest?: NonNullable<Process['onRequest']> = (request, respond, client) =>
    this.hold(() => (this.onRequest ? this.onRequest(request, respond, client) : respond(refused)));
  inspect?: NonNullable<Process['inspect']>;
  private readonly host: ProcessHost;
  private readonly loop: EventLoop;
  private readonly group: readonly number[];
  private readonly held: { readonly deliver: () => unknown; readonly cause: number }[] = [];

  constructor(host: ProcessHost, loop: EventLoop, group: readonly number[], status: () => NodeStatus) {
    [this.host, this.loop, this.group, this.status] = [host, loop, group, status];
  }

  get isBooting(): boolean {
    return this.program === null;
  }

  get onTerminate(): (() => void) | undefined {
    const job = this.loop.handlers?.onTerminate();
    return job && (() => this.loop.run(job));
  }

  /** Takes what the program's function has returned. */
  boot(result: Running | PromiseLike<Running>): void {
    if (typeof (result as Partial<PromiseLike<Running>> | undefined)?.then !== 'function')
      this.install(result as Running);
    else void ProgramPromise.resolve(result).then((program) => this.install(program));
  }

  private hold(deliver: () => unknown): void {
    this.held.push({ deliver, cause: this.host.machine.cause });
  }

  private install(program: Running): void {
    const { host, loop, group } = this;
    if (typeof program !== 'object' || program === null)
      throw new ProgramError(
        `expected the program to return an object of handlers, got ${String(program as unknown)}`,
      );
    checkHandlers(program);
    this.program = program;
    this.onMessage = (message, from) =>
      loop.run(() => program.onMessage?.(message, group.indexOf(from) + 1, host.world.nameOf(from)));
    const onRequest = program.onRequest?.bind(program);
    if (onRequest === undefined) delete this.onRequest;
    else this.onRequest = (request, respond, client) => loop.run(() => onRequest(request, respond, client));
    if (program.inspect !== undefined)
      this.inspect = () => renumbered(program.inspect?.() as MachineView, group);
    for (const { deliver, cause } of this.held.splice(0)) host.post(deliver, 0, cause);
  }
}

function checkDelay(method: string, ms: number): number {
  if (Number.isFinite(ms) && ms >= 0) return ms;
  throw new ProgramError(`${method}: expected a non-negative number of milliseconds, got ${String(ms)}`);
}

/** Converts the member numbers in a status from the group's to the simulation's. */
function withMachineNumbers(status: NodeStatus, group: readonly number[]): NodeStatus {
  // The status has not been validated yet.
  const { leader, vote } = Object(status) as NodeStatus;
  if (!leader && !vote) return status;
  if (vote && group[vote - 1] === undefined)
    throw new ProgramError(
      `show: expected \`vote\` to be from 1 to ${group.length}, or null, got ${describeValue(vote)}`,
    );
  return {
    ...status,
    ...(leader && { leader: group[leader - 1] ?? 0 }),
    ...(vote && { vote: group[vote - 1] }),
  };
}

/** Converts the member numbers in a view from the group's to the simulation's. */
function renumbered(view: MachineView, group: readonly number[]): MachineView {
  // The view has not been validated yet.
  if (!Array.isArray((view as MachineView | undefined)?.suspicions)) return view;
  const suspicions = view.suspicions?.map((each) => ({ ...each, member: group[each.member - 1] ?? 0 }));
  return { ...view, suspicions };
}

/**
 * In a replay that captures source lines, attributes the program's messages, logs and writes to their lines.
 */
function withSourceLines(machine: Machine, { world: { recorder } }: ProcessHost): Machine {
  if (recorder?.hasSources !== true) return machine;
  const located =
    <Args extends unknown[], Result>(method: (...args: Args) => Result) =>
    (...args: Args): Result =>
      recorder.at(new Error().stack ?? '', () => method(...args));
  const { send, log, disk } = machine;
  const methods = Object.entries(disk).map(([name, method]) => [name, located(method as () => unknown)]);
  return { ...machine, send: located(send), log: located(log), disk: Object.fromEntries(methods) as Files };
}

const aHandler = aFunction.optional();
const handlersSchema = z.object({ onMessage: aHandler, onRequest: aHandler, inspect: aHandler });

/**
 * Validates the handlers that a program returned. The object may have any other properties, so the only
 * unknown names that are rejected are those that look like a misspelt handler.
 */
function checkHandlers(program: Program): void {
  checkInput(handlersSchema, program, 'callback()');
  const missing = ['onMessage', 'onRequest'].filter((name) => !(name in program));
  for (const name of Object.keys(program).filter((key) => /^on.{5}/.test(key))) {
    const meant = nearName(name, missing);
    if (meant !== undefined)
      throw new UsageError(`callback(): unknown handler \`${name}\`. Did you mean ${meant}?`);
  }
}
