/** `detcd/lab`: the stages of the Raft lab (docs/how-to/lab.md). It also loads in a browser. */
import { describeValue, UsageError } from '../../sim/base/input.ts';
import type { FaultFamily } from '../../sim/faults/families.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import type { ProgramFunction } from '../../sim/runtimes/callback/callback.ts';
import { finalRequests, putWorkload, retryWorkload } from './clients.ts';
import { labCluster } from './cluster.ts';
import { includesStage, type StageName, stageNames, stageNumber } from './stages.ts';

export type { Command } from './clients.ts';
export type { StageName } from './stages.ts';

const descriptions: Readonly<Record<StageName, string>> = {
  elections: 'The members elect one leader for each term, despite partitions, pauses and unreliable links.',
  replication: "The leader replicates the clients' writes, and no committed entry is ever lost.",
  persistence: 'Votes and entries survive crashes and power losses.',
  clients: 'Reads are linearizable, and a retried request takes effect once.',
  snapshots: 'Snapshots bound the log and the disk, and bring lagging members up to date.',
};

const networkFaults: readonly FaultFamily[] = ['partition', 'network', 'pause'];
const diskFaults: readonly FaultFamily[] = ['crash', 'kill', 'slowDisk'];

const commonStrategies = ['outage', 'degrade', 'depose-after-response'];
/** The attacks on the rules of each stage's guide. With all strategies, each would be played too seldom. */
const stageStrategies: Readonly<Record<StageName, readonly string[]>> = {
  elections: ['duplicate-votes'],
  replication: ['hold-responses', 'reverse-appends', 'deafen-leader'],
  persistence: ['crash-voter', 'crash-replica', 'missing-sync', 'first-boot'],
  clients: ['late-request', 'late-response', 'confirm-deposed', 'pause-leader'],
  snapshots: ['delay-catch-up', 'late-response', 'snapshot-over-match', 'snapshot-over-conflict'],
};

/**
 * Returns the scenario that tests a Raft implementation in one stage of the lab. It has three members, unless
 * `--members` asks for more. Throws UsageError for an unknown stage, or if `program` is not a function.
 *
 * @example
 * import { labStage } from 'detcd/lab';
 *
 * export default labStage('elections', (machine) => {
 *   machine.show({ role: 'follower', term: 0, vote: null });
 *   return {};
 * });
 */
export function labStage(stage: StageName, program: ProgramFunction): Scenario {
  if (!stageNames.includes(stage))
    throw new UsageError(
      `labStage(): expected one of ${stageNames.join(', ')}, found ${describeValue(stage)}.`,
    );
  const hasRetries = includesStage(stage, 'clients');
  return {
    name: `lab-${stageNumber(stage)}-${stage}`,
    description: descriptions[stage],
    machines: { raft: labCluster(stage, program) },
    durationMs: 15_000,
    recoveryMs: 0,
    nemesis: {
      faults: [...networkFaults, ...(includesStage(stage, 'persistence') ? diskFaults : [])],
      strategies: [...commonStrategies, ...stageStrategies[stage]],
    },
    ...(includesStage(stage, 'replication') && {
      workload: hasRetries ? retryWorkload : putWorkload,
      finalReads: finalRequests(hasRetries),
    }),
  };
}
