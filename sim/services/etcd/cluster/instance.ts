/** Connects a cluster to the runner: its clients, its recovery phase, its checks and its state. */
import { toExactText } from '../../../../core/base/bytes.ts';
import type { KeyValue } from '../../../../core/store/mvcc/revision.ts';
import type { ClientPool } from '../../../run/workload/clients.ts';
import type { ServiceContext, ServiceInstance } from '../../../run/scenario/service.ts';
import { windDown } from '../../../run/workload/wind_down.ts';
import type { ClusterRestore, RunSummary } from '../../../trace/run_info.ts';
import type { BaseCluster } from './base_cluster.ts';
import { changedCallsOf } from '../clients/service_calls.ts';
import { WorkloadHistory } from '../clients/workload_history.ts';
import { withPrefix } from '../clients/client_actor.ts';
import { describeSend, explainViolation } from '../explain/violation.ts';
import { failpointStrategies } from './failpoint_strategies.ts';
import { checkClusterHistory } from './history_checks.ts';
import { leaseStrategies } from './lease_strategies.ts';
import { type EtcdNemesisMethods, faultHooksOf } from './nemesis.ts';
import { memberToQuery, queryKeys } from './query.ts';
import { heal, Recovery, type RecoveryChecks, waitForPendingCalls } from './recovery.ts';
import { reportDamage, reportProperties } from './report.ts';
import type { RunFacts, WorkloadClient } from '../workload/scenario.ts';
import { type TriggeredFaults, triggeredStrategies } from './triggered_faults.ts';
import { clientPrefix, recordOf } from '../state/cluster_state.ts';

/** The cluster's state, which a scenario's properties read as `services.etcd`. */
export interface EtcdState {
  /** Counts of what has happened, for coverage goals. */
  readonly facts: RunFacts;
  /** The restores and forced clusters so far, each with its lost writes and stale watchers. */
  readonly restores: readonly ClusterRestore[];
  /**
   * The number of the leader with the highest term among the members that are running and not paused, or 0 if
   * there is none.
   */
  readonly leader: number;
  /**
   * Returns the keys with this prefix and their values, read from the running member with the highest applied
   * index.
   */
  readonly keys: (prefix?: string) => Record<string, string>;
}

/** An etcd cluster in one run. */
export type EtcdInstance = ServiceInstance<EtcdState, WorkloadClient, EtcdNemesisMethods>;

/** The interface for inspecting a cluster, which each implementation of etcd provides. */
export interface ClusterInspector extends RecoveryChecks {
  /** Returns all keys of the running member that is furthest ahead. */
  readKeys(): readonly KeyValue[];
  /** Returns all keys of a running member, in a run that has ended. Throws UsageError if it cannot. */
  readKeysOf(member: number): readonly KeyValue[];
}

/** The cluster of each world. Keeping it out of `EtcdInstance` keeps its types out of the public API. */
export const clusters = new WeakMap<object, BaseCluster>();

/**
 * Returns the hooks that both implementations of etcd have. `failpointsPercent` is the share of the seeds
 * that arm failpoints.
 */
export function createInstance(
  context: ServiceContext,
  cluster: BaseCluster,
  inspector: ClusterInspector,
  triggeredFaults: TriggeredFaults,
  failpointsPercent: number,
): EtcdInstance {
  const { clusterState, copies } = cluster;
  clusters.set(clusterState.world, cluster);
  const { knobs = {}, imported } = clusterState.options;
  const records = imported?.map(recordOf);
  if (records !== undefined) cluster.history.freshPrefix = clientPrefix(records);
  const recovery = new Recovery(cluster, inspector);
  return {
    ...faultHooksOf(cluster),
    state: stateOf(cluster, inspector),
    clients: clientsOf(cluster, recovery, cluster.history.freshPrefix),
    takeChangedCalls: changedCallsOf(cluster.history),
    recordedOptions: {
      ...(Object.keys(knobs).length > 0 && { knobs }),
      ...(records && { imported: records }),
    },
    // These labels seed random streams, so they must not change.
    strategies: (createNemesis) => [
      ...(triggeredFaults === false ? [] : triggeredStrategies(createNemesis('strikes'), triggeredFaults)),
      ...(failpointsPercent === 0
        ? []
        : failpointStrategies(context, createNemesis(`failpoints/${context.name}`), {
            percent: failpointsPercent,
            electionMs: clusterState.timing.electionMs,
          })),
      ...(cluster.clients.length === 0 ? [] : leaseStrategies(createNemesis('leases'), cluster.clients)),
    ],
    recoveryGoals: (step, workloadContinues) => recovery.goals(step, workloadContinues),
    checkMajority: (state, isRoutine) => recovery.bareMajority(state, isRoutine),
    heal: () => heal(cluster),
    checkHistory: () => checkClusterHistory(cluster),
    report: () => reportProperties(cluster, recovery.result),
    // An account follows log indexes and revisions, which are ambiguous after a restore.
    explain: (...args) => (cluster.restores.length === 0 ? explainViolation(cluster, ...args) : null),
    describeSend: (event) => describeSend(cluster, event),
    query: (text, { machine }) =>
      queryKeys(text, () => inspector.readKeysOf(memberToQuery(cluster, machine))),
    identify(violation) {
      const excess = copies.describeExcess(violation);
      if (excess === null) return violation;
      return { ...violation, details: [{ ...excess, role: 'beyondLimits' }, ...violation.details] };
    },
    damage: () => reportDamage(cluster),
    summarize: (summary) => summarize(cluster, summary),
  };
}

function clientsOf(cluster: BaseCluster, recovery: Recovery, prefix: string): ClientPool<WorkloadClient> {
  const history = new WorkloadHistory(cluster.history);
  return {
    start(workload, phase) {
      if (phase === 'finalReads') waitForPendingCalls(cluster);
      for (const client of cluster.clients) {
        // Requests of the setup do not count.
        client.hasRequested = false;
        const { workloadClient, number } = client;
        const own = prefix === '' ? workloadClient : withPrefix(workloadClient, prefix);
        client.install(() => workload(own, number), phase);
      }
    },
    finish(windDownMs, graceMs) {
      const { clients, clusterState } = cluster;
      const scripts = {
        setOver: (isOver: boolean) => clients.forEach((client) => (client.over = isOver)),
        haveFinished: () => clients.every(({ finished }) => finished),
        haveReadersFinished: () => clients.every(({ finished, readsOver }) => finished || !readsOver),
      };
      const hasWoundDown = windDown(clusterState.world, scripts, windDownMs, graceMs);
      for (const client of clients) client.stop();
      return hasWoundDown;
    },
    abort: (number) => cluster.clients[number - 1]?.stop(),
    hasReadOver: () => cluster.clients.some(({ readsOver }) => readsOver),
    hasRequested: () => recovery.hasRequested,
    unscriptedOperations: cluster.history.unscripted,
    history: () => history.list(),
    detailsAt: (position) => history.detailsAt(position),
  };
}

function stateOf(cluster: BaseCluster, inspector: ClusterInspector): EtcdState {
  return {
    restores: cluster.restores,
    get facts() {
      return cluster.clusterState.facts.facts();
    },
    get leader() {
      return cluster.leader();
    },
    keys(prefix = '') {
      cluster.clusterState.world.recorder?.reads.push({ keyPrefix: prefix });
      const pairs = inspector
        .readKeys()
        .map(({ key, value }) => [toExactText(key), toExactText(value)] as const);
      return Object.fromEntries(pairs.filter(([key]) => key.startsWith(prefix)));
    },
  };
}

function summarize(
  { clusterState: { facts }, processes, restores }: BaseCluster,
  summary: RunSummary,
): RunSummary {
  const { operations, messages } = summary;
  const firedFailpoints = processes.flatMap(({ failpoints }) => failpoints.fired);
  return {
    ...summary,
    operations: {
      ok: operations.ok + facts.operations.ok,
      fail: operations.fail + facts.operations.fail,
      unknown: operations.unknown + facts.operations.unknown,
    },
    messages: {
      sent: messages.sent + facts.sentMessages,
      delivered: messages.delivered + facts.deliveredMessages,
      dropped: messages.dropped + facts.lostMessages,
    },
    elections: summary.elections + facts.elections,
    revision: Math.max(...processes.map(({ appliedRevision }) => appliedRevision)),
    ...(restores.length > 0 && { restores: [...restores] }),
    ...(firedFailpoints.length > 0 && { firedFailpoints }),
  };
}
