/** The three verdicts that every command and test adapter reports, with their exit codes. */
import { type Verdict, type VerdictName, verdictNameOf } from '../trace/run_info.ts';
import { exitCodes } from './exit_codes.ts';
import type { Style } from './format.ts';

export { type VerdictName, verdictNameOf };

const colors = { passed: 'green', failed: 'red', inconclusive: 'yellow' } as const;

/** Formats a verdict line, such as `FAILED  raft/election-safety`. */
export function formatVerdict(name: VerdictName, reason: string, style: Style): string {
  return style(`${name.toUpperCase()}  ${reason}`, colors[name]);
}

/** The process exit code for a run. */
export function runExitCode(verdict: Verdict): number {
  return exitCodes[verdictNameOf(verdict)];
}
