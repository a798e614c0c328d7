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
import type { Outage, RunFault } from '../../sim/trace/run_info.ts';
import { describeOutage, formatSpan } from '../../sim/trace/summary/service_text.ts';
import { describeTerm, laneName } from './describe_event.ts';
import type { Flag } from './flags.ts';
import { Role } from './members.ts';
import type { RunModel } from './run_model.ts';
import { t, translated, translatedMessage } from './text.ts';

/** The families of the faults that stop a machine or partition it. */
const severeFamilies = new Set(['crash', 'kill', 'stop', 'upgrade', 'pause', 'partition']);

/** A fault, or something that the system did. */
export interface Incident {
  /**
   * An `exit` is the end of a process without a fault at that instant. A `note` is any minor event, such as a
   * repair.
   */
  readonly kind: 'fault' | 'election' | 'outage' | 'exit' | 'violation' | 'note';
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
  readonly incidents: readonly Incident[];
  /** The few incidents that stand for it, in time order. */
  readonly highlights: readonly Incident[];
}

const chaptersMax = 8;
/** Chapters start at least this share of the run apart, and further within an outage. */
const spacing = { usual: 1 / 20, inOutage: 1 / 4 };

/** Returns the chapters of a run in time order. A run in which nothing notable happened has none. */
export function chaptersOf(model: RunModel): Chapter[] {
  const all = incidentsOf(model);
  const startsNs = chapterStarts(all, model.durationNs);
  if (all[0] !== undefined && all[0].atNs < (startsNs[0] ?? Infinity)) startsNs.unshift(0);
  return startsNs.flatMap((startNs, at) => {
    const nextNs = startsNs[at + 1] ?? Infinity;
    const incidents = all.filter(({ atNs }) => atNs >= startNs && atNs < nextNs);
    const highlights = highlightsOf(incidents);
    const notable = incidents.filter(({ kind }) => kind !== 'note');
    const lastNs = (notable.length > 0 ? notable : incidents).reduce(
      (latest, { endNs }) => Math.max(latest, endNs),
      startNs,
    );
    return highlights.length === 0 ? [] : { startNs, endNs: Math.min(lastNs, nextNs), incidents, highlights };
  });
}

function chapterStarts(incidents: readonly Incident[], durationNs: number): number[] {
  const outages = incidents.filter(({ kind }) => kind === 'outage');
  const faultsNs = incidents.flatMap(({ kind, atNs }) => (kind === 'fault' ? atNs : []));
  const candidates = faultsNs.map((atNs, at) => ({
    atNs,
    calmNs: atNs - (faultsNs[at - 1] ?? -2 * durationNs),
    isInOutage: at > 0 && outages.some((outage) => outage.atNs < atNs && atNs < outage.endNs),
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
const highlightsMax = { violation: 1, fault: 2, outage: 1, election: 1, exit: 1, note: 0 } as const;

function highlightsOf(incidents: readonly Incident[]): Incident[] {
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

/** Returns all incidents of a run in time order. */
function incidentsOf(model: RunModel): Incident[] {
  const { faults, outages } = model.figures;
  const faultsNs = faults.map(({ atNs }) => atNs);
  return [
    ...faults.map((fault) => faultIncident(fault, model.durationNs)),
    ...model.flags.flatMap((flag) => flagIncident(model, flag)),
    ...outages.map((outage) => outageIncident(outage, faultsNs)),
    ...leaderChanges(model),
    ...exits(model, new Set(faultsNs)),
  ].sort((a, b) => a.atNs - b.atNs);
}

function faultIncident({ atNs, endNs, event, family, label, isOnLeader }: RunFault, runNs: number): Incident {
  const rank = !severeFamilies.has(family) ? 0 : isOnLeader ? 2 : 1;
  const describe = (): string =>
    endNs > atNs ? t`${translatedMessage(label)}, for ${formatSpan(endNs - atNs)}` : translatedMessage(label);
  return { kind: 'fault', atNs, endNs, event, weight: endNs - atNs + rank * runNs, describe };
}

function flagIncident(model: RunModel, flag: Flag): Incident | [] {
  const { kind, atNs, event } = flag;
  if (kind === 'fault') return [];
  // A script's notes repeat its faults.
  if (kind === 'note' && model.trace.kinds[event] !== Kind.fault) return [];
  const describe = (): string => translatedMessage(flag.description) || translated(flag.label);
  const weight = flag.isFailure === true ? 1 : -atNs;
  return { kind: kind === 'violation' ? kind : 'note', atNs, endNs: atNs, event, weight, describe };
}

/** Chapters give times in tenths of a second. */
const simultaneousNs = 50_000_000;

function outageIncident({ startNs, endNs, end, event }: Outage, faultsNs: readonly number[]): Incident {
  // The fault that interrupts the service may come just after the last success. Listing the outage first
  // would put it in the chapter before that fault.
  const atNs =
    faultsNs.find((faultNs) => faultNs >= startNs && faultNs < startNs + simultaneousNs) ?? startNs;
  const describe = (): string =>
    end === 'never'
      ? t`nothing is served any more`
      : t`nothing is served for ${translatedMessage(describeOutage({ durationNs: endNs - startNs, end }))}`;
  return { kind: 'outage', atNs, endNs, event, weight: endNs - startNs, describe };
}

/** Returns the elections, and a note for each leader that steps down. */
function leaderChanges(model: RunModel): Incident[] {
  return [...model.lives].flatMap(([lane, { roles }]) =>
    roles.flatMap(({ role, term, startNs, endNs, event }, at): Incident | [] => {
      const before = roles[at - 1];
      const wasLeader = before?.role === Role.leader && before.endNs === startNs;
      const incident = { atNs: startNs, endNs: startNs, event, weight: endNs - startNs };
      const name = (): string => laneName(model, lane);
      if (wasLeader && role !== Role.leader)
        return { kind: 'note', ...incident, describe: () => t`${name()} steps down` };
      // A primary that is configured as such was not elected.
      const isConfigured =
        term === 0 &&
        roles.findIndex((each) => each.role !== Role.none) === at &&
        startNs - (roles[0]?.startNs ?? 0) < simultaneousNs;
      if (role !== Role.leader || (wasLeader && before.term === term) || isConfigured) return [];
      const describe = (): string => {
        const inTerm = describeTerm(model, lane, term);
        return inTerm === '' ? t`${name()} becomes the leader` : t`${name()} is elected in ${inTerm}`;
      };
      return { kind: 'election', ...incident, describe };
    }),
  );
}

function exits(model: RunModel, faultsNs: ReadonlySet<number>): Incident[] {
  return [...model.lives].flatMap(([lane, { gaps }]) =>
    gaps.flatMap(({ kind, isClean, startNs, endNs, event }): Incident | [] => {
      if (kind !== 'down' || isClean || faultsNs.has(startNs)) return [];
      const describe = (): string =>
        endNs >= model.durationNs
          ? t`${laneName(model, lane)} goes down and stays down`
          : t`${laneName(model, lane)} goes down for ${formatSpan(endNs - startNs)}`;
      return { kind: 'exit', atNs: startNs, endNs, event, weight: endNs - startNs, describe };
    }),
  );
}
