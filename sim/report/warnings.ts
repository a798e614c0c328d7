/** A run's warnings as text. */
import { obstacleLines } from '../trace/obstacle.ts';
import type { RunInfo, RunWarning } from '../trace/run_info.ts';

/** Returns a warning's message, after its source line if that is known. */
export function describeWarning({ location, message }: Omit<RunWarning, 'kind'>): string {
  return location === undefined ? message : `${location.file}:${location.line}: ${message}`;
}

/** Returns one line for each warning of a run. */
export function warningLines({ warnings = [] }: Pick<RunInfo, 'warnings'>): string[] {
  return warnings.map((warning) => `warning: ${describeWarning(warning)}`);
}

/** Lists the obstacles of a run that did not pass, unless its first violation states the only one. */
export function failureObstacleLines({
  verdict,
  obstacles = [],
}: Pick<RunInfo, 'verdict' | 'obstacles'>): string[] {
  const isStated = obstacles.length === 1 && obstacles[0]?.messageId === verdict.violations[0]?.messageId;
  return verdict.passed || isStated ? [] : obstacleLines(obstacles);
}

/** Returns the warnings that `failureObstacleLines` does not list. */
export function warningsBesidesObstacles({
  verdict,
  warnings = [],
  obstacles = [],
}: RunInfo): readonly RunWarning[] {
  if (verdict.passed) return warnings;
  return warnings.filter(({ messageId }) => !obstacles.some((each) => each.messageId === messageId));
}
