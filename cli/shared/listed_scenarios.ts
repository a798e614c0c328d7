import { catalogue } from '../../scenarios/etcd/index.ts';
import { systemStories } from '../../scenarios/models/index.ts';
import { layoutOf } from '../../sim/run/layout.ts';

interface ListedScenario {
  readonly name: string;
  readonly description: string;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly sometimes: readonly string[];
}

/**
 * The catalogue as `detcd list` shows it. The bundled command line has only the data: `tools/program.vite.config.mjs` works this module out
 * when it builds, because stories bring the simulator.
 */
export const listedScenarios: readonly ListedScenario[] = [...catalogue, ...systemStories].map((scenario) => {
  const { name, description, clients, durationMs, sometimes } = scenario;
  const members = layoutOf(scenario).primary.members.length;
  return { name, description, members, clients, durationMs, sometimes: sometimes.map(({ goal }) => goal) };
});
