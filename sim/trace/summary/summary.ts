/**
 * The summary of a run: its verdict, one sentence, and one sequence of steps. Commands, tests, JSON and the
 * report page all state a run from this. The rest of `RunInfo` is for `--verbose` and `detcd show`.
 *
 * It is derived when it is shown, and is never stored. Every string may come from the program under test, so
 * a renderer must escape it.
 */
import { messageOf, type StructuredMessage, verbatimText } from '../../base/message.ts';
import { describeControl } from './control_text.ts';
import { describeExperiments, type Finding } from './experiments_text.ts';
import type { Step } from '../explanation.ts';
import { headlineOf } from './headline.ts';
import { type RunInfo, type VerdictName, verdictNameOf } from '../run_info.ts';
import type { Violation, ViolationDetail } from '../violation.ts';
import type { ServiceProfile } from './service_profile.ts';

/** The summary of a run. */
export interface Summary {
  readonly outcome: VerdictName;
  /** Absent unless the outcome is `failed`. */
  readonly failure?: FailureSummary;
}

/** The summary of a run's failure, which is its first violation. */
export interface FailureSummary extends Pick<Violation, 'id' | 'location'> {
  /** The headline of one of detcd's properties, or else the violation's own message. */
  readonly headline: StructuredMessage;
  /** The name that the scenario has given to the property, unless the headline contains it. */
  readonly name?: string;
  /** The violation's message, unless that is the headline. */
  readonly message?: StructuredMessage;
  /** The violation's details that the steps do not show. */
  readonly details: readonly ViolationDetail[];
  /** The steps that lead to the violation, and last the violation. Empty if the run was not explained. */
  readonly steps: readonly Step[];
  /** The result of the control run. Absent if there was none, or if it has shown nothing. */
  readonly control?: StructuredMessage;
  /** The statements of the experiments that narrow the cause. */
  readonly findings: readonly Finding[];
  /** The injected bugs. */
  readonly bugs: readonly string[];
  /** The first violation of each other property. */
  readonly others: readonly Violation[];
}

/** The parts of a run that its summary states. */
export type SummarizedRun = Pick<RunInfo, 'verdict' | 'options' | 'explanation'>;

/** Returns the summary of a run. */
export function summaryOf(run: SummarizedRun, profiles: readonly ServiceProfile[]): Summary {
  const failure = failureSummaryOf(run, profiles);
  return { outcome: verdictNameOf(run.verdict), ...(failure && { failure }) };
}

function failureSummaryOf(
  { verdict, options, explanation }: SummarizedRun,
  profiles: readonly ServiceProfile[],
): FailureSummary | undefined {
  const { violations } = verdict;
  const [violation] = violations;
  if (violation === undefined) return undefined;
  const { id, location, name } = violation;
  const message = messageOf(violation);
  const headline = headlineOf(violation, profiles, violations);
  const steps = explanation?.steps ?? [];
  const control = explanation && describeControl(explanation);
  // The details of detcd's own safety properties list operations and events, as the steps do.
  const isRetold = headline !== undefined && violation.kind !== 'liveness' && steps.length > 1;
  return {
    id,
    ...(location && { location }),
    ...(headline === undefined ? { headline: message } : { headline, message }),
    // The message of a property that the user named may say no more than that it returned false.
    ...(name !== undefined && !(verbatimText(violation) ?? '').includes(name) && { name }),
    details: violation.details.filter((detail) => !isAmongSteps(detail, steps, isRetold)),
    steps,
    ...(control && { control }),
    findings: explanation === undefined ? [] : describeExperiments(explanation, steps),
    bugs: injectedBugsOf(options.bugs, profiles),
    others: violations.filter(
      (each, at) => at > 0 && violations.findIndex((other) => other.id === each.id) === at,
    ),
  };
}

/** Returns a run's `bugs` without the known issues of a release, which are selected and not injected. */
export function injectedBugsOf(bugs: readonly string[], profiles: readonly ServiceProfile[]): string[] {
  return bugs.filter((bug) => !profiles.some((each) => each.isKnownIssue?.(bug)));
}

function isAmongSteps({ role, fields }: ViolationDetail, steps: readonly Step[], isRetold: boolean): boolean {
  if (role === 'logLine') return steps.some(({ isEvidence, atNs }) => isEvidence && atNs === fields['atNs']);
  return isRetold && role === undefined;
}
