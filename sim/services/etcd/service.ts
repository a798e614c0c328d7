/**
 * etcd as a service that any scenario can include, together with its invariants, history checkers, faults and
 * settings. Members exchange message objects over the simulated links, so a run needs neither the TCP model
 * nor the Node runtime.
 */
import * as z from 'zod';
import { emptyByteString, toText } from '../../../core/base/bytes.ts';
import { bugIds, isBugId } from '../../../core/bugs.ts';
import { memberLimits, membersMax } from '../../../core/limits.ts';
import { checkInput, UsageError, wholeNumber } from '../../base/input.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { ClientPool } from '../../run/clients.ts';
import { finalKey } from '../../run/partial_workload.ts';
import type { Run } from '../../run/run.ts';
import type { CompleteScenario } from '../../run/scenario.ts';
import type { Service, ServiceContext, ServiceInstance } from '../../run/service.ts';
import { World } from '../../run/world.ts';
import type { Knobs, RunSummary } from '../../trace/run_info.ts';
import { RandomStream } from '../../world/random.ts';
import { registersOf } from './call_history.ts';
import { withPrefix } from './client_actor.ts';
import { clientRules } from './client_rules.ts';
import { Cluster } from './cluster.ts';
import { etcdFaults } from './faults/index.ts';
import { Recovery, waitForPendingCalls } from './recovery.ts';
import { checkClusterHistory } from './history_checks.ts';
import { checkKnobs, drawKnobs, knobsSchema } from './knobs.ts';
import { LivenessChecker } from './liveness.ts';
import { type EtcdVerbs, faultHooksOf } from './nemesis.ts';
import { reportProperties } from './report.ts';
import type { MemberSettings, RunFacts, WorkloadClient } from './scenario.ts';
import { startTriggeredFaults } from './triggered_faults.ts';
import { clientPrefix, type ImportedDirectory, recordOf } from './world.ts';
import { explainViolation } from './explanation.ts';

/** Options of `etcd`. A setting that is absent has etcd's default. */
export interface EtcdOptions extends MemberSettings {
  /** The initial cluster size (default 3). The members are called `n1`, `n2`, ... */
  readonly members?: number;
  /** The smallest `--members` that the scenario makes sense with (default 1). */
  readonly membersMin?: number;
  /** Machines that the nemesis can add to the cluster, numbered after the members (default 0). */
  readonly spares?: number;
  /**
   * Whether the k-th spare machine, if it is running, receives the Raft messages addressed to member k while
   * that member is down (default false).
   */
  readonly sparesTakeOver?: boolean;
  /**
   * Whether to also inject faults right after a member does something risky, such as voting or saving a
   * snapshot (default false). These faults come in addition to the nemesis's own.
   */
  readonly triggeredFaults?: boolean;
  /**
   * Overrides for internal limits such as queue and batch sizes (default: none). With `drawn`, half of all
   * seeds choose some overrides at random.
   */
  readonly knobs?: Knobs | 'drawn';
}

/** The cluster's state, which a scenario's properties read as `services.etcd`. */
export interface EtcdState {
  /** Counts of what has happened, for coverage goals. */
  readonly facts: RunFacts;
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

/** An etcd cluster in a scenario. */
export interface EtcdService extends Service<EtcdState, WorkloadClient, EtcdVerbs> {
  /** The options that were passed to `etcd`. */
  readonly options: EtcdOptions;
  /** @internal */
  create(context: ServiceContext): EtcdInstance;
}

/** An etcd cluster in one run. */
export type EtcdInstance = ServiceInstance<EtcdState, WorkloadClient, EtcdVerbs>;

/** A scenario whose only service is etcd, like the built-in scenarios. */
export type EtcdScenario = CompleteScenario<{ readonly etcd: EtcdService }>;

/** The nemesis of a scenario that has etcd. */
export type EtcdNemesis = Nemesis & EtcdVerbs;

const amount = z.custom((value) => typeof value === 'number' && value >= 0, 'a non-negative number');
const limit = z.custom(
  (value) => value === Infinity || (Number.isInteger(value) && Number(value) >= 0),
  'a whole number from 0',
);

const optionsSchema = z
  .strictObject({
    members: wholeNumber(1, membersMax),
    membersMin: wholeNumber(1, membersMax),
    spares: wholeNumber(0, membersMax),
    sparesTakeOver: z.boolean(),
    triggeredFaults: z.boolean(),
    knobs: z.union([z.literal('drawn'), knobsSchema]),
    ...Object.fromEntries(
      Object.keys(memberLimits).map((name) => [name, name.endsWith('Ms') ? amount : limit]),
    ),
    preVote: z.boolean(),
    strictReconfiguration: z.boolean(),
    quotaBytes: limit,
    leaseCheckpoints: z.boolean(),
    leaseCheckpointMs: amount,
    persistLeaseCheckpoints: z.boolean(),
    corruptCheckMs: amount,
    autoCompaction: z.discriminatedUnion('mode', [
      z.strictObject({ mode: z.literal('off') }),
      z.strictObject({ mode: z.literal('periodic'), ms: wholeNumber(1) }),
      z.strictObject({ mode: z.literal('revision'), revisions: wholeNumber(1) }),
    ]),
  })
  .partial();

/**
 * An etcd cluster. Throws UsageError for an invalid option.
 *
 * @example
 * import { etcd, scenario } from 'detcd';
 *
 * export default scenario({ machines: { etcd: etcd({ members: 5, snapshotCount: 100 }) } });
 */
export function etcd(options: EtcdOptions = {}): EtcdService {
  const {
    members = 3,
    membersMin = 1,
    spares,
    sparesTakeOver = false,
    triggeredFaults = false,
    knobs = {},
    ...member
  } = checkInput(optionsSchema, options, 'etcd()');
  return {
    kind: 'etcd',
    options,
    members,
    membersMin,
    ...(spares !== undefined && { spares }),
    namePrefix: 'n',
    // Number etcd's machines first, so that a member's Raft id equals its machine number. That avoids a
    // lookup for every message.
    numberedFirst: true,
    hasRoles: true,
    collapsed: true,
    faultsDuringBoot: true,
    // No fixed recovery time is needed, because the final reads wait until the cluster has recovered.
    recoveryMs: 0,
    faults: etcdFaults,
    bugs: bugIds,
    clientRules,
    create({ world, worldSeed, injector, parameters, providesClients, members: { length } }) {
      if (!(world instanceof World))
        throw new UsageError(
          'etcd() was imported from a different copy of detcd than the one that runs the scenario. Run the copy that the scenario imports, for example with `npx detcd` instead of a global install.',
        );
      if (parameters.knobs !== undefined) checkKnobs(parameters.knobs);
      const cluster = new Cluster(world, injector, {
        members: length,
        clients: providesClients ? world.sizes.clients : 0,
        spares: spares ?? 0,
        sparesTakeOver,
        bugs: new Set(parameters.bugs?.filter(isBugId)),
        ...(parameters.imported && { imported: parameters.imported as readonly ImportedDirectory[] }),
        member,
        knobs:
          parameters.knobs ??
          (knobs === 'drawn' ? drawKnobs(new RandomStream(`${worldSeed}/knobs`), member) : knobs),
      });
      cluster.liveness = new LivenessChecker(cluster);
      return instanceOf(cluster, triggeredFaults);
    },
  };
}

/** Whether this service was created by `etcd()`. */
export function isEtcdService(service: Pick<Service, 'kind'>): service is EtcdService {
  return service.kind === 'etcd';
}

/** Returns the scenario with some of its cluster's options replaced. */
export function withEtcdOptions(scenario: EtcdScenario, options: EtcdOptions): EtcdScenario {
  return { ...scenario, machines: { etcd: etcd({ ...scenario.machines.etcd.options, ...options }) } };
}

/**
 * Returns a run's etcd cluster, for tools that inspect its members. Returns null if the scenario has no etcd.
 */
export function findCluster({ world }: Pick<Run, 'world'>): Cluster | null {
  return clusters.get(world) ?? null;
}

/** Like `findCluster`, but throws UsageError if there is no cluster. */
export function clusterOf(run: Pick<Run, 'world'>): Cluster {
  const cluster = findCluster(run);
  if (cluster === null)
    throw new UsageError('this operation needs a scenario that has etcd() among its machines.');
  return cluster;
}

/**
 * The cluster of each world. Keeping it out of `EtcdInstance` keeps the server's types out of the public API.
 */
const clusters = new WeakMap<World, Cluster>();

function instanceOf(cluster: Cluster, triggeredFaults: boolean): EtcdInstance {
  const {
    world,
    faultContext: { copies },
  } = cluster;
  const { knobs = {}, imported } = world.options;
  const records = imported?.map(recordOf);
  const recovery = new Recovery(cluster);
  clusters.set(world.shared, cluster);
  return {
    ...faultHooksOf(cluster),
    state: stateOf(cluster),
    clients: clientsOf(cluster, recovery, records === undefined ? '' : clientPrefix(records)),
    recordedOptions: {
      ...(Object.keys(knobs).length > 0 && { knobs }),
      ...(records && { imported: records }),
    },
    // The cluster is ready once every member knows the cluster version, which is the first thing that a new
    // leader commits.
    isReady: () =>
      cluster.members.every(
        (number) => typeof cluster.processes[number - 1]?.member?.state?.membership.version === 'string',
      ),
    startFaults(createNemesis) {
      if (!triggeredFaults) return;
      // This label seeds a random stream, so it must not change.
      startTriggeredFaults(createNemesis('strikes'), (script, delayNs) =>
        world.shared.startNemesis(script, delayNs),
      );
    },
    beforeHealing: (workloadContinues) => recovery.checkQuorumAlone(workloadContinues),
    heal: () => recovery.heal(),
    finalReads: () => recovery.finalReads(),
    checkHistory: () => checkClusterHistory(cluster, copies.safetyLostNs),
    report: () => reportProperties(cluster, recovery.result),
    explain: (violation) =>
      explainViolation(
        world.shared,
        cluster.processes.map(({ number }) => number),
        cluster.clients.length > 0,
        violation,
      ),
    damage: () => copies.damageReport(),
    summarize: (summary) => summarize(cluster, summary),
    shareWith: (further) => cluster.history.shareWith(clusterOf({ world: further }).history),
  };
}

function clientsOf(cluster: Cluster, recovery: Recovery, prefix: string): ClientPool<WorkloadClient> {
  return {
    start(workload, phase) {
      if (phase === 'finalReads') waitForPendingCalls(cluster);
      for (const client of cluster.clients) {
        // Requests of the setup do not count.
        client.hasRequested = false;
        const { workloadClient, number } = client;
        client.start(workload(prefix === '' ? workloadClient : withPrefix(workloadClient, prefix), number));
      }
    },
    finish: (windDownMs) => recovery.windDown(windDownMs),
    hasRequested: () => recovery.hasRequested,
    unscriptedOperations: cluster.history.unscripted,
    history: () => registersOf(cluster.history).filter(({ input }) => input.key !== finalKey),
  };
}

function stateOf(cluster: Cluster): EtcdState {
  return {
    get facts() {
      return cluster.world.facts.facts();
    },
    get leader() {
      return cluster.leader();
    },
    keys(prefix = '') {
      const [newest] = cluster.processes
        .flatMap(({ member }) => member ?? [])
        .sort((a, b) => b.appliedIndex - a.appliedIndex);
      const kvs = newest?.state?.store.range({ kind: 'span', low: emptyByteString, high: null }).kvs ?? [];
      const pairs = kvs.map(({ key, value }) => [toText(key), toText(value)] as const);
      return Object.fromEntries(pairs.filter(([key]) => key.startsWith(prefix)));
    },
  };
}

function summarize({ world: { facts }, processes }: Cluster, summary: RunSummary): RunSummary {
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
    ...(firedFailpoints.length > 0 && { firedFailpoints }),
  };
}
