/**
 * Checks linearizability of single-key etcd operations. The entry point is `checkLinearizability`.
 *
 * etcd guarantees that every operation on a key appears to take effect at one instant between its call and
 * its response (KV API guarantees). A stale read from a partitioned member violates this:
 *
 *     client 1   put(x, "1") |---|   put(x, "2") |---|
 *     client 2                                         get(x) = "1" |---|
 *
 * The linearizability check uses values only. Revisions are then checked separately: each write has its own,
 * they increase in real time, and a read reports the revision of the write that it observed.
 */
import { addTo } from '../../../core/base/maps.ts';
import { timelineOf } from '../history/operation.ts';
import type { Expected, KvInput, KvOperation, KvOutput } from '../history/registers.ts';
import { type CheckOptions, checkAgainstModel, type LinearizabilityReport } from './check.ts';
import { compareReturns, type HeadlineContext, precedes, OperationFormatter } from './explanation.ts';
import {
  explainsResponses,
  fullModel,
  impossible,
  isOpen,
  type PartitionChecker,
  type Model,
  partsOf,
  type Possible,
  type SearchResult,
} from './model.ts';
import { buildRegister, Condition, noValue, type Register } from './register.ts';
import { checkRegister } from './register_search.ts';
import { type HistoryCheck, type TimeText, virtualTime } from './report.ts';
import { comparingValues, ignoringRevisions, revisionExpected } from './revision_compares.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import type { Violation } from '../../trace/violation.ts';
import { counted, indented, withSuffix } from '../history/messages.ts';
import { about } from '../../trace/subject.ts';

export interface KeyOptions extends CheckOptions {
  /** True if revisions count per key instead of across the whole store. */
  readonly hasVersions?: boolean;
  /** Formats a value in the history's own notation. Default: as a quoted string. */
  readonly formatValue?: (value: string) => string;
}

/** Checks a history of single-key etcd operations, first by values and real time, then by revisions. */
export function checkLinearizability(
  history: readonly KvOperation[],
  options: KeyOptions,
): LinearizabilityReport {
  const { formatValue = quote } = options;
  const result = checkAgainstModel(history, kvModelFor(history, formatValue), options, (key) => ({
    refused: history.filter(({ outcome, input }) => outcome.status === 'fail' && input.key === key),
    headline: (context) => kvHeadline({ ...context, formatValue }),
    couldExplain,
  }));
  const revisions = checkRevisions(history.some(namesRevision) ? history : [], options);
  const verdict = revisions.violations.length > 0 ? 'violation' : result.verdict;
  const revisionCheck: HistoryCheck = {
    ...revisionGuarantee,
    status: revisions.violations.length > 0 ? 'violated' : 'passed',
    detail: msg('history/revisions-seen', '{revisions} seen', {
      revisions: counted(revisions.checkedCount, 'revision'),
    }),
  };
  return {
    ...result,
    verdict,
    checks: [...result.checks, revisionCheck],
    violations: [...result.violations, ...revisions.violations],
  };
}

/**
 * Checks one key with the faster register checker. If an operation compares mod revisions, the key is not a
 * plain register. The result is then null unless a rewrite of those comparisons decides it.
 */
const fastCheckKey: PartitionChecker<KvInput, KvOutput, SearchResult | null> = (operations, budget) => {
  if (!operations.some(comparesModRevision)) return checkRegister(registerOf(operations), budget);
  const stepsMax = Math.min(budget.stepsMax, rewriteStepsPerOperation * operations.length);
  const check = (rewritten: readonly KvOperation[]): SearchResult =>
    checkRegister(registerOf(rewritten), { ...budget, stepsMax });
  const guess = check(comparingValues(operations));
  if (guess.verdict === 'linearizable' && explainsResponses(kvModel(true), operations, guess.order))
    return guess;
  const relaxed = check(ignoringRevisions(operations));
  return relaxed.verdict === 'violation' ? { ...relaxed, steps: guess.steps + relaxed.steps } : null;
};

/** A rewrite may decide nothing, so its search must stay short. */
const rewriteStepsPerOperation = 64;

/**
 * The state of one key. `modRevision` is 0 for an absent key, and `unknownRevision` after a write without a
 * response.
 */
interface KeyState {
  readonly value: string | null;
  readonly modRevision: number;
}

const unknownRevision = -1;
const absent: KeyState = { value: null, modRevision: 0 };

/**
 * Models one etcd key as a register. The mod revision matters only for comparisons that use it, and only if
 * `tracksRevisions` is set and the write reported its revision.
 */
function kvModel(tracksRevisions: boolean, formatValue = quote): Model<KeyState, KvInput, KvOutput> {
  const written = (value: string, revision: number | undefined): KeyState => ({
    value,
    modRevision: tracksRevisions ? (revision ?? unknownRevision) : unknownRevision,
  });
  const step = (
    state: KeyState,
    input: KvInput,
    output: KvOutput | undefined,
  ): KeyState | typeof impossible => {
    switch (input.kind) {
      case 'get':
        return output === undefined || (output.kind === 'get' && output.value === state.value)
          ? state
          : impossible;
      case 'put':
        return written(input.value, output?.revision);
      case 'delete':
        if (output?.kind === 'delete' && output.deleted > 0 !== (state.value !== null)) return impossible;
        return absent;
      case 'compareAndSwap': {
        const holds = compare(state, input.expected);
        const succeeded = output?.kind === 'compareAndSwap' ? output.succeeded : null;
        if (holds !== null && succeeded !== null && holds !== succeeded) return impossible;
        // With an unknown outcome, a failed swap is equivalent to one that was never applied.
        if (succeeded === null && holds === false) return impossible;
        return (succeeded ?? true) ? written(input.value, output?.revision) : state;
      }
    }
  };
  return {
    initial: absent,
    part: ({ key }) => key,
    step,
    fast: fastCheckKey,
    key: (state) => (state.value === null ? '' : `${state.modRevision}=${state.value}`),
    writes: kvWrites,
    describe: (input, output) =>
      describeKvInput(input) + (output === undefined ? '' : describeKvOutput(output)),
    describeState: ({ value }) =>
      value === null
        ? msg('state/key-absent', 'the key is absent')
        : msg('state/value', 'the value is {value}', { value: formatValue(value) }),
  };
}

/** Whether an operation can change its key. False if its response shows that it did not. */
export function kvWrites({ kind }: KvInput, output: KvOutput | undefined): boolean {
  if (output?.kind === 'delete') return output.deleted > 0;
  if (output?.kind === 'compareAndSwap') return output.succeeded;
  return kind !== 'get';
}

/**
 * Whether a compare-and-swap's condition holds in this state. Returns null if that depends on a mod revision
 * that is unknown.
 */
function compare(
  state: KeyState,
  expected: (KvInput & { kind: 'compareAndSwap' })['expected'],
): boolean | null {
  if ('value' in expected) return expected.value === state.value;
  if (state.modRevision !== unknownRevision) return expected.modRevision === state.modRevision;
  // A key that has a value has a positive mod revision.
  return expected.modRevision === 0 ? false : null;
}

/**
 * Returns the expected value: null for absent, undefined for a mod revision comparison. Reads the field
 * directly because `in` is slow on this hot path.
 */
function valueExpected(expected: Expected): string | null | undefined {
  return (expected as { readonly value?: string | null }).value;
}

function comparesModRevision(operation: KvOperation): boolean {
  return revisionExpected(operation) !== undefined;
}

/** Returns a model that tracks mod revisions only if the history compares them. */
export function kvModelFor(
  operations: readonly KvOperation[],
  formatValue = quote,
): Model<KeyState, KvInput, KvOutput> {
  return kvModel(operations.some(comparesModRevision), formatValue);
}

function quote(value: string): string {
  return JSON.stringify(value);
}

function describeKvInput(input: KvInput): string {
  switch (input.kind) {
    case 'get':
      return `get(${input.key})`;
    case 'put':
      return `put(${input.key}, ${quote(input.value)})`;
    case 'delete':
      return `delete(${input.key})`;
    case 'compareAndSwap': {
      const { expected } = input;
      const condition =
        'modRevision' in expected
          ? `mod revision ${expected.modRevision}`
          : expected.value === null
            ? 'absent'
            : quote(expected.value);
      return `compareAndSwap(${input.key}, ${condition} -> ${quote(input.value)})`;
    }
  }
}

function describeKvOutput(output: KvOutput): string {
  switch (output.kind) {
    case 'get':
      return output.value === null ? ' = absent' : ` = ${quote(output.value)}`;
    case 'put':
      return '';
    case 'delete':
      return ` = ${output.deleted} deleted`;
    case 'compareAndSwap':
      return ` = ${output.succeeded}`;
  }
}

const absentNumber = 0;

/** Builds the register of one key. None of its operations may have failed, or compare a mod revision. */
export function registerOf(operations: readonly KvOperation[]): Register {
  return buildRegister(operations, null, (input, output, numberOf) => {
    switch (input.kind) {
      case 'get':
        return output?.kind === 'get'
          ? [Condition.equal, numberOf(output.value), noValue]
          : [Condition.any, 0, noValue];
      case 'put':
        return [Condition.any, 0, numberOf(input.value)];
      case 'delete':
        if (output?.kind !== 'delete') return [Condition.any, 0, absentNumber];
        return [output.deleted > 0 ? Condition.notEqual : Condition.equal, absentNumber, absentNumber];
      case 'compareAndSwap': {
        const expected = numberOf(valueExpected(input.expected) ?? null);
        return output?.kind === 'compareAndSwap' && !output.succeeded
          ? [Condition.notEqual, expected, noValue]
          : [Condition.equal, expected, numberOf(input.value)];
      }
    }
  });
}

type Context = HeadlineContext<Possible<KeyState>, KvInput, KvOutput> &
  Required<Pick<KeyOptions, 'formatValue'>>;

/**
 * Returns the constraint that a completed operation puts on the prior value: equal or not equal to `value`.
 * Null if it shows nothing.
 */
function found({ input, outcome }: KvOperation): { value: string | null; equal: boolean } | null {
  if (outcome.status !== 'ok') return null;
  const { output } = outcome;
  if (output.kind === 'get') return { value: output.value, equal: true };
  if (output.kind === 'delete') return { value: null, equal: output.deleted === 0 };
  if (input.kind !== 'compareAndSwap' || output.kind !== 'compareAndSwap') return null;
  const value = valueExpected(input.expected);
  return value === undefined ? null : { value, equal: output.succeeded };
}

/** Returns the value that an operation writes: null for a delete, and undefined if it writes nothing. */
function valueSet({ input, outcome }: KvOperation): string | null | undefined {
  if (!kvWrites(input, outcome.status === 'ok' ? outcome.output : undefined)) return undefined;
  if (input.kind === 'get') return undefined;
  return input.kind === 'delete' ? null : input.value;
}

/**
 * Whether `open`, an operation without a response, could have written a value that one of the contradicting
 * (`held`) operations observed.
 */
function couldExplain(open: KvOperation, held: readonly KvOperation[]): boolean {
  const value = valueSet(open);
  return (
    value !== undefined &&
    held.some((operation) => {
      const seen = found(operation);
      return seen !== null && seen.equal && seen.value === value;
    })
  );
}

/** Summarizes the common kinds of violation in one line. Returns null for the others. */
function kvHeadline(context: Context): StructuredMessage | null {
  const seen = found(context.culprit);
  if (seen === null) return null;
  return seen.equal ? describeWrongValue(context, seen.value) : describeMissedValue(context, seen.value);
}

function wrote(value: string | null, key: string, { formatValue }: Context): StructuredMessage {
  return value === null
    ? msg('history/deleted-key', 'deleted {key}', { key })
    : msg('history/wrote-value', 'wrote {value}', { value: formatValue(value) });
}

/** Describes a culprit that observed a value the key could not have held. */
function describeWrongValue(context: Context, value: string | null): StructuredMessage | null {
  const { culprit, formatter, operations } = context;
  const { key } = culprit.input;
  const writers = operations.filter((operation) => operation !== culprit && valueSet(operation) === value);
  const possible = writers.filter((writer) => !precedes(culprit, writer));
  if (possible.length === 0 && value !== null) return neverWritten(context, value, writers);
  const proofs: KvOperation[] = [];
  for (const writer of possible) {
    const proof = proofOfEffect(context, writer, value, possible.length === 1);
    if (proof === null) return null;
    proofs.push(proof);
  }
  const overwrote = (other: KvOperation): boolean =>
    !isOpen(other) &&
    precedes(other, culprit) &&
    valueAfter(other) !== undefined &&
    valueAfter(other) !== value &&
    proofs.every((proof) => precedes(proof, other));
  // Prefer a write that also appears in the details.
  const overwritten =
    context.contradiction.filter(overwrote).sort(compareReturns).at(-1) ??
    operations.filter(overwrote).sort(compareReturns).at(-1);
  if (overwritten === undefined) return null;
  const when =
    writers.length > possible.length
      ? msg('history/in-between', 'in between')
      : msg('history/afterwards', 'afterwards');
  const last =
    possible.length > 0
      ? msg('history/no-write', 'nothing {write} {when}', { write: wrote(value, key, context), when })
      : msg('history/never-deleted', 'nothing had ever deleted {key}', { key });
  const stale = about('staleRead').msg(
    'history/stale-read',
    '{operation} began at {callTime}, after {overwritten} had returned at {returnTime}; {reason}',
    {
      operation: formatter.name(culprit),
      callTime: formatter.called(culprit),
      overwritten: formatter.name(overwritten),
      returnTime: formatter.returned(overwritten),
      reason: last,
    },
  );
  // The headline names the key.
  return { ...stale, fields: { ...stale.fields, key } };
}

/** The value after the operation, or undefined if the response does not determine it. */
function valueAfter(operation: KvOperation): string | null | undefined {
  const set = valueSet(operation);
  if (set !== undefined) return set;
  const seen = found(operation);
  return seen?.equal === true ? seen.value : undefined;
}

function neverWritten(
  { culprit, formatter, refused, formatValue }: Context,
  value: string,
  later: readonly KvOperation[],
): StructuredMessage {
  const name = formatter.name(culprit);
  const [first] = later;
  if (first !== undefined) {
    return about('futureRead').msg(
      'history/future-read',
      '{operation} had returned at {returnTime}, before {writer} began at {callTime}; nothing else wrote {value}',
      {
        operation: name,
        returnTime: formatter.returned(culprit),
        writer: formatter.name(first),
        callTime: formatter.called(first),
        value: formatValue(value),
      },
    );
  }
  const failed = refused.find((operation) => valueSet(operation) === value);
  if (failed !== undefined) {
    return about('readOfFailedWrite').msg(
      'history/read-of-failed-write',
      '{operation}, but the only operation to write {value}, {writer}, had been refused without effect',
      { operation: name, value: formatValue(value), writer: formatter.name(failed) },
    );
  }
  return about('unwrittenValue').msg(
    'history/unwritten-value',
    '{operation}, {interval}, found a value that nothing ever wrote',
    {
      operation: name,
      interval: formatter.span(culprit),
    },
  );
}

/**
 * Returns the earliest operation whose return proves that `writer` took effect: `writer` itself, or a read of
 * a value that only it wrote.
 */
function proofOfEffect(
  { operations, culprit }: Context,
  writer: KvOperation,
  value: string | null,
  isOnly: boolean,
): KvOperation | null {
  const proofs = isOpen(writer) ? [] : [writer];
  if (isOnly && value !== null) {
    for (const other of operations) {
      const seen = found(other);
      if (other !== culprit && seen?.equal === true && seen.value === value) proofs.push(other);
    }
  }
  return proofs.sort(compareReturns)[0] ?? null;
}

/** Describes a culprit that did not observe the value that the key held throughout. */
function describeMissedValue(
  { culprit, formatter, operations, formatValue }: Context,
  value: string | null,
): StructuredMessage | null {
  const { key } = culprit.input;
  const changes = operations.filter((other) => {
    const set = valueSet(other);
    return other !== culprit && set !== undefined && !precedes(culprit, other);
  });
  const others = changes.filter((other) => valueSet(other) !== value);
  const name = msg('history/operation-interval', '{operation}, {interval}', {
    operation: formatter.name(culprit),
    interval: formatter.span(culprit),
  });
  if (value === null && others.length === 0)
    return msg('history/unwritten-key', '{operation}: but nothing had written {key} before', {
      operation: name,
      key,
    });
  const settled = changes
    .filter((other) => !others.includes(other) && !isOpen(other) && precedes(other, culprit))
    .filter((other) => others.every((before) => precedes(before, other)))
    .sort(compareReturns)[0];
  if (settled === undefined) return null;
  const state =
    value === null
      ? msg('history/key-was-absent', '{key} was absent', { key })
      : msg('history/key-had-value', '{key} was {value}', { key, value: formatValue(value) });
  return about('missedWrite').msg(
    'history/missed-value',
    '{operation}: but {state} since {writer} had returned at {returnTime}, and nothing changed it until {otherReturnTime}',
    {
      operation: name,
      state,
      writer: formatter.name(settled),
      returnTime: formatter.returned(settled),
      otherReturnTime: formatter.returned(culprit),
    },
  );
}

const revisionGuarantee = {
  id: 'history/revisions',
  guarantee:
    'Every write gets a unique revision, revisions increase in real time across all keys, and a read reports the revision that wrote its value (etcd: KV API, revisions).',
} as const;

const violationsMax = 3;

interface RevisionedResponse {
  readonly operation: KvOperation;
  readonly output: KvOutput;
  /** The revision in the response header. */
  readonly revision: number;
}

/** Checks the revisions in responses, ignoring responses without one. Runs in linear time. */
function checkRevisions(
  history: readonly KvOperation[],
  { time = virtualTime, hasVersions = false }: KeyOptions,
): { readonly checkedCount: number; readonly violations: readonly Violation[] } {
  const parts = hasVersions ? [...partsOf(history, { part: ({ key }: KvInput) => key }).values()] : [history];
  const checks = parts.map((part) => new RevisionCheck(part, time));
  for (const check of checks) check.run(hasVersions);
  return {
    checkedCount: checks.reduce((sum, { checkedCount }) => sum + checkedCount, 0),
    violations: checks.flatMap(({ violations }) => violations).slice(0, violationsMax),
  };
}

class RevisionCheck {
  readonly violations: Violation[] = [];
  checkedCount = 0;
  private readonly history: readonly KvOperation[];
  private readonly formatter: OperationFormatter<Possible<KeyState>, KvInput, KvOutput>;
  private readonly writeAt = new Map<number, KvOperation>();
  private readonly readAt = new Map<number, KvOperation>();

  constructor(history: readonly KvOperation[], time: TimeText) {
    this.history = history;
    this.formatter = new OperationFormatter(fullModel(kvModelFor([])), time);
  }

  run(areVersions: boolean): void {
    if (!this.history.some(namesRevision)) return;
    this.ownRevisions();
    this.realTime();
    this.readRevisions();
    if (areVersions) this.versionsCount();
  }

  /**
   * Checks that no response reports a version greater than the number of writes to its key that had been
   * called by then.
   */
  private versionsCount(): void {
    const { history } = this;
    let writes = 0;
    for (const event of timelineOf(history, isOpen).events) {
      const operation = history[event < 0 ? ~event : event] as KvOperation;
      if (event >= 0 && valueSet(operation) !== undefined) writes++;
      const version = event < 0 ? (responseOf(operation)?.revision ?? 0) : 0;
      if (version <= writes) continue;
      const reason = msg('history/possible-writes', 'at most {writes} can have taken effect by then', {
        writes: counted(writes, 'write'),
      });
      return this.violate(
        msg('history/version-too-high', '{operation} returned version {version}, but {reason}', {
          operation: this.formatter.name(operation),
          version,
          reason,
        }),
        operation,
        [],
      );
    }
  }

  private violate(summary: StructuredMessage, first: KvOperation, others: readonly KvOperation[]): void {
    const operations = [first, ...others];
    this.violations.push({
      id: revisionGuarantee.id,
      atNs: first.returnNs ?? first.callNs,
      ...summary,
      details: operations.map((operation) =>
        indented(withSuffix(this.formatter.withTimes(operation), formatRevisions(operation))),
      ),
      operations: operations.map(({ id }) => id),
      evidence: [],
    });
  }

  private ownRevisions(): void {
    for (const operation of this.history) {
      const response = responseOf(operation);
      if (response === null || !isWrite(response)) continue;
      const { revision } = response;
      const other = this.writeAt.get(revision);
      this.writeAt.set(revision, other ?? operation);
      if (other === undefined) continue;
      const both = msg('history/pair', '{first} and {second}', {
        first: this.formatter.name(other),
        second: this.formatter.name(operation),
      });
      this.violate(
        about('duplicateRevision').msg(
          'history/duplicate-revision',
          '{operations} both got revision {revision}',
          {
            operations: both,
            revision,
          },
        ),
        operation,
        [other],
      );
    }
  }

  private realTime(): void {
    const { history, formatter } = this;
    const { events } = timelineOf(history, isOpen);
    const highestAtCall: (RevisionedResponse | null)[] = [];
    let highest: RevisionedResponse | null = null;
    for (const event of events) {
      if (event >= 0) {
        highestAtCall[event] = highest;
        continue;
      }
      const response = responseOf(history[~event] as KvOperation);
      if (response === null) continue;
      this.checkedCount++;
      const before = highestAtCall[~event] ?? null;
      const { operation, revision } = response;
      if (
        before !== null &&
        (revision < before.revision || (revision === before.revision && isWrite(response)))
      ) {
        this.violate(
          about('regressedRevision').msg(
            'history/revision-regressed',
            '{operation} returned revision {revision} although it began at {callTime}, after {earlier} had returned revision {earlierRevision} at {returnTime}',
            {
              operation: formatter.name(operation),
              revision,
              callTime: formatter.called(operation),
              earlier: formatter.name(before.operation),
              earlierRevision: before.revision,
              returnTime: formatter.returned(before.operation),
            },
          ),
          operation,
          [before.operation],
        );
      }
      if (highest === null || revision > highest.revision) highest = response;
    }
  }

  private readRevisions(): void {
    const writers = writersByValue(this.history);
    for (const operation of this.history) {
      const { outcome, input } = operation;
      if (outcome.status !== 'ok' || outcome.output.kind !== 'get') continue;
      const { value, modRevision, revision } = outcome.output;
      if (value === null || modRevision === undefined || modRevision === 0) continue;
      const writer = this.writeAt.get(modRevision);
      if (revision !== undefined && modRevision > revision) {
        this.violate(
          msg('history/future-mod-revision', '{claim}, but the store was at revision {revision}', {
            claim: this.describeClaim(operation),
            revision,
          }),
          operation,
          [],
        );
      } else if (writer !== undefined && (writer.input.key !== input.key || valueSet(writer) !== value)) {
        const other = this.formatter.name(writer);
        this.violate(
          msg('history/foreign-mod-revision', '{claim}, but that is the revision of {other}', {
            claim: this.describeClaim(operation),
            other,
          }),
          operation,
          [writer],
        );
      } else {
        this.onlyWriter(operation, writers.get(pairOf(input.key, value)) ?? [], modRevision);
        this.sameRevision(operation, modRevision);
      }
    }
  }

  /** Formats a read's mod revision as the first half of a message. */
  private describeClaim(read: KvOperation): StructuredMessage {
    const output = read.outcome.status === 'ok' ? read.outcome.output : null;
    const revision = output?.kind === 'get' ? output.modRevision : null;
    return msg('history/mod-revision-claim', '{read} reports that revision {revision} wrote it', {
      read: this.formatter.name(read),
      revision: revision ?? null,
    });
  }

  /** If only one operation can have written the value, the read must report that operation's revision. */
  private onlyWriter(read: KvOperation, writers: readonly KvOperation[], modRevision: number): void {
    const [writer] = writers;
    if (writer === undefined || writers.length > 1) return;
    const own = responseOf(writer)?.revision;
    if (own === undefined || own === modRevision) return;
    const only = msg('history/only-writer', '{writer}, the only write of that value', {
      writer: this.formatter.name(writer),
    });
    this.violate(
      msg('history/wrong-mod-revision', '{claim}, but {writer}, got revision {revision}', {
        claim: this.describeClaim(read),
        writer: only,
        revision: own,
      }),
      read,
      [writer],
    );
  }

  /** All reads with the same mod revision must return the same key-value pair. */
  private sameRevision(read: KvOperation, modRevision: number): void {
    const other = this.readAt.get(modRevision);
    if (other === undefined) {
      this.readAt.set(modRevision, read);
      return;
    }
    if (showSamePair(other, read)) return;
    const both = msg('history/pair', '{first} and {second}', {
      first: this.formatter.name(other),
      second: this.formatter.name(read),
    });
    this.violate(
      msg(
        'history/inconsistent-mod-revision',
        '{operations} both report mod revision {modRevision}, but return different key-value pairs',
        { operations: both, modRevision },
      ),
      read,
      [other],
    );
  }
}

function namesRevision({ outcome }: KvOperation): boolean {
  if (outcome.status !== 'ok') return false;
  const { output } = outcome;
  return output.revision !== undefined || (output.kind === 'get' && output.modRevision !== undefined);
}

function responseOf(operation: KvOperation): RevisionedResponse | null {
  const { outcome } = operation;
  if (outcome.status !== 'ok' || outcome.output.revision === undefined) return null;
  return { operation, output: outcome.output, revision: outcome.output.revision };
}

function isWrite({ operation }: RevisionedResponse): boolean {
  return valueSet(operation) !== undefined;
}

function formatRevisions({ outcome }: KvOperation): MessageField {
  if (outcome.status !== 'ok') return '';
  const { output } = outcome;
  const header =
    output.revision === undefined
      ? ''
      : msg('history/at-revision', ', at revision {revision}', { revision: output.revision });
  if (output.kind !== 'get' || output.modRevision === undefined) return header;
  return msg('history/with-mod-revision', '{header}, mod revision {modRevision}', {
    header,
    modRevision: output.modRevision,
  });
}

/** Returns a unique string for (key, value). */
function pairOf(key: string, value: string): string {
  return `${key.length} ${key}=${value}`;
}

/** Whether two reads returned the same key, value and (if both report it) version. */
function showSamePair(a: KvOperation, b: KvOperation): boolean {
  const [one, two] = [getOutputOf(a), getOutputOf(b)];
  if (one === null || two === null || a.input.key !== b.input.key || one.value !== two.value) return false;
  // Not every response includes the version.
  return one.version === undefined || two.version === undefined || one.version === two.version;
}

function getOutputOf({ outcome }: KvOperation): Extract<KvOutput, { readonly kind: 'get' }> | null {
  return outcome.status === 'ok' && outcome.output.kind === 'get' ? outcome.output : null;
}

function writersByValue(history: readonly KvOperation[]): Map<string, KvOperation[]> {
  const writers = new Map<string, KvOperation[]>();
  for (const operation of history) {
    const value = operation.outcome.status === 'fail' ? undefined : valueSet(operation);
    if (value === undefined || value === null) continue;
    const pair = pairOf(operation.input.key, value);
    addTo(writers, pair, operation);
  }
  return writers;
}
