/**
 * Cluster configuration and membership changes.
 *
 * Members apply a change at different times. If (1 2 3) became (3 4 5) in one step, 1 and 2 could elect a
 * leader under the old configuration while 4 and 5 elect another under the new one. A change of more than one
 * voter therefore goes through a joint configuration, which needs a majority of both sets (Raft paper,
 * section 6):
 *
 *     voters=(1 2 3)                      the leader appends a change: add 4 and 5, remove 1 and 2
 *     voters=(3 4 5)&&(1 2 3) autoleave   after a member applies that change
 *     voters=(3 4 5)                      after it applies the empty change that the leader proposes next
 *
 * Changing one voter needs no joint step: any majority of (1 2 3) overlaps any majority of (1 2 3 4).
 *
 * Configurations are immutable. A change works on a draft copy, so a rejected change has no effect.
 */
import { compareNumbers, emptyBytes } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import { type ConfState, emptyConfState, quoteBytes } from './entry.ts';
import { cloneInflights, makeProgress, type Progress } from './progress.ts';

/** The voters and learners of a cluster. All lists are sorted. */
export interface Configuration {
  readonly voters: readonly NodeId[];
  /** The outgoing voters. Non-empty exactly if the configuration is joint. */
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  readonly autoLeave: boolean;
}

const emptyConfiguration: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** Progress per member, inserted by ascending id: iterating it is deterministic. */
export type ProgressMap = ReadonlyMap<NodeId, Progress>;

/** A configuration together with a leader's view of its members. */
export interface Membership {
  readonly config: Configuration;
  readonly progress: ProgressMap;
}

export const emptyMembership: Membership = { config: emptyConfiguration, progress: new Map() };

export function isJoint(config: Configuration): boolean {
  return config.outgoing.length > 0;
}

export function toConfState(config: Configuration): ConfState {
  if (config === emptyConfiguration) return emptyConfState;
  const { voters, learners, outgoing, learnersNext, autoLeave } = config;
  return { voters, learners, votersOutgoing: outgoing, learnersNext, autoLeave };
}

/** Builds the membership recorded in a snapshot or in storage, with fresh progress for every member. */
export function restoreMembership(state: ConfState, limits: ProgressLimits): Membership {
  const draft = draftOf(emptyMembership, limits);
  for (const id of state.voters) draft.voters.add(id);
  for (const id of state.votersOutgoing) draft.outgoing.add(id);
  for (const id of state.learners) draft.learners.add(id);
  for (const id of state.learnersNext) draft.learnersNext.add(id);
  draft.autoLeave = state.autoLeave;
  for (const ids of [state.voters, state.votersOutgoing, state.learnersNext]) {
    for (const id of ids) if (!draft.progress.has(id)) addProgress(draft, id, false);
  }
  for (const id of state.learners) addProgress(draft, id, true);
  return finish(draft);
}

// --- conf change types

/** The kinds of membership change, numbered as in etcd's raftpb. */
export const ConfChangeType = { addNode: 0, removeNode: 1, updateNode: 2, addLearnerNode: 3 } as const;
export type ConfChangeType = (typeof ConfChangeType)[keyof typeof ConfChangeType];

/** Whether and how a change uses a joint configuration, numbered as in etcd's raftpb. */
export const ConfChangeTransition = {
  /** Uses a simple change if possible, otherwise behaves like `jointImplicit`. */
  auto: 0,
  /** Always enters a joint configuration and leaves it automatically. */
  jointImplicit: 1,
  /** Always enters a joint configuration. The application leaves it by proposing an empty change. */
  jointExplicit: 2,
} as const;
export type ConfChangeTransition = (typeof ConfChangeTransition)[keyof typeof ConfChangeTransition];

export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  readonly nodeId: NodeId;
}

/** A V1 conf change: a single change, never joint. Raft does not interpret `id` and `context`. */
export interface ConfChange {
  readonly id: number;
  readonly type: ConfChangeType;
  readonly nodeId: NodeId;
  readonly context: Uint8Array;
}

/**
 * A V2 conf change: any number of changes applied together. An empty list means "leave the joint
 * configuration".
 */
export interface ConfChangeV2 {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
  readonly context: Uint8Array;
}

export function makeConfChange(
  type: ConfChangeType,
  nodeId: NodeId,
  context: Uint8Array = emptyBytes,
  id = 0,
): ConfChange {
  // Keep `id` last, for speed. It can be too large for a V8 small integer. If it came first, this object
  // would share a hidden class with others that start with `id`, and V8 would store their node ids as
  // doubles.
  return { type, nodeId, context, id };
}

export function makeConfChangeV2(
  changes: readonly ConfChangeSingle[],
  transition: ConfChangeTransition = ConfChangeTransition.auto,
  context: Uint8Array = emptyBytes,
): ConfChangeV2 {
  return { transition, changes, context };
}

export function isV2(change: ConfChange | ConfChangeV2): change is ConfChangeV2 {
  return 'changes' in change;
}

/** Converts a conf change to the V2 form. */
export function asV2(change: ConfChange | ConfChangeV2): ConfChangeV2 {
  if (isV2(change)) return change;
  return makeConfChangeV2(
    [{ type: change.type, nodeId: change.nodeId }],
    ConfChangeTransition.auto,
    change.context,
  );
}

/** An empty change means "leave the joint configuration". */
export function leavesJoint(change: ConfChangeV2): boolean {
  return change.changes.length === 0;
}

type JointEntry = 'simple' | 'autoLeave' | 'explicitLeave';

/**
 * Decides whether a non-empty change uses a joint configuration. Multiple changes always do, even adding two
 * learners, because whether a simple change is safe depends on the configuration it is applied to.
 */
export function jointEntry(change: ConfChangeV2): JointEntry {
  if (change.transition === ConfChangeTransition.jointExplicit) return 'explicitLeave';
  if (change.transition === ConfChangeTransition.jointImplicit || change.changes.length > 1) {
    return 'autoLeave';
  }
  return 'simple';
}

// --- applying changes

/** The new membership, or an error message if the change is invalid. */
export type ChangeResult = Membership | string;

/**
 * Applies changes directly, without a joint configuration. At most one voter may change, because only then do
 * the old and new majorities always overlap.
 */
export function changeSimply(
  current: Membership,
  limits: ProgressLimits,
  changes: readonly ConfChangeSingle[],
): ChangeResult {
  if (isJoint(current.config)) return "can't apply simple config change in joint config";
  const draft = draftOf(current, limits);
  applyChanges(draft, changes);
  if (draft.voters.size === 0) return 'removed all voters';
  if (symmetricDifference(current.config.voters, draft.voters) > 1) {
    return 'more than one voter changed without entering joint config';
  }
  return checked(draft);
}

/**
 * Enters a joint configuration. The current voters become the outgoing set, and `changes` produce the
 * incoming set.
 */
export function enterJoint(
  current: Membership,
  limits: ProgressLimits,
  autoLeave: boolean,
  changes: readonly ConfChangeSingle[],
): ChangeResult {
  if (isJoint(current.config)) return 'config is already joint';
  if (current.config.voters.length === 0) return "can't make a zero-voter config joint";
  const draft = draftOf(current, limits);
  for (const id of current.config.voters) draft.outgoing.add(id);
  applyChanges(draft, changes);
  if (draft.voters.size === 0) return 'removed all voters';
  draft.autoLeave = autoLeave;
  return checked(draft);
}

/**
 * Leaves a joint configuration. Outgoing voters that are not in the incoming set become learners or are
 * removed.
 */
export function leaveJoint(current: Membership, limits: ProgressLimits): ChangeResult {
  if (!isJoint(current.config)) return "can't leave a non-joint config";
  const draft = draftOf(current, limits);
  for (const id of draft.learnersNext) {
    draft.learners.add(id);
    const progress = draft.progress.get(id);
    if (progress !== undefined) progress.isLearner = true;
  }
  draft.learnersNext.clear();
  for (const id of draft.outgoing) {
    if (!draft.voters.has(id) && !draft.learners.has(id)) draft.progress.delete(id);
  }
  draft.outgoing.clear();
  draft.autoLeave = false;
  return checked(draft);
}

function symmetricDifference(before: readonly NodeId[], after: ReadonlySet<NodeId>): number {
  const kept = before.filter((id) => after.has(id)).length;
  return before.length + after.size - 2 * kept;
}

function checked(draft: Draft): ChangeResult {
  return findViolation(draft) ?? finish(draft);
}

/** Checks the membership invariants. Returns a message for the first violation, or null. */
function findViolation(draft: Draft): string | null {
  const { voters, outgoing, learners, learnersNext, progress } = draft;
  for (const ids of [voters, outgoing, learners, learnersNext]) {
    for (const id of ids) if (!progress.has(id)) return `no progress for ${id}`;
  }
  for (const id of learnersNext) {
    if (!outgoing.has(id)) return `${id} is in LearnersNext, but not Voters[1]`;
    if (progress.get(id)?.isLearner === true) {
      return `${id} is in LearnersNext, but is already marked as learner`;
    }
  }
  for (const id of learners) {
    if (outgoing.has(id)) return `${id} is in Learners and Voters[1]`;
    if (voters.has(id)) return `${id} is in Learners and Voters[0]`;
    if (progress.get(id)?.isLearner !== true) return `${id} is in Learners, but is not marked as learner`;
  }
  if (outgoing.size > 0) return null;
  if (learnersNext.size > 0) return 'cfg.LearnersNext must be nil when not joint';
  return draft.autoLeave ? 'AutoLeave must be false when not joint' : null;
}

// --- Editing a mutable copy of the membership

/** Initial values for a new member's `Progress`. */
export interface ProgressLimits {
  readonly lastIndex: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/** A membership while it is being changed. `finish` sorts it into an immutable one. */
interface Draft {
  readonly voters: Set<NodeId>;
  readonly outgoing: Set<NodeId>;
  readonly learners: Set<NodeId>;
  readonly learnersNext: Set<NodeId>;
  autoLeave: boolean;
  readonly progress: Map<NodeId, Progress>;
  readonly limits: ProgressLimits;
}

/** Copies the membership, so that a change that fails halfway has no effect. */
function draftOf(membership: Membership, limits: ProgressLimits): Draft {
  const { config, progress } = membership;
  const copies = new Map<NodeId, Progress>();
  for (const [id, one] of progress) copies.set(id, { ...one, inflights: cloneInflights(one.inflights) });
  return {
    voters: new Set(config.voters),
    outgoing: new Set(config.outgoing),
    learners: new Set(config.learners),
    learnersNext: new Set(config.learnersNext),
    autoLeave: config.autoLeave,
    progress: copies,
    limits,
  };
}

function sortedIds(ids: Iterable<NodeId>): NodeId[] {
  return [...ids].sort(compareNumbers);
}

function finish(draft: Draft): Membership {
  const config: Configuration = {
    voters: sortedIds(draft.voters),
    outgoing: sortedIds(draft.outgoing),
    learners: sortedIds(draft.learners),
    learnersNext: sortedIds(draft.learnersNext),
    autoLeave: draft.autoLeave,
  };
  const progress = new Map<NodeId, Progress>();
  for (const id of sortedIds(draft.progress.keys())) progress.set(id, draft.progress.get(id) as Progress);
  const isEmpty = progress.size === 0 && !draft.autoLeave;
  return { config: isEmpty ? emptyConfiguration : config, progress };
}

/**
 * Applies the changes to the draft in order, leaving the outgoing voters unchanged. Node id 0 marks a
 * canceled change and is skipped.
 */
function applyChanges(draft: Draft, changes: readonly ConfChangeSingle[]): void {
  for (const { type, nodeId } of changes) {
    if (nodeId === 0) continue;
    if (type === ConfChangeType.addNode) makeVoter(draft, nodeId);
    else if (type === ConfChangeType.addLearnerNode) makeLearner(draft, nodeId);
    else if (type === ConfChangeType.removeNode) removeNode(draft, nodeId);
  }
}

function makeVoter(draft: Draft, id: NodeId): void {
  const progress = draft.progress.get(id);
  draft.voters.add(id);
  if (progress === undefined) return addProgress(draft, id, false);
  progress.isLearner = false;
  draft.learners.delete(id);
  draft.learnersNext.delete(id);
}

/**
 * Makes a node a learner. An outgoing voter still votes, so it waits in `learnersNext` until the joint
 * configuration ends.
 */
function makeLearner(draft: Draft, id: NodeId): void {
  const progress = draft.progress.get(id);
  if (progress === undefined) {
    draft.learners.add(id);
    return addProgress(draft, id, true);
  }
  if (progress.isLearner) return;
  removeNode(draft, id);
  draft.progress.set(id, progress);
  if (draft.outgoing.has(id)) {
    draft.learnersNext.add(id);
  } else {
    progress.isLearner = true;
    draft.learners.add(id);
  }
}

function removeNode(draft: Draft, id: NodeId): void {
  draft.voters.delete(id);
  draft.learners.delete(id);
  draft.learnersNext.delete(id);
  if (!draft.outgoing.has(id)) draft.progress.delete(id);
}

function addProgress(draft: Draft, id: NodeId, isLearner: boolean): void {
  const { lastIndex, inflightMessagesMax, inflightBytesMax } = draft.limits;
  const next = Math.max(lastIndex, 1);
  const progress = makeProgress(id, next, isLearner, inflightMessagesMax, inflightBytesMax);
  // Treat a new member as active, or check-quorum might depose the leader before the member can respond.
  progress.recentActive = true;
  draft.progress.set(id, progress);
}

// --- formatting

function list(ids: readonly NodeId[]): string {
  return `(${ids.join(' ')})`;
}

/** Formats a configuration as etcd does: `voters=(1 2)&&(1) learners=(3) learners_next=(4) autoleave`. */
export function describeConfiguration(config: Configuration): string {
  let out = `voters=${list(config.voters)}`;
  if (isJoint(config)) out += `&&${list(config.outgoing)}`;
  if (config.learners.length > 0) out += ` learners=${list(config.learners)}`;
  if (config.learnersNext.length > 0) out += ` learners_next=${list(config.learnersNext)}`;
  if (config.autoLeave) out += ' autoleave';
  return out;
}

/** The conf state in protobuf's text form, as etcd logs it. */
export function describeConfStateText(state: ConfState): string {
  const parts = [
    ...state.voters.map((id) => `voters:${id}`),
    ...state.learners.map((id) => `learners:${id}`),
    ...state.votersOutgoing.map((id) => `voters_outgoing:${id}`),
    ...state.learnersNext.map((id) => `learners_next:${id}`),
    `auto_leave:${state.autoLeave}`,
  ];
  return parts.join(' ');
}

const typeNames = [
  'ConfChangeAddNode',
  'ConfChangeRemoveNode',
  'ConfChangeUpdateNode',
  'ConfChangeAddLearnerNode',
] as const;

const transitionNames = [
  'ConfChangeTransitionAuto',
  'ConfChangeTransitionJointImplicit',
  'ConfChangeTransitionJointExplicit',
] as const;

/** The change in protobuf's text form, as etcd logs it. */
export function describeConfChange(change: ConfChangeV2): string {
  const parts = [`transition:${transitionNames[change.transition]}`];
  for (const single of change.changes) {
    parts.push(`changes:{type:${typeNames[single.type]} node_id:${single.nodeId}}`);
  }
  if (change.context.length > 0) parts.push(`context:${quoteBytes(change.context)}`);
  return parts.join(' ');
}
