/**
 * Names the part of a `Session` that changed. A session holds the view state of the open run. Components
 * modify it and listen for its changes, so they do not need to know each other.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { type ShownCone, shownCone } from '../model/cone.ts';
import { type OperationPath, operationPath } from '../model/operation_path.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';
import { clampWindow, type TimeWindow } from './frame.ts';
import type { LowerLanes } from './rows.ts';

export type SessionChange =
  | 'window'
  | 'selection'
  | 'hover'
  | 'size'
  | 'drawn'
  | 'violation'
  | 'cursor'
  | 'playhead'
  | 'search'
  | 'table'
  | 'tableFilter'
  | 'cone'
  | 'inside'
  | 'lanes'
  | 'model'
  | 'rest';

/** The filters of the event table. A `lane` or `kind` of -1 matches all. */
export interface TableFilter {
  readonly lane: number;
  readonly kind: number;
  /** Whether only the hits of the search are shown. */
  readonly onlyHits: boolean;
}

/** The default length of the time window while a run is being simulated in the browser (a live run). */
const liveWindowNs = 3_000_000_000;

export class Session {
  /**
   * The displayed run. While a run is being simulated in the browser, this object is replaced each time the
   * run advances.
   */
  model: RunModel;
  /** Whether the run is still in progress, and so has no final verdict. */
  live = false;
  window: TimeWindow;
  /**
   * The index of the selected trace event, or -1. A message counts as selected if its send or its delivery
   * is. An operation counts as selected if its invocation or its return is.
   */
  selected = -1;
  /** Operation under the pointer, -1 for none. */
  hoveredOperation = -1;
  /** The time under the pointer in the timeline or the table, or -1. */
  cursorNs = -1;
  /** The playback position, or -1 when playback is stopped. */
  playheadNs = -1;
  /** The search query, or ''. */
  query = '';
  /** The events that match the search, ascending. */
  hits: Int32Array = new Int32Array(0);
  /** Whether the table of events is shown. */
  tableShown = false;
  tableFilter: TableFilter = { lane: -1, kind: -1, onlyHits: false };
  /** Whether the inspector replays the run to show a member's internal state. */
  insideShown = false;
  /** The mode of the lanes below the machines. */
  lowerLanes: LowerLanes = 'clients';
  /** The index, in the verdict's list, of the violation that the user viewed last, or -1. */
  violation = -1;
  /** The selected event's causal cone (its possible causes and effects), or null if the cone is not shown. */
  cone: ShownCone | null = null;
  private knownPath: OperationPath | null = null;
  private readonly listeners: ((change: SessionChange) => void)[] = [];

  constructor(model: RunModel) {
    this.model = model;
    this.window = { startNs: 0, endNs: model.durationNs };
  }

  /** Id of the operation whose invocation or return is selected, -1 for none. */
  get selectedOperation(): number {
    const { trace } = this.model;
    const kind = this.selected < 0 ? -1 : trace.kinds[this.selected];
    return kind === Kind.invoke || kind === Kind.return ? trace.arg(this.selected, 0) : -1;
  }

  /** The messages and events by which the cluster served the selected client operation, or null. */
  get path(): OperationPath | null {
    const id = this.selectedOperation;
    if (id < 0) return null;
    if (this.knownPath?.operation !== id) {
      const operation = this.model.operations.byId(id);
      this.knownPath = operation === undefined ? null : operationPath(this.model, operation);
    }
    return this.knownPath;
  }

  onChange(listener: (change: SessionChange) => void): void {
    this.listeners.push(listener);
  }

  emit(change: SessionChange): void {
    for (const listener of this.listeners) listener(change);
  }

  show(window: TimeWindow): void {
    const next = clampWindow(window, this.model.durationNs);
    if (next.startNs === this.window.startNs && next.endNs === this.window.endNs) return;
    this.window = next;
    this.emit('window');
  }

  /**
   * Updates the model after a live run advances. If the window included the end of the run, it scrolls to
   * follow it.
   */
  grow(model: RunModel): void {
    const { startNs, endNs } = this.window;
    const follows = endNs >= this.model.durationNs;
    const lengthNs = startNs === 0 ? Math.max(liveWindowNs, endNs) : endNs - startNs;
    this.model = model;
    this.emit('model');
    if (!follows) return;
    const end = model.durationNs;
    this.show({ startNs: Math.max(0, end - (startNs === 0 ? liveWindowNs : lengthNs)), endNs: end });
  }

  /** Replaces the model after a live run has gone back in time, and forgets the events that it has lost. */
  rewind(model: RunModel): void {
    this.select(-1);
    [this.hoveredOperation, this.knownPath] = [-1, null];
    const hits = this.hits.subarray(0, lowerBound(this.hits, model.trace.length));
    if (hits.length < this.hits.length) this.setSearchResults(hits, this.query);
    const { startNs, endNs } = this.window;
    this.model = model;
    this.emit('model');
    this.show({ startNs: Math.max(0, model.durationNs - (endNs - startNs)), endNs: model.durationNs });
    this.emit('rest');
  }

  select(event: number): void {
    if (event === this.selected) return;
    this.selected = event;
    if (this.cone !== null) this.cone = this.coneOfSelected(this.cone.cone.hopsMax);
    this.emit('selection');
  }

  /** Shows the selected event's causal cone, up to `hopsMax` messages away. Null hides it. */
  showCone(hopsMax: number | null): void {
    this.cone = hopsMax === null ? null : this.coneOfSelected(hopsMax);
    this.emit('cone');
  }

  private coneOfSelected(hopsMax: number): ShownCone | null {
    return this.selected < 0 ? null : shownCone(this.model, this.selected, hopsMax);
  }

  pointAt(atNs: number): void {
    if (atNs === this.cursorNs) return;
    this.cursorNs = atNs;
    this.emit('cursor');
  }

  /** Moves the playhead. Pass -1 when playback stops. */
  play(atNs: number): void {
    if (atNs === this.playheadNs) return;
    this.playheadNs = atNs;
    this.emit('playhead');
  }

  setSearchResults(hits: Int32Array, query: string): void {
    this.query = query;
    this.hits = hits;
    this.emit('search');
  }

  showTable(shown: boolean): void {
    if (shown === this.tableShown) return;
    this.tableShown = shown;
    this.emit('table');
  }

  filterTable(filter: TableFilter): void {
    this.tableFilter = filter;
    this.emit('tableFilter');
  }

  /** Returns the search hit after or before the selection, wrapping around, or -1 if there are no hits. */
  hitFrom(direction: 1 | -1): number {
    const { hits, selected } = this;
    if (hits.length === 0) return -1;
    const at = direction > 0 ? lowerBound(hits, selected + 1) : lowerBound(hits, Math.max(0, selected)) - 1;
    return hits[(at + hits.length) % hits.length] as number;
  }

  showLanes(lanes: LowerLanes): void {
    if (lanes === this.lowerLanes) return;
    this.lowerLanes = lanes;
    this.emit('lanes');
  }

  showInside(shown: boolean): void {
    if (shown === this.insideShown) return;
    this.insideShown = shown;
    this.emit('inside');
  }

  selectViolation(at: number): void {
    this.violation = at;
    this.emit('violation');
  }

  hoverOperation(operation: number): void {
    if (operation === this.hoveredOperation) return;
    this.hoveredOperation = operation;
    this.emit('hover');
  }

  /** Centres the window on an event, without zooming, if the event is outside the window or near its edge. */
  reveal(event: number): void {
    const atNs = this.model.trace.timesNs[event] as number;
    const { startNs, endNs } = this.window;
    const length = endNs - startNs;
    if (atNs > startNs + length * 0.1 && atNs < endNs - length * 0.1) return;
    this.show({ startNs: atNs - length / 2, endNs: atNs + length / 2 });
  }
}
