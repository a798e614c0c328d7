/**
 * A live run: a run that is simulated in a web worker while the user watches. Each worker response carries
 * the new events. The viewer's model is rebuilt from the whole trace each time, so longer runs are redrawn
 * less often. This module is loaded on first use.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import { columnsOf } from '../model/build_columns.ts';
import { modelOfColumns, type RunModel } from '../model/run_model.ts';
import { startWorker } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { ViewHistory } from '../model/view_history.ts';
import type { ForkPoint, LiveState, RunSpec, TraceSlice, WorkerRequest } from '../model/worker_protocol.ts';
import { WorkerClient } from '../model/worker_client.ts';

// --- Converting wall-clock time to virtual time

/** The playback speeds that the user can choose, in virtual seconds per wall-clock second. */
export const speeds: readonly number[] = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10];
const usualSpeed = 0.25;

/**
 * The maximum elapsed wall time that one animation frame converts to virtual time. This keeps the run from
 * jumping ahead, for example after the computer sleeps.
 */
const turnMsMax = 200;

/** Returns the virtual time to advance to after `elapsedMs` of wall time. */
export function nextNs(nowNs: number, elapsedMs: number, speed: number): number {
  return nowNs + Math.max(1, Math.round(Math.min(elapsedMs, turnMsMax) * speed * 1e6));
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
 * The kind of change in a live run. `model` means that new events arrived. `state` means that the run
 * resumed, paused, ended, failed or changed speed, or that a step or an injection finished.
 */
type LiveChange = 'model' | 'state';

/** The virtual time by which `LiveRun.until` advances between checks of its condition. */
const waitStepNs = 10_000_000;

/** Faults or requests that the user has injected together. */
export interface Injection {
  readonly atNs: number;
  readonly actions: readonly FaultAction[];
}

export class LiveRun {
  model: RunModel;
  nowNs: number;
  /** Whether the workload has ended. */
  over: boolean;
  running = false;
  /** Whether the user has tried to inject a fault or a client request. */
  isChanged = false;
  /** The user's injections, in time order. */
  injections: readonly Injection[] = [];
  speed = usualSpeed;
  /** The error message if the last request to the worker failed, otherwise ''. */
  errorMessage = '';
  private readonly simulator: WorkerClient;
  private readonly trace = new GrowingTrace();
  private readonly views = new ViewHistory();
  private last: LiveState;
  private lastTurnMs = 0;
  private redrawnMs = 0;
  private pauseMs = 0;
  private stale = false;
  private requests = 0;
  private readonly listeners: ((change: LiveChange) => void)[] = [];

  private constructor(simulator: WorkerClient, first: LiveState) {
    this.simulator = simulator;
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
  static async open(
    spec: RunSpec,
    fork: ForkPoint | null,
    toNs: number,
    stop?: AbortSignal,
  ): Promise<LiveRun> {
    stop?.throwIfAborted();
    // The run's state is in this worker, so no other can replace it.
    const worker = startWorker();
    const simulator = new WorkerClient(() => worker);
    stop?.addEventListener('abort', () => simulator.close(new Error(t`the live run was closed`)));
    try {
      const request = { type: 'live', spec, toNs, ...(fork === null ? {} : { fork }) } as const;
      return new LiveRun(simulator, await simulator.send(request));
    } catch (error) {
      simulator.close();
      throw error;
    }
  }

  /** Whether the worker is advancing the run. */
  get isSimulating(): boolean {
    return this.requests > 0;
  }

  onChange(listener: (change: LiveChange) => void): void {
    this.listeners.push(listener);
  }

  private emit(change: LiveChange): void {
    for (const listener of this.listeners) listener(change);
  }

  go(): void {
    if (this.running || this.over) return;
    this.running = true;
    this.lastTurnMs = performance.now();
    this.emit('state');
    requestAnimationFrame(() => this.turn());
  }

  pause(): void {
    if (!this.running) return;
    this.running = false;
    this.redraw();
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
  private turn(): void {
    if (!this.running) return;
    requestAnimationFrame(() => this.turn());
    if (this.simulator.isBusy) return;
    const nowMs = performance.now();
    const toNs = nextNs(this.nowNs, nowMs - this.lastTurnMs, this.speed);
    this.lastTurnMs = nowMs;
    void this.send({ type: 'advance', toNs });
  }

  /** Advances to the next trace event. */
  async step(): Promise<void> {
    await this.send({ type: 'step' });
    this.redraw();
    this.emit('state');
  }

  /**
   * Advances at full speed until `holds` returns true, for at most `forNs` of virtual time. It also stops if
   * the workload ends or the worker fails.
   */
  async until(holds: (model: RunModel) => boolean, forNs: number): Promise<void> {
    const endNs = this.nowNs + forNs;
    while (this.nowNs < endNs && !this.over && this.errorMessage === '' && !holds(this.model)) {
      // oxlint-disable-next-line no-await-in-loop -- each step determines whether another is needed
      await this.send({ type: 'advance', toNs: Math.min(endNs, this.nowNs + waitStepNs) });
      this.redraw();
    }
    this.emit('state');
  }

  /**
   * Injects the faults or requests at the run's current time, and returns how many of them were applicable.
   */
  async act(actions: readonly FaultAction[]): Promise<Pick<LiveState, 'done' | 'refusal'>> {
    this.isChanged = true;
    const state = await this.send({ type: 'act', actions });
    if (state !== null && state.done > 0)
      this.injections = [...this.injections, { atNs: state.nowNs, actions }];
    this.redraw();
    this.emit('state');
    return state ?? { done: 0 };
  }

  /**
   * Makes an earlier run's injections at their times, and then advances to at least `toNs`. Returns how many
   * of them applied. The others stay in `injections`, because a later version of the code may get that far.
   */
  async repeat(injections: readonly Injection[], toNs: number): Promise<number> {
    [this.injections, this.isChanged] = [injections, true];
    let applied = 0;
    /* oxlint-disable no-await-in-loop -- a failure ends the replay */
    for (const { atNs, actions } of injections) {
      if ((await this.send({ type: 'advance', toNs: atNs - 1 })) === null) break;
      const state = await this.send({ type: 'act', actions });
      if (state === null) break;
      if (state.done > 0) applied++;
    }
    /* oxlint-enable no-await-in-loop */
    if (this.errorMessage === '') await this.send({ type: 'advance', toNs });
    this.redraw();
    return applied;
  }

  /** Advances to the end of the workload. */
  async toEnd(): Promise<void> {
    await this.send({ type: 'advance', toNs: Number.MAX_SAFE_INTEGER });
    if (this.errorMessage !== '') throw new Error(this.errorMessage);
  }

  /** Returns the trace file of the run so far, including the recovery phase and the verdict. */
  async finish(): Promise<Uint8Array> {
    return (await this.simulator.send({ type: 'finish' })).bytes;
  }

  close(): void {
    this.running = false;
    this.simulator.close(new Error(t`the live run was closed`));
  }

  private async send(
    request: Extract<WorkerRequest, { type: 'advance' | 'step' | 'act' }>,
  ): Promise<LiveState | null> {
    this.requests++;
    try {
      const state = await this.simulator.send(request);
      this.take(state);
      return state;
    } catch (error) {
      this.errorMessage = reasonOf(error);
      this.running = false;
      this.emit('state');
      return null;
    } finally {
      this.requests--;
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
    if (performance.now() >= this.redrawnMs + this.pauseMs) this.redraw();
    if (state.over && this.running) this.pause();
  }

  private redraw(): void {
    if (!this.stale) return;
    const startMs = performance.now();
    this.model = this.derive();
    this.redrawnMs = performance.now();
    this.pauseMs = pauseAfter(this.redrawnMs - startMs);
    this.emit('model');
  }

  private derive(): RunModel {
    this.stale = false;
    return { ...modelOfColumns(columnsOf(this.last.info, this.trace.columns())), views: this.views };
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
