/**
 * Services that are made of other services, whatever their runtimes:
 *
 *     processes({ api, worker })   each machine runs all of them, on one disk and one address
 *     versions({ v1, v2 })         each machine runs one of them, and is upgraded to the next during the run
 *
 * Each part creates its instance as usual. Its `spawn` installs its process on the shared machines.
 */
import * as z from 'zod';
import { machinesMax, nsPerMs } from '../../../core/limits.ts';
import { checkInput, typeBy, UsageError, wholeNumber } from '../../base/input.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Script } from '../../world/script.ts';
import type { SpawnedProcess } from '../machines/process_machine.ts';
import type { AnyService, Service, ServiceContext, ServiceInstance } from './service.ts';

/** The services that `processes` or `versions` combines, by name. */
export type Parts = Readonly<Record<string, AnyService>>;

/** A service that is made of others. Properties read the state of a part as `services.NAME.PART`. */
export type CombinedService<Of extends Parts> = Service<{
  readonly [Name in keyof Of]: Of[Name] extends Service<infer State, unknown> ? State : never;
}>;

/** Options of `processes`. */
export interface ProcessesOptions {
  /** The number of machines (default: the largest `count` among the parts). */
  readonly count?: number;
}

/** Options of `versions`. */
export interface VersionsOptions extends ProcessesOptions {
  /**
   * The policy for changing versions. It is independent of the scenario's `nemesis`.
   *
   * - `upgrade` (default): each run upgrades the machines one by one, through all versions in order.
   * - `rollback`: the same, but half of the runs stop at some point of the last upgrade and roll it back.
   * - `script`: only `nemesis.upgrade` and `nemesis.rollingUpgrade`.
   */
  readonly rollout?: 'upgrade' | 'rollback' | 'script';
}

const processesSchema = z.strictObject({ count: wholeNumber(1, machinesMax).optional() });
const versionsSchema = processesSchema.extend({
  rollout: z.enum(['upgrade', 'rollback', 'script']).optional(),
});
const partsSchema = z.record(
  z.string(),
  typeBy((value) => 'create' in Object(value), "a service, such as node('./main.ts')"),
);

/**
 * Runs several programs on each machine. They share its disk, clock and address, so they reach each other on
 * `localhost`, and they start in the order given. Each exits and restarts on its own. A process fault hits
 * all of them, unless it names one: `nemesis.kill('app-1', 'worker')`.
 *
 * A part may be `versions`, but no service that has faults of its own, such as `etcd`. Throws UsageError
 * otherwise, and for an invalid option.
 *
 * @example
 * import { node, processes, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { app: processes({ api: node('./api.ts'), worker: node('./worker.ts') }, { count: 2 }) },
 * });
 */
export function processes<Of extends Parts>(parts: Of, options: ProcessesOptions = {}): CombinedService<Of> {
  const { count } = checkInput(processesSchema, options, 'processes()');
  return {
    ...describe('processes', parts, count),
    create: (context) => createParts(context, parts, 'process').instance,
  };
}

/**
 * Runs one of several versions of a program on each machine. Versions may differ in their code, arguments
 * or environment. The machines start with the first, and are upgraded one by one while the other faults are
 * injected. An upgrade is SIGTERM followed by a start of the new version on the same disk, and the next waits
 * until that is `ready`. It is a fault like any other, so it is recorded, replayed and shrunk.
 *
 * Throws UsageError for an invalid option, for a database, or for a part that has faults or parts of its own.
 *
 * @example
 * import { node, scenario, versions } from 'detcd';
 *
 * export default scenario({
 *   machines: { store: versions({ v1: node('./v1.ts'), v2: node('./v2.ts') }, { count: 3 }) },
 * });
 */
export function versions<Of extends Parts>(parts: Of, options: VersionsOptions = {}): CombinedService<Of> {
  const { count, rollout = 'upgrade' } = checkInput(versionsSchema, options, 'versions()');
  return {
    ...describe('versions', parts, count),
    create(context) {
      const { world } = context;
      const { instance, spawned } = createParts(context, parts, 'version');
      if (rollout === 'script') return instance;
      const process = spawned[0]?.name;
      let isRollingOut = false;
      return {
        ...instance,
        finalReads() {
          if (isRollingOut) world.warn(describeUnfinished(context.name), { kind: 'unchecked' });
          instance.finalReads?.();
        },
        strategies(createNemesis) {
          const nemesis = createNemesis(`rollout/${context.name}/${process}`);
          const steps = planRollout(nemesis, context.members, Object.keys(parts), rollout === 'rollback');
          function* run(): Script {
            isRollingOut = true;
            yield* rollOut(nemesis, steps, (world.faultsEndNs - nemesis.nowNs) / nsPerMs, process);
            isRollingOut = false;
          }
          return [...(instance.strategies?.(createNemesis) ?? []), { name: 'rollout', isDrawn: true, run }];
        },
      };
    },
  };
}

/** Returns these services, with each combined service replaced by its parts. */
export function withoutCombinations(services: Parts): AnyService[] {
  return Object.values(services).flatMap((each) =>
    each.parts === undefined ? each : withoutCombinations(each.parts),
  );
}

function describe(
  kind: 'processes' | 'versions',
  parts: Parts,
  count: number | undefined,
): Omit<Service, 'create'> {
  const entries = Object.entries(checkInput(partsSchema, parts, `${kind}()`));
  if (entries.length < 2) throw new UsageError(`${kind}(): expected at least two, found ${entries.length}.`);
  const members = count ?? Math.max(...entries.map(([, part]) => part.members));
  for (const [name, part] of entries) {
    const reject = (problem: string): never => {
      throw new UsageError(`${kind}(): \`${name}\` ${problem}`);
    };
    // JavaScript would list a name such as "2" before the others, whatever the order in the source.
    if (!/^[a-z][\w.-]*$/i.test(name)) reject('is not a valid name: use a word such as `v2` or `worker`.');
    if (part.numberedFirst === true || (part.faults ?? []).length > 0 || part.spares !== undefined)
      reject(`is ${part.kind}, which needs machines of its own: list it in \`machines\`.`);
    if (kind === 'versions' && part.isUpgradable === false)
      reject(`is ${part.kind}, which cannot be upgraded: list it in \`machines\` or in processes().`);
    if (part.parts !== undefined && (kind === 'versions' || part.kind === kind))
      reject(`is ${part.kind}(): the only way to nest them is versions() inside processes().`);
    if (part.members !== 1 && part.members !== members)
      reject(`has ${part.members} machines, but the group has ${members}: give both the same \`count\`.`);
  }
  const recoveriesMs = entries.flatMap(([, part]) => part.recoveryMs ?? []);
  const [tasksName] = entries.flatMap(([, part]) => part.tasksName ?? []);
  return {
    kind,
    members,
    parts,
    isConfigurable: true,
    ...(tasksName && { tasksName }),
    hasRoles: entries.every(([, part]) => part.hasRoles === true),
    ...(recoveriesMs.length > 0 && { recoveryMs: Math.max(...recoveriesMs) }),
  };
}

/** The hooks of a part that can be combined. The others need the machines for themselves. */
const combinable = new Set([
  'state',
  'invariants',
  'isReady',
  'isHealthy',
  // It is ignored: a combination waits for all its parts.
  'startsEarly',
  'setup',
  'strategies',
  'recoveryGoals',
  'finalReads',
  'query',
  'dispose',
] satisfies (keyof ServiceInstance)[]) as ReadonlySet<string>;

function createParts<Of extends Parts>(context: ServiceContext, parts: Of, as: 'process' | 'version') {
  const spawned: SpawnedProcess[] = [];
  const state = {};
  const instances = Object.entries(parts).map(([name, part]) => {
    const instance = part.create({
      ...context,
      reload: () => context.reload?.()?.parts?.[name],
      spawn(runtime, options) {
        const all = context.spawn(runtime, { ...options, [as]: name });
        spawned.push(...all);
        return all;
      },
    });
    const hook = Object.keys(instance).find((key) => !combinable.has(key));
    if (hook !== undefined)
      throw new UsageError(
        `machines.${context.name}: \`${name}\` has the hook \`${hook}\`, so it needs machines of its own: list it in \`machines\`.`,
      );
    Object.defineProperty(state, name, { enumerable: true, get: () => instance.state });
    return instance;
  });
  // Only the first version runs during the boot and setup phases.
  const booting = as === 'version' ? instances.slice(0, 1) : instances;
  const instance: ReturnType<CombinedService<Of>['create']> = {
    state: state as never,
    invariants: instances.flatMap(({ invariants = [] }) => invariants),
    ...(booting.some((each) => each.isReady !== undefined) && {
      isReady: () => booting.every((each) => each.isReady?.() ?? true),
    }),
    isHealthy: (machine) => instances.every((each) => each.isHealthy?.(machine) ?? true),
    *setup() {
      for (const each of booting) if (each.setup !== undefined) yield* each.setup();
    },
    strategies(createNemesis) {
      const tables = instances.map((each) => each.strategies?.(createNemesis) ?? []);
      if (as === 'process') return tables.flat();
      // Versions of one program have the same strategies, which would inject each fault twice.
      const firstWith = (name: string) => tables.find((rows) => rows.some((row) => row.name === name));
      return tables.flatMap((rows) => rows.filter(({ name }) => firstWith(name) === rows));
    },
    *recoveryGoals(...step) {
      for (const each of instances) yield* each.recoveryGoals?.(...step) ?? [];
    },
    finalReads: () => instances.forEach((each) => each.finalReads?.()),
    ...combinedQuery(context.name, Object.keys(parts), instances),
    dispose: () => instances.forEach((each) => each.dispose?.()),
  };
  return { instance, spawned };
}

/** Returns the hook that passes a query to the part that it names, or to the only one that takes queries. */
function combinedQuery(
  group: string,
  names: readonly string[],
  instances: readonly Pick<ServiceInstance, 'query'>[],
): Pick<ServiceInstance, 'query'> {
  const databases = names.filter((_, index) => instances[index]?.query !== undefined);
  if (databases.length === 0) return {};
  return {
    query(text, target) {
      const [name, other] = databases.filter((each) => each === (target.process ?? each));
      if (name === undefined || other !== undefined)
        throw new UsageError(`name ${databases.map((each) => `${group}/${each}`).join(' or ')}.`);
      return instances[names.indexOf(name)]?.query?.(text, target);
    },
  };
}

const describeUnfinished = (group: string): StructuredMessage =>
  msg(
    'versions/unfinished',
    'The rollout of `{group}` did not finish. To test all of it, raise `durationMs`.',
    {
      group,
    },
  );

type RolloutStep = readonly [machine: number, version: string];

function planRollout(
  { random }: Nemesis,
  machines: readonly number[],
  names: readonly string[],
  mayRollBack: boolean,
): RolloutStep[] {
  const steps = names
    .slice(1)
    .flatMap((version) => random.shuffle(machines).map((machine): RolloutStep => [machine, version]));
  if (!mayRollBack || random.chance(1, 2)) return steps;
  const last = steps.splice(-machines.length).slice(0, random.between(1, machines.length));
  const previous = names.at(-2) as string;
  return [...steps, ...last, ...random.shuffle(last).map(([machine]): RolloutStep => [machine, previous])];
}

/** Spreads the steps over the fault phase, so that every mix of versions gets some of the workload. */
function* rollOut(
  nemesis: Nemesis,
  steps: readonly RolloutStep[],
  withinMs: number,
  process: string | undefined,
): Script {
  const stepMs = Math.max(1, Math.floor(withinMs / (steps.length + 1)));
  let dueNs = nemesis.nowNs;
  for (const [machine, version] of steps) {
    // The time that the last step took counts towards the pause.
    dueNs += nemesis.random.between(Math.ceil(stepMs / 4), stepMs) * nsPerMs;
    yield* nemesis.sleep(Math.max(0, dueNs - nemesis.nowNs) / nsPerMs);
    const isShared = nemesis.processes(machine).length > 1;
    yield* nemesis.rollingUpgrade([machine], version, { stepMs: 0, ...(isShared && { process }) });
  }
}
