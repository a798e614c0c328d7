import { type EtcdScenario, withEtcdOptions } from '../../sim/services/etcd/service.ts';
import { allAlone } from './all_alone.ts';
import { authChurn } from './auth_churn.ts';
import { authTrespass } from './auth_trespass.ts';
import { autoCompaction } from './auto_compaction.ts';
import { badClients } from './bad_clients.ts';
import { bitRot } from './bit_rot.ts';
import { calmChanges } from './calm_changes.ts';
import { calmDays } from './calm_days.ts';
import { carelessOperators } from './careless_operators.ts';
import { cleaningUp } from './cleaning_up.ts';
import { clientPartitions } from './client_partitions.ts';
import { clockDrift } from './clock_drift.ts';
import { clockSteps } from './clock_steps.ts';
import { compactionStorm } from './compaction_storm.ts';
import { corruptLinks } from './corrupt_links.ts';
import { crashStorm } from './crash_storm.ts';
import { defragStorm } from './defrag_storm.ts';
import { diskSwarm } from './disk_swarm.ts';
import { everythingAtOnce } from './everything_at_once.ts';
import { failpointSwarm } from './failpoint_swarm.ts';
import { forgedMessages } from './forged_messages.ts';
import { fsyncErrors } from './fsync_errors.ts';
import { fullDisk } from './full_disk.ts';
import { hastyChanges } from './hasty_changes.ts';
import { hostileRequests } from './hostile_requests.ts';
import { hotKeys } from './hot_keys.ts';
import { hungLeader } from './hung_leader.ts';
import { kubernetes } from './kubernetes.ts';
import { laggingFollowers } from './lagging_followers.ts';
import { lateMessages } from './late_messages.ts';
import { leaderHunt } from './leader_hunt.ts';
import { leaderIsolated } from './leader_isolated.ts';
import { leaderTransfer } from './leader_transfer.ts';
import { leaseHandOvers } from './lease_handovers.ts';
import { leaseHoldersScenario } from './lease_holders.ts';
import { longWayBack } from './long_way_back.ts';
import { lossyNetwork } from './lossy_network.ts';
import { lyingFsync } from './lying_fsync.ts';
import { majorityCrash } from './majority_crash.ts';
import { membershipChurn } from './membership_churn.ts';
import { minorityPartition } from './minority_partition.ts';
import { multiKeyTxnsScenario } from './multi_key_txns.ts';
import { oddPartitions } from './odd_partitions.ts';
import { oneEntryAtATime } from './one_entry_at_a_time.ts';
import { oneKindOfMessage } from './one_kind_of_message.ts';
import { oneWayLink } from './one_way_link.ts';
import { openLoop } from './open_loop.ts';
import { overwrittenWrites } from './overwritten_writes.ts';
import { pausedLeader } from './paused_leader.ts';
import { powerFailure } from './power_failure.ts';
import { quota } from './quota.ts';
import { recipeBarrier } from './recipe_barrier.ts';
import { recipeConfig } from './recipe_config.ts';
import { recipeDiscovery } from './recipe_discovery.ts';
import { recipeElection } from './recipe_election.ts';
import { recipeLock } from './recipe_lock.ts';
import { recipeMirror } from './recipe_mirror.ts';
import { recipeNamespace } from './recipe_namespace.ts';
import { recipePriorityQueue } from './recipe_priority_queue.ts';
import { recipeQueue } from './recipe_queue.ts';
import { recipeSelfMetadata } from './recipe_self_metadata.ts';
import { recipeStm } from './recipe_stm.ts';
import { replacedMachines } from './replaced_machines.ts';
import { returningMachines } from './returning_machines.ts';
import { rollingRestart } from './rolling_restart.ts';
import { rollingUpgrade } from './rolling_upgrade.ts';
import { slowApply } from './slow_apply.ts';
import { slowDisk } from './slow_disk.ts';
import { slowReaders } from './slow_readers.ts';
import { snapshotStorm } from './snapshot_storm.ts';
import { splitVote } from './split_vote.ts';
import { stalledDisk } from './stalled_disk.ts';
import { swappedDisks } from './swapped_disks.ts';
import { swizzle } from './swizzle.ts';
import { unevenLinks } from './uneven_links.ts';
import { v2Keys } from './v2_keys.ts';
import { v2Watches } from './v2_watches.ts';
import { watchBehindSnapshots } from './watch_behind_snapshots.ts';
import { wholeApi } from './whole_api.ts';
import { wholeApiAlone } from './whole_api_alone.ts';

/** In the order that `detcd` lists them. The build appends new files; you may reorder the list. */
const scenarios: readonly EtcdScenario[] = [
  calmDays,
  leaderIsolated,
  splitVote,
  minorityPartition,
  majorityCrash,
  powerFailure,
  oneWayLink,
  rollingRestart,
  lossyNetwork,
  longWayBack,
  pausedLeader,
  crashStorm,
  fullDisk,
  fsyncErrors,
  bitRot,
  slowDisk,
  stalledDisk,
  swappedDisks,
  lyingFsync,
  diskSwarm,
  everythingAtOnce,
  recipeLock,
  recipeElection,
  recipeBarrier,
  recipeQueue,
  recipePriorityQueue,
  recipeStm,
  recipeNamespace,
  recipeDiscovery,
  recipeConfig,
  recipeSelfMetadata,
  recipeMirror,
  membershipChurn,
  leaderTransfer,
  leaseHoldersScenario,
  watchBehindSnapshots,
  compactionStorm,
  quota,
  authChurn,
  hotKeys,
  laggingFollowers,
  openLoop,
  multiKeyTxnsScenario,
  failpointSwarm,
  slowReaders,
  cleaningUp,
  authTrespass,
  leaseHandOvers,
  hungLeader,
  slowApply,
  clockDrift,
  clockSteps,
  unevenLinks,
  corruptLinks,
  swizzle,
  oddPartitions,
  rollingUpgrade,
  clientPartitions,
  leaderHunt,
  defragStorm,
  allAlone,
  calmChanges,
  hastyChanges,
  oneEntryAtATime,
  replacedMachines,
  oneKindOfMessage,
  returningMachines,
  v2Keys,
  v2Watches,
  badClients,
  forgedMessages,
  hostileRequests,
  autoCompaction,
  carelessOperators,
  overwrittenWrites,
  kubernetes,
  snapshotStorm,
  lateMessages,
  wholeApi,
  wholeApiAlone,
];

/**
 * The etcd scenarios. Unless one opts out, its seeds also draw knobs and triggered faults. Most mix many
 * faults and requests, and keep their subject without some of them.
 */
export const catalogue: readonly EtcdScenario[] = scenarios.map((scenario) =>
  withEtcdOptions(scenario, {
    knobs: 'drawn',
    triggeredFaults: true,
    needs: ['crash'],
    ...scenario.machines.etcd.options,
  }),
);
