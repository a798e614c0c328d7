/**
 * Runtimes and processes. A runtime executes one kind of code. It translates between that code and a
 * `ProcessHost`, which is the process's view of its machine, and it has no fault model of its own:
 *
 *     power loss, SIGKILL   the host ends, and none of its callbacks runs again
 *     SIGTERM               `onTerminate` is called, and SIGKILL follows after a grace period
 *     pause                 its callbacks wait, in order
 *     clock faults          `nowNs`, `wallNs` and timers follow the machine's clock
 *     disk, network         the calls behave as the machine's disk and links do
 *
 * No virtual time passes inside a callback.
 */
import type { DiskErrorCode, LogLevel, Token } from '../../../core/ports.ts';
import { isUsageError, UsageError } from '../../base/usage_error.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { Kind, logLevelNames, processChangeNames, roleNames } from '../../trace/kinds.ts';
import { type MessageField, verbatim } from '../../base/message.ts';
import type { MachineView } from '../../trace/machine_view.ts';
import type { SourceLine, Property, Violation, ViolationContext } from '../../trace/violation.ts';
import type { BoundaryKind } from '../../world/boundaries.ts';
import { DescriptorCount } from '../../world/descriptors.ts';
import { FileSystem } from '../../world/disk/filesystem.ts';
import { outsideProcess } from '../../world/guard.ts';
import { CallField, openCall, watched } from '../../world/open_call.ts';
import type { RandomStream } from '../../world/random.ts';
import type { SocketAddress } from '../../world/ports.ts';
import { TcpSockets } from '../../world/tcp.ts';
import type { ConnectionTap, TcpOwner } from '../../world/tcp_segment.ts';
import { copyData, ProgramError, sendMessage, typeNameOf } from './datagrams.ts';
import { framesAfterMessage, formatUserFrames, locate } from '../world/location.ts';
import type { CallFacts, Recorder } from '../world/recorder.ts';
import type { ProcessSnapshot, RuntimeWaits } from '../world/snapshot.ts';
import { VirtualMachine } from './machine.ts';
import { noteSpin, readJavaScriptStack, turnEventsMax, turns } from './spin.ts';
import { assertionOf, assertionsHold, reportAssertion } from './thrown.ts';
import { checkStatus, type NodeStatus, onStatus, statusInLog } from './status.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import { type World, WorldEvent } from '../world/world.ts';
import { about } from '../../trace/subject.ts';
import { type Resource, ResourceGauge } from '../world/resources.ts';

/**
 * Executes one kind of code as a process.
 *
 * @example
 * import type { Runtime } from 'detcd/extend';
 *
 * export const ticker: Runtime = {
 *   name: 'ticker',
 *   start(host) {
 *     host.setTimer(1e9, () => host.log('tick'));
 *     return {};
 *   },
 * };
 */
export interface Runtime<Running extends Process = Process> {
  /** The runtime's name, such as `node`. */
  readonly name: string;
  /**
   * Whether the timers that became due during a pause fire before the other waiting events, as in an event
   * loop whose poll was interrupted. By default all events keep the order of their arrival.
   */
  readonly firesTimersFirst?: boolean;
  /** Starts a process. It is called at every boot, and nothing but the disk may carry state between calls. */
  start(host: ProcessHost): Running;
}

/** The handlers of a running process, which the world calls. */
export interface Process {
  /** Whether it is still starting, if its runtime can tell (default false). */
  readonly isBooting?: boolean;
  /** A datagram from the machine `from`. It may be late, duplicated or out of order. */
  onMessage?(message: unknown, from: number): unknown;
  /**
   * Handles a workload's `client.request`. Only the first call of `respond` counts. Without this method,
   * every request is refused.
   */
  onRequest?(request: unknown, respond: (response: unknown) => void, client: number): unknown;
  /**
   * Handles SIGTERM. The process is killed unless it calls `host.exit` within its grace period. Without this
   * method it exits at once.
   */
  onTerminate?: (() => void) | undefined;
  /** Called just before the process is killed at the end of its grace period, to log what kept it alive. */
  onGraceExpired?(): void;
  /**
   * Returns what the viewer's stage draws of the process. Only the viewer calls it, after each of the
   * process's events. It must not change anything.
   */
  inspect?(): MachineView;
}

/** The exit codes of a process that these signals ended. */
export const sigkillCode = 128 + 9;
export const sigtermCode = 128 + 15;

/** Violated by a process that fails. */
export const noFailure: Property = {
  id: 'process/no-failure',
  scope: 'process',
  guarantee: 'No process crashes, and none exits with an error before the first fault.',
};

/**
 * Violated by a process that uses an API which its runtime lacks. The run's other results are then
 * unreliable.
 */
export const fullySimulated: Property = {
  id: 'process/fully-simulated',
  scope: 'process',
  guarantee:
    'Processes use only simulated APIs, and call only addresses that a machine of the run listens on.',
};

/**
 * Runs `wait` with the endless-loop watchdog suspended. Use it for a call that blocks on another thread or
 * process and has its own time limit, or for a `check` that needs more than 10 s of CPU time.
 */
export function withoutWatchdog<Result>(wait: () => Result): Result {
  const { state } = openCall;
  const limit = state[CallField.limitSeconds] as number;
  state[CallField.limitSeconds] = 0;
  try {
    return wait();
  } finally {
    state[CallField.limitSeconds] = limit;
  }
}

/**
 * The scenario's own code threw `cause`. Inside a process that fails the process. Elsewhere it aborts the
 * run.
 */
export class ScenarioCodeError extends UsageError {}

/**
 * Thrown by a system call of a process that has ended, for example because a fault landed at the call's I/O
 * boundary. It unwinds the process's code, and `ProcessHost.enter` discards it.
 */
export class ProcessEnded extends Error {
  /** Always `ProcessEnded`. */
  override readonly name = 'ProcessEnded';
}

/** Creates the observer of a connection from the process `client`, which has the local port `port`. */
type TapFactory = (client: ProcessHost, port: SocketAddress['port']) => ConnectionTap | undefined;

const connectionTaps = new WeakMap<World, Map<string, TapFactory>>();

/**
 * Lets a service observe the clients' side of each connection to one of its ports, to trace its protocol.
 * @internal
 */
export function tapConnections(world: World, { machine, port }: SocketAddress, create: TapFactory): void {
  const taps = connectionTaps.get(world) ?? new Map<string, TapFactory>();
  connectionTaps.set(world, taps.set(`${machine}:${port}`, create));
}

/** Arming more timers than this without any virtual time passing counts as an endless loop. */
const timersAtOnceMax = 100_000;
const framesShown = 4;
const initialStatus: NodeStatus = { role: 'follower' };

/** The identity of a process among those of its machine. */
interface ProcessIdentity {
  readonly name?: string | undefined;
  readonly incarnation?: number;
  /** The process or thread that started it. */
  readonly parent?: ProcessHost;
  /** Set for a further thread of its parent's process, which pauses and ends with that parent. */
  readonly threadId?: number;
}

/** Follows one start of a process towards its readiness condition (readiness.ts). */
interface ReadinessObserver {
  /** Whether the condition has held since the process started. */
  readonly wasReached: boolean;
  /** Whether it holds now. */
  readonly holds: boolean;
  onListen(owner: ProcessHost, port: SocketAddress['port'], ip: string): void;
  onLog(text: string): void;
}

/**
 * The outcome of a traced call.
 * @internal
 */
export interface CallEnd extends NonNullable<CallFacts['outcome']> {
  readonly httpStatus: number | undefined;
  /** Whether its failure is an ordinary response, such as a 404. */
  readonly isRejection: boolean;
}

/**
 * Follows the calls of a process and its descendants.
 * @internal
 */
export interface CallObserver {
  onConnect(remote: SocketAddress): void;
  /** Called for each request, statement and command. Returns the observer of its end. */
  onCall(description: string, facts: CallFacts): ((end: CallEnd) => void) | undefined;
}

/** An event that waits for a paused or blocked process. */
interface PausedEvent {
  readonly cause: number;
  readonly callback: () => unknown;
  readonly isTimer: boolean;
}

/** One process's access to its machine, from its start to its end. */
export class ProcessHost {
  /** The state that all machines of the run share. */
  readonly world: World;
  /** The machine that runs the process. */
  readonly machine: VirtualMachine;
  /** The machine's host name. */
  readonly name: string;
  /** The process's name. Undefined if it is its machine's only process. */
  readonly processName: string | undefined;
  /** The process id. No other process of the machine has ever had the same. */
  readonly pid: number;
  /**
   * When it started, in true time.
   * @internal
   */
  readonly startedAtNs: number;
  /** Its sockets. Resolve host names with `world.resolver`. */
  readonly tcp: TcpSockets;
  /** Its view of the machine's files. */
  readonly files: FileSystem;
  /** @internal */
  readonly descriptors: DescriptorCount;
  /** The status that the process last published. */
  status = initialStatus;
  /** Whether the process has exited, crashed or been killed. */
  hasEnded = false;
  /** Whether this process alone is paused. `machine.paused` tells whether all of them are. */
  isPaused = false;
  /**
   * The error with which a supervised process has exited, if its runtime knows one.
   * @internal
   */
  exitCause: { readonly reason: MessageField; readonly context: ViolationContext } | undefined;
  /**
   * Whether its end has been reported as a violation.
   * @internal
   */
  hasCrashed = false;
  /**
   * The machine that it last connected to or exchanged data with, or 0.
   * @internal
   */
  lastPeer = 0;
  /**
   * When it was sent SIGTERM, in true time.
   * @internal
   */
  terminatedAtNs: number | null = null;
  /**
   * The supervised process that it descends from, or itself.
   * @internal
   */
  readonly root: ProcessHost;
  /**
   * Returns what its code is waiting for. A runtime may set it in a run that has a recorder.
   * @internal
   */
  describeWaits: (() => RuntimeWaits) | undefined;
  /**
   * Observes its connections to the ports that no service taps. A runtime may set it.
   * @internal
   */
  defaultTap: TapFactory | undefined;
  /**
   * Set on a supervised process that has a readiness condition. Its descendants use that of `root`.
   * @internal
   */
  readiness: ReadinessObserver | undefined;
  /**
   * A workload may set it on a client's process. Its descendants use that of `root`.
   * @internal
   */
  callObserver: CallObserver | undefined;
  /**
   * Likewise. If it is set, it gets the calls that are not simulated, which are then no obstacles of the run.
   * @internal
   */
  onUnsupported: ((feature: string) => void) | null = null;
  /**
   * Runs as a part of each of its callbacks, at the end.
   * @internal
   */
  afterCallback: (() => void) | undefined;
  /**
   * Decides whether an error that has ended the process is a crash. By default, every one is.
   * @internal
   */
  checkThrown: ((error: ReturnType<typeof asError>) => void) | undefined;
  /**
   * Returns the program's lines in a stack trace of this thread. A runtime of another language replaces it.
   * @internal
   */
  readStack: (stack: string) => SourceLine[] = readJavaScriptStack;
  /** @internal */
  onSocket: TcpOwner['onSocket'];
  /** @internal */
  onSocketClose: TcpOwner['onSocketClose'];
  /** @internal */
  drawLoopbackDelayNs: TcpOwner['drawLoopbackDelayNs'];
  private readonly randomLabel: string;
  private readonly parent: ProcessHost | undefined;
  private readonly threads = new Set<ProcessHost>();
  private readonly endListeners: ((lostPower: boolean) => void)[] = [];
  private readonly backlog: PausedEvent[] = [];
  /** Whether the process's code has been unwound with ProcessEnded. */
  private wasInterrupted = false;
  private readonly onExit: (code: number) => void;
  private timersAtOnce = { atNs: 0, count: 0 };
  /** The end of its last blocking call, in true time and on its clock. See `runAhead`. */
  private blockedUntil = { trueNs: 0, localNs: 0 };

  /**
   * Runtimes are given a host. A service creates one only to run a second process on a machine.
   * @internal
   */
  constructor(
    world: World,
    machine: VirtualMachine,
    onExit: (code: number) => void,
    identity: ProcessIdentity = {},
  ) {
    this.world = world;
    this.machine = machine;
    this.name = world.nameOf(machine.number);
    this.startedAtNs = world.scheduler.nowNs;
    this.onExit = onExit;
    const { name, incarnation = machine.incarnation, parent, threadId } = identity;
    const process = threadId === undefined ? undefined : parent;
    const label = process === undefined ? name : `thread${threadId}`;
    this.parent = parent;
    this.root = parent?.root ?? this;
    this.randomLabel = [parent?.randomLabel ?? incarnation, ...(label === undefined ? [] : [label])].join(
      '/',
    );
    this.processName = process?.processName ?? name;
    this.pid = process?.pid ?? machine.allocatePid();
    process?.threads.add(this);
    machine.endListeners.push(this.end);
    this.descriptors = new DescriptorCount(machine.disk);
    this.descriptors.limit = parent?.descriptors.limit ?? Infinity;
    this.onEnd(() => this.descriptors.end());
    this.tcp = new TcpSockets(tcpOf(world), this);
    this.files = new FileSystem(this);
    if (world.recorder !== null) this.reportTo(world.recorder);
  }

  private reportTo(recorder: Recorder): void {
    const describe = (): ProcessSnapshot => {
      const sockets = [...this.tcp.open].map((socket) => socket.inspect());
      return { lane: this.machine.number, sockets, tasks: [], ...this.describeWaits?.() };
    };
    this.onSocket = (inspect) => recorder.onSocket(this.machine, inspect);
    this.onSocketClose = (close) => recorder.onSocketClose(this.machine, close);
    recorder.processes.add(describe);
    this.onEnd(() => recorder.processes.delete(describe));
  }

  /**
   * Watches the process for leaks of descriptors, and of the resources that `listOthers` returns. In a replay
   * that captures source lines, `locateCall` must report the line that is making the current system call.
   * @internal
   */
  watchResources(
    locateCall: (report: (source: SourceLine | undefined) => void) => void,
    listOthers: () => Resource[] = () => [],
  ): void {
    const { world, machine, pid, startedAtNs, processName, descriptors } = this;
    const sources = new WeakMap<object, SourceLine | undefined>();
    if (world.recorder?.hasSources === true)
      descriptors.onOpen = (holder, listener) =>
        locateCall((source) => sources.set(holder, source ?? (listener && sources.get(listener))));
    const service = world.lanes[machine.number]?.group ?? 'workload';
    const program = processName === undefined ? service : `${service}/${processName}`;
    const gauge = new ResourceGauge({ program, machine: machine.number, pid, startedAtNs }, () => [
      ...Array.from(descriptors.held, ([holder, kind]) => ({ kind, source: sources.get(holder) })),
      ...listOthers(),
    ]);
    world.gauges.add(gauge);
    this.onEnd(() => world.gauges.delete(gauge));
  }

  /** The machine's random stream. It continues across restarts. */
  get random(): RandomStream {
    return this.machine.programRandom;
  }

  /**
   * Returns a new random stream that depends only on the seed, the process's name and which start this is.
   */
  forkRandom(): RandomStream {
    return this.random.fork(this.randomLabel);
  }

  /** Whether it, or a process that it descends from, was sent SIGTERM. */
  get isTerminating(): boolean {
    return this.terminatedAtNs !== null || this.parent?.isTerminating === true;
  }

  /** Monotonic time on the machine's clock. */
  nowNs(): number {
    return Math.max(this.machine.clock.nowNs(), this.blockedUntil.localNs);
  }

  /** Nanoseconds since 1970 on the machine's clock. It can jump. */
  wallNs(): bigint {
    return this.machine.clock.wallNs() + BigInt(this.clockLeadNs);
  }

  private get clockLeadNs(): number {
    return this.nowNs() - this.machine.clock.nowNs();
  }

  /**
   * The true time until the world has caught up with the process, or 0. See `runAhead`.
   * @internal
   */
  get aheadNs(): number {
    return Math.max(0, this.blockedUntil.trueNs - this.world.scheduler.nowNs);
  }

  /**
   * Spends time in a blocking call, for a runtime that cannot suspend its code. The process finishes its turn
   * now, but its clocks show the end of the call. Until the world has caught up, its events and the TCP data
   * that it writes wait, and its machine starts no process.
   * @internal
   */
  runAhead(durationNs: number): void {
    const { world, machine, aheadNs } = this;
    const startNs = world.scheduler.nowNs + aheadNs;
    // The recovery would have repaired the cause of the delay by the time of this call.
    if (aheadNs > 0 && startNs >= world.faultsEndNs) return;
    const localNs = this.nowNs() + (machine.clock.frozen ? 0 : durationNs);
    this.blockedUntil = { trueNs: startNs + durationNs, localNs };
    machine.busyUntilNs = Math.max(machine.busyUntilNs, startNs + durationNs);
    world.after(aheadNs + durationNs, () => this.aheadNs === 0 && this.handleBacklog());
  }

  private get isWaiting(): boolean {
    return this.isPaused || this.aheadNs > 0;
  }

  /**
   * Passes an I/O boundary, at which a fault can land. The host's own system calls do this, so a runtime
   * needs it only for effects that it adds. `target` is a path or a peer's number, and `text` is a logged
   * line or a message's type. Throws ProcessEnded if a fault ends the process here.
   */
  boundary(kind: BoundaryKind, target: string | number = '', text = ''): void {
    const { world, machine } = this;
    if (turns.host === this && world.trace.length - turns.firstEvent > turnEventsMax)
      throw noteSpin(this, this.readStack(new Error().stack ?? ''));
    if (this.hasEnded || !world.boundaries.isWatched) return;
    const boundary = {
      machine: machine.number,
      kind,
      target: typeof target === 'number' ? world.nameOf(target) : target,
      text,
    };
    // A service's own machine may be in the middle of work that it cannot abandon.
    if (machine.isInterruptible) outsideProcess(() => world.boundaries.pass(boundary));
    else world.boundaries.passAfterTurn(boundary);
    this.checkRunning();
  }

  /** @internal */
  onConnect(local: SocketAddress, remote: SocketAddress): ConnectionTap | undefined {
    this.lastPeer = remote.machine;
    this.root.callObserver?.onConnect(remote);
    this.world.heartbeats.onConnect(local, remote);
    // The recorder lists the client's direction first, even if the server is the first to write.
    this.world.recorder?.streamOf(local, remote);
    const serviceTap = connectionTaps.get(this.world)?.get(`${remote.machine}:${remote.port}`);
    return (serviceTap ?? this.defaultTap)?.(this, local.port);
  }

  /** @internal */
  onListen(port: SocketAddress['port'], ip: string): void {
    this.root.readiness?.onListen(this, port, ip);
  }

  /** @internal */
  onTransfer(
    local: SocketAddress,
    remote: SocketAddress,
    direction: 'write' | 'read',
    bytes: Uint8Array,
  ): void {
    this.lastPeer = remote.machine;
    this.world.heartbeats.onIo(local, direction);
    if (direction === 'write') this.world.recorder?.onWrite(this.machine, local, remote, bytes);
    else this.world.recorder?.onRead(this.machine, remote, local, bytes.length);
  }

  /** @internal */
  onShutDown(local: SocketAddress): void {
    this.world.heartbeats.onIo(local, 'close');
  }

  /** Throws ProcessEnded if the process has ended. */
  checkRunning(): void {
    if (!this.hasEnded) return;
    this.wasInterrupted = true;
    throw new ProcessEnded('the process has ended');
  }

  /**
   * Calls back after a delay on the machine's clock. What the callback does has the same cause as this call.
   */
  setTimer(delayNs: number, callback: () => unknown, cause = this.machine.cause): void {
    const { nowNs } = this.world.scheduler;
    if (this.timersAtOnce.atNs !== nowNs) this.timersAtOnce = { atNs: nowNs, count: 0 };
    if (delayNs < 1 && ++this.timersAtOnce.count > timersAtOnceMax)
      throw new ProgramError(
        'endless loop: timers keep firing with zero delay, so virtual time cannot advance',
      );
    const fire = (): void => {
      if (this.isWaiting) this.backlog.push({ cause, callback, isTimer: true });
      else this.enter(cause, callback);
    };
    this.machine.clock.armTimer(this.machine.registerCallback(fire), Math.round(delayNs) + this.clockLeadNs);
  }

  /**
   * Reports that the program has set or restarted a timer or a deadline. The default nemesis sizes outages by
   * those of 1 s to 5 min, and liveness deadlines allow for them. It does not change the run.
   */
  noteTimeout(delayNs: number): void {
    this.world.timeouts.add(delayNs, this.machine.number);
  }

  /** Calls back in an event of its own, after a delay in true time. */
  post(callback: () => unknown, delayNs = 0, cause = this.machine.cause): void {
    const { scheduler } = this.world;
    const task = (): void => this.enter(cause, callback);
    scheduler.schedule(scheduler.nowNs + delayNs, WorldEvent.machineTask, this.machine.number, 0, 0, task);
  }

  /** Returns a token for `machine.disk.sync`, which then calls back with null or the error. */
  token(callback: (error: DiskErrorCode | null) => unknown): Token {
    return this.machine.registerCallback((error, cause) => this.enter(cause, () => callback(error)));
  }

  /** Sends a copy of plain data as a datagram to a machine, given by number or host name. */
  send(to: number | string, message: unknown, description?: string): void {
    const { world, machine } = this;
    const [target = 0, ...others] = typeof to === 'string' ? world.dns.resolve(to) : [to];
    const receiver = world.endpoints[target];
    if (!(receiver instanceof VirtualMachine) || receiver.onDatagram === undefined || others.length > 0)
      throw new ProgramError(
        `send: expected the name or number of a single machine that can receive datagrams, got ${to}`,
      );
    const payload = copyData(message);
    const type = typeNameOf(payload);
    sendMessage(world, machine, receiver, payload, description, (event) => {
      // A copy for each delivery, because the same datagram may arrive twice.
      receiver.onDatagram?.(copyData(payload), machine.number, event);
    });
    this.boundary('send', target, type);
  }

  /** Logs a line, which properties can read with `logs()`. `fields` is the JSON of a logged object. */
  log(
    text: string,
    { level = 'info', fields }: { readonly level?: LogLevel; readonly fields?: string | undefined } = {},
  ): void {
    // One turn can log enough to fill the heap.
    if (this.world.isOutOfMemory()) return;
    const { trace, logs } = this.world;
    const { number, cause } = this.machine;
    const event = trace.add(Kind.log, number, cause, logLevelNames.indexOf(level), trace.string(text));
    logs.add({ machine: this.name, process: this.processName, atNs: trace.nowNs, event, text, fields });
    this.root.readiness?.onLog(text);
    const status = statusInLog(this, text, fields);
    if (status !== null) this.setStatus(status);
    this.boundary('log', '', text);
  }

  /**
   * Publishes the process's status: see `NodeStatus`. Its `leader` and `vote` are machine numbers. Throws
   * ProgramError for an invalid one.
   */
  setStatus(status: NodeStatus): void {
    const { machine, status: before, world } = this;
    checkStatus(status);
    const { role, term, epoch = term, leader } = status;
    this.status = epoch === undefined ? { ...status } : { ...status, epoch };
    if (role === 'leader' && before.role !== 'leader') world.counts.elections++;
    if (
      before === initialStatus ||
      role !== before.role ||
      epoch !== before.epoch ||
      leader !== before.leader
    )
      world.trace.add(
        Kind.role,
        machine.number,
        machine.cause,
        roleNames.indexOf(role),
        epoch ?? 0,
        leader ?? 0,
      );
    onStatus(this, before === initialStatus ? null : before);
    if (status.description !== undefined && status.description !== before.description)
      this.log(status.description);
  }

  /** Ends the process. */
  exit(code: number): void {
    if (!this.hasEnded) this.onExit(code);
  }

  /** Calls back once when the process ends, for any reason. */
  onEnd(callback: (lostPower: boolean) => void): void {
    this.endListeners.push(callback);
  }

  /**
   * Calls `flush`, which logs a last line without a line break, when the process or the run ends.
   * @internal
   */
  onOutputEnd(flush: () => void): void {
    const { outputFlushes } = this.world;
    outputFlushes.add(flush);
    this.onEnd(() => {
      outputFlushes.delete(flush);
      flush();
    });
  }

  /**
   * Releases what the process holds. None of its callbacks runs afterwards.
   * @internal
   */
  readonly end = (lostPower: boolean): void => {
    const { endListeners } = this.machine;
    if (endListeners.includes(this.end)) endListeners.splice(endListeners.indexOf(this.end), 1);
    this.hasEnded = true;
    this.backlog.length = 0;
    this.parent?.threads.delete(this);
    for (const thread of this.threads) thread.end(lostPower);
    for (const listener of this.endListeners.splice(0)) listener(lostPower);
  };

  /**
   * SIGSTOP for this process alone.
   * @internal
   */
  pause(cause: number): void {
    this.record('paused', cause);
    this.setPaused(true);
  }

  /**
   * SIGCONT.
   * @internal
   */
  resume(cause: number): void {
    this.record('resumed', cause);
    this.setPaused(false);
  }

  private setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
    for (const thread of this.threads) thread.setPaused(isPaused);
    this.handleBacklog();
  }

  private handleBacklog(): void {
    if (this.isPaused) return;
    const waiting = this.backlog.splice(0);
    if (this.machine.firesTimersFirst) waiting.sort((a, b) => Number(b.isTimer) - Number(a.isTimer));
    for (const event of waiting) this.post(event.callback, 0, event.cause);
  }

  /**
   * Traces a change that concerns this process but not its whole machine. Returns the event's id.
   * @internal
   */
  record(change: (typeof processChangeNames)[number], cause: number, code = 0): number {
    const { trace } = this.world;
    const name = trace.string(this.processName ?? 'main');
    return trace.add(
      Kind.process,
      this.machine.number,
      cause,
      name,
      processChangeNames.indexOf(change),
      code,
    );
  }

  /**
   * Identifies a failure of this process by its location or, if it has none, by its service and `values`.
   * @internal
   */
  causeOfFailure({ location }: ViolationContext, values: Violation['cause'] = {}): ViolationContext {
    if (location !== undefined) return { location };
    const { group, kind } = this.world.lanes[this.machine.number] ?? {};
    const { processName: process } = this;
    return { cause: { service: group ?? kind ?? '', ...(process !== undefined && { process }), ...values } };
  }

  /** Reports an uncaught error as a violation, with the user's line. */
  reportUncaught(error: Pick<Error, 'name' | 'message' | 'stack'>): void {
    const { number, cause } = this.machine;
    const identify: ProcessHost['causeOfFailure'] = (...args) => this.causeOfFailure(...args);
    if (reportThrown(this.world, { lane: number, name: this.name, cause, identify }, error) === noFailure)
      this.hasCrashed = true;
  }

  /**
   * Runs the process's code now, as a consequence of the trace event `cause`. If it throws, the process
   * fails. A UsageError aborts the run instead.
   */
  enter(cause: number, callback: () => unknown, name = 'a callback'): void {
    if (this.hasEnded) return;
    if (this.isWaiting) return void this.backlog.push({ cause, callback, isTimer: false });
    this.machine.cause = cause;
    const outer = this.world.runningMachine;
    this.world.runningMachine = this.machine.number;
    const isOutermost = turns.host === null;
    if (isOutermost) {
      turns.host = this;
      turns.firstEvent = this.world.trace.length;
      turns.count++;
    }
    try {
      if (discardPromise(watched('callback', callback)))
        throw new ProgramError(name + ' returned a Promise: it must be synchronous');
      if (this.afterCallback !== undefined && !this.hasEnded) watched('callback', this.afterCallback);
    } catch (thrown) {
      if (thrown instanceof ProcessEnded) return;
      const error = thrown instanceof ScenarioCodeError ? thrown.cause : thrown;
      if (isUsageError(error)) throw error;
      // The program caught ProcessEnded and threw something else. A real one would not have got that far.
      if (this.wasInterrupted) return;
      if (this.checkThrown === undefined) this.reportUncaught(asError(error));
      else this.checkThrown(asError(error));
      this.exit(1);
    } finally {
      // The turn has ended just as it was found to spin. The abort must not land outside it.
      while (turns.isAborting);
      if (isOutermost) turns.host = null;
      this.world.runningMachine = outer;
    }
  }
}

/** Describes a thrown value of any type as an error. */
export function asError(thrown: unknown): Pick<Error, 'name' | 'message' | 'stack'> {
  // Under Jest, the errors of Node's own modules belong to another realm.
  return thrown instanceof Error || Error.isError(thrown)
    ? thrown
    : { name: typeof thrown, message: dataText(thrown) };
}

/** The process that has thrown an error. */
interface Thrower {
  readonly lane: number;
  readonly name: string;
  /** The trace event of the input that it was handling, or -1. */
  readonly cause: number;
  readonly identify: ProcessHost['causeOfFailure'];
}

/** Reports an uncaught error as a client's failed assertion, or else as a crash. Returns the property. */
export function reportThrown(
  world: World,
  { lane, name: machine, cause, identify }: Thrower,
  error: Pick<Error, 'name' | 'message' | 'stack'>,
): Property {
  const { name, message: text } = error;
  const stack = framesAfterMessage(error);
  const assertion = world.lanes[lane]?.kind === 'client' && assertionOf(error);
  if (assertion) {
    reportAssertion(world, lane, assertion, stack);
    return assertionsHold;
  }
  const fields = { machine, name, text, escape: '' };
  world.report(
    noFailure,
    about('uncaughtError').msg('process/uncaught-error', '{machine} threw {name}: {text}{escape}', fields),
    {
      ...identify(locate(stack), { error: name }),
      details: formatUserFrames(stack).slice(0, framesShown).map(verbatim),
      evidence: cause < 0 ? [] : [cause],
    },
  );
  return noFailure;
}

/** Returns whether the value is a Promise, and silences its rejection, which would end the whole command. */
export function discardPromise(value: unknown): boolean {
  const promise = value as { then?: (done: undefined, failed: () => void) => void } | null | undefined;
  if (typeof promise?.then !== 'function') return false;
  promise.then(undefined, () => undefined);
  return true;
}

/** The response to a request that certainly had no effect: `respond(refused)`. */
export const refused: unique symbol = Symbol.for('detcd: refused');
