/**
 * The timeline's vertical layout. The fault lane is at the top, followed by the charts and the
 * machines. Below them are lanes for clients, keys or watches, as the user chooses. In a failing run the
 * charts come last. The last three functions return positions within a lane, for several drawing layers.
 */
import { isMachine, type Lane } from '../../sim/base/lane.ts';
import { overlappingFaults } from '../model/flags.ts';
import { Role } from '../model/members.ts';
import { type KeyTrack, keyTracks, pack } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { type WatchTrack, watchTracks } from '../model/watches.ts';
import { isRecordedHistory, machinesInOrder } from '../model/lanes.ts';
import { isSuiteRun } from '../../sim/trace/activity.ts';

/** A lane's position, in CSS pixels from the top of the unscrolled timeline. */
export interface Row {
  readonly lane: Lane;
  readonly y: number;
  readonly height: number;
  /** The y of the centre of a member's band or a client's bars. */
  readonly center: number;
  /**
   * If set, the row shows this subset of operations (such as those on one key) instead of one client's
   * operations.
   */
  readonly track?: LowerLane['track'];
  /** If set, the row shows these watches. */
  readonly watches?: LowerLane['watches'];
  /** If set, the row is this chart. */
  readonly chart?: ChartName;
}

export interface Rows {
  readonly list: readonly Row[];
  readonly byLane: ReadonlyMap<number, Row>;
  readonly height: number;
}

/** The height of one line of bars in the fault lane. */
export const faultLineHeight = 18;
const faultLines = { min: 3, max: 6 };
/** The space for the ticks below the bars. */
const ticksHeight = 8;
const chartHeight = { min: 28, max: 48 };
/** The latency chart is higher than the others by this factor, to fit the labels of its axis. */
const latencyFactor = 2;
/** In a lower viewport, as in a comparison, the charts would leave no space for the machines. */
const chartsFromHeight = 340;
/** A failing run keeps only its first chart, unless its machines get this height beside all of them. */
const roomyMemberHeight = 80;
const memberHeight = { min: 40, max: 128 };
/**
 * A machine without Raft roles needs less height: only enough for its log output above its band and its disk
 * activity below.
 */
const machineHeightMax = 104;
const callHeight = 20;
const clientHeight = { min: 16, max: 30 };
const trackHeight = { min: 20, max: 30 };
const watchHeight = { min: 44, max: 90 };
const sectionGap = 10;

/**
 * Divides `availableHeight` among the lanes. If they do not fit at their minimum heights, the result is
 * taller than `availableHeight`.
 *
 * `lower` holds the lanes below the machines (default: one per client). `calls` maps a machine's lane id to
 * the rows that show its outgoing calls, which go directly below that machine. `charts` go below the fault
 * lane, if there is space. The fault lane then also grows, to keep `faults` overlapping faults apart. If
 * the run `hasFailed`, the charts go last.
 */
export function layOutRows(
  lanes: readonly Lane[],
  availableHeight: number,
  lower: readonly LowerLane[] = clientLanes(lanes),
  calls: ReadonlyMap<number, readonly LowerLane[]> = new Map(),
  charts: readonly LowerLane[] = [],
  faults = 0,
  hasFailed = false,
): Rows {
  const lines = clamp(availableHeight < chartsFromHeight ? 0 : faults, faultLines);
  const worldHeight = lines * faultLineHeight + ticksHeight;
  const members = machinesInOrder(lanes);
  const clients = lower;
  const worlds = lanes.filter((lane) => lane.kind === 'world');
  const fixed = worlds.length * worldHeight + (clients.length > 0 ? sectionGap : 0);
  const shared = availableHeight - fixed - [...calls.values()].flat().length * callHeight;
  const shownCharts = availableHeight < chartsFromHeight ? [] : charts;
  // A chart is about half as high as a machine.
  const sharesOf = ({ chart }: LowerLane): number => (chart === 'latency' ? latencyFactor : 1);
  const chartShares = shownCharts.reduce((sum, chart) => sum + sharesOf(chart), 0);
  const chartShare = clamp(shared / (2 * members.length + clients.length / 2 + chartShares), chartHeight);
  const free = shared - chartShares * chartShare;
  const clientShare = clamp((free * 0.28) / Math.max(1, clients.length), lowerHeight(lower[0]));
  const memberShare = clamp(
    (free - clients.length * clientShare) / Math.max(1, members.length),
    memberHeight,
  );
  if (hasFailed && shownCharts.length > 1 && memberShare < roomyMemberHeight)
    return layOutRows(lanes, availableHeight, lower, calls, charts.slice(0, 1), faults, hasFailed);
  const chartRows = shownCharts.map((chart): SizedLane => [chart, sharesOf(chart) * chartShare]);
  return stacked([
    ...worlds.map((lane): SizedLane => [{ lane }, worldHeight]),
    ...(hasFailed ? [] : chartRows),
    ...machineRows(members, memberShare, calls),
    ...sectionOf(clients, clientShare),
    ...(hasFailed ? chartRows : []),
  ]);
}

/**
 * A window shows no charts if it is below this share of the run, and has fewer samples than this on average.
 */
const chartsUntil = { share: 0.1, samples: 4 };

/**
 * Whether the charts have anything to show in a window of this length. Panning does not change the answer.
 */
export function hasChartsAt({ durationNs, metrics }: RunModel, windowNs: number): boolean {
  const share = windowNs / durationNs;
  const samples = share * (metrics.servedNs.length + metrics.errorNs.length);
  return !(share < chartsUntil.share && samples < chartsUntil.samples);
}

/** Lays out all lanes of a run, with `shown` below the machines. */
export function rowsOfRun(
  model: RunModel,
  availableHeight: number,
  shown: LowerLanes,
  hasCharts = true,
): Rows {
  return layOutRows(
    model.info.lanes,
    availableHeight,
    lowerLanes(model, shown),
    callLanes(model),
    hasCharts ? chartLanes(model) : [],
    overlappingFaults(model.flags),
    model.info.verdict.violations.length > 0,
  );
}

/**
 * The least height at which a machine's band fits, and the height that it keeps before other lanes get any.
 */
const fittedMemberHeight = { min: 22, wanted: 32 };

/**
 * Like `rowsOfRun`, but leaves out lanes instead of overflowing. The machines and one line of faults come
 * first. Then follow, each if it fits whole: a second line of faults, the clients, the machines' calls, a
 * third line of faults and the first chart. A run without machines always has its clients.
 */
export function fittedRows(
  model: RunModel,
  availableHeight: number,
  shown: LowerLanes,
  hasCharts = true,
): Rows {
  const all = rowsOfRun(model, availableHeight, shown, hasCharts);
  if (all.height <= availableHeight) return all;
  const { lanes } = model.info;
  const [members, worlds] = [machinesInOrder(lanes), lanes.filter(({ kind }) => kind === 'world')];
  let worldHeight = faultLineHeight + ticksHeight;
  let free = availableHeight - worlds.length * worldHeight - members.length * fittedMemberHeight.wanted;
  const take = (height: number, isForced = false): boolean => {
    const fits = isForced || height <= free;
    if (fits) free -= height;
    return fits;
  };
  const addFaultLine = (): void => {
    if (take(worlds.length * faultLineHeight)) worldHeight += faultLineHeight;
  };
  addFaultLine();
  const lower = lowerLanes(model, shown);
  const clientShare = lowerHeight(lower[0]).min;
  const hasClients = lower.length > 0 && take(sectionGap + lower.length * clientShare, members.length === 0);
  const calls = callLanes(model);
  const hasCalls = take([...calls.values()].flat().length * callHeight);
  addFaultLine();
  const charts = chartLanes(model).filter((_, at) => hasCharts && at === 0 && take(chartHeight.min));
  const memberShare = clamp(fittedMemberHeight.wanted + free / Math.max(1, members.length), {
    ...memberHeight,
    min: fittedMemberHeight.min,
  });
  return stacked([
    ...worlds.map((lane): SizedLane => [{ lane }, worldHeight]),
    ...machineRows(members, memberShare, hasCalls ? calls : new Map()),
    ...sectionOf(hasClients ? lower : [], clientShare),
    ...charts.map((chart): SizedLane => [chart, chartHeight.min]),
  ]);
}

/** A lane with its height, or a gap. */
type SizedLane = readonly [lane: LowerLane | null, height: number];

function machineRows(
  machines: readonly Lane[],
  height: number,
  calls: ReadonlyMap<number, readonly LowerLane[]>,
): SizedLane[] {
  return machines.flatMap((lane): SizedLane[] => [
    [{ lane }, lane.kind === 'machine' ? Math.min(height, machineHeightMax) : height],
    ...(calls.get(lane.id) ?? []).map((track): SizedLane => [track, callHeight]),
  ]);
}

function sectionOf(lanes: readonly LowerLane[], height: number): SizedLane[] {
  return lanes.length === 0 ? [] : [[null, sectionGap], ...lanes.map((lane): SizedLane => [lane, height])];
}

/** The distance from the centre of a low lane's band to the lane's bottom. */
const lowBandRoom = 10;

function stacked(lanes: readonly SizedLane[]): Rows {
  const list: Row[] = [];
  let y = 0;
  for (const [lane, height] of lanes) {
    // A low lane has its band at the bottom, to leave room for the labels above it.
    const isLow = lane !== null && isMachine(lane.lane) && height < memberHeight.min;
    const center = Math.round(y + height - (isLow ? lowBandRoom : height / 2));
    if (lane !== null) list.push({ ...lane, y, height, center });
    y += height;
  }
  return { list, byLane: new Map(list.map((row) => [row.lane.id, row])), height: y };
}

function lowerHeight(first: LowerLane | undefined): typeof clientHeight {
  if (first?.watches !== undefined) return watchHeight;
  return first?.track === undefined ? clientHeight : trackHeight;
}

function clientLanes(lanes: readonly Lane[]): readonly LowerLane[] {
  return lanes.filter((lane) => lane.kind === 'client').map((lane) => ({ lane }));
}

function clamp(value: number, bounds: { readonly min: number; readonly max: number }): number {
  return Math.floor(Math.min(bounds.max, Math.max(bounds.min, value)));
}

/** The modes of the lanes below the machines: operations by client, operations by key, or watch events. */
export const lowerLaneNames = ['clients', 'keys', 'watches'] as const;
export type LowerLanes = (typeof lowerLaneNames)[number];

/** A lane other than a machine's or the faults'. Unless it belongs to a client, its id is negative. */
interface LowerLane {
  readonly lane: Lane;
  readonly track?: KeyTrack;
  readonly watches?: readonly WatchTrack[];
  readonly chart?: ChartName;
}

export type ChartName = 'throughput' | 'latency' | 'errors';

const firstKeyId = -2;
const firstWatchId = -1000;
const firstChartId = -1900;
const firstCallId = -2000;

const keysOfRun = new WeakMap<RunModel, readonly LowerLane[]>();
const callsOfRun = new WeakMap<RunModel, ReadonlyMap<number, readonly LowerLane[]>>();
const watchesOfRun = new WeakMap<RunModel, readonly LowerLane[]>();

/**
 * Returns the lanes to show below the machines. The lanes for keys and watches are computed on first use and
 * cached.
 */
export function lowerLanes(model: RunModel, which: LowerLanes): readonly LowerLane[] {
  if (which === 'keys') return kept(keysOfRun, model, byKey);
  if (which === 'watches') return kept(watchesOfRun, model, byWatch);
  return model.clients.map((lane) => ({ lane }));
}

/**
 * Returns the rows that show each machine's outgoing calls, by the machine's lane id. A machine may need
 * several rows, because its program can have many calls in progress at once.
 */
export function callLanes(model: RunModel): ReadonlyMap<number, readonly LowerLane[]> {
  return kept(callsOfRun, model, byMachine);
}

/**
 * Returns the lanes of the charts that are not empty. A recorded history and a suite of tests have none.
 */
export function chartLanes({ info, metrics }: RunModel): readonly LowerLane[] {
  const names =
    metrics.subject === 'messages'
      ? [t`messages`, t`latency`, t`lost`]
      : [metrics.subject === 'calls' ? t`calls` : t`throughput`, t`latency`, t`errors`];
  const isService = !isRecordedHistory(info) && !isSuiteRun(info.activity);
  if (!isService || metrics.servedNs.length + metrics.errorNs.length === 0) return [];
  const { latencyNs, errorLatencyNs, errorNs } = metrics;
  // The first chart also marks the outages.
  const isEmpty = [false, latencyNs.length + errorLatencyNs.length === 0, errorNs.length === 0];
  return (['throughput', 'latency', 'errors'] as const).flatMap((chart, i) =>
    isEmpty[i] === true
      ? []
      : { lane: { id: firstChartId - i, kind: 'client', name: names[i] as string }, chart },
  );
}

function kept<Lanes>(
  known: WeakMap<RunModel, Lanes>,
  model: RunModel,
  make: (model: RunModel) => Lanes,
): Lanes {
  const lanes = known.get(model) ?? make(model);
  known.set(model, lanes);
  return lanes;
}

function byKey({ operations }: RunModel): LowerLane[] {
  return keyTracks(operations).map((track, i) => ({
    lane: { id: firstKeyId - i, kind: 'client', name: track.place === 0 ? track.key : '' },
    track,
  }));
}

function byMachine({ machines, operations }: RunModel): Map<number, LowerLane[]> {
  let id = firstCallId;
  const lanesOf = (machine: number): LowerLane[] =>
    pack(operations, '', [...operations.rowsOf(machine)]).map((track) => ({
      lane: { id: id--, kind: 'client', name: track.place === 0 ? t`calls` : '' },
      track,
    }));
  return new Map(machines.map((machine) => [machine.id, lanesOf(machine.id)]));
}

function byWatch(model: RunModel): LowerLane[] {
  const tracks = watchTracks(model);
  return model.info.lanes.flatMap(({ id, name }, i) => {
    const watches = tracks.filter(({ lane }) => lane === id);
    return watches.length === 0
      ? []
      : [{ lane: { id: firstWatchId - i, kind: 'client' as const, name: t`${name} watches` }, watches }];
  });
}

export function operationBarHeight(row: Row): number {
  return Math.max(8, Math.min(20, row.height - 6));
}

/** A band's thickness shows the role: a follower is thinnest and a leader thickest. */
export function bandHeight(role: number, { height }: Row): number {
  const [leader, candidate] = height < memberHeight.min ? [16, 12] : [22, 15];
  if (role === Role.leader) return leader;
  return role === Role.candidate || role === Role.preCandidate ? candidate : 8;
}

/** Returns the y of the disk activity line, below the band. */
export function diskY(row: Row): number {
  return row.center + (row.height < memberHeight.min ? lowBandRoom - 3 : Math.min(22, row.height / 2 - 6));
}
