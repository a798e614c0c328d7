/** Picks the diagnosis that fits a violation, and completes it for the explanation. */
import type { Diagnosis, SourceExcerpt } from '../trace/explanation.ts';
import type { SourceLine, Violation } from '../trace/violation.ts';
import type { RunActions } from './run_actions.ts';
import { diagnoseCrash } from './crash.ts';
import type { DraftDiagnosis } from './diagnosis.ts';
import { diagnoseHang } from './hang.ts';
import { diagnoseRace } from './race.ts';

/** Returns the diagnosis of a hang, a crash or a race. A race may be the cause of the other two. */
export function diagnose(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const effect = diagnoseHang(run, violation) ?? diagnoseCrash(run, violation);
  // A hang has been traced to its cause if it has `lanes`. The last stall need not be related to that.
  if (effect?.kind === 'hang' && effect.lanes !== undefined) return effect;
  const race = diagnoseRace(run, violation);
  if (effect === undefined || race === undefined) return effect ?? race;
  return { ...effect, findings: [...effect.findings, ...race.findings] };
}

/** Returns a diagnosis as plain data, with its source lines. */
export function completeDiagnosis(
  { kind, findings }: DraftDiagnosis,
  excerptOf: (line: SourceLine) => SourceExcerpt,
): Diagnosis {
  return {
    kind,
    findings: findings.map(({ label, source }) => ({ label, ...(source && { source: excerptOf(source) }) })),
  };
}
