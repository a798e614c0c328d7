/** A replay that knows its place in the saved trace, and can stop at a moment of it. */
import { UsageError } from '../../sim/base/usage_error.ts';
import type { LoadedRequest } from '../../sim/load/loader.ts';
import { changesBetween } from '../../sim/load/recorded_run.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { describeEvent } from '../../sim/trace/json_lines.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { RunMoment } from '../../sim/trace/listings.ts';
import type { Position } from '../../sim/trace/question.ts';
import { divergenceBesidesLogs, isLogLine } from '../../sim/trace/replay_match.ts';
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
      if (!isLogLine(run.trace, ids.length)) while (isLogLine(recorded.trace, next)) next++;
      else if (!isSameLine(recorded.trace, next, run.trace, ids.length)) next = last;
      ids.push(next);
    }
    return ids[replayed] ?? -1;
  }

  /**
   * Runs until the machine that is busy at `moment` yields, or else until the checks. Throws UsageError if
   * the replay has diverged by then.
   */
  runTo(moment: RunMoment | undefined): void {
    if (moment !== undefined) this.stopAt(moment);
    this.run.finish();
    this.checkSameRun();
  }

  /** Like `runTo`, but the end of the run includes the checks. */
  runThrough(moment: RunMoment | undefined): void {
    this.runTo(moment);
    if (!this.run.world.isStopped) this.run.close();
  }

  private stopAt(moment: RunMoment): void {
    const { world } = this.run;
    const { event, atNs } = positionOf(this.recorded, moment);
    let isReached = false;
    const observe = (): void => {
      if (isReached || this.position.event < event) return;
      isReached = true;
      // Some changes leave no event, such as the expiry of a key in Redis. So the clock must get there too.
      if ('atNs' in moment && atNs >= this.run.nowNs) world.after(atNs - this.run.nowNs, () => world.stop());
      else world.stop();
    };
    world.observe(observe);
    observe();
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
    return fingerprint === undefined ? [] : changesBetween(info, { ...info, fingerprint });
  }

  private checkSameRun(): void {
    const { recorded, file } = this;
    if (isPrefix(file.trace, recorded.trace)) return;
    // A part of a run cannot be redacted like the whole, whose later events may reveal a credential.
    const ignoresText = recorded.info.redactedDigest !== undefined;
    const divergence = divergenceBesidesLogs(recorded.trace, file.trace, { ignoresText });
    if (divergence === undefined || divergence.replayed === file.trace.length) return;
    const changed = this.close();
    const hasEnded = divergence.recorded === recorded.trace.length;
    const lines = [
      `the replay diverged from the saved run at event ${divergence.recorded}, so only earlier moments have an answer:`,
      `  recorded  ${hasEnded ? 'ends here' : describeEvent(recorded, divergence.recorded)}`,
      `  replayed  ${describeEvent(file, divergence.replayed)}`,
      changed.length === 0
        ? 'No code has changed. `detcd replay` shows whether the run is deterministic.'
        : `Changed since then: ${describeNames(changed)}. Undo the change, or run the test again.`,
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

function isSameLine(recorded: Trace, recordedId: number, replayed: Trace, replayedId: number): boolean {
  if (!isLogLine(recorded, recordedId) || recorded.timesNs[recordedId] !== replayed.timesNs[replayedId])
    return false;
  const textOf = (trace: Trace, id: number): string => trace.text(id, trace.kinds[id] === Kind.log ? 1 : 0);
  const [beforeSecret = ''] = textOf(recorded, recordedId).split('[redacted]');
  return textOf(replayed, replayedId).startsWith(beforeSecret);
}
