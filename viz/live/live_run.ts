/**
 * A run that goes on in a worker while a person looks at it. Each answer of the worker brings the events since the last one; all that is drawn
 * is derived anew from the whole trace, so a longer run is redrawn less often. Fetched late.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import { columnsOf } from '../model/build_columns.ts';
import { modelOfColumns, type RunModel } from '../model/run_model.ts';
import { workerClass } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import type {
  ForkPoint,
  LiveState,
  RunSpec,
  TraceSlice,
  WorkerMessage,
  WorkerRequest,
} from '../model/worker_protocol.ts';
import { MessageError } from '../../sim/base/message.ts';

// --- its pace

/** Virtual seconds per second of the person who looks. */
export const speeds: readonly number[] = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10];
const usualSpeed = 0.25;

/** However late a turn comes, as after a sleep of the computer, it makes up for no more than this. */
const turnMsMax = 200;

/** How far to go in a turn that comes so long after the last one. */
export function nextNs(nowNs: number, elapsedMs: number, speed: number): number {
  return nowNs + Math.max(1, Math.round(Math.min(elapsedMs, turnMsMax) * speed * 1e6));
}

/** Deriving what is drawn takes the longer the longer the trace: it may take this share of the time. */
const redrawShare = 0.3;
const redrawMsMin = 40;

/** When the picture is made anew after one that took so long. */
export function pauseAfter(tookMs: number): number {
  return Math.max(redrawMsMin, tookMs / redrawShare - tookMs);
}

export function speedText(speed: number): string {
  return speed < 1 ? t`${Math.round(speed * 1000)} virtual ms a second` : t`${speed} virtual s a second`;
}

// --- the run

/** `model`: there is more to see. `state`: it goes, or rests, or is over, or its speed changed. */
type LiveChange = 'model' | 'state';

/** Between two looks whether there is an answer. */
const waitStepNs = 10_000_000;

export class LiveRun {
  model: RunModel;
  nowNs: number;
  /** The load's end was reached. */
  over: boolean;
  going = false;
  /** Somebody has done something to it. */
  isChanged = false;
  speed = usualSpeed;
  /** What went wrong with the worker, '' for nothing. */
  mistake = '';
  private readonly simulator: Simulator;
  private readonly trace = new GrowingTrace();
  private last: LiveState;
  private lastTurnMs = 0;
  private redrawnMs = 0;
  private pauseMs = 0;
  private stale = false;
  private readonly listeners: ((change: LiveChange) => void)[] = [];

  private constructor(simulator: Simulator, first: LiveState) {
    this.simulator = simulator;
    this.last = first;
    this.nowNs = first.nowNs;
    this.over = first.over;
    this.trace.append(first.slice);
    this.model = this.derive();
  }

  /** Opens one and lets it come to `toNs`. Throws an Error whose message is for people. */
  static async open(spec: RunSpec, fork: ForkPoint | null, toNs: number): Promise<LiveRun> {
    const simulator = new Simulator();
    try {
      const request = { type: 'live', spec, toNs, ...(fork === null ? {} : { fork }) } as const;
      return new LiveRun(simulator, await simulator.state(request));
    } catch (error) {
      simulator.close();
      throw error;
    }
  }

  onChange(listener: (change: LiveChange) => void): void {
    this.listeners.push(listener);
  }

  private tell(change: LiveChange): void {
    for (const listener of this.listeners) listener(change);
  }

  go(): void {
    if (this.going || this.over) return;
    this.going = true;
    this.lastTurnMs = performance.now();
    this.tell('state');
    requestAnimationFrame(() => this.turn());
  }

  pause(): void {
    if (!this.going) return;
    this.going = false;
    this.redraw();
    this.tell('state');
  }

  setSpeed(speed: number): void {
    this.speed = speed;
    this.tell('state');
  }

  /** One turn for each frame that the page draws; none while it is not looked at. */
  private turn(): void {
    if (!this.going) return;
    requestAnimationFrame(() => this.turn());
    if (this.simulator.busy) return;
    const nowMs = performance.now();
    const toNs = nextNs(this.nowNs, nowMs - this.lastTurnMs, this.speed);
    this.lastTurnMs = nowMs;
    void this.ask({ type: 'advance', toNs });
  }

  /** Goes on until something happens. */
  async step(): Promise<void> {
    await this.ask({ type: 'step' });
    this.redraw();
    this.tell('state');
  }

  /** Goes on, without regard to its speed, until something holds, or for so long at most. */
  async until(holds: (model: RunModel) => boolean, forNs: number): Promise<void> {
    const endNs = this.nowNs + forNs;
    while (this.nowNs < endNs && !this.over && this.mistake === '' && !holds(this.model)) {
      // oxlint-disable-next-line no-await-in-loop -- each step says whether another one is needed
      await this.ask({ type: 'advance', toNs: Math.min(endNs, this.nowNs + waitStepNs) });
      this.redraw();
    }
    this.tell('state');
  }

  /** Returns how many of the actions made sense now. */
  async act(actions: readonly FaultAction[]): Promise<number> {
    this.isChanged = true;
    const state = await this.ask({ type: 'act', actions });
    this.redraw();
    this.tell('state');
    return state?.done ?? 0;
  }

  /** Goes on to the load's end. */
  async toEnd(): Promise<void> {
    await this.ask({ type: 'advance', toNs: Number.MAX_SAFE_INTEGER });
    if (this.mistake !== '') throw new Error(this.mistake);
  }

  /** The run until now, healed and judged, as a file. */
  finish(): Promise<Uint8Array> {
    return this.simulator.finish();
  }

  close(): void {
    this.going = false;
    this.simulator.close();
  }

  private async ask(request: Parameters<Simulator['state']>[0]): Promise<LiveState | null> {
    try {
      const state = await this.simulator.state(request);
      this.take(state);
      return state;
    } catch (error) {
      this.mistake = reasonOf(error);
      this.going = false;
      this.tell('state');
      return null;
    }
  }

  private take(state: LiveState): void {
    this.mistake = '';
    this.last = state;
    this.nowNs = state.nowNs;
    this.over = state.over;
    this.trace.append(state.slice);
    this.stale = true;
    if (performance.now() >= this.redrawnMs + this.pauseMs) this.redraw();
    if (state.over && this.going) this.pause();
  }

  private redraw(): void {
    if (!this.stale) return;
    const startMs = performance.now();
    this.model = this.derive();
    this.redrawnMs = performance.now();
    this.pauseMs = pauseAfter(this.redrawnMs - startMs);
    this.tell('model');
  }

  private derive(): RunModel {
    this.stale = false;
    return modelOfColumns(columnsOf(this.last.info, this.trace.columns()));
  }
}

type Column = Float64Array | Uint8Array | Uint16Array | Int32Array | Uint32Array;

/** A trace that comes in slices. Rows are only appended, so columns that were given out stay as they are. */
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

  /** What there is now. */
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

interface Waiting {
  readonly resolve: (message: WorkerMessage) => void;
  readonly reject: (error: Error) => void;
}

/** A worker with one live run, for as long as that is open: one answer for each request, in their order. */
class Simulator {
  private readonly worker: Worker;
  private readonly waiting: Waiting[] = [];

  /** Throws an Error whose message is for people where no worker can be started. */
  constructor() {
    const Made = workerClass();
    if (Made === undefined)
      throw new Error(t`this page can only show recorded runs; live runs need \`detcd view\``);
    this.worker = new Made();
    this.worker.addEventListener('message', ({ data }: MessageEvent<WorkerMessage>) => {
      if (data.type === 'progress') return;
      const next = this.waiting.shift();
      if (data.type === 'error') next?.reject(new MessageError(data.error));
      else next?.resolve(data);
    });
    this.worker.addEventListener('error', (event) => {
      const error = new Error(event.message || t`the worker that runs scenarios could not be started`);
      for (const { reject } of this.waiting.splice(0)) reject(error);
    });
  }

  /** Requests that were not answered yet. */
  get busy(): boolean {
    return this.waiting.length > 0;
  }

  async state(request: WorkerRequest): Promise<LiveState> {
    const answer = await this.ask(request);
    if (answer.type !== 'state') throw new Error(`the worker answered ${request.type} with ${answer.type}`);
    return answer;
  }

  /** The run until now as a file. */
  async finish(): Promise<Uint8Array> {
    const answer = await this.ask({ type: 'finish' });
    if (answer.type !== 'result') throw new Error(`the worker answered finish with ${answer.type}`);
    return answer.bytes;
  }

  private ask(request: WorkerRequest): Promise<WorkerMessage> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject });
      this.worker.postMessage(request, []);
    });
  }

  close(): void {
    this.worker.terminate();
    for (const { reject } of this.waiting.splice(0)) reject(new Error(t`the live run was closed`));
  }
}
