/**
 * `etcd({ version })`: upstream etcd in place of detcd's own. The clients, the nemesis, the recovery phase
 * and the history checkers are the same. What needs the internals of detcd's own etcd is reported as not
 * applicable: a check in the verdict, and a fault or a setting as a warning.
 */
import { requestKinds } from '../../../../core/api/rpcs.ts';
import { failpointSites } from '../../../../core/server/config.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { AnyAction } from '../../../faults/fault.ts';
import type { AnyService, CheckReport, ServiceContext } from '../../../run/scenario/service.ts';
import type { World } from '../../../run/world/world.ts';
import { preemptionStrategies } from '../../../runtimes/go/preemption.ts';
import { releaseGoProcesses } from '../../../runtimes/go/runtime.ts';
import { type CheckResult, createViolation } from '../../../trace/violation.ts';
import { type Script, until } from '../../../world/script.ts';
import { changedLineStrategy } from '../cluster/failpoint_strategies.ts';
import { createInstance, type EtcdInstance } from '../cluster/instance.ts';
import { invariantGuarantees, type InvariantName } from '../invariants/invariants.ts';
import { type ArmedFailpoint, whyNoFailpoint } from '../faults/context.ts';
import { type EtcdNemesis, type EtcdOptions, isEtcdService, whyOptionsNotOnUpstream } from '../service.ts';
import type { ClusterStateOptions } from '../state/cluster_state.ts';
import { UpstreamCluster } from './cluster.ts';
import { sitesOf } from './failpoints.ts';
import { findSpelling, hasSetting } from './flags.ts';
import { UpstreamInspector } from './inspector.ts';
import { IssueFilter } from './issue_filter.ts';
import { knownIssues, lostRenameId } from './known_issues.ts';
import { afterOmission, Subject } from './subject.ts';
import { buildEtcd, findVersion } from './versions.ts';
import { type ClusterFlags, type GivenFlag, noteUnapplied } from '../state/flags.ts';
import { goTasksName } from '../../../runtimes/go_tasks.ts';

/** The invariants that can be checked from outside the members. */
const observable: readonly InvariantName[] = [
  'electionSafety',
  'logMatching',
  'leaderCompleteness',
  'stateMachineSafety',
  'ackedWrites',
  'quorumDurable',
  'electedByVoters',
  'consistentIndex',
  'keptRevisions',
  'followerCommit',
  'bootableDisk',
  'leaderStability',
  'confirmedReads',
  'compactionRemoves',
  'maintenance',
  'logFirst',
  'equalHashes',
  'noPanic',
  'attempts',
  'resumedWatches',
  'claimedLeases',
  'watchDelivery',
  'justifiedRejections',
  'ownState',
  'endedWatches',
  'oneMembership',
  'audited',
];
const internalIds: ReadonlySet<string> = new Set(
  Object.entries(invariantGuarantees).flatMap(([name, { id }]) =>
    observable.includes(name as InvariantName) ? [] : id,
  ),
);

const issueIds: readonly string[] = knownIssues.map(({ id }) => id);

const needsInternals = msg('upstream/needs-internals', "it needs the memory of detcd's own etcd");
const needsRoot = msg(
  'upstream/needs-root',
  'auth is enabled, and no request of the run has root’s password',
);

/**
 * Lets an etcd service run upstream etcd if its options or the run select that. Returns other services
 * unchanged.
 */
export function withUpstream<Given extends AnyService>(service: Given): Given {
  if (!isEtcdService(service)) return service;
  return {
    ...service,
    bugs: [...(service.bugs ?? []), ...issueIds],
    tasksName: goTasksName,
    prepare({ etcd }) {
      const { initial, upgrades } = versionsOf(service.options, etcd);
      for (const each of [...initial, ...upgrades]) buildEtcd(each);
    },
    create(context: ServiceContext) {
      const { bugs = [], etcd = service.options.version } = context.parameters;
      const issue = bugs.find((bug) => issueIds.includes(bug));
      if (issue !== undefined && etcd === undefined)
        throw new UsageError(`${issue} is a bug of upstream etcd: add --etcd with a release that has it.`);
      return service.create({ ...context, createUpstream: createUpstreamInstance });
    },
  };
}

/** Returns the failpoints of a service in a run whose `--etcd` is `etcd`. It builds upstream if it has to. */
export function failpointSitesOf(service: AnyService, etcd: string | undefined): readonly string[] {
  if (!isEtcdService(service)) return [];
  const { initial, upgrades } = versionsOf(service.options, etcd);
  if (initial.length === 0) return failpointSites;
  const hooks = [...initial, ...upgrades].flatMap((each) => buildEtcd(each).hooks);
  return sitesOf(hooks, 'crash');
}

/** Returns the versions that the members start with, and may upgrade to, if the run's `--etcd` is `etcd`. */
function versionsOf(
  { version = [], upgrades = [] }: EtcdOptions,
  etcd?: string,
): Record<'initial' | 'upgrades', readonly string[]> {
  return { initial: [etcd ?? version].flat(), upgrades };
}

/**
 * Creates the cluster of one run. Throws UsageError if a version cannot be built, or the scenario does not
 * apply.
 */
function createUpstreamInstance(
  context: ServiceContext,
  options: EtcdOptions,
  worldOptions: ClusterStateOptions,
  flags: ClusterFlags,
): EtcdInstance {
  const { world, injector, parameters, machines } = context;
  checkApplicable(context, options);
  const { initial, upgrades } = versionsOf(options, parameters.etcd);
  const { triggeredFaults = false } = options;
  // A script gets only the faults that it injects, unless it asks for more.
  const hasOwnFaults = options.triggeredFaults ?? context.nemesisOptions !== null;
  const builds = [...initial, ...upgrades].map((each) => ({
    ...findVersion(each),
    hooks: buildEtcd(each).hooks,
  }));
  const issues = new IssueFilter(world, builds, parameters.bugs ?? []);
  const subject = new Subject(world, options.needs);
  const lacks = ({ name }: GivenFlag): boolean => builds.some((build) => !findSpelling(build, name));
  const upstreamFlags = flags.given.filter(({ appliedBy }) => appliedBy === 'upstream');
  noteUnapplied(world, flags, (flag) => upstreamFlags.includes(flag) && lacks(flag));
  if (options.database !== undefined)
    world.warn(
      msg(
        'upstream/no-padding',
        "upstream etcd does not count `database` for a member's status or for the quota",
      ),
      { kind: 'leftOut' },
    );
  const usable = <Settings extends object>(settings: Settings | undefined, isChosen: boolean): Settings =>
    Object.fromEntries(
      Object.entries(settings ?? {}).filter(([setting]) => {
        if (builds.every((build) => hasSetting(build, setting))) return true;
        if (!isChosen) return false;
        subject.leaveOut(setting);
        world.warn(
          msg(
            'upstream/no-flag',
            'the setting {setting} is not applicable: this version of upstream etcd has no flag for it',
            { setting },
          ),
          { kind: 'leftOut' },
        );
        return false;
      }),
    ) as Settings;
  const hasPrograms = world.sizes.machines > machines.length || !context.providesClients;
  const cluster = new UpstreamCluster(
    world,
    injector,
    {
      ...worldOptions,
      upstreamFlags: upstreamFlags.filter((flag) => !lacks(flag)),
      member: usable(worldOptions.member, true),
      knobs: usable(worldOptions.knobs, options.knobs !== 'drawn'),
    },
    (machine) => [...new Set([initial[Math.min(machine, initial.length) - 1] as string, ...upgrades])],
    hasPrograms,
    issues,
    subject,
  );
  const inspector = new UpstreamInspector(cluster, hasPrograms, issues);
  const instance = createInstance(
    context,
    cluster,
    inspector,
    triggeredFaults,
    hasOwnFaults === false ? 0 : 75,
  );
  const isReady = (): boolean =>
    cluster.members.every((number) => cluster.processes[number - 1]?.serves === true);
  const noChecks: CheckReport = { checks: [], violations: [] };
  const { history, processes } = cluster;
  const run = { history, evidence: issues.evidence, timing: cluster.clusterState.timing };
  cluster.isKnownPanic = ({ invariant, description, atNs, members: [member = 0] }) => {
    const panic = createViolation(invariantGuarantees[invariant], description, atNs);
    const machine = invariant === 'noPanic' ? processes[member - 1] : undefined;
    if (machine === undefined || world.isNew(issues.identify(panic, run))) return false;
    machine.knownPanic = panic;
    return true;
  };
  /** Whether a fault comes from the scenario's own script, and not from a nemesis of detcd's. */
  let isScripted = context.nemesisOptions === null;
  const unscripted = (nemesis: EtcdNemesis): EtcdNemesis => {
    const inject = nemesis.inject.bind(nemesis) as (action: AnyAction) => boolean;
    return Object.assign(nemesis, {
      inject(action: AnyAction) {
        const before = isScripted;
        isScripted = false;
        try {
          return inject(action);
        } finally {
          isScripted = before;
        }
      },
    });
  };
  const ownIds = new Set<string>();
  const own = (report: CheckReport): CheckReport => {
    for (const { id } of [...report.checks, ...report.violations]) ownIds.add(id);
    const { staleDatabaseNs } = issues.evidence;
    if (staleDatabaseNs === Infinity || !issues.mayHaveCaused(lostRenameId)) return report;
    subject.reportLostData(lostRenameId, staleDatabaseNs);
    // That is the one reason why checks are undecided. A swarm of the catalogue does not count such a run.
    const skip = (check: CheckResult): CheckResult =>
      check.status === 'unknown' ? { ...check, status: 'not exercised' } : check;
    return { ...report, checks: report.checks.map(skip) };
  };
  return {
    ...instance,
    recordedOptions: {
      ...instance.recordedOptions,
      ...(parameters.etcd !== undefined && { etcd: parameters.etcd }),
    },
    knownFailures: [...issues.knownFailures, afterOmission],
    identify(violation) {
      if (hasPrograms) issues.addTriggersOf(history);
      const voters = processes.filter(({ number }) => cluster.clusterState.roster.voters.includes(number));
      const identified = issues.identify(instance.identify?.(violation) ?? violation, run, voters);
      if (ownIds.has(violation.id)) return identified;
      const issue = identified.cause?.['issue'];
      if (issue === undefined) return subject.setAside(identified);
      return issues.mayHaveCaused(issue) ? { ...identified, cause: { leftOut: String(issue) } } : identified;
    },
    isReady,
    bootMsMax: cluster.clusterState.timing.progressMs,
    // The setup does the waiting.
    startsEarly: () => true,
    // No fault lands before the cluster has formed, because upstream does not survive a crash during its
    // bootstrap (docs/reference/upstream-findings.md). That would hide every other bug in many seeds.
    *setup() {
      // After this long, the run goes on, and its checks report why the cluster does not serve.
      yield* until(isReady, cluster.clusterState.timing.progressMs);
    },
    whyImpossible: (action) => instance.whyImpossible?.(action) ?? whyNotApplicable(cluster, action),
    avoids(action, isDrawn) {
      const reason = isDrawn ? whyNotApplicable(cluster, action) : undefined;
      if (reason === undefined) return false;
      world.warn(reason, { kind: 'leftOut' });
      if (isScripted) subject.leaveOut(action.kind);
      return true;
    },
    dispose: () => releaseGoProcesses(world),
    strategies(create) {
      const createNemesis = (stream: string): EtcdNemesis => unscripted(create(stream));
      const preempting = createNemesis(`preempt/${context.name}`);
      // A preempted member is never calm, and the checks of the API's deadlines need one that is.
      const isPreempted = hasOwnFaults === 'failpoints' ? preempting.random.chance(1, 3) : hasOwnFaults;
      const lines = hasOwnFaults === false ? [] : (cluster.faultContext.changedLines?.() ?? []);
      const lastFired = (member: number) => processes[member - 1]?.failpoints.fired.at(-1);
      return [
        ...(instance.strategies?.(createNemesis) ?? []),
        ...(lines.length === 0
          ? []
          : [changedLineStrategy(context, createNemesis(`lines/${context.name}`), lines, lastFired)]),
        ...preemptionStrategies(preempting, isPreempted ? machines : []),
        {
          name: 'reset-in-partition',
          isDrawn: triggeredFaults === true,
          run: () => resetDuringPartitions(world, createNemesis(`resets/${context.name}`)),
        },
      ];
    },
    *recoveryGoals(step, workloadContinues) {
      for (const { from, to } of issues.evidence.lostSnapshots())
        if (issues.avoids('lostSnapshot'))
          injector.applyUnrecorded({ kind: 'tcpReset', from: [from], to: [to] });
      yield* instance.recoveryGoals?.(step, workloadContinues) ?? [];
      if (step === 'final' && hasPrograms) yield* inspector.recordFinalRead();
    },
    checkHistory() {
      subject.conclude();
      issues.maskHistory(history);
      const report = issues.checkPastKnown(() => instance.checkHistory?.() ?? noChecks, run);
      return cluster.programCalls.recorder.withEvidence(own(report));
    },
    report() {
      const report = own(instance.report?.() ?? noChecks);
      const checks = report.checks.map((check) => {
        if (check.id === 'etcd/convergence' && inspector.isLockedOut) return notApplicable(check, needsRoot);
        return check.status === 'not exercised' && internalIds.has(check.id)
          ? notApplicable(check, needsInternals)
          : check;
      });
      return { ...report, checks };
    },
  };
}

/**
 * In half of the seeds, resets connections between partitioned members. Otherwise TCP delivers everything
 * after a short partition, and a follower hardly ever needs a snapshot.
 */
function* resetDuringPartitions({ network }: World, nemesis: EtcdNemesis): Script {
  if (nemesis.random.chance(1, 2)) return;
  for (;;) {
    yield* nemesis.sleepBetween(200, 800);
    const { members } = nemesis;
    for (const [from, to] of network.disturbed())
      if (members.includes(from) && members.includes(to)) nemesis.resetConnections([from], [to]);
  }
}

function checkApplicable(
  { name, injector, parameters: { etcd, bugs = [] } }: ServiceContext,
  options: EtcdOptions,
): void {
  const names: readonly string[] = [
    ...requestKinds,
    ...Object.keys({ ...options, ...(options.knobs !== 'drawn' && options.knobs) }),
  ];
  const unknown = options.needs?.find((kind) => !names.includes(kind) && !injector.faults.find({ kind }));
  if (unknown !== undefined)
    throw new UsageError(
      `machines.${name}: \`needs\` has "${unknown}". Name one of its settings, or a kind of fault or request, such as failpoint or txn.`,
    );
  const { upgrades: _, ...own } = options;
  const reason = bugs.some((bug) => !issueIds.includes(bug))
    ? "injected bugs exist only in detcd's own etcd"
    : whyOptionsNotOnUpstream(etcd === undefined ? own : options);
  if (reason !== null)
    throw new UsageError(`machines.${name} is not applicable to upstream etcd: ${reason}.`);
}

function notApplicable({ id, guarantee }: CheckResult, detail: StructuredMessage): CheckResult {
  return { id, guarantee, status: 'not applicable', detail };
}

/** Returns the reason if a fault needs the internals of detcd's own etcd, or of another release. */
function whyNotApplicable(
  { faultContext }: UpstreamCluster,
  action: AnyAction,
): StructuredMessage | undefined {
  const { kind, only } = action as AnyAction & { readonly only?: unknown };
  if (only !== undefined || ['repeat', 'forge', 'dropMessage', 'delayMessage'].includes(kind))
    return msg(
      'upstream/no-message-faults',
      'faults on single Raft messages are not applicable: upstream etcd sends them within TCP streams',
    );
  if (kind === 'electionTimeout')
    return msg('upstream/no-timeout', 'the election timer of upstream etcd cannot be made to expire');
  if (kind === 'switchBug')
    return msg('upstream/no-bugs', 'injected bugs are not applicable to upstream etcd');
  return kind === 'failpoint'
    ? whyNoFailpoint(faultContext, action as AnyAction & ArmedFailpoint)
    : undefined;
}
