/**
 * The context that the parts of the stage share while they draw one instant: the run, the machines' states
 * and the canvas.
 */
import type { Lane } from '../../sim/base/lane.ts';
import { roleNames } from '../../sim/trace/kinds.ts';
import { isDiskStalled } from '../model/disk.ts';
import { isEtcdMember } from '../model/lanes.ts';
import { Role } from '../model/members.ts';
import { Group } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import type { NetworkState } from '../model/sides.ts';
import { type StageView, viewAt } from '../model/views.ts';
import type { RingCanvas } from './ring_canvas.ts';
import type { RingLayout } from './ring_layout.ts';
import { groupColor, type Palette } from './theme.ts';

/**
 * The level that a beginners' lesson has reached, which limits what is drawn:
 *
 * - `copies`: only each machine's copy of the data.
 * - `leaders`: also roles, timers, votes and heartbeats.
 * - `terms`: also Raft terms.
 * - `glance`: like `leaders`, but with fewer labels and in everyday words.
 */
export type BeginnerLevel = 'glance' | 'copies' | 'leaders' | 'terms';

/**
 * A part of the machines' views that the stage can draw, besides roles, timers and votes.
 *
 * - Below each machine: its `values`, its `quorum` or its `suspicions`.
 * - In a table: the `log` with its commands, only the log's `terms`, the part of it that `snapshots`
 *   replaced, `leases`, the history for `watches`, the `quota` and key `ranges`.
 * - Above the tables: the names and fields of one `message`.
 * - On heartbeats: a label, for `reads` that depend on them.
 */
export type Subject =
  | 'values'
  | 'quorum'
  | 'suspicions'
  | 'log'
  | 'terms'
  | 'snapshots'
  | 'leases'
  | 'watches'
  | 'quota'
  | 'ranges'
  | 'message'
  | 'reads';

/** Limits the stage to what a lesson is about. */
export interface StageFocus {
  readonly subjects: readonly Subject[];
  /** The keys whose values to draw. Default: the first ones. */
  readonly keys?: readonly string[];
  /** The index of a log entry whose column is marked and kept in sight. Default: none. */
  readonly markedEntry?: number;
  /** The send events for the subject `message`, in order. It shows the last one that has happened. */
  readonly sends?: readonly number[];
  /** Whether to leave out the clients and their messages (default false). */
  readonly hidesClients?: boolean;
}

/** The machines and clients that the picture is about, by lane id. */
export interface Highlight {
  /** The ones to look at, which get a halo. */
  readonly marked: readonly number[];
  /**
   * The others that take part. The rest is dimmed, except for leaders, the machines that these clients talk
   * to, and those that a marked machine suspects.
   */
  readonly lit: readonly number[];
}

/** A time range on a goal's chart. A `wrong` one violates the goal, and an `unsure` one has no response. */
export interface GoalBar {
  readonly fromNs: number;
  readonly toNs: number;
  readonly label: string;
  readonly tone: 'usual' | 'unsure' | 'wrong';
}

/** The state of a challenge's goal at one instant. All of its text is translated. */
export interface GoalPicture {
  /** The state in a few words, such as "c1 holds the lock". */
  readonly title: string;
  /** Each row's bars are in time order, and none goes beyond the instant. */
  readonly rows: readonly { readonly name: string; readonly bars: readonly GoalBar[] }[];
  /** By client id: the text of its card, instead of its latest request. */
  readonly cards?: ReadonlyMap<number, CardText>;
  /** The time range to shade in all rows, because it shows the violation. */
  readonly shaded?: { readonly fromNs: number; readonly toNs: number } | undefined;
}

/** The lines on a client's card. The last one is the outcome. */
export interface CardText {
  readonly lines: readonly string[];
  /** Whether the card is tinted, because the client is at work (default false). */
  readonly isActive?: boolean;
  readonly outcome: 'pending' | 'good' | 'bad';
}

/** A machine at the instant that is drawn. */
export interface MachineState {
  readonly lane: Lane;
  /** Its role, `runs` if it has none, '' if the lesson hides roles, or why it is away. */
  readonly state: string;
  /** Its term, or 0 if it has none or the lesson hides terms. */
  readonly term: number;
  /** Whether it is down, stopped, paused or not started. */
  readonly isAway: boolean;
  /** Whether its fsync reports success without persisting anything. */
  readonly isDiskLying: boolean;
  /** Whether none of its syncs completes. */
  readonly isDiskStalled: boolean;
  readonly view: StageView;
}

/** One instant of a run, before it is laid out. */
export interface Instant {
  readonly canvas: RingCanvas;
  readonly model: RunModel;
  readonly atNs: number;
  readonly plain: BeginnerLevel | null;
  readonly isFixed: boolean;
  readonly focus: StageFocus;
  readonly machines: readonly MachineState[];
  /** The clients that are drawn. */
  readonly clients: readonly Lane[];
  /** The machine that each of them talks to, if it has one. */
  readonly connections: ReadonlyMap<number, number>;
  readonly network: NetworkState;
  /** The lanes that have a halo, and those that are dimmed. */
  readonly marked: ReadonlySet<number>;
  readonly dimmed: ReadonlySet<number>;
  readonly goal: GoalPicture | undefined;
}

/** An instant with its layout. */
export interface RingFrame extends Instant, RingLayout {
  /** The height of the row of chips below each machine, or 0. */
  readonly chipHeight: number;
}

/** Clusters with more machines than this are drawn without links, tables or status labels. */
export const detailedMax = 9;

/** The colours that have a meaning on the stage. */
export function colorsOf(palette: Palette): Record<'data' | 'vote' | 'watch' | 'client', string> {
  return {
    data: groupColor(palette, Group.append),
    vote: groupColor(palette, Group.vote),
    watch: groupColor(palette, Group.read),
    client: groupColor(palette, Group.client),
  };
}

export function machineState(
  model: RunModel,
  lane: Lane,
  atNs: number,
  plain: BeginnerLevel | null,
): MachineState {
  // A span that lasts to the end of the run includes its last instant.
  const isNow = ({ startNs, endNs }: { startNs: number; endNs: number }): boolean =>
    startNs <= atNs && (atNs < endNs || endNs >= model.durationNs);
  const life = model.lives.get(lane.id);
  // Only the facts tell whether a span has ended in the last instant, as after an action in a live run.
  const { status, isDiskLying } = model.facts.stateAt(lane.id, model.facts.eventAt(atNs));
  const [span, gap] = [life?.roles.findLast(isNow), status === 'up' ? undefined : life?.gaps.findLast(isNow)];
  // In a leaderless system, such as gossip, do not label the machines as followers.
  const hasRoles =
    isEtcdMember(lane) ||
    model.machines.some(
      ({ id, group }) =>
        group === lane.group && model.lives.get(id)?.roles.some(({ role }) => role > Role.follower),
    );
  const role =
    span?.role === Role.none || !hasRoles ? 'runs' : plain === 'copies' ? '' : roleNames[span?.role ?? 0];
  const away = (gap?.isClean === true ? 'stopped' : gap?.kind) ?? (span === undefined ? 'off' : undefined);
  return {
    lane,
    state: away ?? role ?? '',
    term: plain === null || plain === 'terms' ? (span?.term ?? 0) : 0,
    isAway: away !== undefined,
    isDiskLying,
    isDiskStalled: isDiskStalled(model.info.faultSchedule, lane.id, atNs),
    view: model.machines.length > detailedMax ? {} : viewAt(model, lane, atNs),
  };
}
