/** The three verdicts that every command and test adapter reports, with their exit codes. */
import type { Verdict } from '../trace/run_info.ts';
import { exitCodes } from './errors.ts';
import type { Style } from './format.ts';

/** `inconclusive`: no violation was found, but the run does not show that the properties hold. */
export type VerdictName = 'passed' | 'failed' | 'inconclusive';

const colors = { passed: 'green', failed: 'red', inconclusive: 'yellow' } as const;

/** Classifies a run. A run that did not pass and has no violation is inconclusive. */
export function verdictNameOf({ passed, violations }: Verdict): VerdictName {
  if (passed) return 'passed';
  return violations.length > 0 ? 'failed' : 'inconclusive';
}

/** Formats a verdict line, such as `FAILED  raft/election-safety`. */
export function formatVerdict(name: VerdictName, reason: string, style: Style): string {
  return style(`${name.toUpperCase()}  ${reason}`, colors[name]);
}

/** The process exit code for a run. */
export function runExitCode(verdict: Verdict): number {
  return exitCodes[verdictNameOf(verdict)];
}
