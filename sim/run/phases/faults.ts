/** The fault phase: the nemesis or a single fault, the workload, and the scenario's invariants. */
import { nsPerMs } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { singleFaultOf } from '../../base/seed.ts';
import { isFault } from '../../faults/classify.ts';
import type { AnyAction } from '../../faults/fault.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import {
  firstBootStrategy,
  type NemesisOptions,
  playStrategies,
} from '../../faults/strategies/default_nemesis.ts';
import { quietStartMs } from '../../faults/strategies/disruptor.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import {
  noSuchSingleFault,
  playSingleFault,
  SiteSurvey,
  type Stage,
} from '../../faults/strategies/single_faults.ts';
import { checkStrategies } from '../../faults/strategy.ts';
import { resetAtWriteStrategy } from '../../faults/strategies/write_faults.ts';
import { defaultLinks } from '../../world/network.ts';
import type { Script } from '../../world/script.ts';
import { lastAssertions, notingReturn } from '../activity/last_assertion.ts';
import { ScriptProgress } from '../activity/script_progress.ts';
import { dataAccessOf } from '../machines/data_access.ts';
import type { RunParts } from './parts.ts';
import { majorityStrategy } from './failover_groups.ts';
import { watchInvariant } from '../verdict/properties_hold.ts';
import { paced } from '../workload/pace.ts';
import { limitOperations } from '../workload/partial_workload.ts';
import { startScripts } from '../workload/start_scripts.ts';
import { programScript, type WorkloadRuntime } from '../workload/workload_program.ts';
import type { World } from '../world/world.ts';

/** Shorter than the grace period after a violation, so that no slice runs past an early end. */
export const sliceNs = 250 * nsPerMs;

/** Starts the faults that can interrupt a program's first boot. Call it at time 0. */
export function startFirstBootFaults(run: RunParts): void {
  const { world, injector } = run;
  const { scenario, faultSchedule, singleFault } = run.request;
  const { nemesis = {} } = scenario;
  injector.isSuspended = run.isSettingUp || run.hasBootFailed;
  world.boundaries.isDetailed =
    typeof nemesis === 'function' && (scenario.waitsForIo ?? scenario.rejectsVacuousPass === true);
  if (faultSchedule !== undefined) return;
  if (run.hasSingleFault) {
    injector.strategies.selection = { strategies: ['rollout'] };
    if (singleFault === undefined) world.warn(noSuchSingleFault, { kind: 'leftOut' });
    else world.startNemesis(playSingleFault(...forSingleFaults(run), singleFault));
  } else if (typeof nemesis !== 'function') {
    const atFirstBoot = injector.createNemesis(run.primary.name, 'first boot');
    injector.strategies.selection = nemesis;
    injector.strategies.add([firstBootStrategy(atFirstBoot, nemesis, run.isSettingUp)]);
  }
}

/** Starts the phase once the boot and the setup have ended. If they have failed, it only ends it. */
export function startFaults(run: RunParts): void {
  const { world, request } = run;
  run.awaited = null;
  if (run.bootMsMax > 0) {
    run.bootMs = Math.ceil(world.scheduler.nowNs / nsPerMs);
    // The slice that is running must not outlast the phase.
    world.planFaultsEnd(run.bootMs * nsPerMs + Math.max(run.options.durationMs * nsPerMs, sliceNs));
  }
  if (run.hasBootFailed) return world.endFaultsEarly();
  run.injector.isSuspended = false;
  for (const [name, holds] of Object.entries(request.scenario.always ?? {})) {
    const state = run.createWatchedState();
    watchInvariant(world, {
      id: `always/${name}`,
      name,
      scope: 'scenario',
      guarantee: 'It holds after every event.',
      check: () => holds(state),
    });
  }
  if (run.goals.length > 0) world.observe(() => world.isOver || run.evaluateGoals());
  if (request.faultSchedule === undefined) startNemesis(run);
  world.measured.fromNs = world.scheduler.nowNs;
  startWorkload(run);
}

/** Handles all events up to `untilNs`, or to the end of the phase, which those events may move. */
export function runFaults(world: World, untilNs: number): void {
  for (;;) {
    const { nowNs } = world.scheduler;
    const atNs = Math.min(nowNs + sliceNs, world.faultsEndNs, untilNs);
    if (atNs <= nowNs) return;
    world.run(atNs);
  }
}

function startNemesis(run: RunParts): void {
  const { world, injector, primary } = run;
  const { nemesis = {} } = run.request.scenario;
  // A replay applies a fault before all events of its time. After a boot phase, some of those have already
  // run.
  const delayNs = world.scheduler.processed > 0 ? 1 : 0;
  if (!run.hasSingleFault) {
    const script = typeof nemesis === 'function' ? startScript(run, nemesis) : playDefault(run, nemesis);
    world.startNemesis(script, delayNs);
  }
  for (const { name, instance } of run.services) {
    const rows = instance.strategies?.((stream) => injector.createNemesis(name, stream)) ?? [];
    checkStrategies(rows, `machines.${name}: strategies()`);
    injector.strategies.add(rows);
  }
  // A script asks for this check itself.
  if (typeof nemesis !== 'function') injector.strategies.add([majorityStrategy(run, nemesis)]);
  injector.strategies.add(run.program?.strategies?.(injector.createNemesis(primary.name, 'tests')) ?? []);
  if (dataAccessOf(world).databases.size === 0) return;
  injector.strategies.add([resetAtWriteStrategy(injector.createNemesis(primary.name, 'writes'))]);
}

/** The time that the fault phase lasts after a single play. */
const afterPlayMs = 500;

function* playDefault({ world, injector, primary, request }: RunParts, options: NemesisOptions): Script {
  const isWholeRun = request.singlePlay === undefined;
  yield* playStrategies(injector.createNemesis(primary.name, 'nemesis'), options, isWholeRun);
  if (isWholeRun) return;
  const endNs = (Math.ceil(world.scheduler.nowNs / nsPerMs) + afterPlayMs) * nsPerMs;
  world.planFaultsEnd(Math.min(endNs, world.faultsEndNs));
}

function startScript(run: RunParts, start: (nemesis: Nemesis) => Script): Script {
  const { world, injector, primary, input } = run;
  const nemesis = injector.createNemesis(primary.name, 'nemesis', 'named');
  input?.giveToNemesis(nemesis);
  if (run.request.scenario.rejectsVacuousPass !== true) return start(nemesis);
  const links = { ...defaultLinks, ...run.request.scenario.links };
  const isHarmful = (action: AnyAction): boolean => isFault(action as ScheduledFault, injector.faults, links);
  run.scriptProgress = new ScriptProgress(world, isHarmful, nemesis, start);
  return run.scriptProgress.script;
}

function startWorkload(run: RunParts): void {
  const { request, world, clients, input, program } = run;
  const { workload } = request.scenario;
  if (workload === undefined) return;
  if (typeof workload === 'object' && input?.hasCommands === true)
    throw new UsageError(
      '`input`: the commands of fc.commands cannot reach a workload in another module. Write the workload as a function*, or draw plain data with fc.array.',
      ['input'],
    );
  startScripts(world, clients, 'workload', (client, number) => {
    input?.giveTo(client as object);
    const kept = request.load?.find((each) => each.client === number)?.operations;
    if (typeof workload === 'object') return programScript(program as WorkloadRuntime, 'workload', kept);
    run.scriptedClients.push(client as object);
    const script = lastAssertions.has(workload) ? notingReturn(world, workload(client)) : workload(client);
    return paced(kept ? limitOperations(script, kept, () => world.scheduler.nowNs) : script, world);
  });
}

/** Returns the nemesis and the options for the single faults. They ignore a script. */
function forSingleFaults({ request, injector, primary }: RunParts): [Nemesis, NemesisOptions] {
  const { nemesis = {} } = request.scenario;
  // Each has a random stream of its own, or else all DNS faults of a seed would draw the same mode.
  const stream = `single fault ${singleFaultOf(request.seed)}`;
  return [injector.createNemesis(primary.name, stream), typeof nemesis === 'function' ? {} : nemesis];
}

/** Starts to record the sites at which a single fault could land. Call it at time 0. */
export function surveySites(run: RunParts): SiteSurvey {
  const { world } = run;
  const stageNow = (): Stage => {
    const { nowNs } = world.scheduler;
    if (run.isSettingUp || nowNs >= world.faultsEndNs) return 'no faults';
    if (run.request.scenario.workload === undefined) return 'at work';
    const hasHadTime = run.awaited === null && nowNs > world.measured.fromNs + quietStartMs * nsPerMs;
    return hasHadTime || world.activeClients.size === world.sizes.clients ? 'at work' : 'early';
  };
  const [nemesis, options] = forSingleFaults(run);
  const survey = new SiteSurvey(nemesis, options, (count) =>
    world.boundaries.listen((each) => count(each, stageNow())),
  );
  world.observe(() => stageNow() === 'at work' && survey.restarts.onWork(nemesis));
  return survey;
}
