/** What the author of a scenario needs, as `detcd/scenario`: its types, workloads, byte strings, and the recipes of docs/RECIPES.md. */
import { Barrier, DoubleBarrier } from '../core/client/recipes/barrier.ts';
import { Election, LeaderObserver } from '../core/client/recipes/election.ts';
import * as follow from '../core/client/recipes/follow.ts';
import { ConfigFollower, Follower, SelfMetadata, ServiceView } from '../core/client/recipes/follow.ts';
import { FencedRegister, Mutex } from '../core/client/recipes/lock.ts';
import { Mirror } from '../core/client/recipes/mirror.ts';
import { PriorityQueue, Queue } from '../core/client/recipes/queue.ts';
import { openSession as open, Session } from '../core/client/recipes/session.ts';
import * as stm from '../core/client/recipes/stm.ts';
import { script } from '../sim/world/script.ts';

export type {
  CallResult,
  MemberSettings,
  RunFacts,
  Scenario,
  SometimesGoal,
  Workload,
  WorkloadClient,
} from '../sim/services/etcd/scenario.ts';
export type { ClientNote, Observed, ScenarioCheck } from '../sim/run/scenario.ts';
export type { Story } from '../sim/faults/story.ts';
export type { RandomStream } from '../sim/world/random.ts';
export type { Script } from '../sim/world/script.ts';
export type { LinkParameters } from '../sim/world/network.ts';
export type { CrashMode, DiskFaultSettings } from '../sim/world/disk/faults.ts';
export { catalogue, findScenario } from './catalogue.ts';
export { type RegistersOptions, mixedRegisters, registers } from './workloads/registers.ts';
export { type KeyChoice, uniformKeys } from './workloads/traffic.ts';
export { type PaceOptions, paceDefaults, turnedAwayTopic } from './workloads/traffic.ts';
export type { TrafficOptions } from './workloads/traffic.ts';
export type { Weights } from './workloads/traffic.ts';
export {
  type EtcdChoice,
  type EtcdTrafficOptions,
  etcdMixes,
  etcdTraffic,
  etcdTrafficRange,
} from './workloads/etcd_traffic.ts';
export {
  type KubernetesMix,
  type KubernetesOptions,
  kubernetesMixes,
  kubernetesRange,
  kubernetesTraffic,
} from './workloads/kubernetes_traffic.ts';
export { type MultiKeyOptions, judgeMultiKeyTxns, multiKeyTxns } from './workloads/multi_key_txns.ts';
export { judgeV2Watches } from './workloads/v2_watches.ts';
export { type V2Choice, type V2TrafficOptions, judgeV2, v2Traffic } from './workloads/v2_traffic.ts';
export { type V2WatcherOptions, v2Watcher } from './workloads/v2_watches.ts';
export { type WatchReaderOptions, watchReaders } from './workloads/watch_readers.ts';
export { type CompactorOptions, compactor } from './workloads/watch_readers.ts';
export { judgeUndisturbed, undisturbed } from './workloads/undisturbed.ts';
export { type Role, roles } from './workloads/traffic.ts';
export { bytes, endOfKeys, prefixEnd, prefixRange, text } from '../core/client/keys.ts';
export type { ByteString } from '../core/base/bytes.ts';
export type { EtcdClient, Outcome, Task } from '../core/client/api.ts';
export type { Attempt } from '../core/client/recipes/attempt.ts';
export { ownedBy, type Ownership } from '../core/client/recipes/lock.ts';
export { withNamespace } from '../core/client/recipes/namespace.ts';
export type { Isolation, Transaction } from '../core/client/recipes/stm.ts';
export { Barrier, ConfigFollower, DoubleBarrier, Election, FencedRegister, Follower, LeaderObserver };
export { Mirror, Mutex, PriorityQueue, Queue, script, SelfMetadata, ServiceView, Session };

/** Grants a lease and begins to renew it. */
export const openSession = script(open, 'openSession');
/** Writes a version of a configuration, for `ConfigFollower`. */
export const publish = script(follow.publish, 'publish');
/** Puts an instance on a service's list, for as long as its session lives. */
export const register = script(follow.register, 'register');
/** Takes it off. */
export const unregister = script(follow.unregister, 'unregister');
/** Runs a transaction, again if what it read has changed. */
export const transact = script(stm.transact, 'transact');

// The methods of recipes tell a forgotten `yield*`, too. Done here and in place: core knows no scenarios, the classes stay themselves, and a
// process that runs only the catalogue never loads this.
for (const { prototype } of [
  Barrier,
  ConfigFollower,
  DoubleBarrier,
  Election,
  FencedRegister,
  Follower,
  LeaderObserver,
  Mirror,
  Mutex,
  PriorityQueue,
  Queue,
  SelfMetadata,
  ServiceView,
  Session,
]) {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors<object>(prototype))) {
    if (name !== 'constructor' && typeof value === 'function')
      Reflect.set(prototype, name, script(value, name));
  }
}
