/**
 * Detects a vacuous pass: runs that have no violation only because they tested nothing. Such runs are
 * inconclusive. A pass is vacuous if, in all seeds together:
 *
 *     a program never stayed up (in most seeds, because a pause can make one start look long)
 *     a property read nothing but empty data
 *     a topic that a property passed to `none` was logged in a slightly different form
 *     a kind of operation never succeeded
 *     most operations had an unknown outcome although no fault was active
 *     the model had no successful operation to check
 *     the nemesis never injected a fault that reached something
 *     none of the test's properties ever held
 *
 * verdict.ts applies these rules. One seed may miss a rare event. So if only some of a
 * test's seeds ran (the scope `sample`), they are inconclusive only if more seeds are unlikely to help.
 */
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { Activity, KindOutcomes, NearMatch, PropertyRead } from '../../trace/activity.ts';
import type { Verdict } from '../../trace/run_info.ts';
import type { CheckResult, Property } from '../../trace/violation.ts';
import { attemptsTelling } from './operation_kinds.ts';
import { checkId } from './reads.ts';
import type { RunFacts } from '../../trace/notes.ts';
import { fullySimulated } from '../machines/process.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { CheckReport } from '../scenario/service.ts';

/** A reason why a test without violations is inconclusive. */
export interface InconclusiveReason extends StructuredMessage {
  /** The id of the property that was not exercised. */
  readonly id: string;
}

/** `test`: all seeds of a test or a swarm. `sample`: some of them, such as one that is being reproduced. */
export type Scope = 'test' | 'sample';

const operationsSucceed: Property = {
  id: 'workload/operations-succeed',
  guarantee: 'Each kind of operation succeeds at least once.',
};

const outcomesKnown: Property = {
  id: 'workload/outcomes-known',
  guarantee: 'Most operations have a known outcome while no fault is active.',
};

/** The property that a stale build leaves undecided. */
export const currentBuild: Property = {
  id: 'run/current-build',
  guarantee: 'The programs are built from their current source.',
};

const hasSubject: Property = {
  id: 'scenario/subject',
  guarantee: 'The run has the settings, faults and requests that its scenario is about.',
};

/** Returns the reason, if some run of one scenario has left out what the scenario is about. */
export function lostSubject(runs: readonly RunFacts[]): InconclusiveReason[] {
  const lost = runs.flatMap(({ warnings = [] }) => warnings).find(({ kind }) => kind === 'lostSubject');
  if (lost === undefined) return [];
  return [{ id: hasSubject.id, messageId: lost.messageId, fields: lost.fields, message: lost.message }];
}

const staysUp: Property = {
  id: 'process/stays-up',
  guarantee: 'Each program stays up or completes its work at least once.',
};

/**
 * The number of runs needed before a lack of faults is inconclusive. One short run may end before its first
 * fault, but several in a row rarely do.
 */
const faultlessRunsMin = 3;
const sourcesShown = 5;

/** Returns why the runs of one scenario would pass only vacuously. The list is empty if their pass counts. */
export function inconclusiveReasons(runs: readonly Activity[], scope: Scope): InconclusiveReason[] {
  // Failing programs and operations come first, because they are a likely cause of missing data.
  const failed = failedKinds(runs, scope);
  return [
    ...downPrograms(runs),
    ...(failed.length > 0 ? failed : unknownOutcomes(runs)),
    ...uncheckedModel(runs, scope),
    ...emptyReads(runs, scope),
    ...missedSymptoms(runs),
    ...missingFaults(runs, scope),
  ];
}

/**
 * Returns the checks of a single run, with the status `unknown` for each of the `reasons`. A property that
 * read nothing, but might in another seed, is marked `not exercised`.
 */
export function markedChecks(
  verdict: Verdict,
  activity: Activity,
  reasons: readonly InconclusiveReason[],
): CheckResult[] {
  const unexercised = emptyReads([activity], 'test');
  const checks = verdict.checks.map((check): CheckResult => {
    const reason = [...reasons, ...unexercised].find(({ id }) => id === check.id);
    const near = activity.nearMatches?.find(({ property }) => property === check.id);
    if (reason === undefined) return near === undefined ? check : { ...check, detail: near.hint };
    const status = reasons.some(({ id }) => id === check.id) ? 'unknown' : 'not exercised';
    return { ...check, status, detail: messageOf(reason) };
  });
  const added = reasons
    .filter(({ id }) => !checks.some((check) => check.id === id))
    .map((reason): CheckResult => ({
      guarantee:
        [operationsSucceed, outcomesKnown, staysUp, currentBuild, hasSubject].find(
          ({ id }) => id === reason.id,
        )?.guarantee ?? reason.message,
      id: reason.id,
      status: 'unknown',
      detail: messageOf(reason),
    }));
  return [...added, ...checks];
}

/** Returns `Activity.properties`. `own` has the reports of the scenario's `model` and `check`. */
export function propertiesOf(
  { always = {}, eventually = {}, rejectsVacuousPass }: CompleteScenario,
  own: readonly CheckReport[],
  all: readonly CheckResult[],
): Pick<Activity, 'properties'> {
  if (rejectsVacuousPass !== true) return {};
  const written = [
    ...own.flatMap(({ checks }) => checks.map(({ id }) => id)),
    ...Object.keys(always).map((name) => `always/${name}`),
    ...Object.keys(eventually).map((name) => `eventually/${name}`),
  ];
  return {
    properties:
      written.length > 0 ? written : all.map(({ id }) => id).filter((id) => id !== fullySimulated.id),
  };
}

/** Lists the properties that were excused, if none of a test's properties held on any data in any run. */
export function neverHeld(runs: readonly RunFacts[]): InconclusiveReason[] {
  const excused = new Set<string>();
  for (const { activity, checks = {} } of runs)
    for (const id of activity?.properties ?? []) {
      const [status] = Object.entries(checks).find(([, ids]) => ids.includes(id)) ?? ['passed'];
      const reads = activity?.reads.filter(({ property }) => property === id) ?? [];
      if (status === 'passed' && (reads.length === 0 || reads.some(({ isEmpty }) => !isEmpty))) return [];
      if (status === 'known failure' || status === 'not guaranteed') excused.add(id);
    }
  const reason = msg(
    'earned/never-held',
    'it held in no run, so its excused failures could hide any other bug. Narrow the entry in `knownFailures`, or add seeds or a property that the bug does not break',
  );
  return [...excused].map((id) => ({ id, ...reason }));
}

/**
 * Lists the sources, such as log topics, that were empty whenever `check` read them. They may be misspelt,
 * even if `check` found data in other sources.
 */
export function alwaysEmptySources(runs: readonly Activity[]): string[] {
  const reads = runs.flatMap((run) => run.reads).filter(({ property }) => property === checkId);
  return [...groupBy(reads, ({ source }) => source)].flatMap(([source, own]) =>
    own.every(({ isEmpty }) => isEmpty) ? [source] : [],
  );
}

/** Returns the closest match of each topic that a property passed to `none`. */
export function closestMatches(runs: readonly Activity[]): NearMatch[] {
  const all = runs.flatMap(({ nearMatches = [] }) => nearMatches);
  return [...groupBy(all, ({ property, topic }) => `${property} ${topic}`).values()].map(
    (own) => own.find(({ isSuspect }) => isSuspect) ?? own[0],
  );
}

/**
 * Explains two results that are only symptoms: a workload without progress, and a model that had no
 * successful operation to check. It adds to them the kinds of operation that never succeeded.
 */
export function explainedBy(activity: Activity, verdict: Verdict): Verdict {
  const causes = failedKinds([activity], 'test').map(messageOf);
  if (causes.length === 0) return verdict;
  const detail = msg('earned/model-unchecked', 'the model checked nothing: {causes}', { causes });
  return {
    ...verdict,
    checks: verdict.checks.map((check) =>
      check.detail?.messageId === 'scenario/model-without-response' ? { ...check, detail } : check,
    ),
    violations: verdict.violations.map((each) =>
      each.id === 'workload/progress' ? { ...each, details: [...each.details, ...causes] } : each,
    ),
  };
}

function messageOf({ messageId, fields, message }: StructuredMessage): StructuredMessage {
  return { messageId, fields, message };
}

function downPrograms(runs: readonly Activity[]): InconclusiveReason[] {
  const all = runs.flatMap((run) => run.downPrograms ?? []);
  return [...groupBy(all, ({ program }) => program)].flatMap(([program, own]) => {
    const hint = own.find(({ isSuspect }) => isSuspect)?.hint;
    if (hint === undefined || 2 * own.length <= runs.length) return [];
    const reason = msg('earned/never-up', '{program} never stayed up. In one run, {hint}', { program, hint });
    return { id: staysUp.id, ...reason };
  });
}

function missedSymptoms(runs: readonly Activity[]): InconclusiveReason[] {
  return closestMatches(runs)
    .filter(({ isSuspect }) => isSuspect)
    .map(({ property, hint }) => ({
      id: property,
      ...msg(
        'earned/near-match',
        'none() may have missed its symptom: {hint}. If that is the symptom, use the first words of the line as the topic, or filter logs(). If it is harmless, also read its own topic with logs()',
        { hint },
      ),
    }));
}

/**
 * An unknown outcome satisfies any model. One kind alone needs a larger share than all kinds together,
 * because some kinds wait by design, such as the acquisition of a lock.
 */
function unknownOutcomes(runs: readonly Activity[]): InconclusiveReason[] {
  const all = runs
    .flatMap(({ operations }) => operations)
    .flatMap(({ kind, quiet }) => (quiet ? { kind, ...quiet } : []));
  const total = (counts: typeof all) => ({
    attempts: counts.reduce((sum, { attempts }) => sum + attempts, 0),
    unknown: counts.reduce((sum, { unknown }) => sum + unknown, 0),
  });
  const exceeds = ({ attempts, unknown }: ReturnType<typeof total>, share: number): boolean =>
    attempts >= attemptsTelling && unknown > share * attempts;
  const isMostOfAll = exceeds(total(all), 1 / 2);
  return [...groupBy(all, ({ kind }) => kind)].flatMap(([kind, own]) => {
    const [counts, cause] = [total(own), own.find((each) => each.cause)?.cause];
    if (cause === undefined || !(isMostOfAll || exceeds(counts, 3 / 4))) return [];
    const reason = msg(
      'earned/unknown-outcomes',
      '{unknown} of {attempts} `{kind}` operations had an unknown outcome although no fault was active. In one run, {cause}. If that is expected, return null for them from `operationKind`',
      { kind, ...counts, cause },
    );
    return { id: outcomesKnown.id, ...reason };
  });
}

function emptyReads(runs: readonly Activity[], scope: Scope): InconclusiveReason[] {
  const all = runs.flatMap(({ reads }) => reads);
  return [...groupBy(all, ({ property }) => property).values()]
    .filter((reads) => reads.every(({ isEmpty }) => isEmpty))
    .filter((reads) => scope === 'test' || reads.some(({ isSuspect }) => isSuspect))
    .map((reads) => ({ id: reads[0].property, ...describeEmptyReads(reads) }));
}

function describeEmptyReads(reads: readonly PropertyRead[]): StructuredMessage {
  const sources = [...new Set(reads.map(({ source }) => source))].slice(0, sourcesShown);
  const { hint } = reads.find(({ isSuspect }) => isSuspect) ?? reads.find((read) => read.hint) ?? {};
  if (hint === undefined)
    return msg(
      'earned/empty-reads',
      'it checked nothing, because all that it read was empty: {sources}. If that is the assertion, use none()',
      { sources },
    );
  return msg(
    'earned/empty-logs',
    'it checked nothing, because all that it read was empty: {sources}. In one run, {hint}. To assert that something never happens, use none()',
    { sources, hint },
  );
}

function failedKinds(runs: readonly Activity[], scope: Scope): InconclusiveReason[] {
  const all = runs.flatMap(({ operations }) => operations);
  const attemptsOf = (counts: readonly KindOutcomes[]): number =>
    counts.reduce((sum, { attempts }) => sum + attempts, 0);
  // Faults can make all of a few attempts fail. So a kind counts as failed only after many attempts, or if
  // every run attempted it. In a sample, those runs must also have had no faults.
  const isTelling = (counts: readonly KindOutcomes[]): boolean =>
    attemptsOf(counts) >= attemptsTelling ||
    (counts.length === runs.length && (scope === 'test' || !runs.some(hasFaults)));
  const failed = [...groupBy(all, ({ kind }) => kind).values()].filter(
    (counts) => counts.every(({ successes }) => successes === 0) && isTelling(counts),
  );
  return failed
    .filter(([{ parent }]) => !failed.some(([{ kind }]) => kind === parent))
    .map((counts) => ({
      id: operationsSucceed.id,
      ...msg('earned/kind-failed', '`{kind}` never succeeded in {attempts} attempts. In one run, {failure}', {
        kind: counts[0].kind,
        attempts: attemptsOf(counts),
        failure: counts[0].failure ?? null,
      }),
    }));
}

/** One seed may draw an empty input, or lose its few operations to faults. */
function uncheckedModel(runs: readonly Activity[], scope: Scope): InconclusiveReason[] {
  const id = runs[0]?.unexercisedModel;
  if (scope === 'sample' || id === undefined) return [];
  if (runs.some(({ unexercisedModel }) => unexercisedModel === undefined)) return [];
  return [
    { id, ...msg('scenario/model-without-response', 'no operation succeeded, so the model checked nothing') },
  ];
}

function hasFaults({ faults }: Activity): boolean {
  return Object.keys(faults).length > 0;
}

function missingFaults(runs: readonly Activity[], scope: Scope): InconclusiveReason[] {
  if (scope === 'sample' || runs.length < faultlessRunsMin) return [];
  if (runs.some((run) => !run.expectsFaults || hasFaults(run))) return [];
  const families = [...new Set(runs.flatMap(({ idleFaults = [] }) => idleFaults))];
  const reason =
    families.length > 0
      ? msg(
          'earned/idle-faults',
          'the nemesis injected no fault that reached anything in {runs} runs: no I/O met its faults ({families}). Choose other faults or machines, or let the programs do more',
          { runs: runs.length, families },
        )
      : msg(
          'earned/no-faults',
          'the nemesis injected no fault in {runs} runs. Increase `durationMs`, or set `nemesis.faults` to [] if none is wanted',
          { runs: runs.length },
        );
  return [{ id: 'scenario/fault-phase', ...reason }];
}
