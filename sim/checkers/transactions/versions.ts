/**
 * Infers each key's version order from what transactions observed (Kingsbury and Alvaro 2020, section 4).
 *
 * A list reveals its history. Elements are only appended, so a read of [1 2 3] proves the versions [1], [1 2]
 * and [1 2 3], in that order. The longest read gives a key's order, and every other read must be a prefix of
 * it. Elements that were never read come after it.
 *
 * A register reveals less. It starts empty, and a transaction that read 1 and then wrote 2 orders 2 after 1.
 * At snapshot isolation and above, a transaction that read from T sees no key at a version older than T left
 * it. Otherwise versions are ordered by when transactions ran. That order counts only for levels that
 * guarantee it, or if it is assumed for each key.
 *
 * Each value must be written once per key, so that a read identifies its writer. This module also reports the
 * anomalies that need no cycle: garbage, aborted and intermediate reads, among others.
 */
import { HistoryFormatError } from '../history/file_reading.ts';
import type { TransactionStep, Transaction, TransactionValue } from '../history/operation.ts';
import { concluded, type Dependencies, process, realtime, rw, wr, type Written, ww } from './dependencies.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { joined } from '../history/messages.ts';
import { about } from '../../trace/subject.ts';
import {
  assumedSteps,
  contradictionIn,
  type KeyOrder,
  shortCut,
  type Touch,
  type VersionStep,
  versionSuccessors,
} from './register_order.ts';
import { keyText, nameOf, textOf } from './text.ts';

export type Misread =
  | 'cyclic versions'
  | 'cyclic versions with an indeterminate write'
  | 'duplicate elements'
  | 'garbage read'
  | 'future read'
  | 'incompatible order'
  | 'G1a'
  | 'G1b'
  | 'dirty update'
  | 'internal'
  | 'non-repeatable read'
  | 'lost update';

/** An anomaly that needs no cycle: its first occurrence, and the total count. */
export interface Finding {
  readonly name: Misread;
  readonly summary: StructuredMessage;
  readonly transactions: readonly number[];
  count: number;
}

interface Write extends Written {
  /** True for an intermediate write: the same transaction wrote the key again later. */
  isIntermediate: boolean;
  /** The index among its transaction's steps. */
  readonly step: number;
}

/** One transaction's reads and writes of one key so far. */
interface TransactionKeyState {
  /** The transaction's last read of the key before it first wrote the key. */
  read: Read | null;
  readonly writes: Write[];
}

interface Read {
  readonly reader: number;
  readonly step: number;
  readonly value: TransactionValue | readonly TransactionValue[];
  /** True for an external read, one that precedes the reader's own writes to the key. */
  readonly isExternal: boolean;
  /** All writes to the key by the reading transaction, both before and after this read. */
  readonly writes: readonly Write[];
}

/**
 * A list's version order: the longest read, and the write of each element (null if no committed transaction
 * wrote it).
 */
interface ListOrder {
  readonly key: Key;
  readonly elements: readonly TransactionValue[];
  readonly writes: readonly (Write | null)[];
  readonly places: ReadonlyMap<TransactionValue, number>;
  /** True if every read is a prefix of the longest. */
  isOne: boolean;
}

class Key {
  readonly name: string;
  isList: boolean | null = null;
  readonly writes = new Map<TransactionValue, Write>();
  readonly reads: Read[] = [];

  constructor(name: string) {
    this.name = name;
  }
}

/**
 * The maximum number of writers that are tracked per reading transaction. It limits the version pairs that a
 * transaction with thousands of reads generates.
 */
const sourcesMax = 32;

export class Versions {
  readonly findings = new Map<Misread, Finding>();
  /** The number of keys whose write order is not fully known. They may hide undetected cycles. */
  unordered = 0;
  /** For each transaction, up to `sourcesMax` transactions whose register writes it read. */
  private readonly sources = new Map<number, number[]>();
  private readonly graph: Dependencies;
  private readonly keys = new Map<string, Key>();

  /**
   * Adds the dependencies of all keys to the graph. Throws HistoryFormatError if a value is written twice or
   * a key changes type.
   */
  constructor(graph: Dependencies, assumed?: KeyOrder) {
    this.graph = graph;
    graph.transactions.forEach((transaction, at) => this.collect(transaction, at));
    // Process all reads before adding edges. If a write of a transaction without a response was read on one
    // key, that transaction committed its writes to all keys.
    const keys = [...this.keys.values()];
    const lists = keys.filter(({ isList }) => isList === true).map((key) => this.orderOf(key));
    const registers = keys.filter(({ isList }) => isList !== true);
    for (const key of registers) this.checkReads(key, assumed !== 'none');
    for (const order of lists) this.addList(order);
    for (const key of registers) this.addRegister(key, assumed !== 'none');
    if (assumed === undefined || assumed === 'none') return;
    for (const key of registers) this.addAssumed(key, assumed);
  }

  /**
   * Counts an anomaly. `describe` is called only for the first of its kind, and returns the transactions and
   * the message.
   */
  private found(name: Misread, describe: () => readonly [readonly number[], StructuredMessage]): void {
    const known = this.findings.get(name);
    if (known !== undefined) known.count++;
    else {
      const [transactions, summary] = describe();
      this.findings.set(name, { name, summary, transactions, count: 1 });
    }
  }

  /** Returns a transaction's name for messages, such as `T7`. */
  private name(at: number): string {
    return nameOf(this.graph.transactions[at] as Transaction);
  }

  // --- what each transaction did

  private collect(transaction: Transaction, at: number): void {
    const { outcome, input } = transaction;
    const isCompleted = outcome.status === 'ok';
    const steps = isCompleted ? outcome.output : input.steps;
    const own = new Map<string, TransactionKeyState>();
    for (let step = 0; step < steps.length; step++) {
      const each = steps[step] as TransactionStep;
      const key = this.keyOf(each, transaction);
      let state = own.get(each.key);
      if (state === undefined) own.set(each.key, (state = { read: null, writes: [] }));
      if (each.kind !== 'read') this.collectWrite(key, { writer: at, value: each.value, step }, state);
      else if (isCompleted) this.collectRead(key, at, step, each.value, state);
    }
  }

  private keyOf(step: TransactionStep, transaction: Transaction): Key {
    let key = this.keys.get(step.key);
    if (key === undefined) this.keys.set(step.key, (key = new Key(step.key)));
    // A null read fits both a list and a register.
    if (step.kind === 'read' && step.value === null) return key;
    const isList = step.kind === 'append' || (step.kind === 'read' && Array.isArray(step.value));
    key.isList ??= isList;
    if (key.isList !== isList) {
      const [expected, found] = isList ? ['a register', 'a list'] : ['a list', 'a register'];
      const what = `${keyText(key.name)} to be ${expected} as before`;
      throw new HistoryFormatError(lineOf(transaction), what, found);
    }
    return key;
  }

  private collectWrite(
    key: Key,
    { writer, value, step }: Written & { step: number },
    own: TransactionKeyState,
  ): void {
    const write = { writer, value, step, isIntermediate: false };
    const other = key.writes.get(value);
    const isVoid = (at: number): boolean => this.graph.transactions[at]?.outcome.status === 'fail';
    if (other !== undefined && !isVoid(other.writer)) {
      // Ignore a failed attempt to write the same value.
      if (isVoid(writer)) return;
      const again = `${textOf(value)} again, which ${this.name(other.writer)} wrote`;
      const line = lineOf(this.graph.transactions[writer] as Transaction);
      throw new HistoryFormatError(line, `each value to be written once to ${keyText(key.name)}`, again);
    }
    key.writes.set(value, write);
    const previous = own.writes.at(-1);
    if (previous !== undefined) previous.isIntermediate = true;
    own.writes.push(write);
  }

  private collectRead(
    key: Key,
    reader: number,
    step: number,
    value: Read['value'],
    own: TransactionKeyState,
  ): void {
    const isExternal = own.writes.length === 0;
    const read: Read = { reader, step, value, isExternal, writes: own.writes };
    if ((own.read !== null || !isExternal) && !agrees(key, value, own)) {
      this.found('internal', () => {
        const known =
          own.read === null
            ? []
            : [msg('isolation/had-read', 'read {value}', { value: textOf(own.read.value) })];
        const wrote = own.writes.map((write) =>
          msg('isolation/had-written', 'written {value}', { value: textOf(write.value) }),
        );
        const before = joined([...known, ...wrote], 'and');
        return [
          [reader],
          msg('isolation/internal', '{reader} read {key} as {value} after it had {before} itself', {
            reader: this.name(reader),
            key: keyText(key.name),
            value: textOf(value),
            before,
          }),
        ];
      });
    }
    key.reads.push(read);
    if (isExternal) own.read = read;
  }

  // --- anomalies of a single read

  /**
   * Returns the write of a value that was read, and marks its transaction as committed. For a garbage or
   * aborted read, reports the read that `blame` returns, and returns null.
   */
  private writeOf(key: Key, value: TransactionValue, blame: () => Read): Write | null {
    const write = key.writes.get(value);
    if (write === undefined) {
      this.found('garbage read', () => {
        const { reader } = blame();
        return [
          [reader],
          msg('isolation/garbage-read', '{reader} read {value} in {key}, which was never written', {
            reader: this.name(reader),
            value: textOf(value),
            key: keyText(key.name),
          }),
        ];
      });
      return null;
    }
    const { writer } = write;
    if (this.graph.transactions[writer]?.outcome.status === 'fail') {
      this.found('G1a', () => {
        const { reader } = blame();
        return [
          [reader, writer],
          about('abortedRead').msg(
            'isolation/aborted-read',
            '{reader} read {value} in {key}, which was written by the failed transaction {writer}',
            {
              reader: this.name(reader),
              value: textOf(value),
              key: keyText(key.name),
              writer: this.name(writer),
            },
          ),
        ];
      });
      return null;
    }
    this.graph.committed[writer] = 1;
    return write;
  }

  private checkFutureRead(key: Key, read: Read, isSeen: (value: TransactionValue) => boolean): void {
    const { reader, step } = read;
    const later = read.writes.find((write) => write.step > step && isSeen(write.value));
    if (later === undefined) return;
    this.found('future read', () => {
      return [
        [reader],
        msg('isolation/future-read', '{reader} read {value} in {key} before it wrote that value itself', {
          reader: this.name(reader),
          value: textOf(later.value),
          key: keyText(key.name),
        }),
      ];
    });
  }

  private checkIntermediateRead(key: Key, write: Write | undefined, { reader }: Read): void {
    if (write === undefined || !write.isIntermediate || write.writer === reader) return;
    this.found('G1b', () => {
      const writer = this.name(write.writer);
      return [
        [reader, write.writer],
        msg(
          'isolation/intermediate-read',
          '{reader} read the intermediate value {value} of {key}, which was not the final write of {writer} to that key',
          { reader: this.name(reader), key: keyText(key.name), writer, value: textOf(write.value) },
        ),
      ];
    });
  }

  /** Reports lost updates: two transactions read the same version and both wrote the key. */
  private checkLostUpdates(key: Key, versionOf: (read: Read) => unknown): void {
    const updated = new Map<unknown, Read>();
    for (const read of key.reads) {
      if (!read.isExternal || read.writes.length === 0) continue;
      const version = versionOf(read);
      const other = updated.get(version);
      if (other === undefined) updated.set(version, read);
      else if (other.reader !== read.reader)
        this.found('lost update', () => {
          const both = msg('history/pair', '{first} and {second}', {
            first: this.name(other.reader),
            second: this.name(read.reader),
          });
          const wrote = joined(
            [other, read].map(({ writes }) => textOf(writes.at(-1)?.value ?? null)),
            'and',
          );
          return [
            [other.reader, read.reader],
            about('lostUpdate').msg(
              'isolation/lost-update',
              "{operations} both read {key} as {value} and then wrote {wrote}: neither saw the other's write",
              { operations: both, key: keyText(key.name), value: textOf(read.value), wrote },
            ),
          ];
        });
    }
  }

  // --- lists

  private orderOf(key: Key): ListOrder {
    let longest: Read | undefined;
    for (const read of key.reads) if (lengthOf(read.value) > lengthOf(longest?.value)) longest = read;
    const elements = (longest?.value ?? []) as readonly TransactionValue[];
    const isBlamed = (place: number) => (): Read =>
      key.reads.find((read) => lengthOf(read.value) > place && isPrefix(read.value, elements)) as Read;
    const places = new Map<TransactionValue, number>();
    const writes = this.writesOf(key, elements, places, isBlamed);
    const order = { key, elements, writes, places, isOne: true };
    for (const read of key.reads) {
      let own: ReadonlyMap<TransactionValue, number> = places;
      if (!isPrefix(read.value, elements)) {
        order.isOne = false;
        own = this.checkFork(key, read, longest as Read);
      }
      const length = lengthOf(read.value);
      if (read.writes.length > 0)
        this.checkFutureRead(key, read, (value) => (own.get(value) ?? length) < length);
    }
    this.checkDirtyUpdates(order);
    return order;
  }

  /** Returns the committed write of each element, or null. Fills `places` with each element's index. */
  private writesOf(
    key: Key,
    elements: readonly TransactionValue[],
    places: Map<TransactionValue, number>,
    readerOf: (place: number) => () => Read,
  ): (Write | null)[] {
    return elements.map((value, place) => {
      if (!places.has(value)) {
        places.set(value, place);
        return this.writeOf(key, value, readerOf(place));
      }
      this.found('duplicate elements', () => {
        const { reader } = readerOf(place)();
        return [
          [reader],
          msg('isolation/duplicate-elements', '{reader} read {key} as {list}, which has {value} twice', {
            reader: this.name(reader),
            key: keyText(key.name),
            list: textOf(elements.slice(0, place + 1)),
            value: textOf(value),
          }),
        ];
      });
      return null;
    });
  }

  private checkFork(key: Key, read: Read, longest: Read): ReadonlyMap<TransactionValue, number> {
    const places = new Map<TransactionValue, number>();
    this.writesOf(key, read.value as readonly TransactionValue[], places, () => () => read);
    this.found('incompatible order', () => {
      const other = msg('isolation/other-read', '{reader} read it as {value}', {
        reader: this.name(longest.reader),
        value: textOf(longest.value),
      });
      return [
        [read.reader, longest.reader],
        msg(
          'isolation/incompatible-order',
          '{reader} read {key} as {value}, and {other}: neither is a prefix of the other',
          { reader: this.name(read.reader), key: keyText(key.name), value: textOf(read.value), other },
        ),
      ];
    });
    return places;
  }

  /** Reports dirty updates: a committed append on top of an aborted one. */
  private checkDirtyUpdates({ key, elements, writes }: ListOrder): void {
    let failed: Write | undefined;
    elements.forEach((value, place) => {
      const write = writes[place];
      if (write === null) failed = key.writes.get(value) ?? failed;
      else if (write !== undefined && failed !== undefined) {
        const { writer, value: left } = failed;
        this.found('dirty update', () => {
          return [
            [write.writer, writer],
            msg(
              'isolation/dirty-update',
              '{writer} appended {value} to {key} after the value {left} from the failed transaction {otherWriter}',
              {
                writer: this.name(write.writer),
                value: textOf(value),
                key: keyText(key.name),
                left: textOf(left),
                otherWriter: this.name(writer),
              },
            ),
          ];
        });
      }
    });
  }

  private addList(order: ListOrder): void {
    const { graph } = this;
    const { key, elements, writes, isOne } = order;
    const atEnd: number[] = [];
    const { last, next } = neighbours(writes);
    for (const read of key.reads) {
      if (!isOne && !isPrefix(read.value, elements)) continue;
      const { reader, isExternal } = read;
      const length = lengthOf(read.value);
      const seen = last[length];
      if (seen !== undefined) graph.add(seen.writer, reader, wr, key.name, seen.value);
      if (!isExternal) continue;
      this.checkIntermediateRead(key, seen, read);
      const missed = next[length];
      if (missed === undefined) atEnd.push(reader);
      // Skip the rw edge if the missed write is by the same transaction whose earlier write was read. That is
      // reported as an intermediate read (G1b) instead.
      else if (isOne && missed.writer !== seen?.writer)
        graph.add(reader, missed.writer, rw, key.name, seen?.value, missed.value);
    }
    this.checkLostUpdates(key, (read) => lengthOf(read.value));
    // If reads conflict, the version order is unknown.
    if (isOne) this.addAppends(order, atEnd);
    else this.unordered++;
  }

  private addAppends({ key, writes, places }: ListOrder, readersOfAll: readonly number[]): void {
    const { graph } = this;
    let previous: Write | undefined;
    for (const write of writes) {
      if (write === null) continue;
      if (previous !== undefined)
        graph.add(previous.writer, write.writer, ww, key.name, previous.value, write.value);
      previous = write;
    }
    if (key.writes.size === places.size) return;
    const unseen = [...key.writes.values()].filter(
      ({ writer, value }) => graph.committed[writer] === 1 && !places.has(value),
    );
    if (unseen.some(({ writer }) => writer !== unseen[0]?.writer)) this.unordered++;
    if (previous !== undefined)
      for (const { writer, value } of unseen)
        graph.add(previous.writer, writer, ww, key.name, previous.value, value);
    graph.addMissed(readersOfAll, unseen, key.name, previous?.value);
  }

  // --- registers

  private checkReads(key: Key, isConcluding: boolean): void {
    let before: { readonly reader: number; readonly value: TransactionValue } | undefined;
    for (const read of key.reads) {
      const value = read.value as TransactionValue;
      if (value === null) continue;
      const write = this.writeOf(key, value, () => read);
      this.checkIntermediateRead(key, write ?? undefined, read);
      this.checkFutureRead(key, read, (own) => own === value);
      const { reader, isExternal } = read;
      if (write === null || write.writer === reader || !isConcluding) continue;
      // The reader saw another transaction's write after its own. That writer also precedes the reader.
      if (!isExternal) this.graph.add(write.writer, reader, wr, key.name, value);
      if (!isExternal || write.isIntermediate) continue;
      const sources = listIn(this.sources, reader);
      if (sources.length < sourcesMax && !sources.includes(write.writer)) sources.push(write.writer);
      if (before?.reader === reader && before.value !== value)
        this.foundBoth(key, reader, before.value, value);
      before = { reader, value };
    }
  }

  /** Reports a non-repeatable read: one transaction read two different versions. */
  private foundBoth(key: Key, reader: number, first: TransactionValue, second: TransactionValue): void {
    this.found('non-repeatable read', () => [
      [reader],
      msg('isolation/non-repeatable-read', '{reader} read {key} as {first} and then as {second}', {
        reader: this.name(reader),
        key: keyText(key.name),
        first: textOf(first),
        second: textOf(second),
      }),
    ]);
  }

  private addRegister(key: Key, isConcluding: boolean): void {
    const { graph } = this;
    const readers = new Map<TransactionValue, number[]>();
    const followers = new Map<TransactionValue, Written[]>();
    const followed = new Set<number>();
    for (const { reader, value, writes, isExternal } of key.reads) {
      const seen = value as TransactionValue;
      const write = key.writes.get(seen);
      if (!isExternal || (write !== undefined && graph.committed[write.writer] === 0)) continue;
      if (write !== undefined) graph.add(write.writer, reader, wr, key.name, seen);
      if (write?.isIntermediate === true) continue;
      listIn(readers, seen).push(reader);
      const own = writes.at(-1);
      if (own === undefined || seen === null || !isConcluding) continue;
      if (write !== undefined) followed.add(reader);
      listIn(followers, seen).push(own);
    }
    const installed = this.installedIn(key);
    // A write that follows no other version follows the initial one.
    const firsts = installed.filter(({ writer }) => !followed.has(writer));
    followers.set(null, firsts);
    if (firsts.length > 1 || [...followers.values()].some((all) => all.length > 1)) this.unordered++;
    for (const [seen, writers] of followers)
      graph.addMissed(readers.get(seen) ?? [], writers, key.name, seen);
    this.checkLostUpdates(key, (read) => read.value);
    if (isConcluding) this.addConcluded(key, installed, readers, followers);
  }

  private installedIn({ writes }: Key): Write[] {
    return [...writes.values()].filter(
      ({ writer, isIntermediate }) => !isIntermediate && this.graph.committed[writer] === 1,
    );
  }

  /**
   * Adds the version order inferred from reads of other keys and from timing. `followers` maps a version to
   * the writes of transactions that read it.
   */
  private addConcluded(
    key: Key,
    installed: readonly Write[],
    readers: ReadonlyMap<TransactionValue, number[]>,
    followers: ReadonlyMap<TransactionValue, readonly Written[]>,
  ): void {
    const { graph } = this;
    const touches = new Map<number, Touch>();
    for (const [value, all] of readers)
      if (key.writes.has(value))
        for (const at of all) if (!touches.has(at)) touches.set(at, { first: value, last: value });
    for (const { writer, value } of installed)
      touches.set(writer, { first: touches.get(writer)?.first ?? value, last: value });
    const later = versionSuccessors(graph, touches, this.sources, followers);
    const writers = new Map(installed.map((write) => [write.value, write]));
    for (const [value, successors] of later) {
      const own = writers.get(value);
      for (const how of [0, process, realtime]) {
        const next = [...successors].flatMap(([each, by]) => (by === how ? (writers.get(each) ?? []) : []));
        const kind = how | concluded;
        graph.addMissed(readers.get(value) ?? [], next, key.name, value, kind);
        for (const write of next) {
          // If the versions are ordered both ways, skip the ww edge. The read edges explain that anomaly
          // better.
          if (own !== undefined && later.get(write.value)?.has(value) !== true)
            graph.add(own.writer, write.writer, ww | kind, key.name, value, write.value);
        }
      }
    }
  }

  /**
   * Adds the assumed per-key order. It applies at every level, and also to values that no recorded
   * transaction wrote.
   */
  private addAssumed(key: Key, assumed: KeyOrder): void {
    const { graph } = this;
    const installed = new Map(this.installedIn(key).map((write) => [write.value, write]));
    const readers = new Map<TransactionValue, number[]>();
    const met = new Map<number, TransactionValue[]>();
    for (const { reader, value, isExternal } of key.reads) {
      const seen = value as TransactionValue;
      // Aborted, intermediate and future reads are reported as other anomalies.
      if (!isExternal || (key.writes.has(seen) && (installed.get(seen)?.writer ?? reader) === reader))
        continue;
      listIn(readers, seen).push(reader);
      listIn(met, reader).push(seen);
    }
    for (const { writer, value } of installed.values()) listIn(met, writer).push(value);
    const wrote = (at: number, value: TransactionValue): boolean => installed.get(value)?.writer === at;
    const steps = assumedSteps(graph, met, wrote, assumed);
    if (this.isCyclic(key, steps, wrote, assumed)) return;
    const successors = new Map<TransactionValue, TransactionValue[]>();
    for (const { from, to } of steps) listIn(successors, from).push(to);
    for (const [value, all] of successors) {
      const next = [...new Set(all)].flatMap((each) => installed.get(each) ?? []);
      graph.addMissed(readers.get(value) ?? [], next, key.name, value);
      const own = installed.get(value);
      if (own !== undefined)
        for (const write of next) graph.add(own.writer, write.writer, ww, key.name, value, write.value);
    }
  }

  private isCyclic(
    key: Key,
    steps: readonly VersionStep[],
    wrote: (at: number, value: TransactionValue) => boolean,
    assumed: KeyOrder,
  ): boolean {
    const { graph } = this;
    const any = contradictionIn(steps);
    if (any === null) return false;
    // A write without a response may have been read and then aborted, which read uncommitted allows.
    const isSure = (value: TransactionValue): boolean =>
      graph.transactions[key.writes.get(value)?.writer ?? -1]?.outcome.status !== 'unknown';
    const sure = contradictionIn(steps.filter(({ from, to }) => isSure(from) && isSure(to)));
    this.found(sure === null ? 'cyclic versions with an indeterminate write' : 'cyclic versions', () => {
      const describeAccess = (at: number, value: TransactionValue): StructuredMessage =>
        wrote(at, value)
          ? msg('isolation/set-value', '{writer} set it to {value}', {
              writer: this.name(at),
              value: textOf(value),
            })
          : msg('isolation/read-value', '{reader} read it as {value}', {
              reader: this.name(at),
              value: textOf(value),
            });
      const few = shortCut(graph, sure ?? any, assumed);
      const described = few.map(({ earlier, from, later, to }) =>
        msg('isolation/version-step', '{earlier}, and after that {later}', {
          earlier: describeAccess(earlier, from),
          later: describeAccess(later, to),
        }),
      );
      return [
        [...new Set(few.flatMap(({ earlier, later }) => [earlier, later]))],
        msg('isolation/cyclic-versions', 'the versions of {key} form a cycle: {steps}', {
          key: keyText(key.name),
          steps: joined(described, 'semicolon'),
        }),
      ];
    });
    return true;
  }
}

// --- values

function listIn<Name, Item>(map: Map<Name, Item[]>, name: Name): Item[] {
  let list = map.get(name);
  if (list === undefined) map.set(name, (list = []));
  return list;
}

/** For each read length: the last committed write within the read, and the first one after it. */
function neighbours(writes: readonly (Write | null)[]): Record<'last' | 'next', (Write | undefined)[]> {
  const last: (Write | undefined)[] = [undefined];
  const next: (Write | undefined)[] = [];
  next[writes.length] = undefined;
  for (let at = 0; at < writes.length; at++) last.push(writes[at] ?? last[at]);
  for (let at = writes.length - 1; at >= 0; at--) next[at] = writes[at] ?? next[at + 1];
  return { last, next };
}

function lengthOf(value: TransactionValue | readonly TransactionValue[] | undefined): number {
  return Array.isArray(value) ? value.length : 0;
}

function isPrefix(
  value: TransactionValue | readonly TransactionValue[],
  elements: readonly TransactionValue[],
): boolean {
  if (value === elements || !Array.isArray(value)) return true;
  const list = value as readonly TransactionValue[];
  for (let at = 0; at < list.length; at++) if (list[at] !== elements[at]) return false;
  return true;
}

/** Whether a read is consistent with its own transaction's earlier reads and writes. */
function agrees(
  { isList }: Key,
  value: TransactionValue | readonly TransactionValue[],
  { read, writes }: TransactionKeyState,
): boolean {
  const own = writes.map((write) => write.value);
  if (isList !== true) return value === (own.at(-1) ?? read?.value ?? null);
  const list = (value ?? []) as readonly TransactionValue[];
  const known = read === null ? list.slice(0, Math.max(0, list.length - own.length)) : (read.value ?? []);
  const expected = [...(known as readonly TransactionValue[]), ...own];
  return list.length === expected.length && isPrefix(list, expected);
}

/** A transaction's source line. In logs without timestamps, the call time is the line number. */
function lineOf({ line, callNs }: Transaction): number {
  return line ?? callNs;
}
