/** The stages of the Raft lab. Each one asks for everything that the earlier ones do. */

/** The names of the lab's stages, in order. */
export const stageNames = ['elections', 'replication', 'persistence', 'clients', 'snapshots'] as const;

/**
 * The name of a stage of the lab.
 * @useDeclaredType
 */
export type StageName = (typeof stageNames)[number];

/** Returns the number of a stage, from 1. */
export function stageNumber(stage: StageName): number {
  return stageNames.indexOf(stage) + 1;
}

/** Whether `stage` asks for the subject of `earlier` too. */
export function includesStage(stage: StageName, earlier: StageName): boolean {
  return stageNumber(stage) >= stageNumber(earlier);
}

/** Returns the size of a seed's cluster. Some bugs need five members, and others show sooner with three. */
export function membersOfSeed(seed: number): number {
  // Odd and even seeds get different faults (sim/faults/strategies/seed_plan.ts), and each size needs both.
  return seed % 4 < 2 ? 3 : 5;
}

/** Returns the path of a stage's guide within a lab's folder. */
export function guideOf(stage: StageName): string {
  return `guides/${stageNumber(stage)}-${stage}.md`;
}

/** Returns the path of a stage's scenario within a lab's folder. */
export function scenarioFileOf(stage: StageName): string {
  return `stages/${stageNumber(stage)}-${stage}.ts`;
}
