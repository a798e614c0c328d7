/** Reads the usual events of a file of maps from its bytes. jepsen_maps.ts parses those that it declines. */
import type { Skimmer } from './edn.ts';
import { type EventTable, Field, fieldNames, type Stamps } from './event_table.ts';
import { type ByteCursor, newline, paddingBytes } from './history_bytes.ts';
import {
  eventWords,
  type FindRun,
  integerStamp,
  type ScannedRun,
  type SegmentWriter,
} from './scanned_ahead.ts';
import { byteClass, declined, isSeparator, ValueScanner } from './value_scanner.ts';
import { absent } from './values.ts';

/** Any field that is not one of `fieldNames`. */
const otherField = fieldNames.length;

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

export class MapScanner implements Skimmer {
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

  private readonly findRun: FindRun | undefined;
  /** If set, it gets the events in place of the table. */
  private writer: SegmentWriter | null = null;

  constructor(cursor: ByteCursor, events: EventTable, isJson: boolean, findRun?: FindRun) {
    this.findRun = findRun;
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
      const run = this.findRun?.(cursor.chunk, cursor.at);
      line = run === undefined ? this.skimChunk(line) : this.adopt(run, line);
      if (cursor.at < cursor.end) break;
    }
    return line;
  }

  /** Records the runs of events in the cursor's chunk, which is at `position`. It skips all other lines. */
  scanAhead(position: number, writer: SegmentWriter): void {
    const { cursor } = this;
    this.writer = writer;
    while (cursor.at < cursor.end) {
      const start = cursor.at;
      const lines = this.skimChunk(0);
      writer.endRun(position + start, position + cursor.at, lines);
      cursor.skipLine();
    }
  }

  /** Adds the events that `skimChunk` would find, and returns the line on which it would stop. */
  private adopt({ segment, firstEvent, endEvent, length, lines }: ScannedRun, line: number): number {
    const { fields, integers } = this;
    const { events, stamps } = segment;
    const ids = this.events.values.adopt(segment.values);
    for (let event = firstEvent; event < endEvent; event++) {
      const row = eventWords * event;
      for (let field = 0; field < otherField; field++) {
        const id = events[row + field] as number;
        fields[field] = id < 0 ? (ids[~id] as number) : id;
      }
      if (fields[Field.index] === integerStamp) integers[Field.index] = stamps[2 * event] as number;
      if (fields[Field.time] === integerStamp) integers[Field.time] = stamps[2 * event + 1] as number;
      this.addEvent(line + (events[row + otherField] as number));
    }
    this.misses = 0;
    this.cursor.at += length;
    return line + lines;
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
      at = this.scanEvent(byte === 0x23 /* # */ ? this.skipTag(at) : at);
      if (at === declined) return line;
      if (this.writer === null) this.addEvent(line);
      else this.writer.add(line, this.fields, this.integers);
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

  /** Reads the event at `start` into `fields`, if it is on one line, and returns its end. */
  private scanEvent(start: number): number {
    const { fields, values, gaps, events } = this;
    const { bytes } = this.cursor;
    const { index, time, value } = Field;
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
      const end = field === index || field === time ? values.scanInteger(at) : declined;
      if (end === declined) {
        if ((at = values.scan(at, 0, field === value)) === declined) return declined;
        fields[field] = values.id;
      } else {
        at = end;
        fields[field] = integerStamp;
        this.integers[field] = values.integer[0] as number;
      }
    }
    return events.isType(fields[Field.type] as number) ? at + 1 : declined;
  }

  private addEvent(line: number): void {
    const { fields, events } = this;
    if (!events.add(line, fields)) return;
    if (fields[Field.index] !== absent) this.stamp(events.indexes, Field.index);
    if (fields[Field.time] !== absent) this.stamp(events.times, Field.time);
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
