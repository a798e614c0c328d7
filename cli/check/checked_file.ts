/** The result of `detcd check` for one file, which the terminal and the HTML page both show. */
import { sequentialGuarantee } from '../../sim/checkers/linearizability/sequential.ts';
import type { HistoryCheckResult, ParsedHistory } from '../../sim/files/history_file.ts';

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
