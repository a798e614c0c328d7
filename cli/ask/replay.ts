/** A replay that knows its place in the saved trace, and can stop at a moment of it. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { LoadedRequest } from '../../sim/load/loader.ts';
import { changesBetween, describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { describeEvent } from '../../sim/trace/json_lines.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';
import type { Position } from '../../sim/trace/queries/question.ts';
import { divergenceBesidesLogs, isLogLine, isSameLine, nsPerLineMax } from '../../sim/trace/replay_match.ts';
import type { Trace } from '../../sim/trace/trace.ts';
import { positionOf } from './moments.ts';

export class Replay {
  readonly request: LoadedRequest;
  readonly recorded: RunFile;
  readonly run: Run;
  /** For each replayed event, the last recorded one up to it. The two differ after an added log line. */
  private readonly recordedIds: number[] = [];

  constructor(request: LoadedRequest, recorded: RunFile) {
    this.request = request;
    this.recorded = recorded;
    this.run = openRun(request);
  }

  get position(): Position {
    return { atNs: this.run.nowNs, event: this.recordedIdOf(this.run.trace.length - 1) };
  }

  /** The replay so far. */
  get file(): RunFile {
    return { info: this.recorded.info, trace: this.run.trace };
  }

  recordedIdOf(replayed: number): number {
    const { recordedIds: ids, recorded, run } = this;
    while (ids.length <= replayed) {
      const last = ids.at(-1) ?? -1;
      let next = last + 1;
      if (isLogLine(run.trace, ids.length)) next = this.findLine(ids.length, next) ?? last;
      else while (isLogLine(recorded.trace, next)) next++;
      ids.push(next);
    }
    return ids[replayed] ?? -1;
  }

  /** Finds a replayed line among the recorded ones from `first` on. An edit may have removed some of them. */
  private findLine(replayed: number, first: number): number | undefined {
    const { trace } = this.recorded;
    const latestNs = (this.run.trace.timesNs[replayed] ?? 0) + this.driftNsMax;
    for (let id = first; isLogLine(trace, id) && (trace.timesNs[id] ?? 0) <= latestNs; id++)
      if (isSameLine(trace, id, this.run.trace, replayed)) return id;
    return undefined;
  }

  /** A bound on the time by which other log lines have moved the events so far. */
  private get driftNsMax(): number {
    return nsPerLineMax * Math.max(this.run.trace.length, this.recordedIds.at(-1) ?? 0);
  }

  /**
   * Runs until the machine that is busy at `moment` yields, or else until the checks. Throws UsageError if
   * the replay has diverged by then.
   */
  runTo(moment: RunMoment | undefined): void {
    if (moment !== undefined) this.stopAt(moment);
    this.run.finish();
    this.checkSameRun();
    if (moment !== undefined && 'event' in moment) this.checkRepeated(moment.event);
  }

  /** Like `runTo`, but the end of the run includes the checks. */
  runThrough(moment: RunMoment | undefined): void {
    this.runTo(moment);
    if (!this.run.world.isStopped) this.run.close();
  }

  private stopAt(moment: RunMoment): void {
    const { world } = this.run;
    let { event } = positionOf(this.recorded, moment);
    // An edit may have removed a log line. Waiting for it would then pass the time.
    if ('atNs' in moment) while (isLogLine(this.recorded.trace, event)) event--;
    let isReached = false;
    const observe = (): void => {
      if (isReached || this.position.event < event) return;
      isReached = true;
      // Some changes leave no event, such as the expiry of a key in Redis. So the clock must get there too.
      if ('atNs' in moment && moment.atNs >= this.run.nowNs) this.stopAfter(moment.atNs);
      else world.stop();
    };
    world.observe(observe);
    observe();
  }

  private stopAfter(atNs: number): void {
    const { run } = this;
    run.world.after(atNs - run.nowNs, () => (run.nextNs > atNs ? run.world.stop() : this.stopAfter(atNs)));
  }

  /** Calls `read` once, as soon as a recorded event has happened, even in the middle of a program's code. */
  onEvent(event: number, read: () => void): void {
    const { trace } = this.run;
    // A `send` does not go through `add`. It changes nothing on its machine.
    while (this.recorded.trace.kinds[event] === Kind.send) event--;
    // The method is replaced, so that ordinary runs do not pay for a hook at each event.
    const add = trace.add.bind(trace);
    trace.add = (...args) => {
      const added = add(...args);
      if (this.recordedIdOf(added) < event) return added;
      trace.add = add;
      read();
      return added;
    };
  }

  /** Ends the replay, and returns the names of what has changed since the run was saved. */
  close(): string[] {
    const { info } = this.recorded;
    this.run.dispose();
    const fingerprint = this.request.scenario.origin.code.ofRun(this.run.world);
    return changesBetween(info, { ...info, fingerprint });
  }

  private checkRepeated(event: number): void {
    // A replay may end earlier: before the checks, or when a line has had enough hits.
    if (this.position.event < event || this.recordedIds.includes(event)) return;
    const time = formatVirtualTime(positionOf(this.recorded, { event }).atNs);
    throw new UsageError(
      `the replay did not repeat event ${event}. Undo any edit of the code behind it, or choose its time, ${time}.`,
    );
  }

  private checkSameRun(): void {
    const { recorded, file } = this;
    // The replay has stopped early, so it may lack the events that are not due yet, but no others.
    const isDue = (event: number): boolean =>
      event < recorded.trace.length &&
      (recorded.trace.timesNs[event] ?? 0) < this.run.nowNs - this.driftNsMax;
    if (isPrefix(file.trace, recorded.trace) && !isDue(file.trace.length)) return;
    const divergence = divergenceBesidesLogs(recorded.trace, file.trace);
    if (divergence === undefined) return;
    const isMissing = divergence.replayed === file.trace.length;
    if (isMissing && !isDue(divergence.recorded)) return;
    const changed = this.close();
    const hasEnded = divergence.recorded === recorded.trace.length;
    const lines = [
      `the replay diverged from the saved run at event ${divergence.recorded}, so only earlier moments have an answer:`,
      `  recorded  ${hasEnded ? 'ends here' : describeEvent(recorded, divergence.recorded)}`,
      `  replayed  ${isMissing ? 'nothing' : describeEvent(file, divergence.replayed)}`,
      describeOtherBuild(recorded.info) ??
        (changed.length === 0
          ? 'No code has changed. `detcd replay` shows whether the run is deterministic.'
          : `Changed since then: ${describeNames(changed)}. Undo the change, or run the test again.`),
    ];
    throw new UsageError(lines.join('\n'));
  }
}

function isPrefix(part: Trace, whole: Trace): boolean {
  return (
    part.length <= whole.length &&
    part.digestBefore(part.length) === whole.digestBefore(part.length) &&
    part.strings.every((text, id) => text === whole.strings[id])
  );
}
