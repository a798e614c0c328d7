/**
 * Derives a machine's view from the state that it publishes for the consensus checks (status.ts), so that a
 * program needs no `inspect` method to have its votes and its log drawn.
 *
 * The published state has the votes that were cast, but not those that a candidate has received. A vote
 * counts as received once the trace has this chain of causes:
 *
 *     n1  candidate of term 3 --request--.                  .--> received
 *     n2                                 '--> votes, syncs -'    response, sent while its vote is for n1
 *
 * A program that batches its responses can break the chain. Its vote then only counts as cast.
 */
import type { PublishedLog } from '../../checkers/consensus/published_log.ts';
import type { ConsensusChecker, Replica } from '../../checkers/consensus/published_state.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import type { LogEntryView, LogView, MachineView, VoteCount } from '../../trace/machine_view.ts';
import type { World } from '../world/world.ts';

/** The stage scrolls back over at most 32 uncommitted entries, and shows a few before them. */
const entriesMax = 36;
const sendTo = argument('send', 'to');

interface Candidacy {
  readonly term: number;
  /** Its requests are trace events from this one on. */
  readonly firstEvent: number;
  /** The send events of the voters' responses. */
  readonly responses: Set<number>;
  /** The voters whose response it has received. */
  readonly received: Set<number>;
}

/** The views of the members of one group. */
export class ConsensusViews {
  private readonly world: World;
  private readonly checker: ConsensusChecker;
  /** By member. */
  private readonly candidacies = new Map<number, Candidacy>();
  /** Consecutive samples share their entries, to save memory. */
  private readonly entries = new Map<string, LogEntryView>();

  constructor(world: World, checker: ConsensusChecker) {
    this.world = world;
    this.checker = checker;
  }

  /** The candidates, whose views also change when another machine votes. */
  get candidates(): Iterable<number> {
    return this.candidacies.keys();
  }

  /** Reads the trace from `firstEvent` on. Call it after each event of the scheduler. */
  update(firstEvent: number): void {
    const { candidacies } = this;
    const { trace } = this.world;
    for (const { member, role, term } of this.checker.replicas) {
      if (role !== 'candidate') candidacies.delete(member);
      else if (candidacies.get(member)?.term !== term)
        candidacies.set(member, { term, firstEvent, responses: new Set(), received: new Set() });
    }
    for (let event = firstEvent; event < trace.length && candidacies.size > 0; event++) {
      if (trace.kinds[event] === Kind.send) this.onSend(event);
      const [candidacy, send] = [
        candidacies.get(trace.lanes[event] as number),
        trace.causes[event] as number,
      ];
      if (this.isArrival(event) && candidacy?.responses.has(send) === true)
        candidacy.received.add(trace.lanes[send] as number);
    }
  }

  private isArrival(event: number): boolean {
    const kind = this.world.trace.kinds[event];
    return kind === Kind.deliver || kind === Kind.duplicate;
  }

  private onSend(send: number): void {
    const { trace } = this.world;
    const [voter, candidate] = [trace.lanes[send], trace.arg(send, sendTo)];
    const candidacy = this.candidacies.get(candidate);
    const replica = this.checker.replicas.find(({ member }) => member === voter);
    if (candidacy === undefined || replica?.term !== candidacy.term || replica.vote !== candidate) return;
    let cause = send;
    while (trace.lanes[cause] === voter && !this.isArrival(cause)) cause = trace.causes[cause] as number;
    const request = this.isArrival(cause) ? (trace.causes[cause] as number) : -1;
    if (request >= candidacy.firstEvent && trace.lanes[request] === candidate) candidacy.responses.add(send);
  }

  /** Returns a running member's view. It has only the parts that its current process has published. */
  viewOf(member: number): MachineView {
    const replica = this.checker.replicaOf(member);
    const candidacy = replica.hasVote ? this.candidacies.get(member) : undefined;
    return {
      ...(candidacy && { votes: this.votesOf(member, candidacy), voters: this.checker.replicas.length }),
      ...(replica.hasLog && { log: this.logOf(replica) }),
    };
  }

  private votesOf(member: number, { term, received }: Candidacy): VoteCount {
    // A candidate keeps a vote that the voter has since lost in a crash.
    const cast = new Set([...this.checker.votersFor(member, term), ...received]);
    return { granted: received.size + Number(cast.has(member)), cast: cast.size };
  }

  private logOf({ log, commitIndex }: Replica): LogView {
    const { snapshotIndex, lastIndex } = log;
    const entries: LogEntryView[] = [];
    for (let index = Math.max(snapshotIndex, lastIndex - entriesMax) + 1; index <= lastIndex; index++)
      if (log.termAt(index) >= 0) entries.push(this.entryOf(log, index));
    return { entries, commitIndex, durableIndex: null, compactedIndex: snapshotIndex };
  }

  private entryOf(log: PublishedLog, index: number): LogEntryView {
    const term = log.termAt(index);
    const key = `${index} ${term} ${log.hashes[index]}`;
    return this.entries.getOrInsertComputed(key, () => ({
      index,
      term,
      command: summarizeCommand(log.commands[index]),
    }));
  }
}

const summaryLengthMax = 16;
/** The fields that detect duplicate requests. They say nothing about what a command does. */
const requestIdField = /^(?:client|clerk|session|request|seq|sequence|serial)?_?(?:id|no|num|number)?$/i;
const operationField = /^(?:op|operation|type|kind|f)$/;
const writeSigns = new Map(Object.entries({ put: '=', set: '=', write: '=', append: '+=' }));

/** Returns a command's values without their names, the operation first: `add x 1`. A write is `x = 1`. */
export function summarizeCommand(command: unknown): string {
  const values = valuesOf(command, 0);
  const [operation = '', key, value] = values;
  const sign = values.length === 3 ? writeSigns.get(operation.toLowerCase()) : undefined;
  const text = (sign === undefined ? values : [key, sign, value]).join(' ');
  return text.length > summaryLengthMax ? `${text.slice(0, summaryLengthMax - 1)}\u2026` : text;
}

function valuesOf(data: unknown, depth: number): string[] {
  if (typeof data === 'string') return [data];
  if (typeof data === 'number' || typeof data === 'boolean' || typeof data === 'bigint')
    return [String(data)];
  if (typeof data !== 'object' || data === null || depth > 2) return [];
  if (data instanceof Uint8Array) return [`${data.length} B`];
  const fields = Object.entries(data instanceof Map || data instanceof Set ? [...data] : data);
  const telling = fields.filter(([name, value]) => typeof value === 'object' || !requestIdField.test(name));
  return (telling.length > 0 ? telling : fields)
    .toSorted(([a], [b]) => Number(operationField.test(b)) - Number(operationField.test(a)))
    .flatMap(([, value]) => valuesOf(value, depth + 1));
}
