/**
 * Finds the events that match a query. Filters read the trace's columns. Words are looked up in an event's
 * text: its cells in the event table, in each language that has been loaded, with its strings, its
 * captured detail, and what the summary, the report and the lanes print for it. The result is the first of
 * these that is not empty:
 *
 *     1. the events that pass the filters, and have the words as one phrase, with its numbers whole
 *     2. the events that pass the filters, and have each of the words
 *     3. the events that have the whole query as a phrase, because a log line may contain `key:7` or `t:x`
 *     4. the events that pass the filters, and have the only word within a longer one
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { matchesWildcards } from '../../sim/base/wildcards.ts';
import { argument, Kind, kindSchemas, textPositions } from '../../sim/trace/kinds.ts';
import { type ChapterLine, chaptersOf } from './chapters.ts';
import { searchableDetail } from './detail.ts';
import { argumentCells, tableCells } from './event_rows.ts';
import { groupNames, isOwn, messageChip, typeOf } from './messages.ts';
import { keysIn } from './operations.ts';
import type { RunModel } from './run_model.ts';
import { fieldNames, normalized, type Query, type QueryField } from './search_query.ts';
import { inEachLanguage, plainName, t, translated, translatedMessage } from './text.ts';

type EventTest = (event: number) => boolean;

/** The number of events between two pauses of a search. */
const stepEvents = 1024;
/** Separates the parts of an event's text. It cannot be typed, so a phrase cannot span two parts. */
const partEnd = '\0';
const messageTypesMax = 256;
const termPositions = kindSchemas.map((kind) => (kind.args as readonly string[]).indexOf('term'));
/** For each event kind, the position of the argument that holds an operation id, or -1 if it has none. */
const operationPositions = kindSchemas.map((kind) => (kind.args as readonly string[]).indexOf('operation'));
const invokeText = argument('invoke', 'text');
const watchedText = argument('watched', 'text');

/** Searches one run. It formats an event's text when a search first needs it, and keeps it. */
export class Finder {
  private readonly model: RunModel;
  private texts: (string | undefined)[] | null = null;
  private detail: ReadonlyMap<number, string> | null = null;
  private labels: ReadonlyMap<number, readonly Label[]> | null = null;

  constructor(model: RunModel) {
    this.model = model;
  }

  /**
   * Returns the matching events, ascending. Formatting a long run is slow, so it often yields the
   * share of the run that it has read. The caller may pause there, or abandon the search.
   */
  *find(query: Query): Generator<number, Int32Array> {
    const { text, words, error } = query;
    if (text === '') return new Int32Array(0);
    const phrase = words.join(' ');
    const tests = this.filterTests(query);
    const [hasPhrase, wordTests] = [phraseTest(phrase), words.map(wordTest)];
    const passes: EventTest = (event) => tests.every((test) => test(event));
    const hasEachWord: EventTest = (event) => wordTests.every((test) => test(this.textOf(event)));
    const attempts: (EventTest | false)[] = [
      error === '' && ((event) => passes(event) && (phrase === '' || hasPhrase(this.textOf(event)))),
      error === '' && words.length > 1 && ((event) => passes(event) && hasEachWord(event)),
      phrase !== text && ((event) => this.textOf(event).includes(text)),
      error === '' &&
        words.length === 1 &&
        /^\d|\d$/.test(phrase) &&
        ((event) => passes(event) && this.textOf(event).includes(phrase)),
    ];
    for (const attempt of attempts) {
      const hits = attempt === false ? null : yield* this.scan(attempt);
      if (hits !== null && hits.length > 0) return hits;
    }
    return new Int32Array(0);
  }

  /** Explains a query without hits, if one of its filters matches nothing by itself. Otherwise returns ''. */
  whyNoHits({ error, fields, rangesNs, words }: Query): string {
    if (error !== '') return error;
    const { trace, durationNs } = this.model;
    for (const [field, values] of fields) {
      const test = this.fieldTest(field, values);
      if (trace.kinds.subarray(0, trace.length).some((_, event) => test(event))) continue;
      const [name, given, known] = [fieldNames()[field], values.join(','), this.valuesOf(field)];
      return known.length === 0
        ? t`${name}: no event of this run has "${given}"`
        : t`${name}: expected one of ${known.join(', ')}, got "${given}"`;
    }
    if (rangesNs.length > 0 && rangesNs.every(([fromNs]) => fromNs > durationNs))
      return t`t: the run ends at ${formatVirtualTime(durationNs)}`;
    const [unknown] = words.flatMap((word) => /^\p{L}+(?=[:\uff1a])/u.exec(word) ?? []);
    const filters = [...Object.values(fieldNames()), 't'];
    if (unknown === undefined) return '';
    return filters.includes(unknown)
      ? t`${unknown}: expected a value right after the colon`
      : t`${unknown}: there is no such filter. The filters are ${filters.join(', ')}`;
  }

  /** Returns the values with which a filter matches in this run, if they are few. */
  private valuesOf(field: QueryField): string[] {
    const { trace, messages, info } = this.model;
    const distinct = (column: Uint8Array | Uint16Array, length: number): number[] =>
      [...new Set(column.subarray(0, length))].sort((a, b) => a - b);
    if (field === 'node')
      return [...new Set(distinct(trace.lanes, trace.length).flatMap((id) => namesOfLane(info.lanes[id])))];
    if (field === 'kind')
      return distinct(trace.kinds, trace.length).flatMap((kind) => kindSchemas[kind]?.name ?? []);
    if (field !== 'type') return [];
    return distinct(messages.types, messages.length).map((type) => typeOf(type, messages.ownTypes).name);
  }

  private *scan(test: EventTest): Generator<number, Int32Array> {
    const { length } = this.model.trace;
    // Preallocate for all events, because growing an array would take longer than the search.
    const hits = new Int32Array(length);
    let count = 0;
    for (let event = 0; event < length; event++) {
      if (test(event)) hits[count++] = event;
      if ((event + 1) % stepEvents === 0) yield event / length;
    }
    return hits.slice(0, count);
  }

  private textOf(event: number): string {
    this.texts ??= Array.from<string | undefined>({ length: this.model.trace.length });
    return (this.texts[event] ??= this.format(event));
  }

  private format(event: number): string {
    const { model } = this;
    const { trace } = model;
    this.detail ??= searchableDetail(model);
    this.labels ??= Map.groupBy(labelsOf(model), (label) => label.event);
    const [labels = [], row] = [this.labels.get(event), model.messages.rowOfEvent[event] ?? -1];
    const parts = inEachLanguage(() =>
      [
        tableCells(model, event, -1).join(' '),
        argumentCells(model, event).join(' '),
        row < 0 ? '' : messageChip(trace, model.messages, row),
        ...labels.map(({ describe }) => describe()),
      ].join(partEnd),
    );
    for (const position of textPositions[trace.kinds[event] as number] ?? [])
      parts.push(trace.text(event, position));
    parts.push(this.detail.get(event) ?? '');
    return normalized(parts.join(partEnd));
  }

  private filterTests({ fields, rangesNs }: Query): EventTest[] {
    const { timesNs } = this.model.trace;
    const isInRange: EventTest = (event) =>
      rangesNs.some(
        ([fromNs, toNs]) => (timesNs[event] as number) >= fromNs && (timesNs[event] as number) <= toNs,
      );
    const tests = [...fields].map(([field, values]) => this.fieldTest(field, values));
    return rangesNs.length === 0 ? tests : [isInRange, ...tests];
  }

  private fieldTest(field: QueryField, values: readonly string[]): EventTest {
    const { trace, messages, info } = this.model;
    switch (field) {
      case 'node': {
        const named = new Set(
          info.lanes.filter((lane) => matchesAny(values, namesOfLane(lane))).map(({ id }) => id),
        );
        return (event) => named.has(trace.lanes[event] as number);
      }
      case 'kind': {
        const named = kindSchemas.map(({ name }) =>
          matchesAny(values, [name, ...translations(plainName(name))]),
        );
        return (event) => named[trace.kinds[event] as number] === true;
      }
      case 'type': {
        const named = Array.from({ length: messageTypesMax }, (_, type) =>
          matchesAny(values, namesOfType(type, messages.ownTypes)),
        );
        return (event) => {
          const row = messages.rowOfEvent[event] as number;
          return row >= 0 && named[messages.types[row] as number] === true;
        };
      }
      case 'drop':
        return (event) =>
          values.includes(
            String(trace.kinds[event] === Kind.drop || trace.kinds[event] === Kind.requestDrop),
          );
      case 'event': {
        const events = new Set(values.map(Number));
        return (event) => events.has(event);
      }
      case 'key': {
        const isOfOperation = this.argumentTest(operationPositions, this.keyTest(values));
        return (event) =>
          trace.kinds[event] === Kind.watched
            ? matchesAny(values, keysIn(trace.text(event, watchedText)))
            : isOfOperation(event);
      }
      default: {
        const numbers = new Set(values.map(Number));
        return this.argumentTest(field === 'op' ? operationPositions : termPositions, (value) =>
          numbers.has(value),
        );
      }
    }
  }

  /** Tests the argument at the position that `positions` has for the event's kind. */
  private argumentTest(positions: readonly number[], accepts: (value: number) => boolean): EventTest {
    const { trace } = this.model;
    return (event) => {
      const position = positions[trace.kinds[event] as number] as number;
      return position >= 0 && accepts(trace.arg(event, position));
    };
  }

  /** Returns a test of whether one of an operation's keys matches. */
  private keyTest(patterns: readonly string[]): (operation: number) => boolean {
    const { trace, operations } = this.model;
    const known = new Map<number, boolean>();
    return (id) => {
      if (!known.has(id)) {
        const event = operations.invokeEventOf(id);
        known.set(id, event >= 0 && matchesAny(patterns, keysIn(trace.text(event, invokeText))));
      }
      return known.get(id) === true;
    };
  }
}

/** A text that the page prints for an event, outside the event table. */
type Label = Pick<ChapterLine, 'event' | 'describe'>;

/** Returns the lines of the summary, the labels of the fault lane and the steps of the report. */
function labelsOf(model: RunModel): Label[] {
  const { steps = [] } = model.info.explanation ?? {};
  return [
    ...chaptersOf(model).flatMap(({ incidents }) => incidents),
    ...model.flags.map(({ event, shortDescription }) => ({
      event,
      describe: () => translatedMessage(shortDescription),
    })),
    ...steps.map(({ events: [event = -1], label }) => ({ event, describe: () => translatedMessage(label) })),
  ];
}

/** Returns a test of whether a text has a phrase. A number at either end must not go on: 16 is not 160. */
function phraseTest(phrase: string): (text: string) => boolean {
  const before = /^\d/.test(phrase) ? String.raw`(?<!\d[.,]?)` : '';
  const after = /\d$/.test(phrase) ? String.raw`(?![.,]?\d)` : '';
  const pattern = new RegExp(before + RegExp.escape(phrase) + after);
  return (text) => pattern.test(text);
}

/** Returns a test of whether a text has a word. A number must not be part of a longer number or of a name. */
function wordTest(word: string): (text: string) => boolean {
  if (!/^\d+$/.test(word)) return (text) => text.includes(word);
  const alone = new RegExp(String.raw`(?<![a-z\d]|\d[.,])${word}(?![.,]?\d)`);
  return (text) => alone.test(text);
}

/** Whether a pattern matches one of the names as a whole. In a pattern, `*` is a wildcard. */
function matchesAny(patterns: readonly string[], names: readonly string[]): boolean {
  return names.some((name) => {
    const text = name.toLowerCase();
    return patterns.some((pattern) =>
      pattern.includes('*') ? matchesWildcards(pattern, text) : pattern === text,
    );
  });
}

/** A machine is also found by the name of its group. */
const namesOfLane = (lane: Lane | undefined): string[] => [lane?.group ?? [], lane?.name ?? []].flat();

const translations = (english: string): string[] => inEachLanguage(() => translated(english));

function namesOfType(type: number, own?: readonly string[]): string[] {
  const { name, label, group } = typeOf(type, own);
  return [name, ...translations(label), ...(isOwn(type) ? [] : translations(groupNames[group] ?? ''))];
}
