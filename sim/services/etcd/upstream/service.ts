/**
 * `etcd({ version })`: upstream etcd in place of detcd's own. The clients, the nemesis, the recovery phase
 * and the history checkers are the same. What needs the internals of detcd's own etcd is reported as not
 * applicable: a check in the verdict, and a fault or a setting as a warning.
 */
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { AnyAction } from '../../../faults/fault.ts';
import type { AnyService, CheckReport, ServiceContext } from '../../../run/scenario/service.ts';
import type { World } from '../../../run/world/world.ts';
import { startPreemptions } from '../../../runtimes/go/preemption.ts';
import type { CheckResult } from '../../../trace/violation.ts';
import { until } from '../../../world/script.ts';
import { createInstance, type EtcdInstance } from '../cluster/instance.ts';
import { invariantGuarantees, type InvariantName } from '../invariants/invariants.ts';
import { type EtcdOptions, isEtcdService, whyOptionsNotOnUpstream } from '../service.ts';
import type { WorldOptions } from '../state/world.ts';
import { UpstreamCluster } from './cluster.ts';
import { upstreamFailpoints } from './failpoints.ts';
import { hasSetting } from './flags.ts';
import { UpstreamInspector } from './inspector.ts';
import { buildEtcd, findVersion } from './versions.ts';

/** The invariants that can be checked from outside the members. */
const observable: readonly InvariantName[] = [
  'electionSafety',
  'logMatching',
  'leaderCompleteness',
  'equalHashes',
  'noPanic',
  'attempts',
  'resumedWatches',
];
const internalIds: ReadonlySet<string> = new Set(
  Object.entries(invariantGuarantees).flatMap(([name, { id }]) =>
    observable.includes(name as InvariantName) ? [] : id,
  ),
);

/** After this long, the run goes on, and its checks report why the cluster does not serve. */
const bootTimeoutMs = 20_000;

const needsInternals = msg('upstream/needs-internals', "it needs the memory of detcd's own etcd");
const needsHistory = msg(
  'upstream/needs-history',
  'the calls that programs make to upstream etcd are not recorded',
);
const needsRoot = msg('upstream/needs-root', 'auth is enabled, and the simulator has no password');

/**
 * Lets an etcd service run upstream etcd if its options or the run select that. Returns other services
 * unchanged.
 */
export function withUpstream<Given extends AnyService>(service: Given): Given {
  if (!isEtcdService(service)) return service;
  return {
    ...service,
    prepare() {
      const { version = [], upgrades = [] } = service.options;
      for (const each of [version, upgrades].flat()) buildEtcd(each);
    },
    create: (context: ServiceContext) =>
      service.create({ ...context, createUpstream: createUpstreamInstance }),
  };
}

/**
 * Creates the cluster of one run. Throws UsageError if a version cannot be built, or the scenario does not
 * apply.
 */
function createUpstreamInstance(
  context: ServiceContext,
  options: EtcdOptions,
  worldOptions: WorldOptions,
): EtcdInstance {
  const { world, injector, parameters, machines } = context;
  checkApplicable(context, options);
  const initial = [parameters.etcd ?? options.version ?? []].flat();
  const { upgrades = [], triggeredFaults } = options;
  const releases = [...initial, ...upgrades].map(findVersion);
  const hasFlag = (setting: string): boolean => releases.every((release) => hasSetting(release, setting));
  const knobs = Object.entries(worldOptions.knobs ?? {});
  const chosen = [
    ...Object.keys(worldOptions.member ?? {}),
    ...(options.knobs === 'drawn' ? [] : knobs.map(([name]) => name)),
  ];
  for (const setting of chosen.filter((each) => !hasFlag(each)))
    world.warn(
      msg(
        'upstream/no-flag',
        'the setting {setting} is not applicable: this version of upstream etcd has no flag for it',
        { setting },
      ),
    );
  const hasPrograms = world.sizes.machines > machines.length || !context.providesClients;
  const cluster = new UpstreamCluster(
    world,
    injector,
    { ...worldOptions, knobs: Object.fromEntries(knobs.filter(([name]) => hasFlag(name))) },
    (machine) => [...new Set([initial[Math.min(machine, initial.length) - 1] as string, ...upgrades])],
    hasPrograms,
  );
  const inspector = new UpstreamInspector(cluster, hasPrograms);
  const instance = createInstance(cluster, triggeredFaults === true, inspector);
  const isReady = (): boolean =>
    cluster.members.every((number) => cluster.processes[number - 1]?.serves === true);
  const noChecks: CheckReport = { checks: [], violations: [] };
  return {
    ...instance,
    recordedOptions: {
      ...instance.recordedOptions,
      ...(parameters.etcd !== undefined && { etcd: parameters.etcd }),
    },
    isReady,
    // No fault lands before the cluster has formed, because upstream does not survive a crash during its
    // bootstrap (docs/reference/upstream-findings.md). That would hide every other bug in many seeds.
    *setup() {
      yield* until(isReady, bootTimeoutMs);
    },
    vetoes: (action) => vetoes(world, action),
    startFaults(createNemesis) {
      instance.startFaults?.(createNemesis);
      if (triggeredFaults !== false && context.nemesisOptions?.faults?.includes('preemption') !== false)
        startPreemptions(world, createNemesis(`preempt/${context.name}`), machines);
    },
    checkHistory() {
      const report = instance.checkHistory?.() ?? noChecks;
      // A checker would blame etcd for the writes that it does not know of.
      return hasPrograms
        ? { ...noChecks, checks: report.checks.map((each) => notApplicable(each, needsHistory)) }
        : report;
    },
    report() {
      const report = instance.report?.() ?? noChecks;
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

function checkApplicable(
  { name, parameters: { etcd, bugs = [] } }: ServiceContext,
  options: EtcdOptions,
): void {
  const { upgrades: _, ...own } = options;
  const reason =
    bugs.length > 0
      ? "injected bugs exist only in detcd's own etcd"
      : whyOptionsNotOnUpstream(etcd === undefined ? own : options);
  if (reason !== null)
    throw new UsageError(`machines.${name} is not applicable to upstream etcd: ${reason}.`);
}

function notApplicable({ id, guarantee }: CheckResult, detail: StructuredMessage): CheckResult {
  return { id, guarantee, status: 'not applicable', detail };
}

/** Refuses a fault that needs the internals of detcd's own etcd, and warns that it was not injected. */
function vetoes(world: World, action: AnyAction): boolean {
  const { kind, only, site } = action as AnyAction & { readonly only?: unknown; readonly site?: string };
  if (only !== undefined || kind === 'repeat' || kind === 'forge')
    world.warn(
      msg(
        'upstream/no-message-faults',
        'faults on single Raft messages are not applicable: upstream etcd sends them within TCP streams',
      ),
    );
  else if (kind === 'failpoint' && !upstreamFailpoints.has(site ?? ''))
    world.warn(
      msg(
        'upstream/no-failpoint',
        'the failpoint {site} is not applicable: no I/O of upstream etcd reveals it',
        { site: site ?? '' },
      ),
    );
  else if (kind === 'switchBug')
    world.warn(msg('upstream/no-bugs', 'injected bugs are not applicable to upstream etcd'));
  else return false;
  return true;
}
