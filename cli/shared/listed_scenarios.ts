import { catalogue } from '../../scenarios/etcd/index.ts';
import { modelScenarios } from '../../scenarios/models/index.ts';
import { bySubject } from '../../scenarios/listing/subjects.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { whyNotOnUpstream } from '../../sim/services/etcd/service.ts';
import { leaderFailover } from '../../scenarios/leader_failover.ts';

interface ListedScenario {
  readonly name: string;
  readonly group: string;
  readonly description: string;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly sometimes: readonly string[];
  /** The reason why it does not run with `--etcd`. Absent if it does. */
  readonly notOnUpstream?: string;
}

/**
 * The built-in scenarios as `detcd list` shows them. `tools/program.vite.config.ts` evaluates this module at
 * build time and bundles only the data, because importing the scenarios would load the simulator.
 */
export const listedScenarios: readonly ListedScenario[] = bySubject([
  leaderFailover,
  ...catalogue,
  ...modelScenarios,
]).map((scenario) => {
  const { name, subject, description, clients, durationMs, sometimes } = scenario;
  const members = layoutOf(scenario).primary.members.length;
  const notOnUpstream = whyNotOnUpstream(scenario);
  return {
    name,
    group: subject,
    description,
    members,
    clients,
    durationMs,
    sometimes: Object.keys(sometimes ?? {}),
    ...(notOnUpstream !== null && { notOnUpstream }),
  };
});
