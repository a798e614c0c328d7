/**
 * Configuration of a Raft node. As in etcd's raft library, every flag defaults to off (a member enables
 * `checkQuorum` and `preVote`). The default sizes are those of an etcd member.
 */
import { type NodeId, type NodeIdTable, noNode } from '../base/ids.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import { inflightMessagesMax, messageBytesMax } from '../limits.ts';
import type { Log, Random } from '../ports.ts';
import type { Storage } from './log.ts';

/**
 * The method by which the leader confirms a linearizable read (Raft thesis, 6.4.1):
 *
 * - 'safe': by heartbeat responses from a majority.
 * - 'leaseBased': by its leader lease. This is correct only while clocks do not drift or pause.
 */
type ReadOnlyOption = 'safe' | 'leaseBased';

export interface Config {
  readonly id: NodeId;
  /**
   * A follower without leader contact campaigns after a random number of ticks in [electionTicks, 2 *
   * electionTicks - 1].
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly storage: Storage;
  /** The last index applied before a restart. Entries up to it are not delivered again. Default 0. */
  readonly appliedIndex?: number;
  /**
   * If true, the node requests disk writes and applies through local messages, and the caller does not use
   * `advance`. Default false.
   */
  readonly asyncStorageWrites?: boolean;
  /**
   * Maximum bytes of entries in one append. An append can always carry one entry, so 0 sends one entry at a
   * time. Default 1 MiB.
   */
  readonly messageBytesMax?: number;
  /** Maximum bytes of committed entries being applied at a time. Default: messageBytesMax. */
  readonly committedBytesPerReadyMax?: number;
  /**
   * The leader drops a proposal if its appended but unapplied entries would then exceed this many payload
   * bytes. A proposal is always accepted if there are no such entries. Default: no limit.
   */
  readonly uncommittedBytesMax?: number;
  /** Maximum unacknowledged appends per follower. Default 512. */
  readonly inflightMessagesMax?: number;
  /** Maximum bytes of unacknowledged appends per follower, at least messageBytesMax. Default: no limit. */
  readonly inflightBytesMax?: number;
  /**
   * If true, the leader steps down after an election timeout without contact with a majority, and a follower
   * with a live leader ignores vote requests.
   */
  readonly checkQuorum?: boolean;
  /** A node runs a pre-vote to check that it could win before it increments its term (Raft thesis, 9.6). */
  readonly preVote?: boolean;
  readonly readOnlyOption?: ReadOnlyOption;
  /** A follower drops proposals instead of passing them to its leader. */
  readonly disableProposalForwarding?: boolean;
  /**
   * The leader appends conf changes without checking for a pending one. The application must check instead.
   */
  readonly disableConfChangeValidation?: boolean;
  /** A leader that is removed or demoted becomes a follower at once. */
  readonly stepDownOnRemoval?: boolean;
  /** Maps the 64-bit node ids in conf changes. Default null, which requires all ids to be below 2^53. */
  readonly ids?: NodeIdTable | null;
  readonly random: Random;
  readonly log: Log;
  readonly bugs?: BugSwitches;
}

/** A validated configuration with all defaults filled in. */
export type Settings = Required<Config>;

function check(condition: boolean, what: string): void {
  if (!condition) throw new RangeError(`raft config: ${what}`);
}

/** Fills in the defaults. Throws RangeError for invalid values. */
export function resolveConfig(config: Config): Settings {
  const bytesMax = config.messageBytesMax ?? messageBytesMax;
  const settings: Settings = {
    id: config.id,
    electionTicks: config.electionTicks,
    heartbeatTicks: config.heartbeatTicks,
    storage: config.storage,
    appliedIndex: config.appliedIndex ?? 0,
    asyncStorageWrites: config.asyncStorageWrites ?? false,
    messageBytesMax: bytesMax,
    committedBytesPerReadyMax: config.committedBytesPerReadyMax ?? Math.max(bytesMax, 1),
    uncommittedBytesMax: config.uncommittedBytesMax ?? Infinity,
    inflightMessagesMax: config.inflightMessagesMax ?? inflightMessagesMax,
    inflightBytesMax: config.inflightBytesMax ?? Infinity,
    checkQuorum: config.checkQuorum ?? false,
    preVote: config.preVote ?? false,
    readOnlyOption: config.readOnlyOption ?? 'safe',
    disableProposalForwarding: config.disableProposalForwarding ?? false,
    disableConfChangeValidation: config.disableConfChangeValidation ?? false,
    stepDownOnRemoval: config.stepDownOnRemoval ?? false,
    ids: config.ids ?? null,
    random: config.random,
    log: config.log,
    bugs: config.bugs ?? noBugs,
  };
  check(settings.id > noNode, 'a node needs an id above 0');
  check(settings.heartbeatTicks > 0, 'heartbeatTicks must be above 0');
  check(settings.electionTicks > settings.heartbeatTicks, 'electionTicks must be above heartbeatTicks');
  check(settings.inflightMessagesMax > 0, 'inflightMessagesMax must be above 0');
  check(settings.messageBytesMax >= 0, 'messageBytesMax must not be negative');
  check(settings.committedBytesPerReadyMax > 0, 'committedBytesPerReadyMax must be above 0');
  check(settings.uncommittedBytesMax > 0, 'uncommittedBytesMax must be above 0');
  check(
    settings.inflightBytesMax >= settings.messageBytesMax,
    'inflightBytesMax must be at least messageBytesMax',
  );
  check(
    settings.readOnlyOption !== 'leaseBased' ||
      settings.checkQuorum ||
      settings.bugs.has('lease-without-check-quorum'),
    'lease-based reads need checkQuorum: without it a deposed leader keeps its lease',
  );
  return settings;
}
