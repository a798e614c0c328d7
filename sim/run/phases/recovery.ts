/** The recovery phase, and the final reads that follow it. */
import { nsPerMs } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { graceMsMax } from '../../faults/process.ts';
import type { VirtualMachine } from '../machines/machine.ts';
import { ProcessMachine } from '../machines/process_machine.ts';
import { readiness } from '../machines/readiness.ts';
import { sampleTraffic } from '../normal/traffic.ts';
import { briefRecoveryMsOf } from './brief_recovery.ts';
import type { RunParts } from './parts.ts';
import { injectsFaults } from './request.ts';
import { awaitNetwork } from '../recovery/deadline.ts';
import { noteUncheckedFailover } from './failover_groups.ts';
import { type MajorityCheck, startMajorityCheck } from './majority.ts';
import type { RecoveryStep } from '../recovery/steps.ts';
import { watchForKnownOutage } from '../verdict/known_outage.ts';
import { EventuallyGoals } from '../verdict/properties_hold.ts';
import { ReturnToNormal } from '../verdict/returns_to_normal.ts';
import { ScriptClients } from '../workload/clients.ts';
import type { World } from '../world/world.ts';

const defaultRecoveryMs = 5000;
/** How long the recovery phase waits for a boot that is still in progress. */
const bootTimeoutNs = 60_000 * nsPerMs;

/**
 * Stops the nemesis, and heals all faults, perhaps at first only for a majority of a group. The liveness
 * deadlines count from the end of this.
 */
export function endFaults(run: RunParts): void {
  const { world } = run;
  world.stopNemesis();
  run.bootOutlastedFaults = run.awaited !== null;
  reachServiceGoals(run, 'faulty');
  const check = startMajorityCheck(run);
  healAfter(run, check);
  const next = check?.hasServed === true ? check.nextRound() : undefined;
  if (next !== undefined) healAfter(run, next);
  waitFor(world, () => run.awaited === null, bootTimeoutNs);
  if (run.awaited !== null)
    world.report(
      readiness,
      msg('service/not-ready', '{service} never became ready', { service: run.awaited }),
    );
  world.healedNs = world.scheduler.nowNs;
}

/** Returns the time that scripts which read `client.over` get to finish, if there is no `windDownMs`. */
function graceMsOf({ request, clients }: RunParts): number {
  return request.scenario.windDownMs === undefined && clients.hasReadOver?.() === true ? 10_000 : 0;
}

/**
 * Runs the world until it is back to normal, first with the workload and then without. Returns the state of
 * rule 3, or undefined if the run has not booted.
 */
export function awaitRecovery(run: RunParts): ReturnToNormal | undefined {
  const { world, recovery } = run;
  const { eventually, windDownMs = 0 } = run.request.scenario;
  // After a failed boot nothing can recover, and a process that keeps restarting costs real time.
  const hasBooted = run.awaited === null && !run.hasBootFailed;
  if (hasBooted) giveUpAtKnownOutage(run);
  const normal = hasBooted ? watchRecovery(run) : undefined;
  reachServiceGoals(run, 'healed');
  const liveness = new EventuallyGoals(world, recovery, hasBooted ? eventually : {}, run.state);
  // With `windDownMs`, the scripts decide when they end.
  if (windDownMs === 0) liveness.awaitWithWorkload();
  normal?.awaitWithWorkload();
  if (hasBooted) run.program?.finish?.();
  run.woundDown = run.clients.finish(windDownMs, graceMsOf(run));
  world.stopMeasuring();
  run.loadedTraffic = sampleTraffic(world);
  normal?.awaitWithoutWorkload();
  recovery.settle();
  liveness.awaitAgain();
  return normal;
}

/** Lets the clients and then the services read the final state. `normal` is from `awaitRecovery`. */
export function readFinalState(run: RunParts, normal: ReturnToNormal | undefined): void {
  const { recovery } = run;
  if (normal !== undefined) {
    const deadlineMs = Math.max(recovery.defaultMs, recovery.deadlineMs);
    run.workloadPhases.finalReads(recovery.hasGivenUp ? defaultRecoveryMs : deadlineMs);
    normal.conclude();
  }
  run.program?.report?.();
  reachServiceGoals(run, 'final');
  for (const { instance } of run.services) instance.finalReads?.();
  noteUncheckedFailover(run);
}

function giveUpAtKnownOutage(run: RunParts): void {
  const { world, knownFailures, recovery } = run;
  if (knownFailures.isEmpty || !world.hasHadFault) return;
  // If a process fails without faults too, the system must still recover, or no run would check it.
  const exits = run.baseline?.exits;
  if (exits === undefined || [...exits.values()].includes('fails')) return;
  watchForKnownOutage(world, programMachinesOf(run), (known) => {
    knownFailures.outage = known;
    recovery.hasGivenUp = true;
  });
}

function reachServiceGoals(run: RunParts, step: RecoveryStep): void {
  const { request, services, recovery } = run;
  const { eventually = {}, windDownMs = 0 } = request.scenario;
  const workloadContinues = windDownMs + graceMsOf(run) > 0 || Object.keys(eventually).length > 0;
  for (const { instance } of services) recovery.reach(instance.recoveryGoals?.(step, workloadContinues));
}

/** Repairs everything, after the `check` of a majority, and waits until the repairs have taken effect. */
function healAfter(run: RunParts, check: MajorityCheck | undefined): void {
  const { world } = run;
  if (check !== undefined) {
    repair(run, check.minority);
    run.recovery.reach(check.goals());
  }
  const machines = healedByRunner(run);
  repair(run);
  // A process that is still handling SIGTERM restarts once it has exited, at the latest when it is killed.
  waitFor(world, () => !machines.some(({ isTerminating }) => isTerminating), graceMsMax * nsPerMs);
  awaitNetwork(world);
}

/**
 * Repairs the network, and all machines but those that are `leftOut`. That follows from the state of the
 * world, so it is not part of the fault schedule.
 */
function repair(run: RunParts, leftOut: readonly number[] = []): void {
  const { injector, services, recovery } = run;
  const machines = healedByRunner(run).filter(({ number }) => !leftOut.includes(number));
  injector.restore();
  for (const machine of machines) {
    const { number: member } = machine;
    injector.restoreMachine(member);
    if (machine.paused) injector.applyUnrecorded({ kind: 'resume', member });
    for (const process of [...machine.processNames, ...machine.children.keys()])
      if (machine.target(process).paused) injector.applyUnrecorded({ kind: 'resume', member, process });
    if (machine.canStart && machine.incarnation > 0 && !machine.isFinished)
      injector.applyUnrecorded({ kind: 'restart', member });
  }
  for (const { instance } of services) recovery.reach(instance.heal?.());
}

/** Returns the machines and clients whose service has no `heal`. The others check their own recovery. */
function healedByRunner({ services, machines: all }: RunParts): VirtualMachine[] {
  const others = services.flatMap(({ instance, machines }) => (instance.heal === undefined ? [] : machines));
  return all.filter(({ number }) => !others.includes(number));
}

/** Returns the machines whose processes must return to normal. */
function programMachinesOf(run: RunParts): ProcessMachine[] {
  return healedByRunner(run)
    .filter((each) => each instanceof ProcessMachine)
    .filter(({ isClient }) => !isClient);
}

function waitFor(world: World, condition: () => boolean, timeoutNs: number): void {
  if (!condition()) world.run(world.scheduler.nowNs + timeoutNs, condition);
}

/** Returns the time for which normal service must last, and notes if that is brief. */
function chooseRecoveryMs({ world, services, request, recovery }: RunParts): number {
  const { scenario, hasBriefRecovery = false, draftRecoveryMs = Infinity } = request;
  const fullMs = Math.max(...services.map(({ service }) => service.recoveryMs ?? defaultRecoveryMs));
  const briefMs = Math.max(...services.map(({ service }) => briefRecoveryMsOf(service)));
  // A run that has failed already would only have to be repeated.
  const mayPass = !world.violations.some((each) => world.isNew(each));
  const isShorter = scenario.recoveryMs === undefined && briefMs < fullMs;
  recovery.isBrief = hasBriefRecovery && isShorter && world.hasHadFault && mayPass;
  return Math.min(scenario.recoveryMs ?? (recovery.isBrief ? briefMs : fullMs), draftRecoveryMs);
}

function watchRecovery(run: RunParts): ReturnToNormal {
  const { world, clients, readyCheck, bootMs, program } = run;
  const { scenario } = run.request;
  const { workload, operationKind } = scenario;
  return new ReturnToNormal({
    world,
    goals: run.recovery,
    baseline: world.hasHadFault ? run.baseline : undefined,
    recoveryMs: chooseRecoveryMs(run),
    machines: programMachinesOf(run),
    readyCheck,
    baselineOfControl: () =>
      injectsFaults(scenario) && run.baseline?.passed === true ? run.baseline : undefined,
    longBaseline: () => run.longBaseline,
    bootMs,
    clients: workload !== undefined && clients instanceof ScriptClients ? clients : undefined,
    program,
    ...(operationKind && { operationKind }),
  });
}
