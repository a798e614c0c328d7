/** Reads a member's internal state at any time of a run, by replaying the run to that time. */
import { toText } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Status } from '../../core/raft/node.ts';
import type { Lessor } from '../../core/store/lease/lessor.ts';
import type { KeyRange } from '../../core/store/mvcc/revision.ts';
import type { MvccStore } from '../../core/store/mvcc/store.ts';
import type { Watcher, WatchStream } from '../../core/store/watch/watch_stream.ts';
import type { WatchableStore } from '../../core/store/watch/watchable_store.ts';
import type { Run } from '../../sim/run/run.ts';
import type { Cluster } from '../../sim/services/etcd/builtin/cluster.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';
import { Keyframes } from '../../sim/search/keyframes.ts';
import { prefixHash } from '../model/trace.ts';
import type {
  KeyInspection,
  LeasesInspection,
  MemberInspection,
  RaftInspection,
  StoreInspection,
  WatcherInspection,
  WatchesInspection,
} from '../model/member_inspection.ts';
import type { InspectRequest } from '../model/worker_protocol.ts';
import { requestOf } from './requests.ts';
import { msg, MessageError } from '../../sim/base/message.ts';

const sliceNs = 200_000_000;

/**
 * Serves inspection requests for one run. Seeking forward is fast. Seeking backwards is also fast once
 * `prepare` has built the keyframes (copies of the simulation, paused at different times).
 */
export class MemberInspector {
  private keyframes: Keyframes | null = null;
  private run = '';

  /**
   * Replays the run to `atNs` and returns the member's state. Throws SpecError if `spec` is invalid, for
   * example if it names an unknown scenario.
   */
  inspect({ spec, member, atNs }: InspectRequest): MemberInspection {
    const run = JSON.stringify(spec);
    if (this.keyframes === null || run !== this.run) {
      this.keyframes = new Keyframes(requestOf(spec), { clock: () => performance.now() });
      this.run = run;
    }
    const moment = this.keyframes.seek(atNs);
    return stateAt(moment.run, member, atNs);
  }

  /**
   * Does a small amount of work towards building the keyframes, which speed up later requests. Returns false
   * when there is no work left.
   */
  prepare(): boolean {
    return this.keyframes?.refill(sliceNs) ?? false;
  }
}

/** Limits that keep the response small for a large store. */
const keysMax = 200;
const watchersMax = 200;
const leasesMax = 200;
const valueMax = 80;

type Process = Cluster['processes'][number];

/** Reads a member's state at the run's current time. `requestedNs` is copied into the result. */
export function stateAt(run: Run, member: number, requestedNs: number): MemberInspection {
  const cluster = clusterOf(run);
  const { trace, scheduler } = cluster.clusterState;
  const process = cluster.processes[member - 1];
  if (process === undefined)
    throw new MessageError(
      msg('viewer/unknown-member', 'expected a member from 1 to {members}, got {member}', {
        members: cluster.processes.length,
        member,
      }),
    );
  const present = process.member;
  const state = present?.state ?? null;
  const status = present?.status() ?? null;
  return {
    type: 'look',
    member,
    requestedNs,
    atNs: scheduler.nowNs,
    events: trace.length,
    sum: prefixHash(trace, trace.length),
    process: processOf(process),
    raft: status === null ? null : raftOf(status),
    store: state === null ? null : storeOf(state.store),
    watches: state === null ? null : watchesOf(state.watches),
    leases: state === null ? null : leasesOf(state.lessor, process.clock.nowNs()),
  };
}

function processOf({ member, booting, paused }: Process): MemberInspection['process'] {
  if (booting) return 'starting';
  if (member === null) return 'down';
  return paused ? 'paused' : 'up';
}

function raftOf({ role, term, vote, leader, config, ...status }: Status): RaftInspection {
  return {
    role,
    term,
    vote,
    leader,
    transferee: status.transferee,
    commit: status.commitIndex,
    applied: status.appliedIndex,
    last: status.lastIndex,
    voters: [...config.voters],
    outgoing: [...config.outgoing],
    learners: [...config.learners, ...config.learnersNext],
    progress: status.progress.map((one) => ({
      member: one.id,
      state: one.state,
      match: one.match,
      next: one.next,
      inflight: one.inflights.count,
      paused: one.flowPaused,
      recentActive: one.recentActive,
      learner: one.isLearner,
    })),
  };
}

function storeOf(store: MvccStore): StoreInspection {
  const keys: KeyInspection[] = [];
  store.visitHistories((key, generations) => {
    const pair = generations.at(-1)?.ended === true ? undefined : store.pairAt(key, store.currentRevision);
    keys.push({
      key: toText(key),
      ...(pair === undefined
        ? {}
        : {
            now: {
              value: shortText(toText(pair.value)),
              version: pair.version,
              created: pair.create_revision,
              modified: pair.mod_revision,
              lease: pair.lease === 0n ? '' : pair.lease.toString(16),
            },
          }),
      generations: generations.map(({ revisions, ended }) => ({
        revisions: revisions.map(({ main, sub }) => (sub === 0 ? String(main) : `${main}.${sub}`)),
        ended,
      })),
    });
    return keys.length < keysMax;
  });
  return {
    revision: store.currentRevision,
    compacted: store.compactRevision,
    compactionDone: store.finishedCompactRevision,
    keyCount: store.keyCount,
    keys,
  };
}

function shortText(text: string): string {
  return text.length <= valueMax ? text : `${text.slice(0, valueMax)}\u2026`;
}

export function watchesOf(watches: WatchableStore): WatchesInspection {
  const streams: WatchStream[] = [...watches.openStreams];
  const groups = {
    synced: [] as WatcherInspection[],
    unsynced: [] as WatcherInspection[],
    victim: [] as WatcherInspection[],
  };
  for (const watcher of watches.watchers()) {
    if (watcher.state === 'gone') continue;
    const group = groups[watcher.state];
    if (group.length < watchersMax) group.push(watcherOf(watcher, streams));
  }
  return {
    synced: groups.synced,
    unsynced: groups.unsynced,
    victims: groups.victim,
    streams: streams.map(({ queuedResponses, queuedControls }) => ({
      responses: queuedResponses,
      controls: queuedControls,
    })),
  };
}

function watcherOf(watcher: Watcher, streams: readonly WatchStream[]): WatcherInspection {
  return {
    stream: streams.findIndex((stream) => stream === watcher.output) + 1,
    id: watcher.id,
    range: rangeText(watcher.range),
    start: watcher.startRevision,
    next: watcher.minRevision,
  };
}

function rangeText(range: KeyRange): string {
  if (range.kind === 'point') return toText(range.key);
  return `${toText(range.low)} to ${range.high === null ? 'the end' : toText(range.high)}`;
}

export function leasesOf(lessor: Lessor, nowNs: number): LeasesInspection {
  const list = lessor.list().slice(0, leasesMax);
  return {
    primary: lessor.isPrimary,
    list: list.map(({ id, ttl, expiryMs, keys }) => ({
      id: id.toString(16),
      grantedSeconds: ttl,
      leftMs: lessor.isPrimary ? expiryMs - Math.ceil(nowNs / nsPerMs) : null,
      keys: [...keys].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0)).map((key) => toText(key)),
    })),
  };
}
