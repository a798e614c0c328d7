/**
 * Divides a run into a few chapters, each with its faults and the system's response to them.
 *
 * A chapter starts with a fault. The faults that follow the longest calm are chosen first, and an outage
 * stays in one chapter unless that would make the chapter very long:
 *
 *     faults     x  x x      x             x x
 *     outages       =====    ===            ==
 *     chapters   |-----------|-------------|------
 *
 * An incident is a fact of the trace. Its place in a chapter says when it happened, and not what caused it.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { describeIncident } from '../../sim/trace/summary/incident_text.ts';
import type { Incident } from '../../sim/trace/summary/incidents.ts';
import { type Outline, outlineOf } from '../../sim/trace/summary/outline.ts';
import type { DetailedOutage } from '../../sim/trace/summary/served_facts.ts';
import { describeOutage } from '../../sim/trace/summary/service_text.ts';
import type { Flag } from './flags.ts';
import type { RunModel } from './run_model.ts';
import { t, translated, translatedMessage } from './text.ts';

/** The families of the faults that stop a machine or partition it. */
const severeFamilies = new Set(['crash', 'kill', 'stop', 'upgrade', 'pause', 'partition']);

/** An incident of the run's outline, an outage, a violation or a note. */
export interface ChapterLine {
  /** A `change` is any incident besides faults and elections. A `note` is a minor event, such as a repair. */
  readonly kind: 'fault' | 'election' | 'outage' | 'change' | 'violation' | 'note';
  /** The time that decides its chapter and its place there (default: `atNs`). */
  readonly placeNs?: number;
  readonly atNs: number;
  /** Equals `atNs` if the incident has no duration. */
  readonly endNs: number;
  /** The event to select for it. */
  readonly event: number;
  /** Its importance among the incidents of its kind. */
  readonly weight: number;
  /** Describes it in the current language. This is a function, because a long run has thousands. */
  readonly describe: () => string;
}

/** A part of a run. */
export interface Chapter {
  readonly startNs: number;
  /** When its last incident ended, or else when the next chapter starts. */
  readonly endNs: number;
  /** All of its incidents, in time order. */
  readonly incidents: readonly ChapterLine[];
  /** The few incidents that stand for it, in time order. */
  readonly highlights: readonly ChapterLine[];
}

const chaptersMax = 8;
/** Chapters start at least this share of the run apart, and further within an outage. */
const spacing = { usual: 1 / 20, inOutage: 1 / 4 };

/** Returns the chapters of a run in time order. A run in which nothing notable happened has none. */
export function chaptersOf(model: RunModel, outline = outlineOf(model, model.facts)): Chapter[] {
  const all = linesOf(model, outline);
  const startsNs = chapterStarts(all, model.durationNs);
  if (all[0] !== undefined && placeOf(all[0]) < (startsNs[0] ?? Infinity)) startsNs.unshift(0);
  return startsNs.flatMap((startNs, at) => {
    const nextNs = startsNs[at + 1] ?? Infinity;
    const incidents = all.filter((line) => placeOf(line) >= startNs && placeOf(line) < nextNs);
    const highlights = highlightsOf(incidents);
    const notable = incidents.filter(({ kind }) => kind !== 'note');
    const lastNs = (notable.length > 0 ? notable : incidents).reduce(
      (latest, { endNs }) => Math.max(latest, endNs),
      startNs,
    );
    return highlights.length === 0 ? [] : { startNs, endNs: Math.min(lastNs, nextNs), incidents, highlights };
  });
}

function chapterStarts(incidents: readonly ChapterLine[], durationNs: number): number[] {
  const outages = incidents.filter(({ kind }) => kind === 'outage');
  const faultsNs = incidents.flatMap(({ kind, atNs }) => (kind === 'fault' ? atNs : []));
  const candidates = faultsNs.map((atNs, at) => ({
    atNs,
    calmNs: atNs - (faultsNs[at - 1] ?? -2 * durationNs),
    isInOutage: at > 0 && outages.some((outage) => placeOf(outage) < atNs && atNs < outage.endNs),
  }));
  candidates.sort((a, b) => Number(a.isInOutage) - Number(b.isInOutage) || b.calmNs - a.calmNs);
  const startsNs: number[] = [];
  for (const { atNs, isInOutage } of candidates) {
    const apartNs = durationNs * (isInOutage ? spacing.inOutage : spacing.usual);
    if (startsNs.length < chaptersMax && startsNs.every((startNs) => Math.abs(atNs - startNs) >= apartNs))
      startsNs.push(atNs);
  }
  return startsNs.sort((a, b) => a - b);
}

/** The number of incidents of each kind that can stand for a chapter. */
const highlightsMax = { violation: 1, fault: 2, outage: 1, election: 1, change: 1, note: 0 } as const;

function highlightsOf(incidents: readonly ChapterLine[]): ChapterLine[] {
  const heaviest = incidents.toSorted((a, b) => b.weight - a.weight);
  const chosen = new Set(
    Object.entries(highlightsMax).flatMap(([kind, most]) =>
      heaviest.filter((each) => each.kind === kind).slice(0, most),
    ),
  );
  const notable = incidents.filter(({ kind }) => kind !== 'note');
  if (notable.length === 0) return incidents.slice(0, 1);
  // "1 more" would take as much space as the incident itself.
  return notable.length === chosen.size + 1 ? notable : notable.filter((each) => chosen.has(each));
}

const placeOf = ({ atNs, placeNs = atNs }: ChapterLine): number => placeNs;

/** Returns the lines of all chapters in time order. */
function linesOf(model: RunModel, { incidents, served }: Outline): ChapterLine[] {
  const faultsNs = model.figures.faults.map(({ atNs }) => atNs);
  return [
    ...incidents.map((incident) => incidentLine(model, incident)),
    ...model.flags.flatMap((flag) => flagLine(model, flag)),
    ...(served?.outages ?? []).map((outage) => outageLine(outage, faultsNs)),
  ].sort((a, b) => placeOf(a) - placeOf(b));
}

function incidentLine({ info, durationNs }: RunModel, incident: Incident): ChapterLine {
  const { kind, atNs, endNs, event } = incident;
  const line = { atNs, endNs, event, describe: () => translatedMessage(describeIncident(incident, info)) };
  if (incident.kind === 'fault') {
    const rank = !severeFamilies.has(incident.family) ? 0 : incident.isOnLeader ? 2 : 1;
    return { kind: 'fault', ...line, weight: endNs - atNs + rank * durationNs };
  }
  // Of several elections, the last has the leader that remains.
  if (kind === 'election') return { kind, ...line, weight: atNs };
  const isMinor =
    kind === 'snapshotSaved' ||
    kind === 'stepDown' ||
    (incident.kind === 'overwrite' && incident.committedCount === 0);
  return { kind: isMinor ? 'note' : 'change', ...line, weight: endNs - atNs };
}

function flagLine({ trace }: RunModel, flag: Flag): ChapterLine | [] {
  const { kind, event } = flag;
  if (kind === 'fault') return [];
  // A script's notes repeat its faults.
  if (kind === 'note' && trace.kinds[event] !== Kind.fault) return [];
  const atNs = flag.occurredNs ?? flag.atNs;
  const describe = (): string => translatedMessage(flag.description) || translated(flag.label);
  const weight = flag.isFailure === true ? 1 : -atNs;
  return { kind: kind === 'violation' ? kind : 'note', atNs, endNs: atNs, event, weight, describe };
}

/** An outage that starts this little before a fault is listed after that. */
const simultaneousNs = 50_000_000;

function outageLine(outage: DetailedOutage, faultsNs: readonly number[]): ChapterLine {
  const { startNs, endNs, event } = outage;
  // A request that was sent just before a fault may be the first to fail. Its outage would otherwise be in
  // the chapter before that fault.
  const placeNs =
    faultsNs.find((faultNs) => faultNs >= startNs && faultNs < startNs + simultaneousNs) ?? startNs;
  const describe = (): string => outageLabels(outage)[0];
  return { kind: 'outage', atNs: startNs, placeNs, endNs, event, weight: endNs - startNs, describe };
}

/** Describes an outage in a sentence, and by its length alone. */
export function outageLabels({
  startNs,
  endNs,
  end,
  servesLocally,
}: Omit<DetailedOutage, 'target' | 'leader'>): [long: string, short: string] {
  const length = translatedMessage(describeOutage({ durationNs: endNs - startNs, end }));
  return [
    servesLocally
      ? t`nothing that needs a quorum is served for ${length}`
      : t`nothing is served for ${length}`,
    length,
  ];
}
