/**
 * Reads the log of a Jepsen test, which has one event per line among other messages:
 *
 *     INFO  jepsen.util - 3  :invoke  :cas  [1 2]
 *
 * A scanner reads the usual lines from the bytes. Those that it declines are matched as text.
 */
import { parseEdnStart } from './edn.ts';
import { EventTable, eventTypes, Field, fieldNames } from './event_table.ts';
import { excerpt, HistoryFormatError, type OnProgress } from './file_reading.ts';
import { ByteCursor, type HistorySource, newline } from './history_bytes.ts';
import { historyOf, type JepsenHistory } from './jepsen.ts';
import { byteClass, declined, isDigit, ValueScanner } from './value_scanner.ts';
import { absent } from './values.ts';

/**
 * The log prefix before an event. It depends on the Jepsen version and the log target. `history.txt` has
 * none.
 *
 *     INFO  jepsen.util - 0 :invoke :read nil
 *     INFO [2022-03-01 12:00:00,123] jepsen worker 0 - jepsen.util 0 :invoke :read nil
 *     2026-03-01 12:00:00,123{GMT} INFO [jepsen worker 0] jepsen.print: 0 :invoke :read nil
 */
const head = /^(?:.*?\bjepsen\.(?:util|print)(?: -|:)?\s+)?/;
const eventLine = /^(\d+)\s+:(\w+)\s+:([\w-]+)\s+(\S[^\n]*)$/;
const eventStart = /^\d+(?:\s+:|\s*$)/;
const brokenEvent = /^\d+\t:/;
const nemesis = /^:nemesis\s/;
const level = /^(?:\S+ \S+\s+)?(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\s/;
const logger = /\s[\w.-]+(?: -|:)(?:\s|$)/;

/** Whether a line comes from a Jepsen log or from Jepsen's `history.txt`. */
export function isJepsenLog(line: string): boolean {
  return (
    (level.test(line) && /\bjepsen\b/.test(line)) || /^(?:\d+|:nemesis)\s+:(?:invoke|info)\s+:/.test(line)
  );
}

/** Reads a test log, skipping other log messages. Throws HistoryFormatError. */
export function readJepsenLog(source: HistorySource, onProgress?: OnProgress): JepsenHistory {
  const events = new EventTable(false, onProgress);
  new LogReader(new ByteCursor(source), events).read();
  return historyOf(events);
}

const inPrefix = byteClass(/[\t -~]/);
const inFunction = byteClass(/[\w-]/);
const isWordByte = byteClass(/\w/);
const isBlank = byteClass(/[ \t\r]/);

class LogReader {
  private readonly cursor: ByteCursor;
  private readonly events: EventTable;
  private readonly values: ValueScanner;
  private readonly fields = new Int32Array(fieldNames.length).fill(absent);
  /** Whether the last line belongs to another message, which may go on with maps and stack traces. */
  private isOthers = false;

  constructor(cursor: ByteCursor, events: EventTable) {
    this.cursor = cursor;
    this.events = events;
    this.values = new ValueScanner(cursor, events.values, false);
  }

  read(): void {
    const { cursor } = this;
    for (let line = 1; cursor.hasMore(); line++) {
      const end = this.scanLine(cursor.at, line);
      if (end === declined) this.parseLine(cursor.takeLines().replace(/\n$/, ''), line);
      else cursor.at = end;
    }
  }

  /** Adds the event at `start`, and returns the start of the next line. */
  private scanLine(start: number, line: number): number {
    const { fields, values, events } = this;
    const { bytes } = this.cursor;
    let at = this.scanProcess(start);
    if (at === declined) at = this.scanProcess(this.skipPrefix(start));
    if (at === declined || (at = this.scanKeyword(at, Field.type)) === declined) return declined;
    if (!events.isType(fields[Field.type] as number)) return declined;
    if ((at = this.scanKeyword(at, Field.f)) === declined || (at = values.scan(at, 0, true)) === declined)
      return declined;
    if (bytes[(at = this.skipBlanks(at))] !== newline) return declined;
    fields[Field.value] = values.id;
    fields[Field.error] = absent;
    this.isOthers = false;
    events.add(line, fields);
    return at + 1;
  }

  /** Returns the position after `head`, or `start` if it finds none. */
  private skipPrefix(start: number): number {
    const { bytes } = this.cursor;
    for (let at = start; inPrefix[bytes[at] as number] === 1; at++) {
      if (bytes[at] !== 0x6a /* j */ || (at > start && isWordByte[bytes[at - 1] as number] === 1)) continue;
      let end = this.skipText(at, 'jepsen.util');
      if (end === at) end = this.skipText(at, 'jepsen.print');
      if (end === at) continue;
      end = this.skipText(end, bytes[end] === 0x3a ? ':' : ' -');
      return isBlank[bytes[end] as number] === 1 ? this.skipBlanks(end) : start;
    }
    return start;
  }

  /** Returns the position after `text` if that is at `start`, and otherwise `start`. */
  private skipText(start: number, text: string): number {
    const { bytes } = this.cursor;
    for (let at = 0; at < text.length; at++) if (bytes[start + at] !== text.charCodeAt(at)) return start;
    return start + text.length;
  }

  private skipBlanks(start: number): number {
    const { bytes } = this.cursor;
    let at = start;
    while (isBlank[bytes[at] as number] === 1) at++;
    return at;
  }

  private scanProcess(start: number): number {
    const { bytes } = this.cursor;
    let end = start;
    while (isDigit(bytes[end] as number)) end++;
    return end === start ? declined : this.scanField(start, end, Field.process);
  }

  private scanKeyword(start: number, field: number): number {
    const { bytes } = this.cursor;
    if (bytes[start] !== 0x3a) return declined;
    let end = start + 1;
    while (inFunction[bytes[end] as number] === 1) end++;
    return end === start + 1 ? declined : this.scanField(start, end, field);
  }

  /** Reads the word from `start` to `end`, which a blank must follow. Returns the start of the next one. */
  private scanField(start: number, end: number, field: number): number {
    if (isBlank[this.cursor.bytes[end] as number] === 0) return declined;
    this.values.scan(start, 0, false);
    this.fields[field] = this.values.id;
    // A larger number may be too large to be exact.
    return field === Field.process && this.values.id < 0 ? declined : this.skipBlanks(end);
  }

  private parseLine(content: string, line: number): void {
    if (content.trim() === '') return;
    const body = content.replace(head, '');
    const match = eventLine.exec(body);
    if (match === null) {
      if (level.test(content))
        this.isOthers =
          body === content ? logger.test(content) : body.trim() !== '' && !eventStart.test(body);
      if (nemesis.test(body) || (this.isOthers && !brokenEvent.test(body))) return;
    }
    const [, process, type = '', kind = '', argument = ''] = match ?? [];
    if (!eventTypes.includes(type)) {
      throw new HistoryFormatError(
        line,
        '"INFO  jepsen.util - PROCESS :invoke|:ok|:fail|:info :read|:write|... VALUE"',
        excerpt(content),
      );
    }
    // A free-form reason may follow the value, possibly over several lines.
    const { value, rest } = parseEdnStart(line, argument);
    if (rest !== '' && type === 'invoke')
      throw new HistoryFormatError(line, 'the end of the line', excerpt(rest));
    this.isOthers = rest !== '';
    const { fields } = this;
    const { values } = this.events;
    fields[Field.process] = values.idOf(Number(process));
    fields[Field.type] = values.idOf(`:${type}`);
    fields[Field.f] = values.idOf(`:${kind}`);
    fields[Field.value] = values.idOf(value);
    fields[Field.error] = rest === '' ? absent : values.idOf(rest);
    this.events.add(line, fields);
  }
}
