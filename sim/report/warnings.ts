/** A run's warnings as text. */
import type { RunInfo, RunWarning } from '../trace/run_info.ts';

/** Returns a warning's message, after its source line if that is known. */
export function describeWarning({ location, message }: RunWarning): string {
  return location === undefined ? message : `${location.file}:${location.line}: ${message}`;
}

/** Returns one line for each warning of a run. */
export function warningLines({ warnings = [] }: Pick<RunInfo, 'warnings'>): string[] {
  return warnings.map((warning) => `warning: ${describeWarning(warning)}`);
}
