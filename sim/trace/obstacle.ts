/** The things that a program needs but the simulation does not have, as data. */
import type { StructuredMessage } from '../base/message.ts';
import type { SourceLine } from './violation.ts';

/** Something that a program used but the simulation does not have. Its message includes the fix. */
export interface Obstacle extends StructuredMessage {
  /** A native add-on, an address where nothing listens, or an API that is not simulated. */
  readonly kind: 'add-on' | 'host' | 'api';
  /** The add-on's package, the address (`host` or `host:port`), or the API. */
  readonly name: string;
  /** The first machine that met it. That of a database's setup program is called `NAME-setup`. */
  readonly machine: string;
  /** Whether it violates `process/fully-simulated`. Otherwise it is also among the run's warnings. */
  readonly isBlocking: boolean;
  /** The line of the program that met it, if that is known. */
  readonly location?: SourceLine;
}

/** Returns one line for an obstacle: its kind, its source line and its message. */
function describeObstacle({ kind, location, message }: Obstacle): string {
  return `${kind.padEnd(6)}  ${message}${location === undefined ? '' : ` (${location.file}:${location.line})`}`;
}

/** Returns the list of obstacles for a report, or no line if there is none. */
export function obstacleLines(obstacles: readonly Obstacle[] = []): string[] {
  if (obstacles.length === 0) return [];
  return ['Not simulated:', ...obstacles.map((each) => `  ${describeObstacle(each)}`)];
}
