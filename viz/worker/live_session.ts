/**
 * The worker's side of a live run: a run that is simulated step by step while the user watches and injects
 * faults.
 */
import { nsPerMs } from '../../core/limits.ts';
import { messageTypeNames } from '../../core/raft/message_names.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { openRun, type Run, type RunRequest, runScenario } from '../../sim/run/run.ts';
import { ViewRecorder } from '../../sim/run/machines/view_recorder.ts';
import { sliceNs } from '../../sim/run/phases/faults.ts';
import { requestBeforeFork, checkSameBeginning } from '../../sim/search/fork.ts';
import { arrivalKinds } from '../../sim/services/etcd/builtin/member/single_messages.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { Trace } from '../../sim/trace/trace.ts';
import type { ForkPoint, LiveState, LiveStop, RunSpec, TraceSlice } from '../model/worker_protocol.ts';
import { explained, requestOf, SpecError } from './requests.ts';
import { msg, MessageError, type StructuredMessage } from '../../sim/base/message.ts';

const sendType = argument('send', 'type');
const sends: ReadonlySet<number> = new Set([Kind.send, Kind.requestSend, Kind.responseSend]);
const arrivals: ReadonlySet<number> = new Set([
  Kind.deliver,
  Kind.drop,
  Kind.duplicate,
  Kind.requestDeliver,
  Kind.responseDeliver,
  Kind.requestDrop,
]);

function isStop(trace: Trace, event: number, stop: LiveStop): boolean {
  const kind = trace.kinds[event] as number;
  if (stop === 'event') return true;
  if (stop === 'message') return sends.has(kind) || arrivals.has(kind);
  if (kind !== Kind.send)
    return kind === Kind.fault || kind === Kind.role || (stop === 'traffic' && sends.has(kind));
  const name = messageTypeNames[trace.arg(event, sendType)];
  if (name === undefined) return false;
  return stop === 'election' ? name.includes('Vote') : !name.startsWith('MsgHeartbeat');
}

/**
 * A run that advances only on request, and appends the user's actions to its fault schedule. The seed and
 * that schedule always determine the run so far, which is how `finish` replays it.
 */
export class LiveSession {
  private readonly request: RunRequest;
  private readonly run: Run;
  private readonly views: ViewRecorder;
  private readonly cutter: SliceCutter;
  private nowNs = 0;
  private over = false;
  private endsAtViolation = true;

  /**
   * Starts the run. With `fork`, first replays the parent run up to the fork point. The run goes on
   * after a violation, unless `endsAtViolation` is set. Throws SpecError, UsageError or ForkError.
   */
  constructor(spec: RunSpec, fork: ForkPoint | null, endsAtViolation = false) {
    const given = requestOf(spec);
    const request = fork === null ? given : requestBeforeFork(given, fork.recorded, fork.rest);
    this.request = request;
    this.run = openRun(request);
    this.views = new ViewRecorder(this.run.world);
    this.cutter = new SliceCutter(this.run.trace);
    if (fork !== null) this.leave(fork);
    this.endsAtViolation = endsAtViolation;
  }

  /** The planned end of the workload. During the boot, only an upper limit is known. */
  private get endNs(): number {
    const { run, request } = this;
    if (run.isBooting) return run.world.faultsEndNs;
    return (run.bootMs + (request.durationMs ?? request.scenario.durationMs)) * nsPerMs;
  }

  /** Replays the parent run up to the fork point. */
  private leave({ atNs, rest, recorded }: ForkPoint): void {
    this.goTo(atNs - 1);
    if (atNs < 1 || atNs >= this.endNs)
      throw new SpecError(
        msg(
          'viewer/fork-too-late',
          'expected a time before the workload ends at {endSeconds} s, got {seconds} s',
          { endSeconds: this.endNs / 1e9, seconds: atNs / 1e9 },
        ),
      );
    if (this.nowNs < atNs - 1)
      throw new SpecError(
        msg(
          'viewer/fork-after-violation',
          'cannot fork at {at} ns: a violation ended the workload at {end} ns',
          { at: atNs, end: this.nowNs },
        ),
      );
    if (rest === 'nemesis') checkSameBeginning(this.run, recorded, atNs);
    if (rest === 'nothing') this.run.stopNemesis();
  }

  private goTo(toNs: number): void {
    const goalNs = Math.min(this.endNs, Math.floor(toNs));
    if (goalNs <= this.nowNs) return;
    let stepNs = this.nowNs;
    while (this.nowNs === stepNs && stepNs < goalNs) {
      stepNs = Math.min(goalNs, stepNs + sliceNs);
      this.outlastViolation(stepNs);
      this.nowNs = this.run.runUntil(stepNs);
    }
    // The run is also over if it stopped short of `goalNs`, for example because its nemesis has shortened it.
    this.over = this.nowNs < goalNs || this.nowNs >= this.endNs;
  }

  /**
   * Keeps a violation from ending the run by `untilNs`. That takes an entry in the fault schedule, so that a
   * link or an export goes on too. The entry comes at the last moment, which does not depend on the steps
   * in which the viewer advances the run.
   */
  private outlastViolation(untilNs: number): void {
    const { isEndingEarly, faultsEndNs: atNs } = this.run.world;
    if (!this.endsAtViolation && isEndingEarly && atNs > this.nowNs && atNs <= untilNs)
      this.run.scheduleFaults([{ kind: 'continueFaults', atNs }]);
  }

  /** Advances to `toNs`, or only to the end of the first instant that has a `stop`. */
  advance(toNs: number, stop?: LiveStop): LiveState {
    const { trace } = this.run;
    if (stop === undefined) this.goTo(toNs);
    else
      for (let event = trace.length; this.nowNs < Math.floor(toNs) && !this.over;) {
        this.goTo(Math.min(toNs, Math.max(this.nowNs + 1, this.run.nextNs)));
        while (event < trace.length && !isStop(trace, event, stop)) event++;
        if (event < trace.length) break;
      }
    return this.state(0);
  }

  /**
   * Advances to `afterNs`, and injects the faults 1 ns later, so that they cannot change events that the
   * viewer has already received. They take effect before any other event at that nanosecond.
   */
  act(actions: readonly FaultAction[], afterNs = this.nowNs): LiveState {
    this.goTo(afterNs);
    if (this.over) return this.state(0);
    const atNs = this.nowNs + 1;
    const list = actions.map((action) => ({ ...action, atNs }));
    const before = this.run.faultSchedule.length;
    let refusal: StructuredMessage | undefined;
    this.run.scheduleFaults(list, ({ description }) => (refusal ??= description));
    this.goTo(atNs);
    return { ...this.state(this.run.faultSchedule.length - before), ...(refusal && { refusal }) };
  }

  /**
   * Replays the run so far from its seed and fault schedule, and adds the recovery phase and the verdict.
   * Throws if the replay diverges.
   */
  finish(): RunFile {
    const { trace } = this.run;
    const endMs = Math.max(1, Math.ceil(this.nowNs / nsPerMs));
    // A run's duration must be a whole number of milliseconds, so first advance to the next millisecond
    // boundary.
    this.goTo(endMs * nsPerMs);
    const durationMs = Math.max(1, endMs - this.run.bootMs);
    const faultSchedule = [...this.run.faultSchedule];
    const file = runScenario({ ...this.request, durationMs, faultSchedule });
    const shared = Math.min(trace.length, file.trace.length);
    if (shared < trace.length || file.trace.digestBefore(shared) !== trace.digestBefore(shared))
      throw new MessageError(
        msg('viewer/replay-diverged', 'the replay diverged from the live run: this is a determinism bug'),
      );
    return explained(this.request, file);
  }

  private state(done: number): LiveState {
    return {
      type: 'state',
      slice: this.cutter.next(),
      views: this.views.take(),
      info: this.run.infoSoFar(),
      nowNs: this.nowNs,
      quietUntilNs: this.over ? this.nowNs : Math.max(this.nowNs, Math.min(this.run.nextNs, this.endNs) - 1),
      arrivalsNs: this.run.world.scheduler.timesOf(arrivalKinds),
      over: this.over,
      done,
    };
  }
}

const utf8 = new TextEncoder();

/** Extracts the events added to a growing trace since the previous call. */
class SliceCutter {
  private events = 0;
  private argumentsSent = 0;
  private texts = 0;
  private readonly trace: Trace;

  constructor(trace: Trace) {
    this.trace = trace;
  }

  next(): TraceSlice {
    const { trace, events, argumentsSent } = this;
    const texts = trace.strings.slice(this.texts).map((text) => utf8.encode(text));
    const textEnds = new Uint32Array(texts.length);
    let end = 0;
    for (const [id, bytes] of texts.entries()) {
      end += bytes.length;
      textEnds[id] = end;
    }
    const textBytes = new Uint8Array(end);
    for (const [id, bytes] of texts.entries()) textBytes.set(bytes, (textEnds[id] as number) - bytes.length);
    this.events = trace.length;
    this.argumentsSent = trace.argumentsLength;
    this.texts = trace.strings.length;
    return {
      timesNs: trace.timesNs.slice(events, trace.length),
      kinds: trace.kinds.slice(events, trace.length),
      lanes: trace.lanes.slice(events, trace.length),
      causes: trace.causes.slice(events, trace.length),
      argumentsFlat: trace.argumentsFlat.slice(argumentsSent, trace.argumentsLength),
      textBytes,
      textEnds,
    };
  }
}
