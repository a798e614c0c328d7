/**
 * A run of Node programs, in their thread. The world is that of a cluster of etcd, which may have no members; programs have the places of its clients.
 *
 *     etcd elects a leader  |  programs start, in order  |  the story  |  all faults are undone  |  things settle  |  the check
 *
 * The loop is the usual one, but an event for a program is yielded as a `Turn` (process.ts). Beside the person's check, a run is red where a program
 * fails, asks for what is not simulated, or calls an address at which nobody ever answers: it would be green for having done nothing.
 */
import { posix } from 'node:path';
import { emptyByteString, toText } from '../../../core/base/bytes.ts';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { LogLevel } from '../../../core/ports.ts';
import { version } from '../../../core/version.ts';
import { Cluster } from '../../services/etcd/cluster.ts';
import type { MemberProcess } from '../../services/etcd/process.ts';
import type { World } from '../../services/etcd/world.ts';
import type { ClusterRequest } from '../../faults/fault.ts';
import {
  type Intervention,
  type InterventionAction,
  isWord,
  needsEtcd,
  shortMoment,
} from '../../faults/intervention.ts';
import { StoryError } from '../../faults/story.ts';
import { VirtualMachine } from '../../run/machine.ts';
import { EventLoop, WorldEvent } from '../../run/world.ts';
import { SystemInterventions } from '../callback/run.ts';
import type { RunFile } from '../../trace/codec.ts';
import { argument, Kind, type KindName, logLevelNames, statusNames } from '../../trace/kinds.ts';
import type { RunInfo, ScenarioSource, Violation } from '../../trace/run_info.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import type { SyncCompletion } from '../../world/disk/disk.ts';
import type { CrashMode } from '../../world/disk/faults.ts';
import { defaultLinks } from '../../world/network.ts';
import type { Script } from '../../world/script.ts';
import { MemberFaces } from './faces.ts';
import { FileSystem, Mounts } from './files.ts';
import { signal, startProgram } from './modules.ts';
import {
  foreignFrame,
  framesOf,
  NodeProcess,
  placeOf,
  ProgramEvent,
  type Site,
  type Turn,
} from './process.ts';
import type { Outcome, ProgramMachine } from './scenario.ts';
import { portsOf, segmentTypes } from './tcp.ts';
import { timersDue } from './time.ts';

export interface PlannedMachine extends ProgramMachine {
  readonly name: string;
  readonly group: string;
  /** Within its group, from 1. */
  readonly index: number;
  readonly isBuiltIn: boolean;
}

/** What a run is a function of, as data. */
export interface Plan {
  readonly name: string;
  readonly sentence: string;
  readonly seed: string;
  readonly members: number;
  readonly machines: readonly PlannedMachine[];
  readonly hosts: Site['hosts'];
  readonly absent: readonly string[];
  readonly durationMs: number;
  readonly settleMs: number;
  readonly interventions: readonly Intervention[] | undefined;
  readonly source: ScenarioSource | undefined;
}

/** Programs that detcd brings along, by their names. */
export type BuiltIn = Readonly<Record<string, (process: NodeProcess, files: FileSystem) => void>>;

/** Of a program's output. */
export interface Line {
  readonly machine: string;
  readonly atNs: number;
  readonly row: number;
  readonly text: string;
  /** JSON. */
  readonly fields: string | undefined;
}

export interface Found {
  readonly sentence: string;
  readonly evidence: readonly Line[];
}

/** The person's story and check, in the other thread. */
export interface Author {
  /** Returns in how many ns the story is to be woken again; null: it has ended. */
  wake(nowNs: number): number | null;
  check(
    lines: readonly Line[],
    exits: Outcome['exits'],
  ): { readonly found: readonly Found[]; readonly detail: string } | null;
}

/** In the order in which their violations are told. */
const programGuarantees = {
  'all is simulated':
    'Programs use nothing that is real, and call only addresses at which a machine of the run answers.',
  'your check': 'What the test says must hold in the end.',
  'no program fails':
    'No program throws what nobody catches, exits with an error without any fault, or is kept alive by a timer after SIGTERM.',
};

const restartNs = nsPerSecond;
/** From SIGTERM to SIGKILL. */
const graceNs = 8 * nsPerSecond;
const groupsApartNs = 50 * nsPerMs;
/** Programs start then, even if etcd has no leader. */
const patienceNs = 5 * nsPerSecond;
/** Who starts so long after all faults have ended meets none. */
const recoveryNs = 3 * nsPerSecond;
const linesShown = 5;

export class ProgramRun extends EventLoop implements Site {
  readonly cluster: Cluster;
  readonly world: World;
  readonly hosts: Site['hosts'];
  readonly builtIn: BuiltIn;
  /** By machine: a program's, or the faces of a member. */
  readonly processes = new Map<number, NodeProcess>();
  private readonly plan: Plan;
  private readonly author: Author;
  private readonly programs: readonly NodeMachine[];
  private readonly interventions: SystemInterventions;
  private readonly record: Intervention[] = [];
  private readonly lines: Line[] = [];
  private readonly exits: Outcome['exits'][number][] = [];
  private readonly violations: Violation[] = [];
  private readonly turns: Turn[] = [];

  constructor(plan: Plan, author: Author, builtIn: BuiltIn) {
    super();
    const { seed, members, machines } = plan;
    this.plan = plan;
    this.author = author;
    this.builtIn = builtIn;
    this.hosts = plan.hosts;
    this.cluster = new Cluster({
      seed: `programs/${seed}`,
      members,
      clients: machines.length,
      links: defaultLinks,
      bugs: new Set(),
    });
    this.world = this.cluster.world;
    this.world.clientNames = machines.map(({ name }) => name);
    this.programs = machines.map((planned, at) => new NodeMachine(this, members + at + 1, planned));
    this.interventions = new SystemInterventions(
      this.world,
      [...this.cluster.processes, ...this.programs],
      defaultLinks,
      this.cluster.interventions,
    );
    this.cluster.bootAll();
    this.scheduleInterventions(plan.interventions ?? []);
    this.startWhenReady();
  }

  private startWhenReady(): void {
    const { cluster, world } = this;
    const isReady = cluster.processes.every(({ faces }) => faces !== null);
    if (!isReady && world.scheduler.nowNs < patienceNs)
      return this.after(groupsApartNs, () => this.startWhenReady());
    const stagger = world.random.fork('start');
    let endNs = 0;
    for (const machine of this.programs) {
      if (machine.planned.index === 1) endNs += groupsApartNs;
      const delayNs = endNs - groupsApartNs + stagger.below(groupsApartNs / 5);
      if (machine.incarnation === 0) machine.scheduleBoot(delayNs);
    }
    if (this.plan.interventions === undefined) this.startNemesis(this.told(), endNs);
  }

  private *told(): Script {
    const wake = () => this.author.wake(this.world.scheduler.nowNs);
    for (let ns = wake(); ns !== null; ns = wake()) yield { kind: 'sleep', ns };
  }

  machine(number: number): MemberProcess | NodeMachine {
    return this.interventions.machine(number) as MemberProcess | NodeMachine;
  }

  // --- the loop

  *loadUntil(atNs: number): Generator<Turn, number> {
    yield* this.turnsUntil(Math.min(atNs, this.plan.durationMs * nsPerMs));
    return this.world.scheduler.nowNs;
  }

  private *turnsUntil(atNs: number): Generator<Turn, void> {
    const { scheduler, trace } = this.world;
    for (;;) {
      for (let turn = this.turns.shift(); turn !== undefined; turn = this.turns.shift()) {
        const { process } = turn;
        const isIdle = (): boolean => process.holds.size === 0 && !process.isOver;
        yield turn;
        if (isIdle())
          yield { process, work: () => process.api.emit('beforeExit', process.api.exitCode ?? 0) };
        if (isIdle()) yield { process, work: () => process.runOut() };
      }
      if (scheduler.nextNs > atNs) break;
      this.step();
    }
    trace.nowNs = scheduler.nowNs = Math.max(scheduler.nowNs, atNs);
  }

  protected dispatch(): void {
    const { kind, target, a, b, payload } = this.world.scheduler;
    if (kind === ProgramEvent.task) return (payload as () => void)();
    if (kind === WorldEvent.nemesisWake) return this.wakeNemesis(a);
    if (kind === WorldEvent.intervention) return this.playIntervention(a, payload as InterventionAction);
    const [machine, process] = [this.machine(target), this.processes.get(target)];
    if (kind === ProgramEvent.turn || (kind === WorldEvent.machineTimer && a < 0)) {
      const turn = payload as Turn | null;
      const isMeant = turn === null ? b === machine.incarnation : turn.process === process;
      if (process === undefined || !isMeant || machine.defer(kind, a, b, payload)) return;
      machine.cause = Math.max(a, -1);
      const work = turn?.work ?? timersDue(process, a);
      if (work !== null) this.turns.push({ process, work });
    } else if (machine instanceof NodeMachine) {
      if (kind === WorldEvent.boot) machine.boot(b);
      else if (kind === WorldEvent.diskDone) machine.syncDone(a);
      else machine.diskAnswer(payload as SyncCompletion, a);
    } else if (process !== undefined && (machine.faces as MemberFaces).servesV2)
      this.turns.push({ process, work: () => this.cluster.dispatch() });
    else this.cluster.dispatch();
  }

  /** A member that has read its disk and knows the cluster's version opens its port. */
  protected look(): void {
    for (const member of this.cluster.processes) {
      if (member.faces !== null || typeof member.member?.state?.membership.version !== 'string') continue;
      const process = this.begin(member, () => faces.listen());
      const faces = (member.faces = new MemberFaces(member, process, () => this.end(member, false)));
    }
  }

  begin(machine: VirtualMachine, start: (process: NodeProcess) => void): NodeProcess {
    const process = new NodeProcess(this, machine);
    this.processes.set(machine.number, process);
    this.turns.push({ process, work: () => start(process) });
    return process;
  }

  end({ number }: VirtualMachine, lostPower: boolean): void {
    const process = this.processes.get(number);
    if (process === undefined) return;
    this.processes.delete(number);
    process.end(lostPower);
    this.turns.push({ process, work: () => process.leftovers.forEach((each) => process.attempt(each)) });
  }

  /** Nothing of it stays in this thread. */
  *release(): Generator<Turn, void> {
    for (const { machine } of this.processes.values()) this.end(machine, true);
    yield* this.turns.splice(0);
  }

  // --- what processes tell (Site)

  after(delayNs: number, task: () => void): void {
    const { scheduler } = this.world;
    scheduler.schedule(scheduler.nowNs + delayNs, ProgramEvent.task, 0, 0, 0, task);
  }

  log({ isOver, machine, name }: NodeProcess, level: LogLevel, said: string, fields?: object): void {
    if (isOver || !(machine instanceof NodeMachine)) return;
    const { trace } = this.world;
    const text = machine.files.mounts.hidden(withoutForeignFrames(said));
    const row = trace.add(
      Kind.log,
      machine.number,
      machine.cause,
      logLevelNames.indexOf(level),
      trace.string(text),
    );
    if (!machine.planned.isBuiltIn)
      this.lines.push({ machine: name, atNs: trace.nowNs, row, text, fields: jsonOf(fields) });
  }

  missed({ isOver, name }: NodeProcess, sentence: string): void {
    if (!isOver) this.breaks('all is simulated', `${name}: ${sentence}`);
  }

  exited(process: NodeProcess, code: number, thrown?: Error): void {
    const { machine, name } = process;
    if (!(machine instanceof NodeMachine))
      return this.breaks('no program fails', `detcd's own port of ${name} has failed`, [
        String(thrown?.stack),
      ]);
    if (thrown !== undefined) this.log(process, 'error', `Uncaught ${thrown.stack ?? thrown.message}`);
    const isCalm =
      this.record.every((each) => isWord(each)) ||
      machine.bootNs > this.plan.durationMs * nsPerMs + recoveryNs;
    if (machine.planned.mayFail !== true) {
      const hint = isCalm
        ? []
        : ['If it is meant to end on such errors and be started again, say `mayFail: true` of its machine.'];
      const last = this.lines.filter((line) => line.machine === name).slice(-linesShown);
      if (thrown !== undefined) {
        const frames = framesOf(thrown)
          .slice(0, linesShown)
          .map((frame) => frame.trim());
        this.breaks(
          'no program fails',
          `${name} threw ${thrown.name}: ${thrown.message.split('\n')[0]}${placeOf(thrown)}`,
          [...frames, ...hint],
        );
      } else if (code !== 0 && isCalm)
        this.breaks(
          'no program fails',
          `${name} exited with code ${code} without any fault`,
          last.map(lineText),
        );
    }
    this.exits.push({ machine: name, atMs: this.world.scheduler.nowNs / nsPerMs, code });
    machine.exited(code);
  }

  /** Each sentence once. It may have real paths, so the trace has only the check's name. */
  breaks(
    check: keyof typeof programGuarantees,
    sentence: string,
    lines: readonly string[] = [],
    evidence: readonly Line[] = [],
  ): void {
    if (this.violations.some((each) => each.sentence === sentence)) return;
    const row = this.world.say('violation', check, evidence.at(-1)?.row);
    const events = evidence.length === 0 ? [row] : evidence.map((line) => line.row);
    this.violations.push({
      check,
      sentence,
      lines,
      events,
      operations: [],
      atNs: evidence.at(-1)?.atNs ?? this.world.scheduler.nowNs,
    });
  }

  // --- what a story sees and does, where the cluster would not know (StoryHost)

  intervene(action: InterventionAction): boolean {
    const machines = 'members' in action ? action.members : 'member' in action ? [action.member] : [];
    const isOwn = 'client' in action || machines.some((each) => each > this.plan.members);
    if (isOwn && needsEtcd(action)) throw new StoryError(`this ${action.kind} can't be done to a program`);
    const isDone = (isOwn ? this.interventions : this.cluster.interventions).apply(action);
    if (isDone) this.record.push({ atNs: this.world.scheduler.nowNs, ...action });
    return isDone;
  }

  isUp(number: number): boolean {
    return this.machine(number).isUp || this.machine(number).booting;
  }

  isPaused(number: number): boolean {
    return this.machine(number).paused;
  }

  ask(request: ClusterRequest, member: number, via: number): number {
    const call = this.world.admin.next;
    return this.intervene({ kind: 'admin', via, request, member }) ? call : 0;
  }

  reached(goal: string): void {
    this.intervene({ kind: 'goal', goal });
  }

  note(text: string): void {
    this.intervene({ kind: 'note', text });
  }

  // --- the end

  *close(): Generator<Turn, RunFile> {
    const { plan, world } = this;
    yield* this.loadUntil(Infinity);
    this.stopNemesis();
    this.heal();
    yield* this.turnsUntil(world.scheduler.nowNs + plan.settleMs * nsPerMs);
    this.tellUnanswered();
    const own = this.author.check(this.lines, this.exits);
    for (const { sentence, evidence } of own?.found ?? [])
      this.breaks('your check', sentence, evidence.map(lineText), evidence);
    const of = (name: string) => this.violations.filter(({ check }) => check === name);
    const checks = Object.entries(programGuarantees)
      .filter(([name]) => name !== 'your check' || own !== null)
      .map(([name, guarantee]) => {
        const detail = name === 'your check' ? (own?.detail ?? '') : '';
        return { name, guarantee, detail, status: of(name).length === 0 ? 'passed' : 'violated' } as const;
      });
    const violations = Object.keys(programGuarantees).flatMap(of);
    return {
      info: { ...this.soFar(), verdict: { passed: violations.length === 0, checks, violations } },
      trace: world.trace,
    };
  }

  private heal(): void {
    this.cluster.interventions.restore();
    for (const machine of [...this.cluster.processes, ...this.programs]) {
      const { number: member } = machine;
      const isProgram = machine instanceof NodeMachine;
      const interventions = isProgram ? this.interventions : this.cluster.interventions;
      interventions.restoreMachine(member);
      if (machine.paused) interventions.applyUnrecorded({ kind: 'resume', member });
      if (!this.isUp(member) && machine.incarnation > 0 && !(isProgram && machine.isDone))
        interventions.applyUnrecorded({ kind: 'restart', member });
    }
  }

  private tellUnanswered(): void {
    const { unanswered, everOpen } = portsOf(this);
    const open = [...everOpen].map(([key, isPublic]) => {
      const address = key.replace(/\d+/, (number) => this.world.nameOf(Number(number)));
      return isPublic ? address : `${address} (on localhost only)`;
    });
    const lines = [
      `Listening: ${open.join(', ') || 'nobody'}. Add a machine of that name, or list the address in \`absent\`.`,
    ];
    // That a program failed before it listened is the better sentence.
    const hasFailed = this.violations.length > 0;
    for (const [address, { process, place, isOpen }] of unanswered) {
      const [host = ''] = address.split(':');
      const isMeant = this.plan.absent.some(
        (each) => each === address || each === host || each.startsWith(`${address}:`),
      );
      if (isOpen() || isMeant || host.endsWith('.invalid') || (hasFailed && this.hosts.has(host))) continue;
      this.breaks(
        'all is simulated',
        `${process.name} calls ${address}${place}, where nobody ever answers: no real socket can be reached`,
        lines,
      );
    }
  }

  /** Of the member that has applied most. */
  keys(): [string, string][] {
    const [newest] = this.cluster.processes
      .flatMap(({ member }) => member ?? [])
      .sort((a, b) => b.appliedIndex - a.appliedIndex);
    const kvs = newest?.state?.store.range({ kind: 'span', low: emptyByteString, high: null }).kvs ?? [];
    return kvs.map(({ key, value }) => [toText(key), toText(value)]);
  }

  file(number: number, name: string): string | null {
    const [machine, path] = [this.machine(number), posix.resolve('/app', name)];
    return machine instanceof NodeMachine && machine.files.find(path) !== null
      ? machine.files.read(path).toString()
      : null;
  }

  soFar(): RunInfo {
    const { name: scenario, sentence, seed, members, machines, durationMs, source } = this.plan;
    const { trace, scheduler, facts } = this.world;
    const count = (kind: KindName): number => [...eventsOfKind(trace, kind)].length;
    const operations = { ok: 0, fail: 0, unknown: 0 };
    for (const row of eventsOfKind(trace, 'return'))
      operations[statusNames[trace.arg(row, argument('return', 'status'))] ?? 'unknown']++;
    return {
      build: version,
      scenario,
      sentence,
      seed,
      options: {
        members,
        clients: machines.length,
        durationMs,
        bugs: [],
        programs: true,
        ...(source && { source }),
      },
      interventions: this.record,
      lanes: this.world.lanes(),
      verdict: { passed: this.violations.length === 0, checks: [], violations: this.violations },
      summary: {
        virtualNs: scheduler.nowNs,
        schedulerEvents: scheduler.processed,
        traceEvents: trace.length,
        operations,
        messages: { sent: count('send'), delivered: count('deliver'), dropped: count('drop') },
        elections: facts.elections,
        crashes: count('crash'),
        revision: Math.max(0, ...this.cluster.processes.map(({ appliedRevision }) => appliedRevision)),
      },
      sometimes: [],
      linearizations: [],
      messageTypes: segmentTypes,
      digest: trace.digestText,
    };
  }
}

const lineText = ({ atNs, machine, text }: Line): string => `at ${shortMoment(atNs)}  ${machine}: ${text}`;

/** They would differ with each version of Node and of detcd. In JSON, too. */
function withoutForeignFrames(text: string): string {
  return text.replace(/(?:\n|\\n)( +at [^\n\\"{]*)/g, (all, frame: string) =>
    foreignFrame.test(frame) ? '' : all,
  );
}

/** Undefined also of what holds itself. */
function jsonOf(fields: object | undefined): string | undefined {
  try {
    return JSON.stringify(fields, (_, value) => (typeof value === 'bigint' ? String(value) : value));
  } catch {
    return undefined;
  }
}

/** A machine with a Node program, and the supervisor that starts it again. */
class NodeMachine extends VirtualMachine {
  readonly planned: PlannedMachine;
  readonly files: FileSystem;
  readonly serves = false;
  /** It has ended by itself, and nobody starts it again. */
  isDone = false;
  bootNs = 0;
  private readonly run: ProgramRun;
  private isStopping = false;

  constructor(run: ProgramRun, number: number, planned: PlannedMachine) {
    super(run.world, number, null);
    this.run = run;
    this.planned = planned;
    this.files = new FileSystem(this.disk, new Mounts(planned.program), () =>
      Number(this.clock.wallNs() / BigInt(nsPerMs)),
    );
    for (const [name, text] of Object.entries(planned.files ?? {})) {
      const path = posix.resolve('/app', name);
      this.files.makeFolders(posix.dirname(path));
      this.disk.write(path.slice(1), 0, Buffer.from(text));
      this.files.syncNow(path);
    }
  }

  get isUp(): boolean {
    return this.run.processes.has(this.number);
  }

  boot(incarnation: number): void {
    if (incarnation !== this.incarnation) return;
    const {
      run,
      files,
      planned: { program, args = [], env = {} },
    } = this;
    this.bootNs = run.world.scheduler.nowNs;
    this.booting = this.isDone = this.isStopping = false;
    this.cause = run.world.trace.add(Kind.boot, this.number, -1, incarnation);
    const builtIn = run.builtIn[program];
    run.begin(this, (process) =>
      builtIn === undefined ? startProgram(process, { program, args, env, files }) : builtIn(process, files),
    );
  }

  /** `keep` is `kill -9`: the kernel lives, and closes its connections. */
  override crash(mode: CrashMode, cause: number): void {
    this.run.end(this, mode !== 'keep');
    super.crash(mode, cause);
  }

  terminate(cause: number): void {
    const process = this.run.processes.get(this.number);
    if (process === undefined) return;
    if (this.paused) this.resume(cause);
    this.isStopping = true;
    process.post(() => signal(process, 'SIGTERM'), 0, cause);
    process.post(() => this.kill(process), graceNs, cause);
  }

  private kill(process: NodeProcess): void {
    const holds = [...process.holds];
    const reasons = new Set(
      holds.map(({ what, made }) => `its ${what}${made === undefined ? '' : placeOf(made)}`),
    );
    const sentence = `${process.name} was killed ${graceNs / nsPerSecond} s after SIGTERM: ${[...reasons].join(' and ')} kept it alive`;
    this.run.log(process, 'warning', sentence);
    // Who waits for a socket may be waiting for a fault's end.
    if (this.planned.mayFail !== true && holds.every(({ what }) => what === 'timer'))
      this.run.breaks('no program fails', sentence);
    signal(process, 'SIGKILL');
  }

  exited(code: number): void {
    const { trace } = this.run.world;
    const { restart = 'on-failure' } = this.planned;
    this.end();
    if (code === 0) trace.add(Kind.stopped, this.number, this.cause);
    else trace.add(Kind.failed, this.number, this.cause, trace.string(`exit code ${code}`));
    if (this.isStopping) return;
    this.isDone = restart === 'never' || (restart === 'on-failure' && code === 0);
    if (!this.isDone) this.scheduleBoot(restartNs);
  }

  protected forget(): void {
    this.run.end(this, false);
    this.files.forget();
  }

  protected onSynced(completion: SyncCompletion, cause: number): void {
    this.cause = cause;
    this.files.onSynced(completion);
  }

  hasBug(): boolean {
    return false;
  }

  switchBug(): void {
    // No fault gets here: nobody plants bugs in a person's program.
  }
}
