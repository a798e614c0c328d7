/**
 * The environment for interaction transcripts: nodes, their storage and in-flight messages, driven only by
 * commands.
 */
import { assert, assertDefined } from '../../../core/base/assert.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Random } from '../../../core/ports.ts';
import type { Config } from '../../../core/raft/config.ts';
import {
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
  isEmptyHardState,
  type Snapshot,
} from '../../../core/raft/entry.ts';
import { MemoryStorage, type RaftError } from '../../../core/raft/log.ts';
import {
  isLocalTarget,
  type Message,
  MessageType,
  type StorageAppendMessage,
  type StorageApplyMessage,
} from '../../../core/raft/message.ts';
import { RawNode } from '../../../core/raft/node.ts';
import { confChangeOf } from '../../../core/raft/wire.ts';
import { describeEntries, describeMessage, describeReady } from './describe.ts';
import { InteractionOutput } from './interaction_output.ts';

/** An expected command failure. Transcripts compare its message. */
export class CommandError extends Error {}

/** A storage whose snapshots come from the state machine. */
class HistoryStorage extends MemoryStorage {
  readonly history: Snapshot[];

  constructor(first: Snapshot) {
    super();
    this.history = [first];
  }

  override snapshot(): Snapshot | RaftError {
    return assertDefined(this.history.at(-1), 'snapshot');
  }
}

export interface InteractionNode {
  readonly id: NodeId;
  readonly raw: RawNode;
  readonly storage: HistoryStorage;
  readonly isAsync: boolean;
  readonly appendWork: StorageAppendMessage[];
  readonly applyWork: StorageApplyMessage[];
}

export interface Recipient {
  readonly id: NodeId;
  readonly drop: boolean;
}

/** Always picks the shortest election timeout. Transcripts set the timeout explicitly where it matters. */
const noRandom: Random = { below: () => 0 };

export class InteractionEnv {
  readonly output = new InteractionOutput();
  readonly nodes: InteractionNode[] = [];
  messages: Message[] = [];

  addNode(options: Partial<Config>, first: Snapshot): void {
    const id = (this.nodes.length + 1) as NodeId;
    const storage = new HistoryStorage(first);
    if (first.metadata.index > 0) {
      assert(first.metadata.index > 1, 'index must be specified as > 1 due to bootstrap');
      assert(storage.applySnapshot(first) === null, 'the first snapshot fits an empty storage');
    }
    const raw = new RawNode({
      electionTicks: 3,
      heartbeatTicks: 1,
      messageBytesMax: Infinity,
      inflightMessagesMax: 2 ** 31 - 1,
      ...options,
      id,
      storage,
      random: noRandom,
      log: this.output,
    });
    const isAsync = options.asyncStorageWrites ?? false;
    this.nodes.push({ id, raw, storage, isAsync, appendWork: [], applyWork: [] });
  }

  node(id: number): InteractionNode {
    return assertDefined(this.nodes[id - 1], `node ${id}`);
  }

  processReady(node: InteractionNode): void {
    const ready = node.raw.ready();
    this.output.write(describeReady(ready));
    if (!node.isAsync) {
      this.store(node, ready.hardState, ready.entries, ready.snapshot);
      this.apply(node, ready.committedEntries);
    }
    for (const message of [...ready.messages, ...ready.messagesAfterAppend]) {
      if (message.type === MessageType.storageAppend) node.appendWork.push(message);
      else if (message.type === MessageType.storageApply) node.applyWork.push(message);
      else this.messages.push(message);
    }
    if (!node.isAsync) node.raw.advance();
  }

  private store(
    node: InteractionNode,
    hardState: HardState | null,
    entries: readonly Entry[],
    snapshot: Snapshot | null,
  ): void {
    if (hardState !== null && !isEmptyHardState(hardState)) node.storage.setHardState(hardState);
    if (snapshot !== null) {
      if (entries.length > 0) throw new CommandError("can't apply snapshot and entries at the same time");
      const error = node.storage.applySnapshot(snapshot);
      if (error !== null) throw error;
      return;
    }
    node.storage.append(entries);
  }

  /**
   * Applies committed entries to the test's state machine, which concatenates their data and keeps a snapshot
   * of each state.
   */
  private apply(node: InteractionNode, entries: readonly Entry[]): void {
    for (const entry of entries) {
      let update = entry.data;
      const last = assertDefined(node.storage.history.at(-1), 'snapshot');
      let confState: ConfState = last.metadata.confState;
      if (entry.type !== EntryType.normal) {
        const change = confChangeOf(entry);
        update = change.context;
        confState = node.raw.applyConfChange(change);
      }
      const data = new Uint8Array(last.data.length + update.length);
      data.set(last.data);
      data.set(update, last.data.length);
      const { index, term } = entry;
      node.storage.history.push({ data, metadata: { confState, index, term } });
    }
  }

  processAppendThread(node: InteractionNode): void {
    const work = node.appendWork.shift();
    if (work === undefined) {
      this.output.write('no append work to perform');
      return;
    }
    this.writeWork({ ...work, responses: [] });
    const { term, vote, commit, entries, snapshot } = work;
    this.store(node, { term, vote, commit }, entries, snapshot);
    this.respond(work.responses);
  }

  processApplyThread(node: InteractionNode): void {
    const work = node.applyWork.shift();
    if (work === undefined) {
      this.output.write('no apply work to perform');
      return;
    }
    this.writeWork({ ...work, responses: [] });
    this.apply(node, work.entries);
    this.respond(work.responses);
  }

  private writeWork(work: Message): void {
    this.output.write(`Processing:\n${describeMessage(work)}\n`);
  }

  private respond(responses: readonly Message[]): void {
    this.output.write('Responses:\n');
    for (const response of responses) this.output.write(`${describeMessage(response)}\n`);
    this.messages.push(...responses);
  }

  private waitingFor(recipient: Recipient, type: MessageType | null): (message: Message) => boolean {
    return (message) =>
      message.to === recipient.id &&
      !(recipient.drop && isOwn(message)) &&
      (type === null || message.type === type);
  }

  hasMessagesFor(id: NodeId): boolean {
    return this.messages.some(this.waitingFor({ id, drop: false }, null));
  }

  /** Delivers or drops the pending messages of each recipient in turn. Returns the number of messages. */
  deliver(recipients: readonly Recipient[], type: MessageType | null): number {
    let count = 0;
    for (const recipient of recipients) {
      const isMeant = this.waitingFor(recipient, type);
      const chosen = this.messages.filter(isMeant);
      this.messages = this.messages.filter((message) => !isMeant(message));
      count += chosen.length;
      for (const message of chosen) this.deliverOne(message, recipient.drop);
    }
    return count;
  }

  private deliverOne(message: Message, drop: boolean): void {
    this.output.write(`${drop ? 'dropped: ' : ''}${describeMessage(message)}\n`);
    if (drop) return;
    const error = this.node(message.to).raw.step(message);
    if (error !== null) this.output.write(`${error.message}\n`);
  }

  /** Processes Readys, messages and storage work until the nodes are idle. */
  stabilize(nodes: readonly InteractionNode[]): void {
    let isDone = false;
    while (!isDone) {
      isDone = true;
      const work = (node: InteractionNode, title: string, run: () => void): void => {
        isDone = false;
        this.output.write(`> ${node.id} ${title}\n`);
        this.output.indented(run);
      };
      for (const node of nodes) {
        if (node.raw.hasReady()) work(node, 'handling Ready', () => this.processReady(node));
      }
      for (const node of nodes) {
        if (!this.hasMessagesFor(node.id)) continue;
        work(node, 'receiving messages', () => this.deliver([{ id: node.id, drop: false }], null));
      }
      for (const node of nodes) {
        if (node.appendWork.length === 0) continue;
        work(node, 'processing append thread', () => {
          while (node.appendWork.length > 0) this.processAppendThread(node);
        });
      }
      for (const node of nodes) {
        if (node.applyWork.length === 0) continue;
        work(node, 'processing apply thread', () => {
          while (node.applyWork.length > 0) this.processApplyThread(node);
        });
      }
    }
  }

  writeLog(node: InteractionNode): void {
    const { storage } = node;
    const first = storage.firstIndex();
    const last = storage.lastIndex();
    if (last < first) {
      this.output.write(`log is empty: first index=${first}, last index=${last}`);
      return;
    }
    const entries = storage.entries(first, last + 1, Infinity);
    assert(Array.isArray(entries), 'the log from its first index is kept');
    this.output.write(describeEntries(entries as readonly Entry[]));
  }
}

/** Whether a message is local to one node. Local messages cannot be dropped. */
function isOwn(message: Message): boolean {
  return message.from === message.to || isLocalTarget(message.from) || isLocalTarget(message.to);
}
