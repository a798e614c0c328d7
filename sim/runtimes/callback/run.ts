/**
 * A run of anybody's system, from its request to its file: its machines and clients under way, the load's end, all faults undone, and the verdict.
 *
 *     load, with faults      quiet: faults have ended       the end
 *     clients ask            every client gets an answer    programs are looked at, operations judged
 */
import { nsPerMs } from '../../../core/limits.ts';
import { version } from '../../../core/version.ts';
import { judgeHistory, type LinearizabilityReport } from '../../checkers/linearizability/check.ts';
import { plural } from '../../checkers/linearizability/report.ts';
import { checkInterventions } from '../../faults/check.ts';
import type { ClientMachine, FaultWorld, Machine, RunSizes } from '../../faults/fault.ts';
import { type InterventionAction, needsEtcd } from '../../faults/intervention.ts';
import { Story, StoryError, type StoryHost } from '../../faults/story.ts';
import { AnyInterventions } from '../../run/interventions.ts';
import { type AnyRequest, limited, type System } from '../../run/run.ts';
import type { Observed, ScenarioCheck } from '../../run/scenario.ts';
import { type AnyWorld, EventLoop } from '../../run/world.ts';
import type { VirtualMachine } from '../../run/machine.ts';
import type { RunFile } from '../../trace/codec.ts';
import type { CheckResult, RunInfo, RunOptions, Violation } from '../../trace/run_info.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import { deterministicProgram } from '../../world/guard.ts';
import { defaultLinks, type LinkParameters } from '../../world/network.ts';
import type { Process } from './machine.ts';
import { type Look, ProgramError, type SystemScenario } from './port.ts';
import { Ev, noThrow, SystemWorld } from './world.ts';

export interface SystemRequest extends AnyRequest {
  readonly scenario: SystemScenario;
}

/** Runs whose machines have a program of anybody's. */
export const ownSystem: System<SystemRequest> = {
  run: (request) => deterministicProgram(() => new Run(request).close()),
  open(request) {
    const run = deterministicProgram(() => new Run(request));
    return {
      trace: run.world.trace,
      history: { shareWith: () => undefined },
      disks: run.machines.map(({ disk }) => disk),
      interventions: run.interventions.record,
      get nowNs() {
        return run.world.scheduler.nowNs;
      },
      get nextNs() {
        return run.world.scheduler.nextNs;
      },
      soFar: () => run.soFar(),
      stopNemesis: () => run.stopNemesis(),
      scheduleInterventions: (list) => run.scheduleInterventions(list),
      runUntil: (atNs) => deterministicProgram(() => run.loadUntil(atNs)),
      close: () => deterministicProgram(() => run.close()),
    };
  },
};

/** After the faults have ended every client must get an answer within this time. */
const progressMs = 20_000;
/** Then nobody asks any more, and what is under way comes to its end. */
const quietMs = 5000;
/** After something broke, the load goes on this long, so that clients can see what it means for them. */
const violationGraceMs = 3000;
const judgeStepsMax = 5_000_000;

class Run extends EventLoop implements StoryHost {
  readonly world: SystemWorld;
  readonly machines: readonly Process[];
  readonly interventions: SystemInterventions;
  readonly failpointSites: readonly string[] = [];
  readonly spares: readonly number[] = [];
  private readonly request: SystemRequest;
  private readonly options: RunOptions;

  constructor(request: SystemRequest) {
    super();
    const { scenario, seed, load, source } = request;
    this.request = request;
    this.options = {
      members: request.members ?? scenario.members,
      clients: request.clients ?? scenario.clients,
      durationMs: request.durationMs ?? scenario.durationMs,
      ...(load === undefined || load.length === 0 ? undefined : { load }),
      bugs: [],
      ...(source === undefined ? undefined : { source }),
    };
    const { members, clients } = this.options;
    this.world = new SystemWorld(scenario, seed, members, clients, { ...defaultLinks, ...scenario.links });
    this.machines = [...this.world.processes, ...this.world.clients];
    this.interventions = new SystemInterventions(
      this.world,
      this.machines,
      { ...defaultLinks, ...scenario.links },
      this.world,
    );
    if (request.interventions !== undefined) checkInterventions(request.interventions, this.sizes);
    this.start();
  }

  /** Clients are machines, too: what can be done to a member can be done to them. */
  private get sizes(): RunSizes {
    return { ...this.world.sizes, clientsAreMachines: true };
  }

  private start(): void {
    const { world, options } = this;
    const { scenario, interventions } = this.request;
    const stagger = world.random.fork('boot');
    for (const machine of this.machines) machine.scheduleBoot(stagger.between(1, 50) * nsPerMs);
    for (const client of world.clients) {
      const left = options.load?.find((each) => each.client === client.client.number);
      if (left !== undefined)
        client.limits = (script) => limited(script, left.operations, () => world.scheduler.nowNs);
    }
    if (interventions !== undefined) {
      this.scheduleInterventions(interventions);
      return;
    }
    const { name, membersMin = 1 } = scenario;
    if (options.members < membersMin)
      throw new StoryError(`${name} is a story of at least ${membersMin} members, not of ${options.members}`);
    this.startNemesis(scenario.nemesis(new Story(this, this.sizes, world.random.fork('nemesis'))));
  }

  // --- the loop

  protected dispatch(): void {
    const { kind, target, a, b, payload } = this.world.scheduler;
    if (kind === Ev.nemesisWake) this.wakeNemesis(a);
    else if (kind === Ev.intervention) this.playIntervention(a, payload as InterventionAction);
    else if (kind >= Ev.message) this.world.arrive(kind, target, a, b, payload);
    else {
      const machine = this.world.process(target);
      if (kind === Ev.boot) machine.boot(b);
      else if (kind === Ev.diskDone) machine.syncDone(a);
      else if (machine.defer(kind, a, b, payload)) return;
      else if (kind === Ev.diskAnswer) machine.diskAnswer(payload as Parameters<Process['diskAnswer']>[0], a);
      else machine.timer(a, b);
    }
  }

  protected look(): void {
    const { invariant } = this.request.scenario;
    if (invariant === undefined || this.world.broken.length > 0) return;
    const sentence = invariant(this.looks());
    if (sentence !== null) this.world.breaks(invariantName, sentence, this.world.trace.length - 1);
  }

  private looks(): readonly Look[] {
    return this.world.processes.map(({ number, isUp, program, shown }) => ({ number, isUp, program, shown }));
  }

  loadUntil(untilNs: number): number {
    const { scheduler, broken } = this.world;
    const sliceNs = 250 * nsPerMs;
    for (;;) {
      const [first] = broken;
      const endNs = Math.min(
        this.options.durationMs * nsPerMs,
        first === undefined ? Infinity : first.atNs + violationGraceMs * nsPerMs,
      );
      const atNs = Math.min(scheduler.nowNs + sliceNs, endNs, untilNs);
      if (atNs <= scheduler.nowNs) return scheduler.nowNs;
      this.run(atNs);
    }
  }

  // --- the end

  close(): RunFile {
    this.loadUntil(Infinity);
    this.stopNemesis();
    const { world } = this;
    const { scenario } = this.request;
    this.heal();
    const healedNs = world.scheduler.nowNs;
    const waiting = this.progress();
    const woundDown = this.windDown(scenario.windDownMs ?? 0);
    for (const client of world.clients) client.stop();
    this.run(world.scheduler.nowNs + quietMs * nsPerMs);
    const report = this.judge();
    const difference = scenario.atEnd?.(this.looks()) ?? null;
    const { notes } = world;
    const { clients, load } = this.options;
    const idle = !world.clients.some(({ hasAsked }) => hasAsked) && notes.length === 0 && load === undefined;
    return this.file(report, waiting, difference, { notes, clients, healedNs, woundDown, idle });
  }

  private heal(): void {
    const { interventions } = this;
    interventions.restore();
    for (const machine of this.machines) {
      interventions.restoreMachine(machine.number);
      if (machine.paused) interventions.applyUnrecorded({ kind: 'resume', member: machine.number });
      if (!machine.isUp && !machine.booting)
        interventions.applyUnrecorded({ kind: 'restart', member: machine.number });
    }
  }

  /** Whom the healed system answers nothing; a client whose script has come to its end waits for nobody. */
  private progress(): readonly string[] {
    const { clients, scheduler } = this.world;
    for (const client of clients) client.answeredSince = 0;
    const waits = () => clients.filter((client) => !client.finished && client.answeredSince === 0);
    this.run(scheduler.nowNs + progressMs * nsPerMs, () => waits().length === 0);
    return waits().map(({ number }) => this.world.nameOf(number));
  }

  private windDown(windDownMs: number): boolean {
    if (windDownMs === 0) return false;
    const { clients, scheduler } = this.world;
    for (const client of clients) client.over = true;
    const finished = (): boolean => clients.every((client) => client.finished);
    if (!finished()) this.run(scheduler.nowNs + windDownMs * nsPerMs, finished);
    return finished();
  }

  private judge(): LinearizabilityReport | null {
    const { model, consistency } = this.request.scenario;
    if (model === undefined) return null;
    return judgeHistory(this.world.operations, model, {
      stepsMax: judgeStepsMax,
      isTimeless: consistency === 'sequential',
    });
  }

  private file(
    report: LinearizabilityReport | null,
    waiting: readonly string[],
    difference: string | null,
    observed: Observed,
  ): RunFile {
    const { world } = this;
    const { scenario } = this.request;
    const endNs = world.scheduler.nowNs;
    const own = scenario.judge?.(observed) ?? [];
    const found = (check: string, sentence: string, atNs = endNs): Violation => ({
      check,
      sentence,
      atNs,
      events: [],
      lines: [],
      operations: [],
    });
    const stalled = `${waiting.join(', ')} got no answer within ${progressMs / 1000} s after all faults had ended`;
    const violations: Violation[] = [
      ...(report?.violations ?? []),
      ...own.flatMap((check) =>
        check.violations.map(({ sentence, atNs }) => found(check.name, sentence, atNs)),
      ),
      ...this.soFar().verdict.violations,
      ...(waiting.length === 0 ? [] : [found('progress after healing', stalled)]),
      ...(difference === null ? [] : [found('members agree in the end', difference)]),
    ];
    for (const { events, sentence } of violations) if (events.length === 0) world.say('violation', sentence);
    const checks = this.checks(violations, report, own);
    const facts = {
      crashes: world.facts.crashes,
      lostMessages: world.facts.dropped,
      unknownOperations: world.facts.operations.unknown,
      leaderChanges: world.facts.leaderChanges,
    };
    for (const { goal, when } of scenario.sometimes)
      if (when?.(facts, observed) === true) world.reached(goal);
    const passed = checks.every(({ status }) => status === 'passed' || status === 'not promised');
    const judged = { verdict: { passed, checks, violations }, linearizations: report?.linearizations ?? [] };
    return { info: { ...this.soFar(), ...judged }, trace: world.trace };
  }

  soFar(): RunInfo {
    const { world, options } = this;
    const { scenario, seed } = this.request;
    const violations = world.broken.map(({ event, ...broken }) => ({
      ...broken,
      events: [event],
      operations: [],
    }));
    return {
      build: version,
      scenario: scenario.name,
      sentence: scenario.sentence,
      seed,
      options,
      interventions: [...this.interventions.record],
      lanes: world.lanes(),
      verdict: { passed: violations.length === 0, checks: [], violations },
      summary: {
        virtualNs: world.scheduler.nowNs,
        schedulerEvents: world.scheduler.processed,
        traceEvents: world.trace.length,
        operations: { ...world.facts.operations },
        messages: { sent: world.facts.sent, delivered: world.facts.delivered, dropped: world.facts.dropped },
        elections: world.facts.leaderChanges,
        crashes: world.facts.crashes,
        revision: 0,
      },
      sometimes: scenario.sometimes.map(({ goal }) => ({ goal, reached: world.reachedGoals.has(goal) })),
      linearizations: [],
      messageTypes: [...world.messageTypes],
      digest: world.trace.digestText,
    };
  }

  private checks(
    violations: readonly Violation[],
    report: LinearizabilityReport | null,
    own: readonly ScenarioCheck[],
  ): CheckResult[] {
    const { invariant, atEnd } = this.request.scenario;
    const clients = plural(this.options.clients, 'client');
    const all = [
      ...own.map(
        ({ name, guarantee, detail, notPromised }) => [name, guarantee, notPromised ?? detail] as const,
      ),
      [noThrow, 'No program throws, whatever is done to its machine.', ''] as const,
      ...(invariant === undefined
        ? []
        : [
            [
              invariantName,
              'What the system says of all machines at once holds after every event.',
              '',
            ] as const,
          ]),
      [
        'progress after healing',
        'When all faults have ended, every client gets an answer within a bounded virtual time (liveness).',
        clients,
      ] as const,
      ...(atEnd === undefined
        ? []
        : [
            [
              'members agree in the end',
              'When all is quiet, the machines hold what the system says they hold.',
              '',
            ] as const,
          ]),
    ];
    const isLost = (name: string) =>
      own.some((check) => check.name === name && check.notPromised !== undefined);
    const statusOf = (name: string) => {
      if (violations.some(({ check }) => check === name)) return 'violated';
      return isLost(name) ? 'not promised' : 'passed';
    };
    return [
      ...(report?.checks ?? []),
      ...all.map(
        ([name, guarantee, detail]) => ({ name, guarantee, detail, status: statusOf(name) }) as const,
      ),
    ];
  }

  // --- what a story sees and does (StoryHost)

  intervene(action: InterventionAction): boolean {
    if (needsEtcd(action)) throw new StoryError(`this ${action.kind} can only be done to a cluster of etcd`);
    return this.interventions.apply(action);
  }

  get members(): readonly number[] {
    return this.world.members;
  }

  get clientCount(): number {
    return this.options.clients;
  }

  endpointOfClient(client: number): number {
    return this.world.endpointOfClient(client);
  }

  disk(machine: number): VirtualDisk {
    return this.world.process(machine).disk;
  }

  isUp(machine: number): boolean {
    const { isUp, booting } = this.world.process(machine);
    return isUp || booting;
  }

  isPaused(machine: number): boolean {
    return this.world.process(machine).paused;
  }

  /** Whoever shows itself as the leader of the highest epoch. */
  leader(): number {
    let leader = 0;
    let epochMax = -1;
    for (const { number, paused, shown } of this.world.processes) {
      const { role, epoch = 0 } = shown;
      if (role !== 'leader' || paused || epoch <= epochMax) continue;
      leader = number;
      epochMax = epoch;
    }
    return leader;
  }

  believesToLead(member: number): boolean {
    return this.world.processes[member - 1]?.shown.role === 'leader';
  }

  isLearner(member: number): boolean {
    return this.world.processes[member - 1]?.shown.role === 'learner';
  }

  commitIndex(): number {
    return 0;
  }

  bugsOf(): readonly never[] {
    return [];
  }

  ask(): number {
    throw new StoryError('only a cluster of etcd can be asked to change its members');
  }

  adminAnswer(): null {
    return null;
  }

  reached(goal: string): void {
    if (!this.world.reachedGoals.has(goal)) this.intervene({ kind: 'goal', goal });
  }

  note(text: string): void {
    this.intervene({ kind: 'note', text });
  }
}

const invariantName = 'invariant';

type HeldMessages = Pick<FaultWorld, 'sendOn' | 'lose'>;

/** Faults among anybody's machines. What their copies can stand only the author knows, so nothing is forbidden. */
export class SystemInterventions extends AnyInterventions {
  readonly clients: readonly ClientMachine[];
  private readonly links: HeldMessages;
  private readonly machines: readonly (Machine & VirtualMachine)[];
  /** By machine: whose files its disk holds. */
  private readonly owners: number[];
  private readonly wiped = new Set<number>();

  constructor(
    world: AnyWorld,
    machines: readonly (Machine & VirtualMachine)[],
    usualLinks: LinkParameters,
    links: HeldMessages,
  ) {
    super(world, usualLinks);
    this.links = links;
    this.machines = machines;
    this.owners = [0, ...machines.map(({ number }) => number)];
    this.clients = machines.slice(world.sizes.machines).map((client, at) => clientMachine(client, at + 1));
  }

  machine(number: number): Machine & VirtualMachine {
    return this.machines[number - 1] as Machine & VirtualMachine;
  }

  protected lets(): boolean {
    return true;
  }

  protected diskChanged(): void {
    // Nobody counts copies.
  }

  setAtlas(): void {
    // There is none.
  }

  areSwapped([one, two]: readonly [number, number]): boolean {
    return this.owners[one] === two && this.owners[two] === one;
  }

  override swapDisks(members: readonly [number, number], cause: number): void {
    super.swapDisks(members, cause);
    const [one, two] = members;
    [this.owners[one], this.owners[two]] = [this.owners[two] ?? 0, this.owners[one] ?? 0];
  }

  isWiped(member: number): boolean {
    return this.wiped.has(member);
  }

  wipeDisk(member: number, cause: number): void {
    this.changeDisk(member, cause, (disk) => disk.wipe());
    this.wiped.add(member);
  }

  releaseDisk(member: number, cause: number): void {
    this.changeDisk(member, cause, (disk) => disk.release());
  }

  sendOn(held: readonly unknown[]): void {
    this.links.sendOn(held);
  }

  lose(held: readonly unknown[]): void {
    this.links.lose(held);
  }

  repeat(): void {
    throw new ProgramError('repeat: names messages of raft, which this system has not');
  }

  forge(): void {
    this.repeat();
  }

  hasFailpoint(): boolean {
    return false;
  }

  changeCluster(): void {
    // Nobody here can be asked: `serves` is false.
  }

  flood(): void {
    // The same.
  }
}

/** What etcd's clients can be told beside their script, an own one can not; but its process can go and come back. */
function clientMachine(process: Machine, number: number): ClientMachine {
  const etcdOnly = (): void => {
    throw new StoryError('only clients of etcd can be slow, deaf or hostile');
  };
  return {
    number,
    takeEveryMs: 0,
    takeEvery: etcdOnly,
    permits: () => false,
    ask: etcdOnly,
    isDeaf: false,
    setDeaf: etcdOnly,
    sendHostile: etcdOnly,
    get busy() {
      return process.isUp;
    },
    get isGone() {
      return !process.isUp && !process.booting;
    },
    vanish: () => process.terminate(-1),
    comeBack: () => process.scheduleBoot(),
  };
}
