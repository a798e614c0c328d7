/**
 * A Raft cluster for property tests. Disks lose unsynced writes, and the network drops, duplicates and
 * reorders messages. Each step is driven by one number, so that fast-check can shrink a failing sequence.
 */
import { assert, assertDefined } from '../../../core/base/assert.ts';
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Log } from '../../../core/ports.ts';
import { emptyConfState } from '../../../core/raft/entry.ts';
import {
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  makeConfChangeV2,
} from '../../../core/raft/membership.ts';
import type { Message } from '../../../core/raft/message.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { RaftSafetyChecker } from './safety.ts';
import { ClusterNode } from './cluster_node.ts';

export interface RaftClusterOptions {
  readonly async: boolean;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly stepDownOnRemoval: boolean;
  /** Small limits exercise flow control and pagination. */
  readonly messageBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly committedBytesPerReadyMax: number;
  /**
   * If true, no conf change removes or demotes the proposing leader, or leaves fewer than three voters.
   *
   * The liveness test needs this, because etcd activates a conf change when it is applied rather than when it
   * is appended. The cluster can otherwise deadlock, if the removed nodes have applied the change and the
   * remaining nodes have not. etcd documents this for two-member clusters.
   */
  readonly gentle: boolean;
}

const silent: Log = { enabled: () => false, line: () => undefined };
const initialVoters = 3;
const nodesCount = 5;
const messagesMax = 200;

type Action = (cluster: RaftCluster, node: ClusterNode, extra: number) => unknown;

/** The things that can happen in one step of the test, each with its relative probability. */
const actions: readonly (readonly [number, Action])[] = [
  [42, (cluster, _, extra) => cluster.deliver(extra, 'once')],
  [2, (cluster, _, extra) => cluster.deliver(extra, 'again')],
  [3, (cluster, _, extra) => cluster.deliver(extra, 'never')],
  [32, (cluster, node) => cluster.work(node)],
  [6, (_, node) => node.raw.tick()],
  [8, (cluster, node) => cluster.propose(node)],
  [3, (cluster, node, extra) => cluster.proposeConfChange(node, extra)],
  [1, (_, node, extra) => extra % 3 === 0 && node.crash()],
  [3, (_, node) => node.compact()],
  [1, (_, node, extra) => node.raw.transferLeader(((extra % nodesCount) + 1) as NodeId)],
  [1, (_, node) => node.raw.campaign()],
  [1, (_, node, extra) => node.raw.reportUnreachable(((extra % nodesCount) + 1) as NodeId)],
];
const weights = actions.reduce((sum, [weight]) => sum + weight, 0);

export class RaftCluster {
  readonly nodes: readonly ClusterNode[];
  readonly checker = new RaftSafetyChecker();
  private readonly messages: Message[] = [];
  private readonly gentle: boolean;
  private proposals = 0;
  private round = 0;

  constructor(options: RaftClusterOptions, seed: number) {
    const voters = Array.from({ length: initialVoters }, (_, i) => (i + 1) as NodeId);
    const { async: asyncStorageWrites, gentle, ...rest } = options;
    this.gentle = gentle;
    this.nodes = Array.from({ length: nodesCount }, (_, i) => {
      const id = (i + 1) as NodeId;
      const parts = { checker: this.checker, send: (message: Message) => this.send(message) };
      const random = new RandomStream(`world/${seed}/${id}`);
      const config = { ...rest, asyncStorageWrites, random, log: silent };
      // The other nodes start empty and join through a conf change and a snapshot.
      const confState = i < initialVoters ? { ...emptyConfState, voters } : null;
      return new ClusterNode(id, config, confState, parts);
    });
  }

  decide(decision: number): void {
    let kind = decision % weights;
    const rest = Math.floor(decision / weights);
    const node = this.nodes[rest % nodesCount] as ClusterNode;
    const extra = Math.floor(rest / nodesCount);
    for (const [weight, action] of actions) {
      kind -= weight;
      if (kind >= 0) continue;
      action(this, node, extra);
      break;
    }
    this.checker.observe(this.nodes);
  }

  /**
   * Runs one fault-free step: nodes finish their pending work, clocks tick and all messages are delivered,
   * except those of the `isolated` node.
   */
  calmRound(isolated: NodeId | null = null): void {
    this.round++;
    if (this.round % 30 === 0) this.reportSnapshots();
    for (const node of this.nodes) {
      while (node.hasWork()) node.workOnce();
      const isSlow = this.round % 3 !== 0;
      if (!isSlow) node.raw.tick();
    }
    for (const message of this.messages.splice(0)) {
      const isLost = message.to === isolated || message.from === isolated;
      if (!isLost) this.nodeOf(message.to).raw.step(message);
    }
    this.checker.observe(this.nodes);
  }

  /**
   * Reports pending snapshots as failed, as a transport timeout would. Otherwise a leader waits forever for a
   * lost one.
   */
  private reportSnapshots(): void {
    for (const { raw } of this.nodes) {
      for (const { id, state } of raw.status().progress) {
        if (state === 'snapshot') raw.reportSnapshot(id, 'failure');
      }
    }
  }

  private nodeOf(id: NodeId): ClusterNode {
    return assertDefined(this.nodes[id - 1], `node ${id}`);
  }

  private send(message: Message): void {
    this.messages.push(message);
    // A full network loses its oldest message.
    if (this.messages.length > messagesMax) this.messages.shift();
  }

  /** Delivers, duplicates or drops a message: usually the oldest, sometimes a random one. */
  deliver(extra: number, how: 'once' | 'again' | 'never'): void {
    if (this.messages.length === 0) return;
    const position = extra % 4 === 0 ? Math.floor(extra / 4) % this.messages.length : 0;
    const message = this.messages[position] as Message;
    if (how !== 'again') this.messages.splice(position, 1);
    if (how !== 'never') this.nodeOf(message.to).raw.step(message);
  }

  work(node: ClusterNode): void {
    if (node.hasWork()) node.workOnce();
  }

  propose(node: ClusterNode): void {
    node.raw.propose(toBytes(fromText(`p${this.proposals++}`)));
  }

  /** Proposes a random conf change on the leader that leaves at least one voter (three if `gentle`). */
  proposeConfChange(node: ClusterNode, extra: number): void {
    const { raw } = node;
    if (raw.role !== 'leader') return;
    const { config } = raw.status();
    if (config.outgoing.length > 0) {
      raw.proposeConfChange(makeConfChangeV2([]));
      return;
    }
    const count = 1 + (extra % 3);
    const changes: ConfChangeSingle[] = [];
    let voters = new Set(config.voters);
    for (let i = 0; i < count; i++) {
      const pick = Math.floor(extra / 3 ** (i + 1));
      const nodeId = ((pick % nodesCount) + 1) as NodeId;
      const type = [ConfChangeType.addNode, ConfChangeType.removeNode, ConfChangeType.addLearnerNode][
        pick % 3
      ];
      assert(type !== undefined, 'one of three');
      const next = new Set(voters);
      if (type === ConfChangeType.addNode) next.add(nodeId);
      else next.delete(nodeId);
      const isSelf = nodeId === node.id && type !== ConfChangeType.addNode;
      if (next.size < (this.gentle ? 3 : 1) || (isSelf && this.gentle)) continue;
      voters = next;
      changes.push({ type, nodeId });
    }
    if (changes.length === 0) return;
    const explicit = extra % 5 === 0;
    const transition = explicit ? ConfChangeTransition.jointExplicit : ConfChangeTransition.auto;
    raw.proposeConfChange(makeConfChangeV2(changes, transition));
  }
}
