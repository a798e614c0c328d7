/**
 * Reads a Jepsen history whose events are maps, in EDN or JSON:
 *
 *     {:process 3, :type :invoke, :f :cas, :value [1 2]}
 *     {"process": 3, "type": "invoke", "f": "cas", "value": [1, 2]}
 *
 * A scanner reads the usual events from the bytes. Where it declines one, the parser takes over for whole
 * lines, and hands back when it has used them up between two events.
 */
import { type Edn, EdnMap, excerptOf, keywordOf, type Skimmer, visitEdn } from './edn.ts';
import { EventTable, Field, fieldNames, type Stamps } from './event_table.ts';
import { HistoryFormatError, type OnProgress } from './file_reading.ts';
import { ByteCursor, type HistorySource, newline, paddingBytes } from './history_bytes.ts';
import { historyOf, type JepsenHistory } from './jepsen.ts';
import { byteClass, declined, isSeparator, ValueScanner } from './value_scanner.ts';
import { absent } from './values.ts';

/** Reads event maps, skipping nemesis events. Throws HistoryFormatError. */
export function readJepsenMaps(
  source: HistorySource,
  isJson: boolean,
  onProgress?: OnProgress,
): JepsenHistory {
  const events = new EventTable(isJson, onProgress);
  const scanner = new MapScanner(new ByteCursor(source), events, isJson);
  const fields = new Int32Array(fieldNames.length);
  const read = (found: Edn, line: number): void => {
    const map = found instanceof EdnMap ? found : new EdnMap([]);
    if (keywordOf(map.get(':process')) === 'nemesis') return;
    for (let field = 0; field < Field.index; field++)
      fields[field] = events.values.idOf(map.get(keywords[field] as string));
    if (!events.isType(fields[Field.type] as number)) {
      const expected = ':process N, :type :invoke, :ok, :fail or :info, and :f';
      throw new HistoryFormatError(line, expected, excerptOf(found));
    }
    if (!events.add(line, fields)) return;
    events.indexes.setParsed(events.count - 1, map.get(':index') ?? null);
    events.times.setParsed(events.count - 1, map.get(':time') ?? null);
  };
  visitEdn(scanner.declinedText(), read, isJson, scanner);
  return historyOf(events);
}

const keywords = fieldNames.map((name) => `:${name}`);

/** Any field that is not one of `fieldNames`. */
const otherField = fieldNames.length;
/** In place of an id: the stamp is an integer, which `integers` has. */
const integerStamp = 0x7fffffff;

const inName = byteClass(/[\w?./-]/);
const inTag = byteClass(/[\w./:$-]/);

/**
 * A gap is the text before a value, such as `, :type `. Most events have the gaps of an earlier one, so each
 * gap remembers those that followed it. A guess is compared four bytes at a time, and only a wrong one is
 * scanned. A row is the gap's length, its field, the two gaps that followed it last, and its bytes.
 */
const gapHeaderWords = 4;
const gapWords = gapHeaderWords + paddingBytes / 4;
const gapsMax = 256;

class MapScanner implements Skimmer {
  private readonly cursor: ByteCursor;
  private readonly events: EventTable;
  private readonly values: ValueScanner;
  private readonly isJson: boolean;
  private readonly fields = new Int32Array(otherField + 1);
  private readonly integers = new Float64Array(otherField);
  /** Row 0 stands for the start of an event, and for a missing guess. */
  private readonly gaps = new Int32Array(gapsMax * gapWords);
  private readonly gapRows = new Map<string, number>();
  /** How often the parser has taken text since the scanner last read an event. */
  private misses = 0;

  constructor(cursor: ByteCursor, events: EventTable, isJson: boolean) {
    this.cursor = cursor;
    this.events = events;
    this.values = new ValueScanner(cursor, events.values, isJson);
    this.isJson = isJson;
  }

  /** Yields the text at the cursor, in longer pieces while the scanner keeps declining. */
  *declinedText(): Generator<string> {
    const { cursor } = this;
    while (cursor.hasMore()) {
      // A vector that encloses all events may be one line, so the parser gets only its bracket.
      if (this.events.count === 0 && cursor.bytes[cursor.at] === 0x5b) yield cursor.take(cursor.at + 1);
      else yield cursor.takeLines((1 << Math.min(2 * this.misses++, 16)) - 1);
    }
  }

  peek(count: number): string {
    return this.cursor.peek(count);
  }

  skim(firstLine: number): number {
    const { cursor } = this;
    let line = firstLine;
    while (cursor.hasMore()) {
      line = this.skimChunk(line);
      if (cursor.at < cursor.end) break;
    }
    return line;
  }

  private skimChunk(firstLine: number): number {
    const { cursor } = this;
    const { bytes } = cursor;
    let line = firstLine;
    for (let { at } = cursor; ;) {
      const byte = bytes[at] as number;
      if (byte === newline) line++;
      if (byte === newline || isSeparator[byte] === 1) {
        at++;
        continue;
      }
      cursor.at = at;
      at = this.scanEvent(byte === 0x23 /* # */ ? this.skipTag(at) : at, line);
      if (at === declined) return line;
      this.misses = 0;
    }
  }

  /** Skips a record's tag, as in `#jepsen.history.Op{`. A set or a discard has none. */
  private skipTag(start: number): number {
    const { bytes } = this.cursor;
    let at = start + 1;
    while (inTag[bytes[at] as number] === 1) at++;
    return at === start + 1 || bytes[start + 1] === 0x5f /* _ */ ? start : at;
  }

  /** Adds the event at `start`, if it is on one line, and returns its end. */
  private scanEvent(start: number, line: number): number {
    const { fields, values, gaps, events } = this;
    const { bytes } = this.cursor;
    if (bytes[start] !== 0x7b /* { */) return declined;
    for (let field = 0; field < otherField; field++) fields[field] = absent;
    let at = start + 1;
    for (let gap = 0; bytes[at] !== 0x7d /* } */;) {
      const guess = gaps[gap + 2] as number;
      gap = this.isGapAt(guess, at) ? guess : this.findGap(gap, at);
      if (gap === 0) {
        if (bytes[(at = values.skip(at))] === 0x7d) break;
        return declined;
      }
      const field = gaps[gap + 1] as number;
      at += gaps[gap] as number;
      if (bytes[at] === 0x20) at = values.skip(at);
      const end = field === Field.index || field === Field.time ? values.scanInteger(at) : declined;
      if (end === declined) {
        if ((at = values.scan(at, 0, field === Field.value)) === declined) return declined;
        fields[field] = values.id;
      } else {
        at = end;
        fields[field] = integerStamp;
        this.integers[field] = values.integer[0] as number;
      }
    }
    if (!events.isType(fields[Field.type] as number)) return declined;
    if (!events.add(line, fields)) return at + 1;
    if (fields[Field.index] !== absent) this.stamp(events.indexes, Field.index);
    if (fields[Field.time] !== absent) this.stamp(events.times, Field.time);
    return at + 1;
  }

  private stamp(stamps: Stamps, field: number): void {
    const id = this.fields[field] as number;
    const event = this.events.count - 1;
    if (id === integerStamp) stamps.set(event, this.integers[field] as number);
    else stamps.setParsed(event, this.events.values.edn(id));
  }

  private isGapAt(gap: number, at: number): boolean {
    const { gaps } = this;
    const { view } = this.cursor;
    const length = gaps[gap] as number;
    let word = gap + gapHeaderWords;
    let offset = 0;
    for (; offset + 4 < length; offset += 4)
      if (view.getInt32(at + offset, true) !== gaps[word++]) return false;
    // The last word has one to four bytes, and the shift drops the others.
    return length > 0 && view.getInt32(at + offset, true) << (8 * (offset + 4 - length)) === gaps[word];
  }

  /** Returns the gap at `at`, or 0 if none is there, and makes it the first guess after `before`. */
  private findGap(before: number, at: number): number {
    const { gaps } = this;
    const second = gaps[before + 3] as number;
    const gap = this.isGapAt(second, at) ? second : this.scanGap(at);
    if (gap === 0) return 0;
    gaps[before + 3] = gaps[before + 2] as number;
    gaps[before + 2] = gap;
    return gap;
  }

  private scanGap(start: number): number {
    const { gaps, gapRows } = this;
    const { bytes, view } = this.cursor;
    const name = this.values.skip(start) + 1;
    if (bytes[name - 1] !== (this.isJson ? 0x22 : 0x3a)) return 0;
    let end = name;
    while (inName[bytes[end] as number] === 1) end++;
    const nameEnd = end;
    // A gap ends with the colon of a JSON name, or with the space after a keyword.
    if (this.isJson && bytes[end++] !== 0x22) return 0;
    if (bytes[end++] !== (this.isJson ? 0x3a : 0x20)) return 0;
    const length = end - start;
    if (length > paddingBytes) return 0;
    const text = String.fromCharCode(...bytes.subarray(start, end));
    const known = gapRows.get(text);
    if (known !== undefined || gapRows.size + 1 === gapsMax) return known ?? 0;
    const gap = (gapRows.size + 1) * gapWords;
    gapRows.set(text, gap);
    const field = fieldNames.indexOf(text.slice(name - start, nameEnd - start));
    gaps[gap] = length;
    gaps[gap + 1] = field < 0 ? otherField : field;
    for (let offset = 0; offset < length; offset += 4) {
      const dropped = Math.max(0, offset + 4 - length);
      gaps[gap + gapHeaderWords + offset / 4] = view.getInt32(start + offset, true) << (8 * dropped);
    }
    return gap;
  }
}
