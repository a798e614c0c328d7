import type { CompleteScenario } from '../sim/run/scenario.ts';
import { plantedBugs } from './bugs/registry.ts';
import { emptyCluster, lessonScenarios } from './lessons/lessons.ts';
import { recordedScenarios } from './lessons/recorded.ts';
import { catalogue } from './etcd/index.ts';
import { comparingLessons } from './models/failover.ts';
import { systemStories } from './models/index.ts';

export { catalogue };

/** Those of etcd, and those of the systems that it is compared with. */
export const allScenarios: readonly CompleteScenario[] = [...catalogue, ...systemStories];

/** What is found by its name alone: lessons' small stories, an empty cluster, the scripts of planted bugs. */
export const unlisted: readonly CompleteScenario[] = [
  ...lessonScenarios,
  ...comparingLessons,
  ...recordedScenarios(allScenarios),
  emptyCluster,
  ...plantedBugs.flatMap(({ script }) => (script === null ? [] : [script.scenario])),
];

export function findScenario(name: string): CompleteScenario | undefined {
  return [...allScenarios, ...unlisted].find((scenario) => scenario.name === name);
}
