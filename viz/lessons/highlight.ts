/**
 * Derives what a lesson's step is about from its events and from the names in its text, so that the stage can
 * highlight that and dim the rest. A lesson needs no data for this.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import type { Highlight } from '../drawing/ring_frame.ts';
import { logLane } from '../model/logs.ts';
import { Group, messagesTouching, Outcome } from '../model/messages.ts';
import { fieldsOf } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';

/** A step with more messages than this has background traffic, so its messages say nothing about it. */
const messagesMax = 40;

const changeKinds: ReadonlySet<number | undefined> = new Set([
  Kind.role,
  Kind.crash,
  Kind.boot,
  Kind.pause,
  Kind.resume,
]);

/**
 * A step often ends at the next fault, or when the last of several machines applies an entry. It is not about
 * the machine of such an event, unless its answer names that machine.
 */
const incidentalKinds: ReadonlySet<number | undefined> = new Set([Kind.fault, Kind.apply]);

/** A lesson's step, with its events located and its text rendered. */
export interface StepContent {
  readonly run: RunModel;
  /** The event at which the step asks its question, and the one that answers it. */
  readonly at: number;
  readonly shown: number;
  /** Whether the event `at` is hidden until the question is answered. */
  readonly stopsBefore: boolean;
  /** The text that is shown before the answer, and the answer. */
  readonly question: string;
  readonly answer: string;
}

/** Returns a step's highlight. While the question `isOpen`, it does not hint at the answer. */
export function highlightOf(step: StepContent, isOpen: boolean): Highlight {
  const { run, at, shown } = step;
  const namedIn = (text: string): number[] => {
    const words = new Set(text.match(/\w+(?:[.-]\w+)*/g));
    return [...run.machines, ...run.clients].flatMap(({ id, name }) => (words.has(name) ? id : []));
  };
  const named = namedIn(step.question);
  const asked = step.stopsBefore ? [] : actorsOf(run, at);
  const known = [...asked, ...named];
  const answered = actorsOf(run, shown);
  const explained = namedIn(step.answer);
  const involved = [...known, ...answered, ...explained, ...participants(run, at, shown)];
  const isIncidental = incidentalKinds.has(run.trace.kinds[shown]);
  const subjects = isIncidental ? answered.filter((id) => explained.includes(id)) : answered;
  if (!isOpen) return { marked: subjects.length > 0 ? subjects : known, lit: involved };
  // If the answer brings in another machine, dimming any machine would narrow down the choices.
  const isComplete = run.machines.every(({ id }) => known.includes(id) || !involved.includes(id));
  const machines = isComplete ? [] : run.machines.map(({ id }) => id);
  const clients = run.clients.flatMap(({ id }) => (involved.includes(id) ? id : []));
  return { marked: asked.length > 0 ? asked : named, lit: [...known, ...machines, ...clients] };
}

/** Returns the machine or client of an event. For a fault on links, it returns the smaller end. */
function actorsOf({ trace, info }: RunModel, event: number): number[] {
  const lane = Math.max(trace.lanes[event] as number, logLane(trace, info.lanes, event));
  if (lane > 0) return [lane];
  if (trace.kinds[event] !== Kind.fault) return [];
  const { member, from, to } = fieldsOf(trace.text(event, 0));
  if (Array.isArray(from) && Array.isArray(to)) return (from.length <= to.length ? from : to) as number[];
  return typeof member === 'number' ? [member] : [];
}

/**
 * Returns the lanes that take part between two events: those that cause the last one, change their role or
 * state, or exchange a message other than a heartbeat.
 */
function participants({ trace, messages }: RunModel, first: number, last: number): number[] {
  const lanes = new Set<number>();
  for (let event = last; event >= first; event = trace.causes[event] as number)
    lanes.add(trace.lanes[event] as number);
  for (let event = first; event <= last; event++)
    if (changeKinds.has(trace.kinds[event])) lanes.add(trace.lanes[event] as number);
  const [fromNs, toNs] = [trace.timesNs[first], trace.timesNs[last]] as [number, number];
  const rows = messagesTouching(messages, fromNs, toNs + 1, Infinity).filter(
    (row) => messages.groups[row] !== Group.heartbeat && messages.outcomes[row] !== Outcome.dropped,
  );
  for (const row of rows.length > messagesMax ? [] : rows)
    lanes.add(messages.from[row] as number).add(messages.to[row] as number);
  return [...lanes];
}
