/**
 * The search field, its query language and the search itself.
 *
 * A million events must be searched as the user types, so the search does not format each event's
 * description. Instead it matches each search term once against the names of event kinds, lanes and message
 * types, against the trace's string table, and against the detail that was captured for a failing run.
 */
import { argument, Kind, kindSchemas, textPositions } from '../../sim/trace/kinds.ts';
import { button, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { searchableDetail } from '../model/detail.ts';
import { groupNames, isOwn, typeOf } from '../model/messages.ts';
import { keyIn } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, plainName, t, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';

const waitMs = 90;

/** The search field. Enter goes to the next hit, and Shift+Enter to the previous one. */
export class SearchBar {
  readonly element: HTMLElement;
  private readonly input = h('input', {
    type: 'search',
    class: 'search-input',
    placeholder: t`search  /`,
    'aria-label': t`Search events: words, or ${fieldNames().join(':, ')}:, t:1s..2s`,
    autocomplete: 'off',
    spellcheck: 'false',
  });
  private readonly count = h('span', { class: 'search-count', role: 'status' });
  private readonly session: Session;
  private finder: Finder;
  private readonly go: (event: number) => void;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private error = '';

  constructor(session: Session, go: (event: number) => void) {
    this.session = session;
    this.finder = new Finder(session.model);
    this.go = go;
    this.element = h(
      'div',
      { class: 'search', role: 'search' },
      this.input,
      this.count,
      button('\u2039', t`Previous hit (Shift N)`, () => this.step(-1)),
      button('\u203a', t`Next hit (N)`, () => this.step(1)),
    );
    this.input.addEventListener('input', () => {
      clearTimeout(this.timer);
      this.timer = setTimeout(() => this.run(), waitMs);
    });
    this.input.addEventListener('keydown', (event) => {
      if (event.key === 'Enter') {
        clearTimeout(this.timer);
        this.run();
        this.step(event.shiftKey ? -1 : 1);
      } else if (event.key === 'Escape') {
        this.input.value = '';
        this.run();
        this.input.blur();
      }
    });
    session.onChange((change) => {
      if (change === 'search' || change === 'selection') this.renderCount();
      else if (change === 'model') this.finder = new Finder(session.model);
    });
  }

  focus(): void {
    this.input.focus();
    this.input.select();
  }

  /** Runs the query from a URL. */
  follow(query: string | null): void {
    if (query === null || query === this.session.query) return;
    this.input.value = query;
    this.run();
  }

  step(direction: 1 | -1): void {
    const event = this.session.hitFrom(direction);
    if (event >= 0) this.go(event);
  }

  private run(): void {
    const text = this.input.value.trim();
    const query = parseQuery(text);
    this.error = query.error;
    performance.mark('detcd search');
    const none = text === '' || query.error !== '';
    this.session.setSearchResults(none ? new Int32Array(0) : this.finder.find(query), text);
    performance.measure('detcd search', 'detcd search');
  }

  private renderCount(): void {
    const { hits, selected } = this.session;
    const at = hits.indexOf(selected);
    const all = formatCount(hits.length);
    const position = at >= 0 ? t`${formatCount(at + 1)} of ${all}` : all;
    this.count.textContent = this.error || (this.input.value.trim() === '' ? '' : position);
    this.input.setAttribute('aria-invalid', String(this.error !== ''));
  }
}

/**
 * A parsed query, such as `node:n1 type:append,vote key:/a* op:17 term:3 drop:true t:100ms..2s`. All bare
 * words must match. In `field:value`, commas separate alternatives and `*` is a wildcard. Full-width
 * (Chinese) colons and commas work too.
 */
interface Query {
  readonly words: readonly string[];
  readonly fields: ReadonlyMap<QueryField, readonly string[]>;
  readonly fromNs: number;
  readonly toNs: number;
  /** The parse error, or ''. */
  readonly error: string;
}

const queryFields = ['node', 'kind', 'type', 'key', 'op', 'term', 'drop', 'event'] as const;
type QueryField = (typeof queryFields)[number];
/** The field names in the current language. The English names always work too. */
const fieldNames = (): string[] => t`node kind type key op term drop event`.split(' ');

export function parseQuery(text: string): Query {
  const words: string[] = [];
  const fields = new Map<QueryField, readonly string[]>();
  let [fromNs, toNs] = [-Infinity, Infinity];
  let error = '';
  for (const part of text.trim().toLowerCase().split(/\s+/).filter(Boolean)) {
    const [, name = '', value = ''] = /^(\p{L}+)[:\uff1a](.*)$/u.exec(part) ?? [];
    const field = queryFields.find((known, at) => known === name || fieldNames()[at] === name);
    if (name === 't') {
      const range = timeRange(value);
      if (range === null)
        error = t`t: expected a time such as 2s or a range such as 100ms..2s, got "${value}"`;
      else [fromNs, toNs] = range;
    } else if (field !== undefined) fields.set(field, value.split(/[,\uff0c]/).filter(Boolean));
    else words.push(part);
  }
  return { words, fields, fromNs, toNs, error };
}

const unitNs: Readonly<Record<string, number>> = { s: 1e9, ms: 1e6, us: 1e3, '\u00b5s': 1e3, ns: 1 };

function timeRange(text: string): readonly [number, number] | null {
  const [first = '', last] = text.split('..');
  const from = first === '' && last !== undefined ? -Infinity : momentNs(first);
  if (last === undefined) return Number.isNaN(from) ? null : [from, Infinity];
  const to = last === '' ? Infinity : momentNs(last);
  return Number.isNaN(from) || Number.isNaN(to) ? null : [from, to];
}

function momentNs(text: string): number {
  const [, number, unit = 's'] = /^(\d+(?:\.\d+)?)(s|ms|us|\u00b5s|ns)?$/.exec(text) ?? [];
  return number === undefined ? Number.NaN : Number(number) * (unitNs[unit] as number);
}

/** Whether any of the patterns matches the whole text. In a pattern, `*` is a wildcard. */
function matchesAny(patterns: readonly string[], text: string): boolean {
  return patterns.some((pattern) => {
    if (!pattern.includes('*')) return pattern === text;
    const parts = pattern.split('*').map((part) => part.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&'));
    return new RegExp(`^${parts.join('.*')}$`, 's').test(text);
  });
}

/** Returns a name in English and in the current language, so that queries work in either. */
const inBothLanguages = (english: string): string[] => [english, translated(english)];

const messageTypesMax = 256;
const termPositions = kindSchemas.map((kind) => (kind.args as readonly string[]).indexOf('term'));
/** For each event kind, the position of the argument that holds an operation id, or -1 if it has none. */
const operationPositions = kindSchemas.map((kind) => (kind.args as readonly string[]).indexOf('operation'));
const invokeText = argument('invoke', 'text');

/**
 * The event kinds, message types, lanes and strings that one search term matches. Each array is indexed by
 * id, and holds 1 for a match.
 */
interface WordHits {
  readonly kinds: Uint8Array;
  readonly types: Uint8Array;
  readonly lanes: Uint8Array;
  readonly texts: Uint8Array;
  /** The events whose captured detail matches, or null if there are none. */
  readonly events: ReadonlySet<number> | null;
}

/** Searches one run, and caches its lowercased string table. */
export class Finder {
  private readonly model: RunModel;
  private blob: string | null = null;
  private detail: ReadonlyMap<number, string> | null = null;

  constructor(model: RunModel) {
    this.model = model;
  }

  /** Returns the matching events, ascending. */
  find(query: Query): Int32Array {
    const { trace, messages } = this.model;
    const { kinds, lanes, timesNs, length } = trace;
    const words = query.words.map((word) => this.hitsOf(word));
    const accepts = this.fieldTest(query);
    // Preallocate for all events, because growing an array would take longer than the search.
    const hits = new Int32Array(length);
    let count = 0;
    for (let event = lowerBound(timesNs, query.fromNs); event < length; event++) {
      if ((timesNs[event] as number) > query.toNs) break;
      const kind = kinds[event] as number;
      let all = true;
      for (let i = 0; i < words.length && all; i++) {
        const word = words[i] as WordHits;
        all =
          word.kinds[kind] === 1 ||
          word.lanes[lanes[event] as number] === 1 ||
          word.events?.has(event) === true;
        if (all) continue;
        const row = messages.rowOfEvent[event] as number;
        all =
          (row >= 0 && word.types[messages.types[row] as number] === 1) || this.inTexts(word, event, kind);
      }
      if (all && (accepts === null || accepts(event))) hits[count++] = event;
    }
    return hits.slice(0, count);
  }

  private inTexts(word: WordHits, event: number, kind: number): boolean {
    for (const position of textPositions[kind] as readonly number[])
      if (word.texts[this.model.trace.arg(event, position)] === 1) return true;
    return false;
  }

  private hitsOf(word: string): WordHits {
    const lanes = new Uint8Array(65_536);
    for (const lane of this.model.info.lanes) if (lane.name.toLowerCase().includes(word)) lanes[lane.id] = 1;
    this.detail ??= searchableDetail(this.model);
    const events = [...this.detail].filter(([, text]) => text.includes(word)).map(([event]) => event);
    return {
      events: events.length === 0 ? null : new Set(events),
      kinds: Uint8Array.from(kindSchemas, ({ name }) =>
        inBothLanguages(plainName(name)).some((each) => each.includes(word)) ? 1 : 0,
      ),
      types: Uint8Array.from({ length: messageTypesMax }, (_, type) => {
        const { name, label } = typeOf(type, this.model.messages.ownTypes);
        return [name.toLowerCase(), ...inBothLanguages(label)].some((each) => each.includes(word)) ? 1 : 0;
      }),
      lanes,
      texts: this.textHits(word),
    };
  }

  /**
   * Returns an array with one element per string in the trace's string table: 1 if the string contains
   * `word`, otherwise 0. It searches the whole table at once as raw bytes, and finds the matching string from
   * the match's offset.
   */
  private textHits(word: string): Uint8Array {
    const { textEnds } = this.model.trace.columns;
    this.blob ??= this.model.trace.textLetters.toLowerCase();
    const sought = new TextDecoder('latin1').decode(new TextEncoder().encode(word)).toLowerCase();
    const hits = new Uint8Array(textEnds.length);
    let id = 0;
    for (let at = this.blob.indexOf(sought); at >= 0;) {
      while ((textEnds[id] as number) <= at) id += 1;
      const end = textEnds[id] as number;
      // Ignore a match that spans two strings.
      if (at + sought.length <= end) {
        hits[id] = 1;
        at = this.blob.indexOf(sought, end);
      } else at = this.blob.indexOf(sought, at + 1);
    }
    return hits;
  }

  /** Returns a predicate for the query's fields, or null if it has none. */
  private fieldTest(query: Query): ((event: number) => boolean) | null {
    const { model } = this;
    const { trace, messages } = model;
    const tests: ((event: number) => boolean)[] = [];
    for (const [field, values] of query.fields) {
      if (values.length === 0) continue;
      if (field === 'node') {
        const named = new Uint8Array(65_536);
        for (const { id, name } of model.info.lanes)
          if (matchesAny(values, name.toLowerCase())) named[id] = 1;
        tests.push((event) => named[trace.lanes[event] as number] === 1);
      } else if (field === 'kind') {
        const named = kindSchemas.map(({ name }) =>
          [name.toLowerCase(), ...inBothLanguages(plainName(name))].some((each) => matchesAny(values, each)),
        );
        tests.push((event) => named[trace.kinds[event] as number] === true);
      } else if (field === 'type') {
        const named = Array.from({ length: messageTypesMax }, (_, type) =>
          isOfType(values, type, messages.ownTypes),
        );
        tests.push((event) => {
          const row = messages.rowOfEvent[event] as number;
          return row >= 0 && named[messages.types[row] as number] === true;
        });
      } else if (field === 'term') {
        tests.push((event) => {
          const position = termPositions[trace.kinds[event] as number] as number;
          return position >= 0 && values.includes(String(trace.arg(event, position)));
        });
      } else if (field === 'drop') {
        const wanted = values.includes('true');
        tests.push(
          (event) => (trace.kinds[event] === Kind.drop || trace.kinds[event] === Kind.requestDrop) === wanted,
        );
      } else if (field === 'event') tests.push((event) => values.includes(String(event)));
      else tests.push(this.operationTest(field, values));
    }
    return tests.length === 0 ? null : tests.reduce((one, other) => (event) => one(event) && other(event));
  }

  /** Matches an operation's invocation, return and messages, by its id or its key. */
  private operationTest(field: 'op' | 'key', values: readonly string[]): (event: number) => boolean {
    const { trace, operations } = this.model;
    const numbers = values.map((value) => Number(value.replace(/^op/, '')));
    const known = new Map<number, boolean>();
    const accepts = (id: number): boolean => {
      if (field === 'op') return numbers.includes(id);
      const before = known.get(id);
      if (before !== undefined) return before;
      const event = operations.invokeEventOf(id);
      const key = event < 0 ? null : keyIn(trace.text(event, invokeText));
      const found = key !== null && matchesAny(values, key.toLowerCase());
      known.set(id, found);
      return found;
    };
    return (event) => {
      const position = operationPositions[trace.kinds[event] as number] as number;
      return position >= 0 && accepts(trace.arg(event, position));
    };
  }
}

function isOfType(values: readonly string[], type: number, own?: readonly string[]): boolean {
  const { name, label, group } = typeOf(type, own);
  const groups = isOwn(type) ? [] : inBothLanguages(groupNames[group] ?? '');
  return [name.toLowerCase(), ...inBothLanguages(label), ...groups].some((each) => matchesAny(values, each));
}
