/**
 * etcd as a service that any scenario can include, together with its invariants, history checkers, faults and
 * settings. Members exchange message objects over the simulated links, so a run needs neither the TCP model
 * nor the Node runtime.
 */
import * as z from 'zod';
import { emptyByteString } from '../../../core/base/bytes.ts';
import { bugIds, isBugId } from '../../../core/bugs.ts';
import type { ClientSettings } from '../../../core/client/balancer.ts';
import { durationMsMax, keepAliveMsMin, memberLimits, membersMax, nsPerMs } from '../../../core/limits.ts';
import { checkInput, typeBy, UsageError, wholeNumber } from '../../base/input.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Run } from '../../run/run.ts';
import type { CompleteScenario } from '../../run/scenario/scenario.ts';
import type { Service, ServiceContext } from '../../run/scenario/service.ts';
import { World } from '../../run/world/world.ts';
import type { Knobs } from '../../trace/run_info.ts';
import { RandomStream } from '../../world/random.ts';
import { clientRules } from './workload/client_rules.ts';
import type { EtcdHistoryEntry } from './clients/workload_history.ts';
import { Cluster } from './builtin/cluster.ts';
import { etcdFaults } from './faults/index.ts';
import { converge } from './builtin/convergence.ts';
import type { TriggeredFaults } from './cluster/triggered_faults.ts';
import {
  type ClusterInspector,
  clusters,
  createInstance,
  type EtcdInstance,
  type EtcdState,
} from './cluster/instance.ts';
import { checkKnobs, drawKnobs, drawUpstreamKnobs, knobsSchema } from './state/knobs.ts';
import { LivenessChecker } from './builtin/liveness.ts';
import { explainNoProgress } from './builtin/no_progress.ts';
import type { EtcdNemesisMethods } from './cluster/nemesis.ts';
import type { MemberSettings, WorkloadClient } from './workload/scenario.ts';
import type { ImportedDirectory, ClusterStateOptions } from './state/cluster_state.ts';
import { lagMsOf } from './invariants/timing.ts';
import { type ClusterFlags, initialClusterSize, noteUnapplied, readFlags } from './state/flags.ts';
import { type DatabaseOptions, databaseSchema } from './state/database_size.ts';

export type { EtcdInstance, EtcdState };

/** The port on which members serve programs. */
export const clientPort = 2379;

/** Options of `etcd`. A setting that is absent has etcd's default. */
export interface EtcdOptions extends MemberSettings {
  /** The number of members `n1`, `n2`, ... (default 3, or more if `--initial-cluster` names more). */
  readonly members?: number;
  /**
   * etcd's own flags, for all members: a command line such as `--election-timeout=5000`, or its words. The
   * verdict's notes name those that are not applied, such as URLs and certificates.
   */
  readonly flags?: string | readonly string[];
  /**
   * etcd's YAML configuration file, the manifest of its pod or a file of `ETCD_` variables, relative to the
   * calling file. `flags` override it. It works only in Node.
   */
  readonly configFile?: string;
  /**
   * Models a large database without storing it, so that snapshots and defragmentation take time (default:
   * none). On detcd's own etcd, it also counts for a member's status and for the quota.
   */
  readonly database?: DatabaseOptions;
  /** The keep-alive, backoff and require-leader settings of the workload's clients (default: clientv3's). */
  readonly client?: ClientSettings;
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
   * snapshot (default false). These faults come in addition to the nemesis's own. They include failpoints
   * and, on upstream etcd, preemptions. `failpoints` injects only those two, which leave more time in which
   * requests succeed. Upstream etcd gets them under the default nemesis too, unless this is false.
   */
  readonly triggeredFaults?: boolean | 'failpoints';
  /**
   * Overrides for internal limits such as queue and batch sizes (default: none). With `drawn`, half of all
   * seeds choose some overrides at random. `{ earlyStart: 1 }` starts the workload and the nemesis at time 0,
   * instead of when the cluster is ready.
   */
  readonly knobs?: Knobs | 'drawn';
  /**
   * Runs upstream etcd, the Go program, instead of detcd's own (default: detcd's own). It needs Go, and works
   * only in Node. A version is a release such as `v3.6.18`, one of `3.5`, `3.6` and `3.7` for the release
   * that detcd is tested with, or the path of a checkout, relative to the working directory. A list gives
   * each member its own version, and further machines get the last. `--etcd` overrides it.
   */
  readonly version?: string | readonly string[];
  /** Further versions of upstream etcd, which `nemesis.upgrade` can install (default: none). */
  readonly upgrades?: readonly string[];
  /**
   * The reason why the scenario needs detcd's own etcd. With `--etcd`, it is then reported as not applicable.
   */
  readonly builtInOnly?: string;
  /**
   * The settings, and the kinds of faults and requests, that the scenario is about, such as `pageBytes`,
   * `failpoint` or `txn`. A run on upstream etcd that leaves one out is inconclusive. The default is
   * every setting, every fault of the nemesis script, and every kind of request that is left out entirely.
   */
  readonly needs?: readonly string[];
}

/** An etcd cluster in a scenario. */
export interface EtcdService extends Service<EtcdState, WorkloadClient, EtcdNemesisMethods> {
  /** The options that were passed to `etcd`. */
  readonly options: EtcdOptions;
  /** Never set. Its type is that of the operations in `history()`. */
  readonly historyEntry?: EtcdHistoryEntry;
  /** @internal */
  create(context: EtcdContext): EtcdInstance;
}

/** A scenario whose only service is etcd, like the built-in scenarios. */
export type EtcdScenario = CompleteScenario<{ readonly etcd: EtcdService }>;

/** The nemesis of a scenario that has etcd. */
export type EtcdNemesis = Nemesis & EtcdNemesisMethods;

const amount = typeBy((value) => typeof value === 'number' && value >= 0, 'a non-negative number');
const limit = typeBy(
  (value) => value === Infinity || (Number.isInteger(value) && Number(value) >= 0),
  'a whole number from 0',
);

const aVersion = z.string("a release such as 'v3.6.18', or the path of a checkout").min(1);

const optionsSchema = z
  .strictObject({
    members: wholeNumber(1, membersMax),
    flags: z.union([z.string(), z.array(z.string())]),
    configFile: z.never('a path, in a scenario that runs in Node'),
    database: databaseSchema,
    client: z
      .strictObject({
        keepAliveMs: wholeNumber(keepAliveMsMin, durationMsMax),
        keepAliveTimeoutMs: wholeNumber(1, durationMsMax),
        backoffMaxMs: wholeNumber(1, durationMsMax),
        requireLeader: z.boolean(),
      })
      .partial(),
    membersMin: wholeNumber(1, membersMax),
    spares: wholeNumber(0, membersMax),
    sparesTakeOver: z.boolean(),
    triggeredFaults: z.union([z.boolean(), z.literal('failpoints')]),
    knobs: z.union([z.literal('drawn'), knobsSchema]),
    version: z.union([aVersion, z.array(aVersion).min(1)]),
    upgrades: z.array(aVersion),
    builtInOnly: z.string(),
    needs: z.array(z.string()),
    ...Object.fromEntries(
      Object.keys(memberLimits).map((name) => [name, name.endsWith('Ms') ? amount : limit]),
    ),
    startMs: wholeNumber(0, durationMsMax),
    exitMs: wholeNumber(0, durationMsMax),
    preVote: z.boolean(),
    electionTicks: wholeNumber(5),
    strictReconfiguration: z.boolean(),
    quotaBytes: wholeNumber(1),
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
    members,
    flags: commandLine = [],
    database,
    client,
    membersMin = 1,
    spares,
    sparesTakeOver = false,
    triggeredFaults = false,
    knobs = {},
    version,
    upgrades,
    builtInOnly: _,
    needs: _needs,
    ...settings
  } = checkInput(optionsSchema, options, 'etcd()');
  const flags = readFlags(commandLine, settings);
  const member = { ...settings, ...flags.settings };
  if (upgrades !== undefined && version === undefined)
    throw new UsageError('etcd(): `upgrades` needs `version`, the release that the members start with.');
  return {
    kind: 'etcd',
    options,
    members: members ?? Math.max(3, initialClusterSize(flags)),
    membersMin,
    ...(spares !== undefined && { spares }),
    namePrefix: 'n',
    // Number etcd's machines first, so that a member's Raft id equals its machine number. That avoids a
    // lookup for every message.
    numberedFirst: true,
    hasRoles: true,
    collapsed: true,
    hasOwnCheckers: true,
    hasFailover: true,
    // No fixed recovery time is needed, because the final reads wait until the cluster has recovered.
    recoveryMs: 0,
    faults: etcdFaults,
    bugs: bugIds,
    bugsHint: '`detcd etcd bugs` lists those of etcd.',
    clientRules,
    create(context) {
      const {
        world,
        worldSeed,
        injector,
        parameters,
        providesClients,
        createUpstream = withoutUpstream,
      } = context;
      if (!(world instanceof World))
        throw new UsageError(
          'etcd() was imported from a different copy of detcd than the one that runs the scenario. Run the copy that the scenario imports, for example with `npx detcd` instead of a global install.',
        );
      if (parameters.knobs !== undefined) checkKnobs(parameters.knobs);
      const isUpstream = (parameters.etcd ?? version) !== undefined;
      const draw = (random: RandomStream): Knobs => ({
        ...drawKnobs(random, member, lagMsOf(world.slowestLinks)),
        ...(isUpstream && drawUpstreamKnobs(random)),
      });
      const stateOptions: ClusterStateOptions = {
        members: context.members.length,
        clients: providesClients ? world.sizes.clients : 0,
        spares: spares ?? 0,
        sparesTakeOver,
        bugs: new Set(parameters.bugs?.filter(isBugId)),
        ...(parameters.imported && { imported: parameters.imported as readonly ImportedDirectory[] }),
        member,
        ...(database && { database }),
        ...(client && { client }),
        knobs: parameters.knobs ?? (knobs === 'drawn' ? draw(new RandomStream(`${worldSeed}/knobs`)) : knobs),
      };
      if (isUpstream) return createUpstream(context, options, stateOptions, flags);
      noteUnapplied(world, flags, ({ appliedBy }) => appliedBy === 'upstream');
      const cluster = new Cluster(world, injector, stateOptions);
      cluster.liveness = new LivenessChecker(cluster);
      return instanceOf(context, cluster, triggeredFaults);
    },
  };
}

/** Creates a cluster of upstream etcd for one run. */
export type UpstreamFactory = (
  context: ServiceContext,
  options: EtcdOptions,
  stateOptions: ClusterStateOptions,
  flags: ClusterFlags,
) => EtcdInstance;

/**
 * The context of an etcd service. Only `withUpstream` supplies the factory, which keeps the Go runtime out of
 * the viewer.
 */
export type EtcdContext = ServiceContext & { readonly createUpstream?: UpstreamFactory };

const withoutUpstream: UpstreamFactory = () => {
  throw new UsageError('upstream etcd runs only in Node, with Go installed: use the `detcd` command.');
};

/** Throws UsageError, with the reason, if the scenario cannot run on upstream etcd. */
export function checkRunsOnUpstream(scenario: CompleteScenario): void {
  const reason = whyNotOnUpstream(scenario);
  if (reason !== null)
    throw new UsageError(
      `${scenario.name} is not applicable to upstream etcd: ${reason}. Run it without --etcd, or choose another from \`detcd list --upstream\`.`,
    );
}

/** Returns why `--etcd` does not apply to a scenario, or null if it does. */
export function whyNotOnUpstream({ machines }: Pick<CompleteScenario, 'machines'>): string | null {
  const service = Object.values(machines).find(isEtcdService);
  return service === undefined
    ? 'it has no etcd() among its machines'
    : whyOptionsNotOnUpstream((service as EtcdService).options);
}

/** Like `whyNotOnUpstream`, for the options of `etcd()`. */
export function whyOptionsNotOnUpstream({
  builtInOnly,
  sparesTakeOver,
  upgrades,
}: EtcdOptions): string | null {
  if (builtInOnly !== undefined) return builtInOnly;
  if (sparesTakeOver === true) return 'it moves an address from one machine to another';
  return upgrades === undefined ? null : 'it names its own versions';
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
 * Returns a run's etcd cluster, for tools that inspect its members. Returns null if the scenario has no etcd,
 * or runs upstream's.
 */
export function findCluster({ world }: Pick<Run, 'world'>): Cluster | null {
  const cluster = clusters.get(world);
  return cluster instanceof Cluster ? cluster : null;
}

/** Like `findCluster`, but throws UsageError if there is no cluster. */
export function clusterOf(run: Pick<Run, 'world'>): Cluster {
  const cluster = findCluster(run);
  if (cluster === null)
    throw new UsageError(
      'this operation needs a scenario that has etcd() among its machines, and it cannot inspect upstream etcd.',
    );
  return cluster;
}

const allKeys = { kind: 'span', low: emptyByteString, high: null } as const;

function instanceOf(
  context: ServiceContext,
  cluster: Cluster,
  triggeredFaults: TriggeredFaults,
): EtcdInstance {
  const { scheduler, timing } = cluster.clusterState;
  const bootMsMax = cluster.clusterState.knob('earlyStart') === 1 ? 0 : timing.progressMs;
  const inspector: ClusterInspector = {
    converge: (catchUp) => converge(cluster, catchUp),
    explainNoProgress: () => explainNoProgress(cluster),
    readKeys() {
      const [newest] = cluster.processes
        .flatMap(({ member }) => member ?? [])
        .sort((a, b) => b.appliedIndex - a.appliedIndex);
      return newest?.state?.store.range(allKeys).kvs ?? [];
    },
    readKeysOf: (member) => cluster.processes[member - 1]?.member?.state?.store.range(allKeys).kvs ?? [],
  };
  // Its failpoints can only crash it, as many of the other triggered faults do.
  const failpointsPercent = triggeredFaults === 'failpoints' ? 75 : triggeredFaults ? 25 : 0;
  return {
    ...createInstance(context, cluster, inspector, triggeredFaults, failpointsPercent),
    // The cluster is ready once every member knows the cluster version, which is the first thing that a new
    // leader commits.
    isReady: () =>
      cluster.members.every(
        (number) => typeof cluster.processes[number - 1]?.member?.state?.membership.version === 'string',
      ),
    bootMsMax,
    // A cluster may never become ready after a fault in its boot, or with bad settings. The run then goes on,
    // and its checks report why the cluster does not serve.
    startsEarly: () => cluster.injector.record.length > 0 || scheduler.nowNs >= bootMsMax * nsPerMs,
    shareWith(further) {
      const { history, clusterState } = clusterOf({ world: further });
      cluster.history.shareWith(history);
      cluster.clusterState.exchanges.shareWith(clusterState.exchanges);
    },
  };
}
