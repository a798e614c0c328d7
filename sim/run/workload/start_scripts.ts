/** Starts the clients' scripts, so that their errors count in the same way on every pool of clients. */
import type { Script } from '../../world/script.ts';
import { asError, reportThrown, ScenarioCodeError } from '../machines/process.ts';
import { lastResponsesOf } from '../machines/thrown.ts';
import type { World } from '../world/world.ts';
import { type ClientPool, ScriptClients, type WorkloadPhase } from './clients.ts';

/** Starts a phase. An error of the user's code ends its client's script, and is a violation. */
export function startScripts(
  world: World,
  pool: ClientPool<unknown>,
  phase: WorkloadPhase,
  workload: (client: unknown, number: number) => Script,
): void {
  // The default clients are processes of the generic kind, whose host reports their errors.
  if (pool instanceof ScriptClients) return pool.start(workload, phase);
  pool.start(function* (client, number) {
    try {
      yield* workload(client, number);
    } catch (error) {
      if (!(error instanceof ScenarioCodeError)) throw error;
      const lane = world.endpointOfClient(number);
      const cause = lastResponsesOf(world, lane).at(-1) ?? -1;
      const thrower = { lane, name: world.nameOf(lane), cause };
      reportThrown(world, { ...thrower, identify: (context) => context }, asError(error.cause));
      pool.abort?.(number);
    }
  }, phase);
}
