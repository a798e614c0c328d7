/**
 * A run of a cluster from its request to its file: the scenario's clients and nemesis under way, the load's end, the finale, and the verdict over
 * all that was seen. The same request gives the same file, byte for byte.
 */
import type { BugId } from '../../../core/bugs.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { version } from '../../../core/version.ts';
import { timesText } from '../../checkers/linearizability/report.ts';
import { checkInterventions } from '../../faults/check.ts';
import { Story, StoryError } from '../../faults/story.ts';
import { type AnyRequest, type AnyRun, limited, type System } from '../../run/run.ts';
import type { Observed, ScenarioCheck } from '../../run/scenario.ts';
import type { RunFile } from '../../trace/codec.ts';
import type {
  CheckResult,
  Knobs,
  RunInfo,
  RunOptions,
  RunSummary,
  Verdict,
  Violation,
} from '../../trace/run_info.ts';
import { deterministic } from '../../world/guard.ts';
import { RandomStream } from '../../world/random.ts';
import { defaultLinks } from '../../world/network.ts';
import { withPrefix } from './client_actor.ts';
import { Cluster, type SeenViolation } from './cluster.ts';
import { type Finale, finale } from './finale.ts';
import { judgeHistory } from './history_verdict.ts';
import { invariantGuarantees, type InvariantName, latentInvariants, reasonInvariants } from './invariants.ts';
import { checkKnobs, drawKnobs } from './knobs.ts';
import { violationGraceMs } from './limits.ts';
import { Duties } from './liveness.ts';
import type { Scenario } from './scenario.ts';
import { Strikes } from './strikes.ts';
import { clientPrefix, type ImportedDirectory, recordOf } from './world.ts';

/** A run of a cluster. */
export interface RunRequest extends AnyRequest {
  readonly scenario: Scenario;
  readonly bugs?: readonly BugId[];
  /** One of several members' directories goes on alone. */
  readonly imported?: readonly ImportedDirectory[];
}

/** Told now and then how far the run is, in virtual time. */
type RunProgress = (nowNs: number, endNs: number) => void;

const progressSliceMs = 250;

/** Runs a scenario to its end and judges it. */
export function runScenario(request: RunRequest, onProgress: RunProgress | null = null): RunFile {
  return deterministic(() => runUnguarded(request, onProgress));
}

/** A run that can be looked at on its way. */
export interface OpenRun extends AnyRun {
  readonly cluster: Cluster;
  /** Goes on to the end: heals the world and waits for agreement. */
  finish(): void;
  /**
   * Lets a member's process end as SIGTERM does, and goes on until it has. False if it can't: its disk failed, or completes nothing.
   */
  terminate(member: number): boolean;
}

/** A member that stops has this much virtual time to bring everything to its disk. */
const terminationMs = 10_000;

/** Starts a run and stops at once. */
export function openRun(request: RunRequest): OpenRun {
  const run = deterministic(() => new Run(request));
  const { cluster } = run;
  const { scheduler, trace } = cluster.world;
  return {
    cluster,
    trace,
    history: cluster.history,
    disks: cluster.processes.map(({ disk }) => disk),
    interventions: cluster.interventions.record,
    get nowNs() {
      return scheduler.nowNs;
    },
    get nextNs() {
      return scheduler.nextNs;
    },
    soFar() {
      const violations = invariantViolations(cluster.violations);
      return infoOf(run, request, {
        verdict: { passed: violations.length === 0, checks: [], violations },
        linearizations: [],
      });
    },
    stopNemesis: () => cluster.stopNemesis(),
    scheduleInterventions: (list) => cluster.scheduleInterventions(list),
    runUntil: (atNs) => deterministic(() => run.loadUntil(atNs, null)),
    finish: () => {
      deterministic(() => {
        run.loadUntil(Infinity, null);
        finale(cluster, request.scenario.windDownMs);
      });
    },
    close: () => deterministic(() => closed(run, request, null)),
    terminate: (member) => deterministic(() => terminate(cluster, member)),
  };
}

/** What the searches of sim/search run: `shrink(etcd, request, options)`. */
export const etcd: System<RunRequest, OpenRun> = {
  run: (request) => runScenario(request),
  open: openRun,
};

function terminate(cluster: Cluster, number: number): boolean {
  const process = cluster.processes[number - 1];
  if (process?.isUp !== true) return false;
  const member = process.requireMember();
  process.terminate();
  const { scheduler } = cluster.world;
  cluster.run(scheduler.nowNs + terminationMs * nsPerMs, () => !process.isUp);
  return member.stopped;
}

/** A cluster under load. */
class Run {
  readonly options: RunOptions;
  readonly cluster: Cluster;

  constructor(request: RunRequest) {
    const { scenario, seed } = request;
    const worldSeed = `${scenario.seedPrefix ?? scenario.name}/${seed}`;
    const knobs = knobsOf(request, worldSeed);
    this.options = {
      members: request.members ?? scenario.members,
      clients: request.clients ?? scenario.clients,
      durationMs: request.durationMs ?? scenario.durationMs,
      ...(scenario.spares === undefined ? undefined : { spares: scenario.spares }),
      ...(request.load === undefined || request.load.length === 0 ? undefined : { load: request.load }),
      ...(Object.keys(knobs).length === 0 ? undefined : { knobs }),
      bugs: [...(request.bugs ?? [])],
      ...(request.imported === undefined ? undefined : { imported: request.imported.map(recordOf) }),
      ...(request.source === undefined ? undefined : { source: request.source }),
    };
    this.cluster = new Cluster({
      seed: worldSeed,
      members: this.options.members,
      clients: this.options.clients,
      spares: scenario.spares ?? 0,
      sparesTakeOver: scenario.sparesTakeOver ?? false,
      links: { ...defaultLinks, ...scenario.links },
      bugs: new Set(request.bugs ?? []),
      ...(request.imported === undefined ? undefined : { imported: request.imported }),
      member: scenario.member ?? {},
      knobs,
    });
    if (request.interventions !== undefined) {
      const { machines, options } = this.cluster.world;
      checkInterventions(request.interventions, { machines, clients: options.clients });
    }
    this.cluster.duties = new Duties(this.cluster);
    startAll(this.cluster, request, this.options);
  }

  /** The load's end: its time, or shortly after an invariant broke, for what follows from that is only noise. */
  private get endNs(): number {
    const plannedNs = this.options.durationMs * nsPerMs;
    const first = this.cluster.violations.find(({ invariant }) => !latentInvariants.has(invariant));
    return first === undefined ? plannedNs : Math.min(plannedNs, first.atNs + violationGraceMs * nsPerMs);
  }

  loadUntil(untilNs: number, onProgress: RunProgress | null): number {
    const { scheduler } = this.cluster.world;
    // In slices shorter than the time of grace after a violation, so that none runs beyond it.
    for (;;) {
      const atNs = Math.min(scheduler.nowNs + progressSliceMs * nsPerMs, this.endNs, untilNs);
      if (atNs <= scheduler.nowNs) return scheduler.nowNs;
      this.cluster.run(atNs);
      onProgress?.(atNs, this.endNs);
    }
  }
}

/** As asked for, else as the scenario says. */
function knobsOf({ scenario, knobs: asked }: RunRequest, worldSeed: string): Knobs {
  const knobs = asked ?? scenario.knobs ?? {};
  if (knobs === 'drawn') return drawKnobs(new RandomStream(`${worldSeed}/knobs`), scenario.member ?? {});
  checkKnobs(knobs);
  return knobs;
}

function runUnguarded(request: RunRequest, onProgress: RunProgress | null): RunFile {
  return closed(new Run(request), request, onProgress);
}

/** The rest of a run, judged. */
function closed(run: Run, request: RunRequest, onProgress: RunProgress | null): RunFile {
  const { cluster } = run;
  const { scenario } = request;
  run.loadUntil(Infinity, onProgress);
  const end = finale(cluster, scenario.windDownMs);
  const judged = judge(cluster, end, scenario);
  const facts = cluster.world.facts.facts();
  const observed = observedBy(cluster, end);
  for (const { goal, when } of scenario.sometimes) {
    if (when?.(facts, observed) === true) cluster.world.reached(goal);
  }
  for (const { events, sentence } of judged.verdict.violations) {
    if (events.length === 0) cluster.world.say('violation', sentence);
  }
  return { info: infoOf(run, request, judged), trace: cluster.world.trace };
}

function infoOf({ cluster, options }: Run, { scenario, seed }: RunRequest, judged: Judged): RunInfo {
  return {
    build: version,
    scenario: scenario.name,
    sentence: scenario.sentence,
    seed,
    options,
    interventions: [...cluster.interventions.record],
    lanes: cluster.world.lanes(),
    verdict: judged.verdict,
    summary: summaryOf(cluster),
    sometimes: scenario.sometimes.map(({ goal }) => ({
      goal,
      reached: cluster.world.reachedGoals.has(goal),
    })),
    linearizations: judged.linearizations,
    digest: cluster.world.trace.digestText,
  };
}

function startAll(
  cluster: Cluster,
  { scenario, interventions }: RunRequest,
  { imported, load }: RunOptions,
): void {
  cluster.bootAll();
  if (interventions === undefined) {
    const { machines, options, random } = cluster.world;
    const { name, membersMin = 1 } = scenario;
    if (options.members < membersMin)
      throw new StoryError(`${name} is a story of at least ${membersMin} members, not of ${options.members}`);
    const sizes = { machines, clients: options.clients };
    cluster.startNemesis(scenario.nemesis(new Story(cluster, sizes, random.fork('nemesis'))));
    if (scenario.strikes === true) {
      const story = new Story(cluster, sizes, random.fork('strikes'));
      const strikes = new Strikes(story, (script, delayNs) => cluster.startNemesis(script, delayNs));
      cluster.world.onMoment = (moment, member) => strikes.pass(moment, member);
    }
  } else {
    cluster.scheduleInterventions(interventions);
  }
  const prefix = imported === undefined ? '' : clientPrefix(imported);
  for (const client of cluster.clients) {
    const { workloadClient } = client;
    const script = scenario.workload(prefix === '' ? workloadClient : withPrefix(workloadClient, prefix));
    const left = load?.find(({ client: number }) => number === workloadClient.number);
    const nowNs = (): number => cluster.world.scheduler.nowNs;
    // What was taken out of its load, it would have asked.
    client.hasAsked = left !== undefined;
    client.start(left === undefined ? script : limited(script, left.operations, nowNs));
  }
}

function summaryOf(cluster: Cluster): RunSummary {
  const { world } = cluster;
  const { facts } = world;
  return {
    virtualNs: world.scheduler.nowNs,
    schedulerEvents: world.scheduler.processed,
    traceEvents: world.trace.length,
    operations: { ...facts.operations },
    messages: { sent: facts.sentMessages, delivered: facts.deliveredMessages, dropped: facts.lostMessages },
    elections: facts.elections,
    crashes: facts.crashes,
    revision: Math.max(...cluster.processes.map((process) => process.appliedRevision)),
  };
}

interface Judged {
  readonly verdict: Verdict;
  readonly linearizations: RunInfo['linearizations'];
}

/** The linearizability violation comes first: it says in terms of the client's operations what went wrong. */
export function judge(cluster: Cluster, end: Finale, scenario: Pick<Scenario, 'judge'> = {}): Judged {
  const damage = cluster.interventions.copies.damageReport();
  const history = judgeHistory(cluster, damage?.safetyLostNs ?? -1);
  const broken = endViolations(end, cluster.world.scheduler.nowNs);
  const exceeded = damage !== null && (damage.safetyLostNs >= 0 || damage.availabilityLost);
  const own = scenario.judge?.(observedBy(cluster, end)) ?? [];
  const ownViolations = own.flatMap(violationsOf);
  const violations = [
    ...history.violations,
    ...(exceeded ? [] : ownViolations),
    ...invariantViolations(cluster.violations),
    ...(exceeded ? [] : broken),
  ];
  const expected = [
    ...history.expected,
    ...(exceeded ? ownViolations : []),
    ...invariantViolations(cluster.expected),
    ...(exceeded ? broken : []),
  ];
  const checks = [
    ...history.checks,
    ...own.map((check) => ownResult(check, exceeded)),
    ...invariantChecks(cluster),
    ...endChecks(end, exceeded),
  ];
  const passed = checks.every(({ status }) => status === 'passed' || status === 'not promised');
  const verdict = {
    passed,
    checks,
    violations,
    ...(damage === null ? {} : { damage: { ...damage, expected } }),
  };
  return { verdict, linearizations: history.linearizations };
}

/** What the scenario's own goals and checks go by. */
function observedBy(cluster: Cluster, { healedNs, woundDown, asked }: Finale): Observed {
  const { notes } = cluster.world;
  const idle = !asked && notes.length === 0;
  return { notes, clients: cluster.clients.length, healedNs, woundDown, idle };
}

function violationsOf({ name, violations }: ScenarioCheck): Violation[] {
  return violations.map(({ sentence, atNs }) => ({
    check: name,
    atNs,
    sentence,
    lines: [],
    operations: [],
    events: [],
  }));
}

function ownResult(check: ScenarioCheck, exceeded: boolean): CheckResult {
  const { name, guarantee, detail, violations, notPromised } = check;
  if (notPromised !== undefined && violations.length === 0)
    return { name, guarantee, status: 'not promised', detail: notPromised };
  const status = violations.length === 0 ? 'passed' : exceeded ? 'not promised' : 'violated';
  return { name, guarantee, detail, status };
}

/** What is lost comes first; who did something too early, or not in time, says why. */
function invariantViolations(seen: readonly SeenViolation[]): Violation[] {
  const isReason = ({ invariant }: SeenViolation): boolean => reasonInvariants.has(invariant);
  const inOrder = [...seen.filter((each) => !isReason(each)), ...seen.filter(isReason)];
  return inOrder.map(({ invariant, sentence, atNs, event }) => ({
    check: invariantGuarantees[invariant].name,
    atNs,
    sentence,
    lines: [],
    operations: [],
    events: [event],
  }));
}

function invariantChecks(cluster: Cluster): CheckResult[] {
  const { broken, brokenAsExpected, looked } = cluster.world.invariants;
  return (Object.keys(invariantGuarantees) as InvariantName[]).map((key) => {
    const status = broken[key] > 0 ? 'violated' : brokenAsExpected[key] > 0 ? 'not promised' : 'passed';
    const count = broken[key] > 0 ? broken[key] : brokenAsExpected[key];
    return {
      ...invariantGuarantees[key],
      status,
      detail: count === 0 ? `checked ${timesText(looked[key])}` : `broken ${timesText(count)}`,
    };
  });
}

const endGuarantees = {
  progress: {
    name: 'progress after healing',
    guarantee:
      'When the faults have ended, at first for a random quorum alone and then for all, a client can write and read within a bounded virtual time (liveness).',
  },
  convergence: {
    name: 'members agree in the end',
    guarantee:
      'When all is quiet, every member has applied the same entries and has the same state (etcd: equal HashKV), and every watcher was handed all of it.',
  },
} as const;

function endViolations(end: Finale, atNs: number): Violation[] {
  const found: Violation[] = [];
  if (!end.judged) return found;
  const add = (check: string, sentence: string, lines: readonly string[] = []): void => {
    found.push({ check, atNs, sentence, lines, operations: [], events: [] });
  };
  if (end.stalled !== null) add(endGuarantees.progress.name, end.stalled, end.waiting);
  if (end.diverged !== null)
    add(endGuarantees.convergence.name, end.diverged, end.stalled === null ? end.waiting : []);
  return found;
}

function endChecks(end: Finale, exceeded: boolean): CheckResult[] {
  const { lost, stalled, diverged } = end;
  const without =
    lost.length === 0
      ? ''
      : `without ${lost.map((member) => `n${member}`).join(', ')}: disk damaged for good`;
  return [
    { ...endGuarantees.progress, ...statusOf(stalled, end.judged, exceeded, '') },
    { ...endGuarantees.convergence, ...statusOf(diverged, end.judged, exceeded, without) },
  ];
}

function statusOf(
  fault: string | null,
  judged: boolean,
  exceeded: boolean,
  detail: string,
): Pick<CheckResult, 'status' | 'detail'> {
  if (!judged) return { status: 'unknown', detail: 'not judged: an invariant had broken before' };
  if (fault === null) return { status: 'passed', detail };
  return exceeded ? { status: 'not promised', detail: fault } : { status: 'violated', detail };
}
