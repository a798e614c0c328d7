/**
 * The events that another thread has scanned in a segment of a file, ahead of the thread that reads it all.
 *
 * That thread cannot know whether a line starts between two events, or within a string or a nested form. So
 * it records runs: "from this byte on, the scanner reads these events, and stops at that byte". A run depends
 * only on its bytes. The reader adopts one if its own scanner is about to start at the same byte, and reads
 * everything else itself. So the events, the lines and the errors are those of one thread, however the file
 * is split, and whichever segments arrive in time.
 */
import { Field, fieldNames } from './event_table.ts';
import { grown, type ValueRows } from './values.ts';

/** In place of the id of an `:index` or a `:time`: it is an integer, which is kept apart. */
export const integerStamp = 0x7fffffff;

/** An event is the ids of its fields, and its line, counted from the start of its run. */
export const eventWords = fieldNames.length + 1;

interface Run {
  /** The number of its bytes, and of the line breaks in them. */
  readonly length: number;
  readonly lines: number;
  readonly firstEvent: number;
  readonly endEvent: number;
}

/** It is plain data, so that it can pass between threads. */
export interface ScannedSegment {
  /** By the position of their first byte in the file. */
  readonly runs: ReadonlyMap<number, Run>;
  readonly events: Int32Array<ArrayBuffer>;
  /** By event: its `:index` and its `:time`, where those are `integerStamp`. */
  readonly stamps: Float64Array<ArrayBuffer>;
  readonly values: ValueRows;
}

export interface ScannedRun extends Run {
  readonly segment: ScannedSegment;
}

/** Returns the run that starts at an index of a chunk and ends within it, if one has arrived. */
export type FindRun = (chunk: Uint8Array, at: number) => ScannedRun | undefined;

/** Starts to scan a file of maps ahead of its reader. */
export type ScanAhead = (isJson: boolean) => FindRun;

export class SegmentWriter {
  private readonly runs = new Map<number, Run>();
  private events: Int32Array<ArrayBuffer> = new Int32Array(2048 * eventWords);
  private stamps = new Float64Array(2048 * 2);
  private count = 0;
  private firstEvent = 0;

  add(line: number, fields: Int32Array, integers: Float64Array): void {
    const event = this.count++;
    const row = eventWords * event;
    if (row === this.events.length) {
      this.events = grown(this.events);
      const longer = new Float64Array((2 * this.events.length) / eventWords);
      longer.set(this.stamps);
      this.stamps = longer;
    }
    const { events, stamps } = this;
    for (let field = 0; field < eventWords - 1; field++) events[row + field] = fields[field] as number;
    events[row + eventWords - 1] = line;
    if (fields[Field.index] === integerStamp) stamps[2 * event] = integers[Field.index] as number;
    if (fields[Field.time] === integerStamp) stamps[2 * event + 1] = integers[Field.time] as number;
  }

  /** Makes a run of the events since the last call, if there are any. */
  endRun(start: number, end: number, lines: number): void {
    const { firstEvent, count } = this;
    if (count > firstEvent) this.runs.set(start, { length: end - start, lines, firstEvent, endEvent: count });
    this.firstEvent = count;
  }

  finish(values: ValueRows): ScannedSegment {
    return { runs: this.runs, events: this.events, stamps: this.stamps, values };
  }
}
