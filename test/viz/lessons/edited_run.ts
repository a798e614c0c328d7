import { Kind, type KindName, kindSchemas, textPositions } from '../../../sim/trace/kinds.ts';
import type { MachineView } from '../../../sim/trace/machine_view.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { Trace } from '../../../sim/trace/trace.ts';
import { type EventFinder, findAll } from '../../../viz/lessons/lesson.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { ViewHistory } from '../../../viz/model/view_history.ts';
import { modelOf } from '../page_model.ts';

type Arguments = Record<string, number | string>;

interface EditedEvent {
  kind: number;
  lane: number;
  readonly cause: number;
  readonly args: Arguments;
}

/** A run with some facts changed, such as a vote that was granted instead of rejected. Events keep their indexes. */
export class EditedRun {
  private readonly run: RunModel;
  private readonly changed = new Map<number, EditedEvent | null>();
  private readonly inserted = new Map<number, EditedEvent>();
  private delayed = { from: Infinity, byNs: 0 };
  private info: RunInfo;
  private views: RunModel['views'];

  constructor(run: RunModel) {
    this.run = run;
    this.info = run.info;
    this.views = run.views;
  }

  private read(event: number): EditedEvent {
    const { trace } = this.run;
    const kind = trace.kinds[event];
    if (kind === undefined) throw new RangeError(`there is no event ${event}`);
    const names: readonly string[] = kindSchemas[kind]?.args ?? [];
    const valueAt = (at: number) =>
      textPositions[kind]?.includes(at) ? trace.text(event, at) : trace.arg(event, at);
    const args = Object.fromEntries(names.map((name, at) => [name, valueAt(at)]));
    return { kind, lane: trace.lanes[event] as number, cause: trace.causes[event] as number, args };
  }

  private edit(event: number): EditedEvent {
    const edited = this.changed.get(event) ?? this.read(event);
    this.changed.set(event, edited);
    return edited;
  }

  set(event: number, args: Arguments): this {
    Object.assign(this.edit(event).args, args);
    return this;
  }

  /** Adds to one of an event's numbers. */
  raise(event: number, name: string, by = 1): this {
    return this.set(event, { [name]: Number(this.edit(event).args[name]) + by });
  }

  /** Replaces a part of an event's text. Throws if it has none. */
  reword(event: number, part: string | RegExp, replacement: string): this {
    const before = String(this.edit(event).args['text']);
    const text = before.replace(part, replacement);
    if (text === before) throw new Error(`${String(part)} is not in ${before}`);
    return this.set(event, { text });
  }

  move(event: number, lane: number): this {
    this.edit(event).lane = lane;
    return this;
  }

  /** Removes the events that `find` matches in the range (after, last]. */
  drop(find: EventFinder, after: number, last = Infinity): this {
    for (const at of findAll(this.run, find, after, last)) this.changed.set(at, null);
    return this;
  }

  /** Inserts a copy of the event `source`. */
  repeat(source: number, before: number, args: Arguments = {}, lane?: number): this {
    const copy = this.read(source);
    this.inserted.set(before, { ...copy, lane: lane ?? copy.lane, args: { ...copy.args, ...args } });
    return this;
  }

  insert(before: number, lane: number, kind: KindName, args: Arguments): this {
    this.inserted.set(before, { kind: Kind[kind], lane, cause: -1, args });
    return this;
  }

  /** Makes an event and all after it happen later. */
  delay(from: number, byMs: number): this {
    this.delayed = { from, byNs: byMs * 1e6 };
    return this;
  }

  verdict(change: Partial<RunInfo['verdict']>): this {
    this.info = { ...this.info, verdict: { ...this.info.verdict, ...change } };
    return this;
  }

  /** Changes a machine's views at all times. */
  view(lane: number, change: (view: MachineView) => MachineView): this {
    const { views } = this;
    this.views = Object.assign(new ViewHistory(), {
      at(each: number, atNs: number) {
        const sample = views?.at(each, atNs);
        return sample && each === lane ? { ...sample, view: change(sample.view) } : sample;
      },
    });
    return this;
  }

  build(): RunModel {
    const { run, delayed, info, views } = this;
    const trace = new Trace();
    const indexes = new Map<number, number>();
    const add = ({ kind, lane, cause, args }: EditedEvent): number => {
      const names: readonly string[] = kindSchemas[kind]?.args ?? [];
      const values = names.map((name) => args[name] ?? 0);
      const event = trace.begin(kind, lane, indexes.get(cause) ?? -1);
      for (const value of values) trace.argument(typeof value === 'string' ? trace.string(value) : value);
      return event;
    };
    for (let event = 0; event < run.trace.length; event++) {
      trace.nowNs = (run.trace.timesNs[event] as number) + (event >= delayed.from ? delayed.byNs : 0);
      const [inserted, changed = this.read(event)] = [this.inserted.get(event), this.changed.get(event)];
      if (inserted !== undefined) add(inserted);
      if (changed !== null) indexes.set(event, add(changed));
    }
    return { ...modelOf({ info, trace }), ...(views && { views }) };
  }
}
