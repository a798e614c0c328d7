/** A live run, as the worker keeps it. */
import { nsPerMs } from '../../core/limits.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { openRun, type Run, type RunRequest, runScenario } from '../../sim/run/run.ts';
import { beginningOf, checkSameBeginning } from '../../sim/search/timeline.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { Trace } from '../../sim/trace/trace.ts';
import type { ForkPoint, LiveState, RunSpec, TraceSlice } from '../model/worker_protocol.ts';
import { requestOf, SpecError } from './requests.ts';
import { msg, MessageError } from '../../sim/base/message.ts';

/** A step goes over so many events of the scheduler that leave no trace, such as polls, before it gives up. */
const stepEventsMax = 100_000;

/**
 * A run that stands still until it is told to go on, and takes what a person does as one more intervention of its list. What it
 * has done until any moment is the run of its seed and that list: `finish` runs it so.
 */
export class LiveSession {
  private readonly request: RunRequest;
  private readonly run: Run;
  private readonly cutter: SliceCutter;
  private readonly endNs: number;
  private nowNs = 0;
  private over = false;

  /** Throws SpecError, UsageError or ForkError. */
  constructor(spec: RunSpec, fork: ForkPoint | null) {
    const given = requestOf(spec);
    const request = fork === null ? given : beginningOf(given, fork.recorded, fork.rest);
    this.request = request;
    this.endNs = (request.durationMs ?? request.scenario.durationMs) * nsPerMs;
    if (fork !== null && (fork.atNs < 1 || fork.atNs >= this.endNs))
      throw new SpecError(
        msg(
          'viewer/fork-too-late',
          'expected a time until the load ends at {endSeconds} s, got {seconds} s',
          { endSeconds: this.endNs / 1e9, seconds: fork.atNs / 1e9 },
        ),
      );
    this.run = openRun(request);
    this.cutter = new SliceCutter(this.run.trace);
    if (fork !== null) this.leave(fork);
  }

  /** Comes to the fork's time, everything before it as it was. */
  private leave({ atNs, rest, recorded }: ForkPoint): void {
    this.goTo(atNs - 1);
    if (this.nowNs < atNs - 1)
      throw new SpecError(
        msg(
          'viewer/fork-after-violation',
          'a fork at {at} ns: something broke, and the load ended at {end} ns',
          { at: atNs, end: this.nowNs },
        ),
      );
    if (rest === 'nemesis') checkSameBeginning(this.run, recorded, atNs);
    if (rest === 'nothing') this.run.stopNemesis();
  }

  private goTo(toNs: number): void {
    const goalNs = Math.min(this.endNs, Math.floor(toNs));
    if (goalNs <= this.nowNs) return;
    this.nowNs = this.run.runUntil(goalNs);
    // Where something broke, the load ends shortly after.
    this.over = this.nowNs < goalNs || this.nowNs >= this.endNs;
  }

  advance(toNs: number): LiveState {
    this.goTo(toNs);
    return this.state(0);
  }

  /** Goes on until the trace has one more event, at least. */
  step(): LiveState {
    const { trace } = this.run;
    const before = trace.length;
    for (let i = 0; i < stepEventsMax && trace.length === before && !this.over; i++)
      this.goTo(this.run.nextNs);
    return this.state(0);
  }

  /** The next nanosecond is the first that nobody has seen: what is done by hand comes before anything else then. */
  act(actions: readonly FaultAction[]): LiveState {
    if (this.over) return this.state(0);
    const atNs = this.nowNs + 1;
    const list = actions.map((action) => ({ ...action, atNs }));
    const before = this.run.faultSchedule.length;
    this.run.scheduleInterventions(list);
    this.goTo(atNs);
    return this.state(this.run.faultSchedule.length - before);
  }

  /**
   * The run until now, with the list of all that was done: healed and judged. It is run anew from its beginning, and must come to
   * the same events.
   */
  finish(): RunFile {
    const { trace } = this.run;
    const durationMs = Math.max(1, Math.ceil(this.nowNs / nsPerMs));
    // A run's end is a whole millisecond: this one goes on to it first.
    this.goTo(durationMs * nsPerMs);
    const faultSchedule = [...this.run.faultSchedule];
    const file = runScenario({ ...this.request, durationMs, faultSchedule });
    const shared = Math.min(trace.length, file.trace.length);
    if (shared < trace.length || file.trace.digestBefore(shared) !== trace.digestBefore(shared))
      throw new MessageError(
        msg(
          'viewer/replay-diverged',
          'the run does not come to the same events again: this is a mistake of the program',
        ),
      );
    return file;
  }

  private state(done: number): LiveState {
    return {
      type: 'state',
      slice: this.cutter.next(),
      info: this.run.soFar(),
      nowNs: this.nowNs,
      over: this.over,
      done,
    };
  }
}

const utf8 = new TextEncoder();

/** Cuts what a growing trace has had since the last cut. */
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
