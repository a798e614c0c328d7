/**
 * Lists the findings of all subjects. One cause is one finding, as in the terminal, whichever subjects it
 * failed.
 */
import { sum } from 'd3';
import type { RunFinding, SubjectResults, SubjectTally } from '../../sim/trace/summary/results.ts';

type Tallied = SubjectResults & { readonly tally: SubjectTally };

/** A subject's runs that have one cause. */
export interface FindingPart<Subject> extends RunFinding {
  readonly subject: Subject;
}

/** A cause, with a part for each subject. The first part has the run that the messages describe. */
export interface MergedFinding<Subject> {
  readonly parts: readonly [FindingPart<Subject>, ...FindingPart<Subject>[]];
  readonly runs: number;
}

/** Returns the findings, the most frequent first. */
export function mergeFindings<Subject extends Tallied>(
  subjects: readonly Subject[],
): MergedFinding<Subject>[] {
  const all = subjects
    .flatMap((subject) => subject.tally.findings.map((finding) => ({ ...finding, subject })))
    // A test with `finds` passes because of its failure.
    .map((part) => (part.subject.status === 'passed' ? { ...part, outcome: part.subject.status } : part))
    .sort((a, b) => Number(a.described === undefined) - Number(b.described === undefined));
  return [...Map.groupBy(all, (part) => part.cause ?? part).values()]
    .map((parts) => ({ parts, runs: sum(parts, ({ runs }) => runs) }))
    .sort((a, b) => b.runs - a.runs || (a.parts[0].cause ?? 0) - (b.parts[0].cause ?? 0));
}
