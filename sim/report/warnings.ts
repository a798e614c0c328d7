/** A run's warnings as text. */
import { obstacleLines } from '../trace/obstacle.ts';
import type { RunInfo, RunWarning } from '../trace/run_info.ts';
import { type StructuredMessage, templateKey } from '../base/message.ts';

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
  const [first] = verdict.violations;
  const isStated = obstacles.length === 1 && first !== undefined && isAmong(first, obstacles);
  return verdict.passed || isStated ? [] : obstacleLines(obstacles);
}

/** Returns the warnings that `failureObstacleLines` does not list. */
export function warningsBesidesObstacles({
  verdict,
  warnings = [],
  obstacles = [],
}: RunInfo): readonly RunWarning[] {
  if (verdict.passed) return warnings;
  return warnings.filter((warning) => !isAmong(warning, obstacles));
}

function isAmong(message: StructuredMessage, others: readonly StructuredMessage[]): boolean {
  return others.some((other) => templateKey(other) === templateKey(message));
}
