/**
 * Rule 5: it tested something. Runs that have no violation only because they tested nothing are inconclusive.
 * That is so if, in all of them together:
 *
 *     a kind of operation never succeeded
 *     HTTP requests never reached the database, or their writes never succeeded
 *     a property read nothing but empty data, or the model had no successful operation to check
 *     no fault reached anything
 *     something that was started never ended, such as a script's wait or a filter (../world/open_items.ts)
 *     known failures kept every property from ever holding
 *
 * It is also so if any one run had a stale build, restarted a program without resetting its variables, made a
 * call that is not simulated, or was cut short.
 *
 * One seed may miss a fault or a rare event. So some of the rules apply only to all seeds of a test.
 */
import { messageOf, msg, type StructuredMessage } from '../../base/message.ts';
import type { Activity, KindOutcomes, PropertyRead } from '../../trace/activity.ts';
import type { Verdict } from '../../trace/run_info.ts';
import type { CheckResult, Property, SourceLine } from '../../trace/violation.ts';
import { findUnusedData, usesData } from '../activity/exercised.ts';
import { exemptionOf } from '../activity/operation_kinds.ts';
import { anyFaultKey, hasFollowedScript } from '../activity/script_progress.ts';
import type { VerdictFacts } from '../../trace/summary/notes.ts';
import { filterKeyPrefix } from '../properties/filters.ts';
import { fullySimulated } from '../machines/process.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { CheckReport } from '../scenario/service.ts';
import type { World } from '../world/world.ts';

/** A reason why a test without violations is inconclusive. */
export interface InconclusiveReason extends StructuredMessage {
  /** The id of the property that was not exercised. */
  readonly id: string;
}

/** `test`: all seeds of a test or a swarm. `sample`: some of them, such as one that is being reproduced. */
export type Scope = 'test' | 'sample';

/** The property that a kind of operation without a success leaves undecided. */
export const operationsSucceed: Property = {
  id: 'workload/operations-succeed',
  guarantee: 'Each kind of operation succeeds at least once.',
};

/** The property that a stale build leaves undecided. */
const currentBuild: Property = {
  id: 'run/current-build',
  guarantee: 'The programs are built from their current source.',
};

/** The property that a restart with the old variables leaves undecided. */
const freshBoots: Property = {
  id: 'run/fresh-boots',
  guarantee: 'A program that restarts has lost its memory.',
};

/** The property that an open item leaves undecided. */
const startedWorkEnds: Property = {
  id: 'scenario/started-work-ends',
  guarantee: 'Whatever the test starts, such as a wait, ends in at least one run.',
};

/** The reason for this property repeats a note of the kind `lostSubject`. */
export const hasSubject: Property = {
  id: 'scenario/subject',
  guarantee: 'The run has the settings, faults and requests that its scenario is about.',
};

/** Returns the reason, if some run of one scenario has left out what the scenario is about. */
export function lostSubject(runs: readonly VerdictFacts[]): InconclusiveReason[] {
  const lost = runs.flatMap(({ warnings = [] }) => warnings).find(({ kind }) => kind === 'lostSubject');
  if (lost === undefined) return [];
  return [{ id: hasSubject.id, ...messageOf(lost) }];
}

/**
 * The number of runs needed before the default nemesis's lack of faults is inconclusive. One short run may
 * end before its first fault, but several in a row rarely do.
 */
const faultlessRunsMin = 3;
const sourcesShown = 5;

/**
 * Returns why the passing runs of one scenario have tested nothing. The list is empty if their pass counts.
 */
export function inconclusiveReasons(runs: readonly VerdictFacts[], scope: Scope): InconclusiveReason[] {
  const activities = runs.flatMap(({ activity }) => activity ?? []);
  // Failing operations come first, because they are a likely cause of missing data.
  const failed = findFailedKinds(activities);
  // Faults may keep a few seeds from the data.
  const mayLackData = failed.length > 0 || (scope === 'sample' && activities.some(hasFaults));
  return [
    ...findStaleBuild(runs),
    ...findSharedVariables(runs),
    ...lostSubject(runs),
    ...findNeverEnded(activities, mayLackData && !activities.some(hasFollowedScript)),
    ...failed,
    ...(mayLackData ? [] : findUnusedData(activities)),
    ...(scope === 'test' || activities.every(hasReadNothing) ? findEmptyReads(activities) : []),
    ...(scope === 'test'
      ? [...findUncheckedModel(activities), ...findMissingFaults(activities), ...findNeverHeld(runs)]
      : []),
  ];
}

/** Returns a reason for each item that some run left open, unless one with its key ended in any run. */
function findNeverEnded(runs: readonly Activity[], allowsEmptyFilters = true): InconclusiveReason[] {
  const endedKeys = new Set(runs.flatMap(({ ended = [] }) => ended));
  const items = runs
    .flatMap(({ open = [] }) => open)
    .filter(({ key }) => !endedKeys.has(key) && !(allowsEmptyFilters && key.startsWith(filterKeyPrefix)));
  return [...Map.groupBy(items, ({ key }) => key).values()].map(([item]) => ({
    id: startedWorkEnds.id,
    ...withLine(messageOf(item), item.location),
  }));
}

function withLine(reason: StructuredMessage, location: SourceLine | undefined): StructuredMessage {
  if (location === undefined) return reason;
  const { file, line } = location;
  return msg('verdict/at-line', '{reason} ({file}:{line})', { reason, file, line });
}

/** Returns a reason if a run has warned that a program was not built from its current source. */
function findStaleBuild(runs: readonly VerdictFacts[]): InconclusiveReason[] {
  const isStale = runs.some(({ warnings = [] }) => warnings.some(({ kind }) => kind === 'stale'));
  const reason = msg('verdict/stale', 'the program that ran is not built from the current source');
  return isStale ? [{ id: currentBuild.id, ...reason }] : [];
}

/** Records that a callback program has restarted with its old variables, because of `problem`. */
export function warnOfSharedVariables(world: Pick<World, 'warn'>, problem: string): void {
  const warning = msg(
    'callback/shared-variables',
    "A callback program kept the variables outside its function across a restart, because {problem}. Export the scenario from a file of its own, and name that in the test's `file` or `programs` option, or pass its path to `run`. If they are meant to survive, give callback() the option `sharesVariables`.",
    { problem },
  );
  world.warn(warning, { kind: 'unchecked', topic: freshBoots.id });
}

function findSharedVariables(runs: readonly VerdictFacts[]): InconclusiveReason[] {
  const isShared = runs.some(({ warnings = [] }) => warnings.some(({ topic }) => topic === freshBoots.id));
  const reason = msg(
    'verdict/shared-variables',
    'a restart did not reset the variables of a callback program',
  );
  return isShared ? [{ id: freshBoots.id, ...reason }] : [];
}

/**
 * Makes a run inconclusive from its first call that is not simulated. Whatever fails from then on may only be
 * a consequence of detcd's limit.
 */
export function withoutUnsimulated(verdict: Verdict): Verdict {
  const call = verdict.violations.find(({ subject }) => subject?.kind === 'unsupportedCall');
  if (call === undefined) return verdict;
  const violations = verdict.violations.filter(({ atNs }) => atNs < call.atNs);
  const detail = withLine(messageOf(call), call.location);
  const checks = verdict.checks.map((check): CheckResult => {
    if (check.status !== 'violated' || violations.some(({ id }) => id === check.id)) return check;
    if (check.id === call.id) return { ...check, status: 'unknown', detail };
    return { ...check, status: 'not exercised' };
  });
  return { ...verdict, passed: false, checks, violations };
}

/**
 * Returns the checks of a single run, with the status `unknown` for each of the `reasons`. A property that
 * read nothing, but might in another seed, is marked `not exercised`.
 */
export function markVacuousChecks(
  verdict: Verdict,
  activity: Activity,
  reasons: readonly InconclusiveReason[],
): CheckResult[] {
  const emptyReads = findEmptyReads([activity]);
  const checks = verdict.checks.map((check): CheckResult => {
    const reason = reasons.find(({ id }) => id === check.id);
    if (reason !== undefined) return { ...check, status: 'unknown', detail: messageOf(reason) };
    const emptyRead = emptyReads.find(({ id }) => id === check.id);
    if (emptyRead !== undefined) return { ...check, status: 'not exercised', detail: messageOf(emptyRead) };
    // A log line that merely resembles a topic given to `none` adds a hint, and leaves the status.
    const near = activity.nearMatches?.find(({ property }) => property === check.id);
    return near === undefined ? check : { ...check, detail: near.hint };
  });
  // A reason such as "the build is stale" belongs to no existing check, so it gets a new one.
  const withoutCheck = reasons.filter(({ id }) => !checks.some((check) => check.id === id));
  return [...withoutCheck.map(createUndecidedCheck), ...checks];
}

/**
 * Creates the check of a property that a verdict lists only if it makes the run inconclusive. If the reason
 * belongs to none of those properties, its own message serves as the guarantee.
 */
function createUndecidedCheck(reason: InconclusiveReason): CheckResult {
  const properties = [operationsSucceed, usesData, currentBuild, freshBoots, hasSubject, startedWorkEnds];
  const guarantee = properties.find(({ id }) => id === reason.id)?.guarantee ?? reason.message;
  return { guarantee, id: reason.id, status: 'unknown', detail: messageOf(reason) };
}

/**
 * Lists the properties of which at least one must hold for a pass to count: those that the user wrote, or
 * else the built-in ones. `own` has the reports of the scenario's `model` and `check`.
 */
export function propertiesOf(
  { always = {}, eventually = {}, rejectsVacuousPass }: CompleteScenario,
  own: readonly CheckReport[],
  all: readonly CheckResult[],
): Pick<Activity, 'properties'> {
  // Only built-in scenarios lack this flag. They need no list, because they have coverage goals instead.
  if (rejectsVacuousPass !== true) return {};
  const written = [
    ...own.flatMap(({ checks }) => checks.map(({ id }) => id)),
    ...Object.keys(always).map((name) => `always/${name}`),
    ...Object.keys(eventually).map((name) => `eventually/${name}`),
  ];
  if (written.length > 0) return { properties: written };
  // That the programs could be simulated says nothing about their correctness.
  return { properties: all.map(({ id }) => id).filter((id) => id !== fullySimulated.id) };
}

/**
 * Detects a test that passes only because its failures were tolerated. If no property held on any data in any
 * run, it returns a reason for each property with a tolerated failure.
 */
function findNeverHeld(runs: readonly VerdictFacts[]): InconclusiveReason[] {
  const results = runs.flatMap(propertyResultsOf);
  if (results.some(({ heldOnData }) => heldOnData)) return [];
  const excused = new Set(results.filter(({ isExcused }) => isExcused).map(({ id }) => id));
  const reason = msg(
    'earned/never-held',
    'it held in no run, so its excused failures could hide any other bug. Narrow the entry in `knownFailures`, or add seeds or a property that the bug does not break',
  );
  return [...excused].map((id) => ({ id, ...reason }));
}

/** Says for each property of a run whether it passed on real data, and whether its failure was tolerated. */
function propertyResultsOf({ activity, checks = {} }: VerdictFacts) {
  // A run that did not finish lists no properties, and neither does a built-in scenario.
  if (activity?.properties === undefined) return [];
  return activity.properties.map((id) => {
    const status = statusOf(id, checks);
    const isExcused = status === 'known failure' || status === 'not guaranteed';
    return { id, heldOnData: hasHeldOnData(id, { activity, checks }), isExcused };
  });
}

/** Whether a property of a run passed, and not merely because all that it read was empty. */
export function hasHeldOnData(
  id: string,
  { activity, checks = {} }: Pick<VerdictFacts, 'activity' | 'checks'>,
): boolean {
  const reads = activity?.reads.filter(({ property }) => property === id) ?? [];
  const wereAllReadsEmpty = reads.length > 0 && reads.every(({ isEmpty }) => isEmpty);
  return statusOf(id, checks) === 'passed' && !wereAllReadsEmpty;
}

/** Looks up a property's status. `idsByStatus` lists only the properties that did not pass. */
function statusOf(id: string, idsByStatus: NonNullable<VerdictFacts['checks']>): string {
  for (const [status, ids] of Object.entries(idsByStatus)) if (ids.includes(id)) return status;
  return 'passed';
}

/** Adds the kinds of operation that never succeeded to the result of a model that had nothing to check. */
export function withFailedKinds(
  verdict: Verdict,
  activity: Pick<Activity, 'operations'>,
  uncheckedModelIds: readonly string[] = [],
): Verdict {
  const causes = findFailedKinds([activity]).map(messageOf);
  if (causes.length === 0) return verdict;
  const detail = msg('earned/model-unchecked', 'the model checked nothing: {causes}', { causes });
  const checks = verdict.checks.map((check) =>
    uncheckedModelIds.includes(check.id) ? { ...check, detail } : check,
  );
  return { ...verdict, checks };
}

/** Returns a reason for each property that read nothing but empty data. */
function findEmptyReads(runs: readonly Activity[]): InconclusiveReason[] {
  const all = runs.flatMap((run) => run.reads);
  return [...Map.groupBy(all, ({ property }) => property).values()]
    .filter((reads) => reads.every(({ isEmpty }) => isEmpty))
    .map((reads) => ({ id: reads[0].property, ...describeEmptyReads(reads) }));
}

/** Whether every property of a run has read nothing but empty data. */
function hasReadNothing(run: Activity): boolean {
  const empty = findEmptyReads([run]);
  return (run.properties ?? []).every((property) => empty.some(({ id }) => id === property));
}

/** Names the empty sources that a property read, with the most useful hint about why they were empty. */
function describeEmptyReads(reads: readonly PropertyRead[]): StructuredMessage {
  const sources = [...new Set(reads.map(({ source }) => source))].slice(0, sourcesShown);
  const hint = reads.find((read) => read.hint)?.hint;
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

/** Returns a reason for each kind of operation that succeeded in no run. */
export function findFailedKinds(runs: readonly Pick<Activity, 'operations'>[]): InconclusiveReason[] {
  const all = runs.flatMap(({ operations }) => operations);
  return [...Map.groupBy(all, ({ kind }) => kind)]
    .filter(([, counts]) => counts.every(({ successes }) => successes === 0))
    .map(([, counts]) => ({
      id: operationsSucceed.id,
      ...describeFailedKind(counts.find(({ hadFaults }) => hadFaults !== true) ?? counts[0]),
    }));
}

function describeFailedKind({ kind, failure, hadFaults }: KindOutcomes): StructuredMessage {
  const fields = { kind, failure: failure ?? null, line: exemptionOf(kind) };
  return hadFaults === true
    ? msg(
        'earned/kind-failed-under-faults',
        '`{kind}` never succeeded, but every run that tried it had faults. In one run, {failure}. Give it time without faults, or add seeds. If it need not succeed, add {line}',
        fields,
      )
    : msg(
        'earned/kind-failed',
        '`{kind}` never succeeded. Without faults, {failure}. If it need not succeed, add {line}',
        fields,
      );
}

/** The reason why a model is not exercised. */
export const modelWithoutSuccess = msg(
  'scenario/model-without-response',
  'no operation succeeded, so the model checked nothing',
);

/** Returns a reason if the model had no successful operation in any run. */
function findUncheckedModel(runs: readonly Activity[]): InconclusiveReason[] {
  // `unexercisedModel` is the id of the model's property, and is set only if no operation succeeded.
  const id = runs[0]?.unexercisedModel;
  if (id === undefined) return [];
  if (runs.some(({ unexercisedModel }) => unexercisedModel === undefined)) return [];
  return [{ id, ...modelWithoutSuccess }];
}

/** Whether a fault had an effect in the run. */
export function hasFaults({ faults }: Activity): boolean {
  return Object.keys(faults).length > 0;
}

/** Returns a reason if a test expects faults, but no fault had an effect in any of its runs. */
function findMissingFaults(runs: readonly Activity[]): InconclusiveReason[] {
  const isScripted = runs.some(hasFollowedScript);
  if (!isScripted && runs.length < faultlessRunsMin) return [];
  if (runs.some((run) => !run.expectsFaults || hasFaults(run))) return [];
  // An idle fault was injected, but no I/O met it. That needs another fix than having no fault at all.
  const families = [...new Set(runs.flatMap(({ idleFaults = [] }) => idleFaults))];
  if (isScripted) {
    // A results file has only the ended items of the runs in which a search has moved the script's waits.
    const hasInjected = runs.some(({ ended = [] }) => ended.includes(anyFaultKey));
    // An open item has the line at which the script got stuck.
    if (families.length === 0 && (hasInjected || findNeverEnded(runs).length > 0)) return [];
    return [{ id: 'scenario/fault-phase', ...describeFaultlessScript(families) }];
  }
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

function describeFaultlessScript(families: readonly string[]): StructuredMessage {
  return families.length > 0
    ? msg(
        'earned/idle-script',
        'the nemesis injected no fault that reached anything in any run: no I/O met the faults of its script ({families}). Choose other faults or machines, or let the programs do more',
        { families },
      )
    : msg(
        'earned/faultless-script',
        'the nemesis injected no fault in any run. Check the conditions in its script, or add seeds. If none is wanted, replace the script by `nemesis.faults` set to []',
      );
}
