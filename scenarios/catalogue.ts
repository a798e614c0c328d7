import type { Nemesis } from '../sim/faults/nemesis.ts';
import type { CompleteScenario } from '../sim/run/scenario/scenario.ts';
import { injectedBugs } from './bugs/registry.ts';
import { canaryScenario } from './canary.ts';
import { challengeScenarios } from './lessons/challenges.ts';
import { busyCluster, emptyCluster, lessonScenarios } from './lessons/lessons.ts';
import { storageScenarios } from './lessons/storage.ts';
import { recordedScenarios } from './lessons/recorded.ts';
import { catalogue as etcdScenarios } from './etcd/index.ts';
import { leaderFailover } from './leader_failover.ts';
import { detection } from './models/detection.ts';
import { comparingLessons, failover } from './models/failover.ts';
import { capacity } from './models/multiraft_scenarios.ts';
import { modelScenarios } from './models/index.ts';
import { leaderRemovesItself } from './upstream/leader_removes_itself.ts';
import { upstreamUpgrade } from './upstream/upgrade.ts';
import { withOrigin } from '../sim/run/scenario/origin.ts';
import type { EtcdScenario } from '../sim/services/etcd/service.ts';

/**
 * Marks scenarios as built in, so that the loader recognizes them without a lookup by name. They share
 * workloads that read `client.over`, so only those that set `windDownMs` get time to finish.
 */
function builtIn<Given extends CompleteScenario>(scenarios: readonly Given[]): readonly Given[] {
  return scenarios.map((scenario) => withOrigin({ windDownMs: 0, ...scenario }, {}));
}

/**
 * Makes a script's faults detcd's own (see `FaultOrigin`). These scripts choose faults and targets at random,
 * for any seed and size, and rely on the fault atlas. The mark is on the script, so that a copy keeps it.
 */
function drawn<Given extends CompleteScenario>(scenario: Given): Given {
  const { nemesis: script } = scenario;
  if (typeof script !== 'function' || script.length === 0) return scenario;
  return {
    ...scenario,
    *nemesis(nemesis: Nemesis) {
      yield* script(nemesis.asDrawn());
    },
  };
}

/** Makes a script also ask that a quorum serve alone, if its faults last until the recovery phase. */
function withMajorityCheck(scenario: EtcdScenario): EtcdScenario {
  const { nemesis: script } = scenario;
  if (typeof script !== 'function' || script.length === 0) return scenario;
  return {
    ...scenario,
    *nemesis(nemesis) {
      if (nemesis.members.length >= 3) nemesis.checkMajority('etcd', 'partitioned');
      yield* script(nemesis);
    },
  };
}

/** The etcd scenarios. Unless one opts out, its seeds also draw knobs and triggered faults. */
export const catalogue: readonly EtcdScenario[] = builtIn(etcdScenarios.map(withMajorityCheck).map(drawn));

/**
 * All listed scenarios: those for etcd, followed by those for the models of other systems, such as Redis and
 * ZooKeeper.
 */
export const allScenarios: readonly CompleteScenario[] = [
  ...catalogue,
  ...builtIn(modelScenarios.map(drawn)),
];

/**
 * Scenarios that can be run by name but that no swarm of the catalogue runs: that of `npm start`, lessons,
 * recorded fault schedules, the live clusters, and the scenarios that reproduce injected bugs.
 */
export const unlisted: readonly CompleteScenario[] = builtIn([
  drawn(leaderFailover),
  ...lessonScenarios,
  ...storageScenarios,
  ...challengeScenarios,
  ...comparingLessons,
  ...recordedScenarios(allScenarios).map(drawn),
  emptyCluster,
  busyCluster,
  ...injectedBugs.flatMap(({ script }) => (script === null ? [] : [script.scenario])),
]);

/**
 * Scenarios that exist to test upstream etcd. They run only by name, because they need Go or are known to
 * fail.
 */
const upstreamScenarios: readonly CompleteScenario[] = builtIn(
  [upstreamUpgrade, leaderRemovesItself].map(drawn),
);

/** The built-in comparisons. Their scenarios count in variables, so each run gets a new instance. */
export const studies: ReadonlyMap<string, readonly CompleteScenario[]> = new Map(
  Object.entries<readonly (() => CompleteScenario)[]>({ failover, detection, capacity }).map(
    ([name, variants]) => [name, variants.map((create) => withOrigin(create(), { reload: create }))],
  ),
);

/** Every scenario that can be run by name. */
export const builtInScenarios: readonly CompleteScenario[] = [
  ...allScenarios,
  ...unlisted,
  ...upstreamScenarios,
  ...builtIn([canaryScenario]),
  ...[...studies.values()].flat(),
];

/**
 * Returns the built-in scenario with this name (see `detcd list`), or undefined if there is none.
 *
 * @example
 * import { findScenario } from 'detcd/etcd';
 *
 * console.log(findScenario('hung-leader')?.description);
 */
export function findScenario(name: string): CompleteScenario | undefined {
  return builtInScenarios.find((scenario) => scenario.name === name);
}
