/**
 * Queries the run around a lesson's step. A query lists an event kind and further conditions:
 *
 *     'n1 send MsgApp to=n3'         a lane, a message type and arguments, with machines by name
 *     'role leader term=3'           a role
 *     'c1 invoke ok via=n2', /^put/  an operation's status and the first member that it was sent to
 *
 * The optional pattern is matched against "request -> result" for operations, and otherwise against the
 * event's text.
 */
import { formatShortDuration } from '../../../sim/faults/fault.ts';
import { argumentNames, Kind, type KindName, kindSchemas } from '../../../sim/trace/kinds.ts';
import type { MachineView } from '../../../sim/trace/machine_view.ts';
import * as lesson from '../../../viz/lessons/lesson.ts';
import { newestEntries } from '../../../viz/model/member_log.ts';
import { typeOf } from '../../../viz/model/messages.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { valueAt } from '../../../viz/model/views.ts';

interface Partition {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

export class RunQuery {
  readonly run: RunModel;
  /** The step's awaited event, its revealed event, and the run's last event. */
  readonly at: number;
  readonly shown: number;
  readonly end: number;
  readonly members: readonly string[];
  private readonly runs: readonly RunModel[];

  constructor({ run, at, shown, runs }: lesson.Scene) {
    [this.run, this.at, this.shown, this.runs] = [run, at, shown, runs];
    this.end = run.trace.length - 1;
    this.members = run.machines.map(({ name }) => name);
  }

  /** Returns a query for another of the lesson's runs, positioned at its first matching event. */
  other(number: number, query: string, text?: RegExp): RunQuery {
    const scene = { run: this.runs[number] as RunModel, at: -1, shown: -1, runs: this.runs };
    const at = new RunQuery(scene).next(query, text);
    return new RunQuery({ ...scene, at, shown: at });
  }

  // --- events

  is(event: number, query: string, text?: RegExp): boolean {
    return this.all(query, text, event - 1, event).length === 1;
  }

  /** Returns the matching events in the range (after, last]. */
  all(query: string, text?: RegExp, after = -1, last = this.end): number[] {
    const wanted = query.split(' ');
    const kind = wanted.find((term): term is KindName => term in Kind);
    if (kind === undefined) throw new Error(`the query "${query}" names no event kind`);
    const found: number[] = [];
    for (let event = after + 1; event <= last; event++) {
      if (this.run.trace.kinds[event] !== Kind[kind] || text?.test(this.text(event)) === false) continue;
      const own = this.termsOf(event, kind);
      if (wanted.every((term) => own.includes(term))) found.push(event);
    }
    return found;
  }

  /**
   * Counts the matching events up to the one at which the lesson step asks its question. `during` counts
   * those between the question and the answer, and `after` counts all those after the question.
   */
  before(query: string, text?: RegExp): number {
    return this.all(query, text, -1, this.at).length;
  }

  during(query: string, text?: RegExp): number {
    return this.all(query, text, this.at, this.shown).length;
  }

  after(query: string, text?: RegExp): number {
    return this.all(query, text, this.at).length;
  }

  next(query: string, text?: RegExp, after = this.at): number {
    return required(this.all(query, text, after)[0], query);
  }

  last(query: string, text?: RegExp, last = this.at): number {
    return required(this.all(query, text, -1, last).at(-1), query);
  }

  laneName(event: number): string {
    return lesson.laneNameAt(this.run, event);
  }

  arg(event: number, name: string): number {
    return lesson.arg(this.run, event, this.schemaOf(event).name, name);
  }

  text(event: number): string {
    const { name, args } = this.schemaOf(event);
    const operation =
      name === 'invoke' || name === 'return' ? lesson.operationOf(this.run, event) : undefined;
    if (operation !== undefined) return `${operation.label} -> ${operation.result}`;
    const position = args.findIndex((each) => each === 'text' || each === 'file');
    return position < 0 ? '' : this.run.trace.text(event, position);
  }

  /** Returns the member that an operation was first sent to. */
  via(event: number): string {
    const invoke = lesson.operationOf(this.run, event)?.invokeEvent ?? event;
    const isIt = (run: RunModel, each: number): boolean =>
      lesson.arg(run, each, 'requestSend', 'operation') === this.arg(event, 'operation');
    const send = lesson.event('requestSend', isIt)(this.run, invoke);
    return send < 0 ? '' : lesson.nameOf(this.run, this.arg(send, 'to'));
  }

  ms(first = this.at, last = this.shown): number {
    return (lesson.nsOf(this.run, last) - lesson.nsOf(this.run, first)) / 1e6;
  }

  /** Formats the time between two events, such as "1.2 s". */
  time(first = this.at, last = this.shown): string {
    return formatShortDuration(lesson.nsOf(this.run, last) - lesson.nsOf(this.run, first));
  }

  // --- State right after an event

  leader(event = this.at): string {
    return lesson.nameOf(this.run, lesson.leaderAt(this.run, event));
  }

  /** Returns a member's role, or 'down', 'paused' or 'off'. */
  role(name: string, event = this.at): string {
    const { status, role } = lesson.stateOf(this.run, this.laneOf(name), event);
    return status === 'up' ? (role ?? '') : status === 'notStarted' ? 'off' : status;
  }

  inRole(role: string, event = this.at): string[] {
    return this.members.filter((name) => this.role(name, event) === role);
  }

  term(name: string, event = this.at): number {
    return lesson.stateOf(this.run, this.laneOf(name), event).term ?? 0;
  }

  /** Returns a member's positions right after an event. They are NaN while it is down. */
  state(name: string, event = this.at): Record<'commit' | 'applied' | 'revision', number> {
    const { commit, applied, revision } = this.run.facts.stateAt(this.laneOf(name), event);
    return { commit: commit ?? NaN, applied: applied ?? NaN, revision: revision ?? NaN };
  }

  private entries(name: string, event: number, count: number) {
    return newestEntries(this.run.facts.stateAt(this.laneOf(name), event), count) ?? [];
  }

  /** Returns what the stage draws of a machine. */
  view(name: string, event = this.at): MachineView {
    return this.run.views?.at(this.laneOf(name), lesson.nsOf(this.run, event))?.view ?? {};
  }

  /** Returns a member's last log entry. */
  top(name: string, event = this.at): { readonly index: number; readonly term: number } {
    const [last] = this.entries(name, event, 1);
    return { index: last?.index ?? 0, term: last?.term ?? 0 };
  }

  /** The members whose logs have this entry. */
  having(entry: { readonly index: number; readonly term: number }, event = this.at): string[] {
    return this.members.filter((name) =>
      this.entries(name, event, 100).some(({ index, term }) => index === entry.index && term === entry.term),
    );
  }

  /** The members whose copy of x equals `value`. */
  holding(value: number, event = this.at): string[] {
    return this.members.filter((name) => valueAt(this.run, this.laneOf(name), 'x', event) === String(value));
  }

  /**
   * Returns the smaller side of the partition at an event, such as "n1 c1", or '' if there is no complete
   * partition.
   */
  cutOff(event = this.at): string {
    const last = this.all('fault', /"(?:partition|heal)"/).findLast((each) => this.ms(each, event) >= 0);
    if (last === undefined || /"heal"|"only"/.test(this.text(last))) return '';
    const { from, to } = JSON.parse(this.text(last)) as Partition;
    const isWhole = this.run.machines.every(({ id }) => from.includes(id) || to.includes(id));
    const names = (from.length < to.length ? from : to).map((lane) => lesson.nameOf(this.run, lane));
    return isWhole ? names.join(' ') : '';
  }

  private laneOf(name: string): number {
    return required(this.run.info.lanes.find((lane) => lane.name === name)?.id, name);
  }

  private schemaOf(event: number): { readonly name: KindName; readonly args: readonly string[] } {
    return kindSchemas[this.run.trace.kinds[event] as number] as (typeof kindSchemas)[number];
  }

  private termsOf(event: number, kind: KindName): string[] {
    const terms = this.schemaOf(event).args.map((name) => {
      const value = this.arg(event, name);
      if (name === 'type') return typeOf(value, this.run.messages.ownTypes).name;
      if (/^(?:to|from|leader|votedFor)$/.test(name)) return `${name}=${lesson.nameOf(this.run, value)}`;
      return argumentNames[name]?.[value] ?? `${name}=${value}`;
    });
    if (kind === 'invoke' || kind === 'return') {
      const status = lesson.operationOf(this.run, event)?.status ?? -1;
      terms.push(argumentNames['status']?.[status] ?? '', `via=${this.via(event)}`);
    }
    return [kind, this.laneName(event), ...terms];
  }
}

function required(found: number | undefined, what: string): number {
  if (found === undefined) throw new Error(`the run has no "${what}" in that range`);
  return found;
}
