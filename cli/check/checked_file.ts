/** The result of `detcd check` for one file, which the terminal and the HTML page both show. */
import { sequentialGuarantee } from '../../sim/checkers/linearizability/sequential.ts';
import type { HistoryCheckResult, HistoryViolation, ParsedHistory } from '../../sim/files/history_file.ts';
import { plural } from '../../sim/report/format.ts';

export interface CheckedFile {
  readonly file: string;
  readonly result: HistoryCheckResult;
  /**
   * The file name of this history's timeline, which is next to the HTML summary. Null if none was written.
   */
  readonly timeline: string | null;
}

export interface CheckedHistory extends Omit<CheckedFile, 'timeline'> {
  readonly recorded: ParsedHistory;
}

export interface InvalidFile {
  readonly file: string;
  /** The reason why the file cannot be checked. The message names the file. */
  readonly error: string;
}

/** Names the model for the verdict line, such as `store model: linearizable` or `set model (guessed)`. */
export function describeModel({ model, otherModels, isLinearizable, checks }: HistoryCheckResult): string {
  const name = `${model} model${otherModels.length > 0 ? ' (guessed)' : ''}`;
  if (checks.some(({ id, status }) => id === sequentialGuarantee.id && status === 'passed'))
    return `${name}: only sequential consistency was checked, because no :time relates the processes`;
  return isLinearizable ? `${name}: linearizable` : name;
}

/** Returns the sentences that qualify a verdict: its assumptions, and what other models say. */
export function describeAssumptions({ assumptions, stronger, otherModels }: HistoryCheckResult): string[] {
  const sentences = assumptions.map(({ message }) => `Assumed: ${message}.`);
  if (stronger !== undefined) {
    const [violation] = stronger.violations;
    const outcome = { passed: 'passes too', failed: 'fails', inconclusive: 'is undecided' }[stronger.verdict];
    const reason = violation === undefined ? '.' : `: ${violation.message}`;
    sentences.push(`The stronger ${stronger.model} model ${outcome}${reason}`);
  }
  if (otherModels.length > 0)
    sentences.push(`To check another model, pass --model with one of: ${otherModels.join(', ')}.`);
  return sentences;
}

/** Returns the first violation of each kind. */
export function distinctViolations({ violations }: HistoryCheckResult): HistoryViolation[] {
  return violations.filter(({ total }) => total !== undefined);
}

/** Returns a sentence with the number of violations, or none if there is only one. */
export function describeTotal(result: HistoryCheckResult): string[] {
  const kinds = distinctViolations(result);
  const count = kinds.reduce((sum, { total = 0 }) => sum + total, 0);
  return count > 1 ? [`${plural(count, 'violation')} of ${plural(kinds.length, 'kind')}.`] : [];
}

/** Returns a sentence with the number of violations that are like this one, or none. */
export function describeLike({ total = 1 }: HistoryViolation): string[] {
  return total > 1 ? [`${plural(total - 1, 'more violation')} of this kind.`] : [];
}
