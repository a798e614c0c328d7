/**
 * Tells a failed start from a crash. Many programs exit if a dependency is down when they start, and rely on
 * their supervisor. Such a failure is only a warning if all of these hold:
 *
 *     the process was still starting
 *     a fault explains it
 *     a later start succeeds
 *
 * A process with `ready` is starting until it is ready, or accepts a connection from another machine. Any
 * other is starting until it accepts any connection, and then only while one of these holds:
 *
 *     it is young, and does not listen yet
 *     a service that it called while it was young, and during a fault, has not responded since
 *
 * A process is young for 250 ms, plus twice the time that earlier starts needed to listen. Computation takes
 * no virtual time, so that is enough for many round trips. The second rule covers timeouts and retries.
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import { type MessageField, msg } from '../base/message.ts';
import { isAnnotation, isSetting } from '../faults/schedule.ts';
import type { AnyAction } from '../faults/fault.ts';
import { noFailure, type ProcessHost, type StartObserver } from '../run/machines/process.ts';
import type { ServiceContext } from '../run/scenario/service.ts';
import type { World } from '../run/world/world.ts';
import type { ViolationContext } from '../trace/violation.ts';

/** The time for which a system may still be recovering from a fault that has ended. */
export const aftermathNs = 3 * nsPerSecond;
const youngNs = 250 * nsPerMs;
/** Without `ready`, a start has succeeded once it has outlived the failed one by this much. */
const outlivedByNs = nsPerSecond;
const recoveryLimitNs = 60 * nsPerSecond;
/** These faults restart a process. They explain why it starts, but not why that start fails. */
const restartKinds: ReadonlySet<string> = new Set(['crash', 'kill', 'stop', 'restart', 'upgrade']);

type Context = Pick<ServiceContext, 'world' | 'injector'>;

/** The way in which a start failed. */
export interface StartFailure {
  /** The error, or the exit code. */
  readonly reason: MessageField;
  readonly context: ViolationContext;
}

/** The starts of one supervised process. */
interface StartHistory {
  /** The longest time that a start has needed to listen. */
  listenNs: number;
  /** The excused starts that no successful start has followed yet. */
  failed: { readonly start: Start; readonly failure: StartFailure }[];
  current: Start | undefined;
}

/** One start of a supervised process. */
class Start implements StartObserver {
  readonly host: ProcessHost;
  readonly history: StartHistory;
  endedNs: number | undefined;
  isListening = false;
  hasAccepted = false;
  hasCalled = false;
  private hasClient = false;
  /** Whether a fault was active when it began, or when it called a service while it was young. */
  isDisturbed: boolean;
  /** The services that have not responded to its last call, among those that it called while it was young. */
  private readonly awaited = new Set<string>();
  private readonly context: Context;

  constructor(context: Context, host: ProcessHost, history: StartHistory) {
    this.context = context;
    this.host = host;
    this.history = history;
    this.isDisturbed = hasActiveFault(context, host);
    host.onEnd(() => (this.endedNs = host.world.scheduler.nowNs));
  }

  get ageNs(): number {
    return (this.endedNs ?? this.host.world.scheduler.nowNs) - this.host.startedAtNs;
  }

  get isStarting(): boolean {
    if (this.host.readiness !== undefined) return !this.host.readiness.wasReached && !this.hasClient;
    if (this.hasAccepted) return false;
    return (this.isYoung && !this.isListening) || (this.isDisturbed && this.awaited.size > 0);
  }

  private get isYoung(): boolean {
    return this.ageNs < youngNs + 2 * this.history.listenNs;
  }

  onListen(): void {
    if (!this.isListening) this.history.listenNs = Math.max(this.history.listenNs, this.ageNs);
    this.isListening = true;
  }

  onAccept(machine: number): void {
    this.hasAccepted = true;
    // The readiness probe connects from the process's own machine.
    this.hasClient ||= machine !== this.host.machine.number;
  }

  onCall(machine: number): void {
    this.hasCalled = true;
    if (this.hasAccepted || !this.isYoung) return;
    const service = this.host.world.lanes[machine]?.group;
    if (service === undefined) return;
    this.awaited.add(service);
    this.isDisturbed ||= hasActiveFault(this.context, this.host);
  }

  onResponse(machine: number): void {
    if (this.awaited.size > 0) this.awaited.delete(this.host.world.lanes[machine]?.group ?? '');
  }
}

/** By world and process. The versions of a process share one, because any of them may start next. */
const histories = new WeakMap<World, Map<string, StartHistory>>();

/** The failed starts of the processes of one service in one run. */
export class FailedStarts {
  private readonly context: Context;
  private readonly starts = new WeakMap<ProcessHost, Start>();
  private readonly own = new Set<StartHistory>();

  constructor(context: Context) {
    this.context = context;
  }

  /** Follows a process from its start. Only the failures of such a process can be excused. */
  watch(host: ProcessHost): void {
    const all = histories.get(host.world) ?? new Map<string, StartHistory>();
    const key = `${host.name}/${host.processName}`;
    const history = all.get(key) ?? { listenNs: 0, failed: [], current: undefined };
    histories.set(host.world, all.set(key, history));
    this.settle(history);
    const start = new Start(this.context, host, history);
    host.startObserver = history.current = start;
    this.starts.set(host, start);
    this.own.add(history);
  }

  /** Whether a fault explains that this process fails now, during its start. If so, it must recover. */
  excuse(host: ProcessHost, failure: StartFailure): boolean {
    const start = this.starts.get(host);
    if (start?.isStarting !== true || !this.isExplained(host)) return false;
    start.history.failed.push({ start, failure });
    return true;
  }

  /** Whether a fault may be the reason why this process fails now. */
  isExplained(host: ProcessHost): boolean {
    const start = this.starts.get(host);
    if (start?.isStarting !== true) return hasActiveFault(this.context, host);
    // A fault elsewhere cannot reach a process that has called no machine.
    return start.hasCalled
      ? start.isDisturbed || hasActiveFault(this.context, host)
      : this.context.injector.pendingRepairs().some((repair) => memberOf(repair) === host.machine.number);
  }

  /** Stops waiting for a process to recover, because a violation reports its latest failure. */
  forget(host: ProcessHost): void {
    const history = this.starts.get(host)?.history;
    if (history === undefined) return;
    this.settle(history);
    history.failed = [];
  }

  /** Whether a longer start than detcd has assumed could be the reason why a failure was not excused. */
  mayBeStarting(host: ProcessHost): boolean {
    const start = this.starts.get(host);
    return (
      host.readiness === undefined && start?.isStarting === false && !start.isListening && start.isDisturbed
    );
  }

  /** Runs the world until each process with a failed start has recovered. Reports those that do not. */
  awaitRecovery(): void {
    const { world } = this.context;
    for (const history of this.own) {
      const last = history.failed.at(-1);
      if (last === undefined) continue;
      const isDecided = (): boolean => history.failed.length === 0 || this.hasRecovered(history);
      const endNs = world.scheduler.nowNs + recoveryLimitNs + last.start.ageNs;
      // In steps, because a quiet process has no event at which the condition would be checked.
      while (!isDecided() && world.scheduler.nowNs < endNs) world.run(world.scheduler.nowNs + outlivedByNs);
      this.settle(history);
      const { start, failure } = history.failed.splice(0).at(-1) ?? {};
      if (start === undefined || failure === undefined) continue;
      const fields = { machine: start.host.name, atNs: start.endedNs ?? 0, reason: failure.reason };
      world.report(
        noFailure,
        msg(
          'process/never-recovered',
          '{machine} failed to start at {atNs}, and no later start succeeded: {reason}',
          fields,
        ),
        failure.context,
      );
    }
  }

  private hasRecovered({ failed, current }: StartHistory): boolean {
    const last = failed.at(-1)?.start;
    if (last === undefined || current === undefined || current === last) return false;
    const { readiness, world, name, processName, startedAtNs } = current.host;
    if (readiness !== undefined) return readiness.wasReached;
    if (current.hasAccepted || current.ageNs >= last.ageNs + outlivedByNs) return true;
    // A job has recovered once it has completed.
    return (
      current.endedNs !== undefined &&
      world.exits.some(
        ({ machine, process, code, atMs }) =>
          machine === name && process === processName && code === 0 && atMs >= startedAtNs / nsPerMs,
      )
    );
  }

  /** Turns the failed starts into warnings if the latest start has succeeded. */
  private settle(history: StartHistory): void {
    if (!this.hasRecovered(history)) return;
    const { world } = this.context;
    for (const { start, failure } of history.failed.splice(0)) {
      const service = world.lanes[start.host.machine.number]?.group ?? start.host.name;
      const {
        reason,
        context: { location },
      } = failure;
      world.warn(
        msg(
          'process/failed-start',
          '{service} failed to start during a fault, and recovered after a restart: {reason}',
          { service, reason },
        ),
        location && { location },
      );
    }
  }
}

function memberOf(action: AnyAction): unknown {
  return 'member' in action ? action.member : undefined;
}

/** Whether a fault is active or has only just ended, besides those that merely restarted this process. */
function hasActiveFault({ world, injector }: Context, { machine, processName }: ProcessHost): boolean {
  const matters = (action: AnyAction): boolean =>
    !isAnnotation(action) &&
    !isSetting(action) &&
    !(
      restartKinds.has(action.kind) &&
      memberOf(action) === machine.number &&
      (!('process' in action) || action.process === processName)
    );
  const last = injector.record.findLast(matters);
  if (last === undefined) return false;
  const { nowNs } = world.scheduler;
  // The repairs of the recovery phase are not in the record.
  if (nowNs >= world.faultsEndNs) return nowNs <= world.healedNs + aftermathNs;
  return nowNs <= last.atNs + aftermathNs || injector.pendingRepairs().some(matters);
}
