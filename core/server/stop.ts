/**
 * A graceful stop, in the order of etcd's on SIGTERM:
 *
 *     drain      new client requests are refused, and the open ones finish
 *     transfer   a leader passes its leadership to the voter that has been connected the longest
 *     snapshot   the snapshot in progress is finished
 *     log        the WAL is synced
 *     backend    the backend is committed, last, so that it cannot get ahead of the WAL
 *
 * The member takes part in Raft during the first two stages, and gives up on each after a request timeout.
 */
import { type NodeId, noNode } from '../base/ids.ts';
import { nsPerMs } from '../limits.ts';
import type { Token } from '../ports.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { isLeader, type RequestContext } from './pending.ts';
import { Owner, Timer, type Tokens } from './ports.ts';
import type { SnapshotMaker } from './snapshots.ts';

export interface StopOptions {
  /** Whether to skip the drain and the transfer, so that the log stays as it is (default false). */
  readonly skipsRaft?: boolean;
}

interface StopHost extends RequestContext {
  readonly openRequests: number;
  failAllPending(): void;
}

interface StopParts {
  readonly maker: Pick<SnapshotMaker, 'busy'>;
  readonly wal: Pick<Wal, 'sync'>;
  readonly tokens: Tokens;
}

type Stage = 'drain' | 'transfer' | 'snapshot' | 'log' | 'backend' | 'done';

export class GracefulStop {
  private readonly host: StopHost;
  private readonly parts: StopParts;
  private stage: Stage = 'drain';
  private stageStartNs: number;
  private token: Token = -1;

  constructor(host: StopHost, parts: StopParts, { skipsRaft = false }: StopOptions = {}) {
    this.host = host;
    this.parts = parts;
    this.stageStartNs = host.ports.clock.nowNs();
    if (skipsRaft) this.leaveRaft();
  }

  /**
   * True once nothing more may be applied or sent. The next start recovers any unfinished Ready or snapshot
   * installation, as after a crash.
   */
  get hasLeftRaft(): boolean {
    return this.stage !== 'drain' && this.stage !== 'transfer';
  }

  /** True once everything is durable. */
  get done(): boolean {
    return this.stage === 'done';
  }

  private get isOverdue(): boolean {
    const { ports, config } = this.host;
    return ports.clock.nowNs() - this.stageStartNs >= config.requestTimeoutMs * nsPerMs;
  }

  /** Ends the drain when it is time. Call it after every input. Returns whether it gave Raft new work. */
  checkDrain(): boolean {
    const { host } = this;
    if (this.stage !== 'drain' || (host.openRequests > 0 && !this.isOverdue)) return false;
    const transferee = isLeader(host) ? longestConnectedVoter(host) : noNode;
    if (transferee === noNode) {
      this.leaveRaft();
      return false;
    }
    host.failAllPending();
    this.stage = 'transfer';
    this.stageStartNs = host.ports.clock.nowNs();
    host.node.transferLeader(transferee);
    this.armTimer();
    return true;
  }

  /** The transfer is polled, so the member stays long enough to forward the proposals on their way to it. */
  private armTimer(): void {
    this.host.ports.clock.armTimer(Timer.transfer, this.host.config.heartbeatIntervalMs * nsPerMs);
  }

  onTimer(): void {
    const { node, ports } = this.host;
    if (node.leader === noNode || node.leader === node.id) {
      if (!this.isOverdue) return this.armTimer();
      ports.log.line(
        'warning',
        'etcdserver: stopping without a successor: the leadership transfer timed out',
      );
    }
    this.leaveRaft();
  }

  private leaveRaft(): void {
    this.host.failAllPending();
    this.stage = 'snapshot';
    this.onSynced(this.token);
  }

  /** Enters the next stage if this sync completed the current one. Call it after every successful sync. */
  onSynced(token: Token): void {
    const { maker, wal } = this.parts;
    if (this.stage === 'snapshot') {
      if (!maker.busy) wal.sync(this.enter('log'));
    } else if (token === this.token) {
      if (this.stage === 'log') this.host.state.backend.commit(this.enter('backend'));
      else this.stage = 'done';
    }
  }

  private enter(stage: Stage): Token {
    this.stage = stage;
    this.token = this.parts.tokens.next(Owner.none);
    return this.token;
  }
}

/** Returns `noNode` if no other voter is connected. */
function longestConnectedVoter({ node, links, ports }: RequestContext): NodeId {
  let [longest, longestNs] = [noNode, -1];
  for (const id of node.raft.config.voters) {
    if (id === node.id) continue;
    // The links notice a peer that has gone silent, and the transport one that has closed its connections.
    const ageNs = Math.min(
      links.ageNs(id, ports.clock.nowNs()),
      ports.network.connectionAgeNs?.(id) ?? Infinity,
    );
    if (ageNs > longestNs) [longest, longestNs] = [id, ageNs];
  }
  return longest;
}
