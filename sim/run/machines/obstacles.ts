/** Records obstacles, each as a violation or as a warning, and in the run's one list of them. */
import type { Obstacle } from '../../trace/obstacle.ts';
import type { RunWarning } from '../../trace/run_info.ts';
import type { ViolationContext } from '../../trace/violation.ts';
import type { World } from '../world/world.ts';
import { fullySimulated } from './process.ts';
import { messageOf } from '../../base/message.ts';

/** Adds an obstacle to the run. A blocking one replaces an earlier one with the same name that was not. */
export function reportObstacle(world: World, obstacle: Obstacle, context: ViolationContext = {}): void {
  const { kind, name, isBlocking } = obstacle;
  const { location = obstacle.location } = context;
  const key = `${kind} ${name}`;
  const known = world.obstacles.get(key);
  if (known === undefined || (isBlocking && !known.isBlocking))
    world.obstacles.set(key, { ...obstacle, ...(location && { location }) });
  if (!isBlocking) return;
  // A wrong address is an error in the scenario. Any other obstacle is a limit of detcd.
  const subject = kind === 'host' ? undefined : ({ kind: 'unsupportedCall' } as const);
  world.report(fullySimulated, messageOf(obstacle), { ...context, ...(subject && { subject }) });
}

/** Returns the warnings of a run, with those of its obstacles. */
export function warningsOf({ warnings, obstacles }: World): RunWarning[] {
  const survived = [...obstacles.values()].filter(({ isBlocking }) => !isBlocking);
  return [
    ...survived.map(({ location, ...each }) => ({ ...messageOf(each), ...(location && { location }) })),
    ...warnings.values(),
  ];
}
