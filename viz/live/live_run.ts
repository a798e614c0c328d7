/**
 * A live run: a run that is simulated in a web worker while the user watches. Each worker response carries
 * the new events. The viewer's model is rebuilt from the whole trace each time, so longer runs are redrawn
 * less often. This module is loaded on first use.
 *
 * A simulation cannot run backwards. To act at an earlier time, the worker starts the run again, and repeats
 * the user's actions up to that time. The stage therefore never has it simulated beyond the moment shown.
 */
import { verbatim } from '../../sim/base/message.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import { columnsOf } from '../model/build_columns.ts';
import { modelOfColumns, type RunModel } from '../model/run_model.ts';
import { startWorker } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { ViewHistory } from '../model/view_history.ts';
import type {
  LiveRequest,
  LiveState,
  LiveStop,
  RunSpec,
  TraceSlice,
  WorkerRequest,
} from '../model/worker_protocol.ts';
import { WorkerClient } from '../model/worker_client.ts';
import { isUserChoosing } from '../drawing/stage_position.ts';

// --- Converting wall-clock time to virtual time

/** The playback speeds that the user can choose, in virtual seconds per wall-clock second. */
export const speeds: readonly number[] = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10];
const usualSpeed = 0.25;

/**
 * The maximum elapsed wall time that one animation frame converts to virtual time. This keeps the run from
 * jumping ahead, for example after the computer sleeps.
 */
const frameMsMax = 200;

/** Returns the virtual time to advance to after `elapsedMs` of wall time. */
export function nextNs(nowNs: number, elapsedMs: number, speed: number): number {
  return nowNs + Math.max(1, Math.round(Math.min(elapsedMs, frameMsMax) * speed * 1e6));
}

/** The largest fraction of wall time to spend on rebuilding the viewer's model from the trace. */
const redrawShare = 0.3;
const redrawMsMin = 40;

/** Returns how long to wait before the next rebuild, given how long the last one took. */
export function pauseAfter(tookMs: number): number {
  return Math.max(redrawMsMin, tookMs / redrawShare - tookMs);
}

export function speedText(speed: number): string {
  return speed < 1 ? t`${Math.round(speed * 1000)} virtual ms a second` : t`${speed} virtual s a second`;
}

// --- Controlling a live run

/**
 * The kind of change in a live run. `model` means that new events arrived, and `rewind` that the run has
 * gone back in time. `state` means that the run
 * resumed, paused, ended, failed or changed speed, or that a step or an injection finished.
 */
type LiveChange = 'model' | 'rewind' | 'state';

/** The virtual time by which `LiveRun.until` advances between checks of its condition. */
const waitStepNs = 10_000_000;

/** Faults or requests that the user has injected together. */
export interface Injection {
  readonly atNs: number;
  readonly actions: readonly FaultAction[];
}

/** The result of `LiveRun.act`. */
export interface ActResult extends Pick<LiveState, 'done' | 'refusal'> {
  /** The time at which the actions were due. */
  readonly atNs: number;
}

/** Returns the inputs of a live run without its fork point, which the fault schedule can express. */
function specWithoutFork({ spec, fork }: Pick<LiveRequest, 'spec' | 'fork'>): RunSpec {
  if (fork === undefined || fork.rest === 'nemesis') return spec;
  const { recorded, rest, atNs } = fork;
  return { ...spec, faultSchedule: recorded.filter((each) => rest === 'recorded' || each.atNs < atNs) };
}

export class LiveRun {
  /** The inputs that determine the run, together with `injections`. */
  readonly spec: RunSpec;
  model: RunModel;
  nowNs: number;
  /** Whether the workload has ended. */
  over: boolean;
  running = false;
  /** The user's injections, in time order. */
  injections: readonly Injection[] = [];
  speed = usualSpeed;
  /** The error message if the last request to the worker failed, otherwise ''. */
  errorMessage = '';
  private readonly simulator: WorkerClient;
  private trace = new GrowingTrace();
  private views = new ViewHistory();
  private last: LiveState;
  private lastFrameMs = 0;
  private redrawnMs = 0;
  private pauseMs = 0;
  private stale = false;
  /** The end of the last task, and the number of tasks that have not ended. See `enqueue`. */
  private queue: Promise<unknown> = Promise.resolve();
  private tasks = 0;
  private readonly listeners = new Set<(change: LiveChange) => void>();

  private constructor(simulator: WorkerClient, spec: RunSpec, first: LiveState) {
    this.simulator = simulator;
    this.spec = spec;
    this.last = first;
    this.nowNs = first.nowNs;
    this.over = first.over;
    this.trace.append(first.slice);
    this.views.append(first.views);
    this.model = this.derive();
  }

  /**
   * Starts a live run and advances it to `toNs`. Aborting `stop` closes it, even in an endless loop. Throws
   * an Error with a user-facing message.
   */
  static async open(request: Omit<LiveRequest, 'type'>, stop?: AbortSignal): Promise<LiveRun> {
    stop?.throwIfAborted();
    // The run's state is in this worker, so no other can replace it.
    const worker = startWorker();
    const simulator = new WorkerClient(() => worker);
    stop?.addEventListener('abort', () => simulator.close(new Error(t`the live run was closed`)));
    try {
      return new LiveRun(
        simulator,
        specWithoutFork(request),
        await simulator.send({ type: 'live', ...request }),
      );
    } catch (error) {
      simulator.close();
      throw error;
    }
  }

  /** Whether the worker is advancing the run. */
  get isSimulating(): boolean {
    return this.tasks > 0;
  }

  /** The model shows every moment up to this time, because nothing happens between `nowNs` and then. */
  get knownUntilNs(): number {
    return this.last.quietUntilNs;
  }

  /** Whether the run can go on: it has neither ended nor failed. */
  get canAdvance(): boolean {
    return !this.over && this.errorMessage === '';
  }

  /** Calls `listener` for every change until `closed` aborts. */
  onChange(listener: (change: LiveChange) => void, closed: AbortSignal): void {
    this.listeners.add(listener);
    closed.addEventListener('abort', () => this.listeners.delete(listener));
  }

  private emit(change: LiveChange): void {
    for (const listener of this.listeners) listener(change);
  }

  go(): void {
    if (this.running || this.over) return;
    this.running = true;
    this.lastFrameMs = performance.now();
    this.emit('state');
    requestAnimationFrame(() => this.onFrame());
  }

  pause(): void {
    if (!this.running) return;
    this.running = false;
    // A task may be halfway through a restart. It redraws when it ends.
    if (!this.isSimulating) this.redraw();
    this.emit('state');
  }

  setSpeed(speed: number): void {
    this.speed = speed;
    this.emit('state');
  }

  /**
   * Advances the run in proportion to the wall time since its previous advance. This is called once per
   * animation frame, so the run does not advance in a hidden tab.
   */
  private onFrame(): void {
    if (!this.running) return;
    requestAnimationFrame(() => this.onFrame());
    if (this.isSimulating) return;
    const nowMs = performance.now();
    const toNs = nextNs(this.nowNs, nowMs - this.lastFrameMs, this.speed);
    this.lastFrameMs = nowMs;
    if (isUserChoosing()) return;
    void this.enqueue(async () => {
      await this.send({ type: 'advance', toNs });
      if (!this.running || performance.now() >= this.redrawnMs + this.pauseMs) this.redraw();
      if (!this.running) this.emit('state');
    });
  }

  /** Runs a task once the earlier ones have ended, so that none sees the run go back in time. */
  private enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    this.tasks++;
    const result = this.queue.then(task).finally(() => this.tasks--);
    this.queue = result.catch(() => undefined);
    return result;
  }

  /** Like `enqueue`, and then shows the new state. */
  private change<Result>(task: () => Promise<Result>): Promise<Result> {
    return this.enqueue(async () => {
      const result = await task();
      this.redraw();
      this.emit('state');
      return result;
    });
  }

  /** Advances to `toNs`, or only to the first `stop` before it. */
  advanceTo(toNs: number, stop?: LiveStop): Promise<void> {
    return this.change(async () => {
      if (toNs > this.nowNs && this.canAdvance) await this.send({ type: 'advance', toNs, stop });
    });
  }

  /**
   * Advances at full speed until `holds` returns true, for at most `forNs` of virtual time. It also stops if
   * the workload ends or the worker fails.
   */
  until(holds: (model: RunModel) => boolean, forNs: number): Promise<void> {
    return this.change(async () => {
      const endNs = this.nowNs + forNs;
      while (this.nowNs < endNs && this.canAdvance && !holds(this.model)) {
        // oxlint-disable-next-line no-await-in-loop -- each step determines whether another is needed
        await this.send({ type: 'advance', toNs: Math.min(endNs, this.nowNs + waitStepNs) });
        this.redraw();
      }
    });
  }

  /**
   * Injects the faults or requests right after the events of `afterNs`. If that is in the past, the run forks
   * there, and loses its later injections. If none of the actions applies, the run stays as it was.
   */
  act(actions: readonly FaultAction[], afterNs: number): Promise<ActResult> {
    return this.change(async () => {
      const { injections, nowNs } = this;
      const kept = injections.filter(({ atNs }) => atNs <= afterNs);
      const isPast = afterNs < nowNs;
      if (isPast) {
        await this.restart(kept, afterNs);
        this.redraw('rewind');
      }
      const { done, refusal } = (await this.send({ type: 'act', actions, afterNs })) ?? {
        done: 0,
        refusal: verbatim(this.errorMessage),
      };
      const atNs = afterNs + 1;
      const result = { done, atNs, ...(refusal && { refusal }) };
      if (done > 0) this.injections = [...kept, { atNs, actions }];
      else if (isPast || this.errorMessage !== '') await this.restart(injections, nowNs);
      return result;
    });
  }

  /** Takes the run to `atNs`. If that is in the past, the run loses its later injections. */
  goTo(atNs: number): Promise<void> {
    if (atNs >= this.nowNs) return this.advanceTo(atNs);
    return this.change(async () => {
      const kept = this.injections.filter((each) => each.atNs <= atNs);
      await this.restart(kept, atNs);
      this.injections = kept;
      this.redraw('rewind');
    });
  }

  private async restart(injections: readonly Injection[], toNs: number): Promise<void> {
    if ((await this.send({ type: 'live', spec: this.spec, toNs: 0 })) !== null)
      await this.inject(injections, toNs);
  }

  /**
   * Makes an earlier run's injections at their times, and then advances to at least `toNs`. Returns how many
   * of them applied. The others stay in `injections`, because a later version of the code may get that far.
   */
  repeat(injections: readonly Injection[], toNs: number): Promise<number> {
    this.injections = injections;
    return this.change(() => this.inject(injections, toNs));
  }

  private async inject(injections: readonly Injection[], toNs: number): Promise<number> {
    let applied = 0;
    for (const { atNs, actions } of injections) {
      // oxlint-disable-next-line no-await-in-loop -- a failure ends the replay
      const state = await this.send({ type: 'act', actions, afterNs: atNs - 1 });
      if (state === null) return applied;
      if (state.done > 0) applied++;
    }
    await this.send({ type: 'advance', toNs });
    return applied;
  }

  /** Advances to the end of the workload. */
  async toEnd(): Promise<void> {
    await this.enqueue(() => this.send({ type: 'advance', toNs: Number.MAX_SAFE_INTEGER }));
    if (this.errorMessage !== '') throw new Error(this.errorMessage);
  }

  /** Returns the trace file of the run so far, including the recovery phase and the verdict. */
  finish(): Promise<Uint8Array> {
    return this.change(async () => {
      // The worker ends the run at a whole millisecond. `nowNs` has to know that it went there.
      await this.send({ type: 'advance', toNs: Math.max(1, Math.ceil(this.nowNs / 1e6)) * 1e6 });
      return (await this.simulator.send({ type: 'finish' })).bytes;
    });
  }

  close(): void {
    this.running = false;
    this.simulator.close(new Error(t`the live run was closed`));
  }

  private async send(
    request: Extract<WorkerRequest, { type: 'live' | 'advance' | 'act' }>,
  ): Promise<LiveState | null> {
    try {
      const state = await this.simulator.send(request);
      if (request.type === 'live') [this.trace, this.views] = [new GrowingTrace(), new ViewHistory()];
      this.take(state);
      return state;
    } catch (error) {
      this.errorMessage = reasonOf(error);
      this.running = false;
      this.emit('state');
      return null;
    }
  }

  private take(state: LiveState): void {
    this.errorMessage = '';
    this.last = state;
    this.nowNs = state.nowNs;
    this.over = state.over;
    this.trace.append(state.slice);
    this.views.append(state.views);
    this.stale = true;
    if (state.over) this.running = false;
  }

  private redraw(change: LiveChange = 'model'): void {
    if (!this.stale) return;
    const startMs = performance.now();
    this.model = this.derive();
    this.redrawnMs = performance.now();
    this.pauseMs = pauseAfter(this.redrawnMs - startMs);
    this.emit(change);
  }

  private derive(): RunModel {
    this.stale = false;
    const { info, arrivalsNs } = this.last;
    const model = modelOfColumns(columnsOf(info, this.trace.columns()));
    return { ...model, messages: { ...model.messages, arrivalsNs }, views: this.views };
  }
}

type Column = Float64Array | Uint8Array | Uint16Array | Int32Array | Uint32Array;

/** A trace that arrives in slices. It is append-only, so columns returned earlier stay valid. */
export class GrowingTrace {
  length = 0;
  private timesNs: Float64Array = new Float64Array(4096);
  private kinds: Uint8Array = new Uint8Array(4096);
  private lanes: Uint16Array = new Uint16Array(4096);
  private causes: Int32Array = new Int32Array(4096);
  private argumentStarts: Uint32Array = new Uint32Array(4096);
  private argumentsFlat: Float64Array = new Float64Array(16384);
  private argumentsLength = 0;
  private textBytes: Uint8Array = new Uint8Array(16384);
  private textEnds: Uint32Array = new Uint32Array(1024);
  private texts = 0;

  append(slice: TraceSlice): void {
    const from = this.length;
    const to = from + slice.kinds.length;
    this.timesNs = filled(this.timesNs, from, slice.timesNs);
    this.kinds = filled(this.kinds, from, slice.kinds);
    this.lanes = filled(this.lanes, from, slice.lanes);
    this.causes = filled(this.causes, from, slice.causes);
    this.argumentStarts = grown(this.argumentStarts, to);
    let start = this.argumentsLength;
    for (let i = from; i < to; i++) {
      this.argumentStarts[i] = start;
      start += arityOfKind[this.kinds[i] as number] as number;
    }
    this.argumentsFlat = filled(this.argumentsFlat, this.argumentsLength, slice.argumentsFlat);
    this.argumentsLength += slice.argumentsFlat.length;
    this.length = to;
    this.appendTexts(slice);
  }

  private appendTexts({ textBytes, textEnds }: TraceSlice): void {
    const start = this.texts === 0 ? 0 : (this.textEnds[this.texts - 1] as number);
    this.textBytes = filled(this.textBytes, start, textBytes);
    this.textEnds = filled(
      this.textEnds,
      this.texts,
      textEnds.map((end) => start + end),
    );
    this.texts += textEnds.length;
  }

  /** Returns the events received so far, as views of the underlying arrays. */
  columns(): TraceColumns {
    const { length, texts } = this;
    const textLength = texts === 0 ? 0 : (this.textEnds[texts - 1] as number);
    return {
      timesNs: this.timesNs.subarray(0, length),
      kinds: this.kinds.subarray(0, length),
      lanes: this.lanes.subarray(0, length),
      causes: this.causes.subarray(0, length),
      argumentStarts: this.argumentStarts.subarray(0, length),
      argumentsFlat: this.argumentsFlat.subarray(0, this.argumentsLength),
      textEnds: this.textEnds.subarray(0, texts),
      textBytes: this.textBytes.subarray(0, textLength),
    };
  }
}

function grown<Kind extends Column>(column: Kind, length: number): Kind {
  if (length <= column.length) return column;
  const Made = column.constructor as new (length: number) => Kind;
  const wider = new Made(Math.max(length, 2 * column.length));
  wider.set(column);
  return wider;
}

function filled<Kind extends Column>(column: Kind, at: number, more: Kind): Kind {
  const wide = grown(column, at + more.length);
  wide.set(more, at);
  return wide;
}
