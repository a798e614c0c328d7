/**
 * Explains a race inside one process by both of its sides. No runtime traces memory, so a side is the nearest
 * thing that is known:
 *
 *     Go      the line at which a fault stalled a goroutine, and the lines that others reached meanwhile
 *     Node    two requests behind the evidence, of which one was suspended while the other arrived
 *
 * A lane is the number of a machine or a client, and an order is a position among the trace's events. The
 * evidence is the events that the violation cites.
 */
import { msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { Moment, Recorder } from '../run/world/recorder.ts';
import type { SourceLine, Violation } from '../trace/violation.ts';
import { type Action, byOrder, noteAt } from './action.ts';
import { quote } from './action_text.ts';
import { type DraftDiagnosis, type DraftFinding, placeOf, quoteWithPlace } from './diagnosis.ts';
import type { RunActions } from './run_actions.ts';

const hopsMax = 9;
/** The most lines, or steps, that are shown for one side. */
const shownMax = 2;

/** A goroutine that a fault stalled at a line, and the lines that other goroutines reached meanwhile. */
type OvertakenStall = Readonly<{ stall: Action; source: SourceLine; overtakings: Recorder['overtakings'] }>;

/** The handling of one request, from its arrival through the handler's `steps` to the action `end`. */
type Handling = Readonly<{ request: Action; arrival: Moment; steps: readonly Action[]; end: Action }>;

/** Returns the findings about a race, or undefined if there is no sign of one. */
export function diagnoseRace(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const stall = findOvertakenStall(run, violation.atNs);
  const handlings = findInterleavedRequests(run, violation);
  const findings = [...(stall ? describeStall(run, stall) : []), ...describeInterleaving(run, handlings)];
  return findings.length === 0 ? undefined : { kind: 'race', findings };
}

/**
 * Finds the last stall up to `endNs` during which other goroutines ran in the same source file. Returns it
 * with the lines that they reached (`overtakings`) nearest to the stalled line.
 */
function findOvertakenStall({ all, capture }: RunActions, endNs: number): OvertakenStall | undefined {
  const stalls = all.filter(({ isStall, atNs }) => isStall && atNs <= endNs);
  for (const stall of stalls.toReversed()) {
    const { lane, source, order } = stall;
    // A stall at an unknown line has no file to compare.
    if (source === undefined) continue;
    // An overtaking belongs to the last stall before it on its machine.
    const nextStall = stalls.find((each) => each.lane === lane && each.order > order);
    const meanwhile = capture.recorder.overtakings
      .filter((each) => each.lane === lane && each.atNs <= endNs)
      .filter((each) => each.order > order && each.order < (nextStall?.order ?? Infinity));
    // Code that shares data is usually close together.
    const distanceOf = ({ line }: SourceLine): number => Math.abs(line - source.line);
    const nearest = meanwhile
      .filter((each) => each.source.file === source.file)
      .sort((a, b) => distanceOf(a.source) - distanceOf(b.source));
    if (nearest.length > 0) return { stall, source, overtakings: nearest.slice(0, shownMax).sort(byOrder) };
  }
  return undefined;
}

/** Returns the requests behind the first two pieces of evidence, if one process handled them concurrently. */
function findInterleavedRequests(run: RunActions, { evidence }: Violation): Handling[] {
  const handlings: Handling[] = [];
  for (const event of evidence.slice(0, 2)) {
    const cited = run.all.find(({ order }) => order === event);
    const handling = cited === undefined ? undefined : handlingOf(run, cited);
    if (handling !== undefined) handlings.push(handling);
  }
  const [first, second] = handlings.sort((a, b) => byOrder(a.arrival, b.arrival));
  if (first === undefined || second === undefined || first.request === second.request) return [];
  const isInterleaved = first.end.lane === second.end.lane && second.arrival.order <= first.end.order;
  // A race between SQL transactions has its own explanation (transactions.ts).
  const isInDatabase = [...first.steps, ...second.steps].some(({ sql }) => sql !== undefined);
  return isInterleaved && !isInDatabase ? handlings : [];
}

/**
 * Traces the action `end` back to the request from another machine that led to it. Returns that request with
 * the steps that its handler took before `end`, or undefined if there is no such request.
 */
function handlingOf(run: RunActions, end: Action): Handling | undefined {
  const request = run.ancestorsOf(end, hopsMax).find(({ lane }) => lane !== end.lane);
  if (request?.kind !== 'message' || request.to !== end.lane) return undefined;
  const { arrival } = request.request;
  if (arrival === undefined) return undefined;
  const descendantsOf = (action: Action): Action[] =>
    run
      .childrenOf(action)
      .filter(({ lane, order }) => lane === end.lane && order < end.order)
      .flatMap((child) => [child, ...descendantsOf(child)]);
  return { request, arrival, steps: descendantsOf(request), end };
}

// --- Rendering

/** States where a goroutine was stalled, and then each line that another one reached meanwhile. */
function describeStall(run: RunActions, { stall, source, overtakings }: OvertakenStall): DraftFinding[] {
  const fields = {
    machine: run.nameOf(stall.lane),
    place: placeOf(source),
    time: formatShortTime(stall.atNs),
  };
  const stalled = msg('race/stalled', 'A goroutine of {machine} was stalled at {place} at {time}.', fields);
  const others = overtakings.map((other): DraftFinding => {
    const place = placeOf(other.source);
    const label = msg('race/overtakes', 'Before it went on, another goroutine reached {place}.', { place });
    const row = msg('explain/overtakes', 'another goroutine reaches {place}', { place });
    const rowStyle = 'service';
    return { label, source: other.source, actions: [noteAt(other, rowStyle, row)] };
  });
  return [{ label: stalled, source, actions: [stall] }, ...others];
}

/** States that a process handled these requests concurrently, and then the course of each. */
function describeInterleaving(run: RunActions, handlings: readonly Handling[]): DraftFinding[] {
  if (handlings[0] === undefined) return [];
  const label = msg(
    'race/interleaved',
    '{machine} began to handle a second request while the first was suspended.',
    { machine: run.nameOf(handlings[0].end.lane) },
  );
  return [{ label }, ...handlings.map(describeHandling)];
}

/** States when a request arrived, the handler's first step if it took any, and the action that it led to. */
function describeHandling({ request, arrival, steps, end }: Handling): DraftFinding {
  const [step] = steps;
  const time = formatShortTime(arrival.atNs);
  const fields = { call: quote(request), time, end: quoteWithPlace(end), endTime: formatShortTime(end.atNs) };
  const label =
    step === undefined
      ? msg('race/task', '{call} arrived at {time}, and led to {end} at {endTime}.', fields)
      : msg(
          'race/task-step',
          '{call} arrived at {time}, went through {step}, and led to {end} at {endTime}.',
          { ...fields, step: quoteWithPlace(step) },
        );
  // Show the handler's earliest known line, which is nearest to where it was suspended.
  return { label, source: (step ?? end).source, actions: [request, ...steps.slice(0, shownMax)] };
}
