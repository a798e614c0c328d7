/**
 * Explains a hang by what is being waited for. It follows the wait from a stuck process to its peer:
 *
 *     c1 --connects--> app --awaits a response--> store
 *        nothing listens     the connection is half-open, and has no keep-alive
 *
 * For each process, the first of these that applies gives the findings:
 *
 *     dead connection    its request, what killed the connection, and what could notice that
 *     pending call       the chain through locks, pools and handlers (wait_graph.ts). A cycle is a deadlock
 *     failing calls      connections that are refused, or requests that it keeps giving up
 *     otherwise          its blocked code, its connections, and what it keeps repeating
 *
 * A wait counts once it has lasted half of the time from the end of the faults to the violation.
 */
import { nsPerMs } from '../../core/limits.ts';
import { groupBy } from '../base/group_by.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { formatShortDuration } from '../faults/fault.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { noFailure } from '../run/machines/process.ts';
import { readSourceLines } from '../run/world/location.ts';
import type { ArmedTimer, BlockedTask, Snapshot } from '../run/world/snapshot.ts';
import type { Violation } from '../trace/violation.ts';
import { timeoutMsMax } from '../world/timeouts.ts';
import {
  abridge,
  type Action,
  isHousekeeping,
  lanesOf,
  outcomeOf,
  shapeOf,
  withoutNumbers,
} from './action.ts';
import type { RunActions } from './run_actions.ts';
import {
  type Connection,
  connectionsOf,
  describeDeath,
  describeProbing,
  isDead,
  isUnpaired,
  openingOf,
  unansweredOn,
} from './connections.ts';
import { at, both, type DraftDiagnosis, type DraftFinding, placeOf, quote } from './diagnosis.ts';
import { type Waiter, WaitGraph } from './wait_graph.ts';

const findingsMax = 7;
const waitNsMin = 250 * nsPerMs;
/** The fewest occurrences that count as a loop. */
const repeatsMin = 3;

/** Returns the diagnosis of a hang, or undefined if the violation is none or nothing was found. */
export function diagnoseHang(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const { snapshots } = run.capture.recorder;
  // Go crashes when all its goroutines are blocked.
  const isHang = violation.kind === 'liveness' || snapshots.get(violation.id)?.atNs === violation.atNs;
  // A final check that cites nothing may also be about progress, but only a definite wait suggests so.
  const isFinal = violation.id === 'scenario/check' && violation.evidence.length <= 1;
  const snapshot = snapshots.get(isHang ? violation.id : '');
  if (snapshot === undefined || !(isHang || (isFinal && violation.atNs >= snapshot.atNs))) return undefined;
  return new HangDiagnoser(run, snapshot, violation).diagnose(isHang);
}

class HangDiagnoser {
  private readonly run: RunActions;
  private readonly snapshot: Snapshot;
  private readonly violation: Violation;
  private readonly connections: readonly Connection[];
  private readonly graph: WaitGraph;
  /** A wait that began later is not stuck. */
  private readonly sinceNs: number;
  /** By lane: its actions up to the snapshot. */
  private readonly actions: ReadonlyMap<number, readonly Action[]>;
  private readonly findings: DraftFinding[] = [];
  private readonly severities = new Map<number, number>();
  private readonly visited = new Set<number>();

  constructor(run: RunActions, snapshot: Snapshot, violation: Violation) {
    const { healedNs } = run.capture.world;
    const calmNs = snapshot.atNs - (healedNs <= snapshot.atNs ? healedNs : 0);
    this.run = run;
    this.snapshot = snapshot;
    this.violation = violation;
    this.sinceNs = snapshot.atNs - (violation.id === noFailure.id ? 0 : Math.max(waitNsMin, calmNs / 2));
    this.connections = connectionsOf(run, snapshot);
    this.graph = new WaitGraph(run, snapshot, this.connections, this.sinceNs);
    this.actions = groupBy(
      run.all.filter(({ order }) => order < snapshot.order),
      ({ lane }) => lane,
    );
  }

  diagnose(isHang: boolean): DraftDiagnosis | undefined {
    const suspects = this.suspects();
    const cycle = this.graph.deadlock();
    if (cycle.length > 0) this.addDeadlock(cycle);
    else {
      const [first] = isHang ? suspects : suspects.filter((lane) => this.severityOf(lane) >= 4);
      if (first === undefined) return undefined;
      this.visit(first);
      // The process that the property watches may only be a victim of one that it never talks to.
      const isExplained = [...this.visited].some((lane) => this.severityOf(lane) >= 3);
      const other = this.programs().find((lane) => !this.visited.has(lane) && this.severityOf(lane) >= 2);
      if (!isExplained && other !== undefined) this.visit(other);
    }
    // A part of a cycle would not be one.
    const findings = cycle.length > 0 ? this.findings : this.findings.slice(0, findingsMax);
    if (findings.length === 0) return undefined;
    const shown = findings.flatMap(({ actions = [] }) =>
      actions.flatMap((each) => (each ? lanesOf(each) : [])),
    );
    const isDefinite = cycle.length > 0 || [...this.visited].some((lane) => this.severityOf(lane) >= 3);
    return { kind: 'hang', findings, ...(isDefinite && { lanes: new Set([...this.visited, ...shown]) }) };
  }

  // --- Where to start

  private nameOf(lane: number): string {
    return this.run.capture.world.nameOf(lane);
  }

  /** The lanes of the user's programs and clients, the most severely stuck first. */
  private programs(): number[] {
    const lanes = [...this.actions.keys()].filter((lane) => lane > 0 && !this.run.internalLanes.has(lane));
    return lanes.sort((a, b) => this.severityOf(b) - this.severityOf(a) || a - b);
  }

  /** The lanes that the violation names, or else the programs that have stopped logging what it read. */
  private suspects(): number[] {
    const { recorder, world, trace } = this.run.capture;
    const programs = this.programs();
    const { id, fields } = this.violation;
    const named = [
      fields['clients'] ?? (id === 'scenario/check' ? undefined : fields['machine']) ?? [],
    ].flat();
    if (named.length > 0) return programs.filter((lane) => named.includes(this.nameOf(lane)));
    const reads = recorder.failedReads.get(this.violation.id) ?? [];
    const topics = new Set(reads.flatMap((read) => ('topic' in read ? read.topic : [])));
    const lines = new Map(world.logs.lines.map(({ event, machine }) => [event, machine]));
    const silent = [...topics].flatMap((topic) => {
      const events = world.logs.eventsOf(topic).filter((event) => event < this.snapshot.order);
      return [...groupBy(events, (event) => lines.get(event))].flatMap(([name, own]) =>
        (trace.timesNs[own.at(-1) ?? 0] ?? 0) < this.sinceNs ? [name] : [],
      );
    });
    const stalled = programs.filter((lane) => silent.includes(this.nameOf(lane)));
    if (stalled.length > 0) return stalled;
    const authors = programs.filter((lane) => this.hasInSource(lane, [...topics]));
    return authors.length > 0 ? authors : programs;
  }

  /** Whether a string in the lane's code starts with one of the topics, so that it probably would log it. */
  private hasInSource(lane: number, topics: readonly string[]): boolean {
    const tasks = this.stuckTasks(lane).flatMap(([task]) => (task?.isInLibrary === false ? task : []));
    const sources = [...tasks, ...(this.actions.get(lane) ?? [])].flatMap(({ source }) => source ?? []);
    const starts = topics.flatMap((topic) => ["'", '"', '`'].map((mark) => mark + topic));
    return [...new Map(sources.map((source) => [source.file, source])).values()].some((source) =>
      readSourceLines(source)?.some((line) => starts.some((start) => line.includes(start))),
    );
  }

  /** From 4 for a dead connection to a server, down to 0 for no sign of a wait. */
  private severityOf(lane: number): number {
    if (!this.severities.has(lane)) this.severities.set(lane, this.assess(lane));
    return this.severities.get(lane) as number;
  }

  private assess(lane: number): number {
    const dead = this.deadConnections(lane);
    if (dead.some(({ state }) => !state.isAccepted)) return 4;
    if (this.waitersOf(lane).length > 0) return 3;
    const tasks = this.stuckTasks(lane).filter(([task]) => task?.isInLibrary === false);
    if (tasks.some(([task]) => task?.reason === 'lock' || task?.reason === 'send')) return 3;
    if (dead.length > 0) return 2;
    return tasks.length > 0 ? 1 : 0;
  }

  /** Leaves out a connection that the lane has replaced, unless something may still wait on it. */
  private deadConnections(lane: number): Connection[] {
    const own = this.connections.filter((each) => each.lane === lane);
    const { timesNs } = this.run.capture.trace;
    const isReplaced = ({ address, opened, state }: Connection): boolean =>
      !state.isAccepted &&
      own.some(
        (each) =>
          each.address === address &&
          each.opened.order > opened.order &&
          (timesNs[Math.floor(each.lastRead)] ?? 0) > this.sinceNs,
      );
    const isAwaited = (connection: Connection): boolean =>
      unansweredOn(connection, this.snapshot.order).some((call) => !isUnpaired(call)) ||
      this.stuckTasks(lane).some(([task]) => task?.isInLibrary === false);
    return own.filter((each) => isDead(each) && (!isReplaced(each) || isAwaited(each)));
  }

  private waitersOf(lane: number): Waiter[] {
    return this.graph.nodes.filter((node) => node.lane === lane && node.kind !== 'session');
  }

  // --- Following a wait

  private visit(lane: number): void {
    if (this.visited.has(lane) || this.run.internalLanes.has(lane)) return;
    this.visited.add(lane);
    const own = this.connections.filter((each) => each.lane === lane);
    const weightOf = (each: Connection): number =>
      2 * Number(!each.state.isAccepted) + Number(unansweredOn(each, this.snapshot.order).length > 0);
    const [dead] = this.deadConnections(lane).sort((a, b) => weightOf(b) - weightOf(a));
    const waiters = this.waitersOf(lane);
    const waiter = waiters.find((node) => this.graph.next(node).length > 0) ?? waiters[0];
    if (this.addEnd(lane)) return this.addConnections(lane, own);
    if (dead?.state.isAccepted === false) return this.addDeadConnection(dead);
    if (waiter !== undefined) {
      // A call that is older than each of the program's own waits may be a long poll, which blocks nothing.
      const waits = this.stuckTasks(lane).flatMap(([task]) => (task?.isInLibrary === false ? task : []));
      const isOlder =
        waiter.kind === 'call' &&
        waits.every(({ since }) => (since?.atNs ?? 0) > waiter.call.atNs + waitNsMin);
      if (isOlder) this.addTasks(lane, waiter.call.atNs);
      return this.addChain(waiter);
    }
    if (this.addFailingCalls(lane, own)) return;
    const isBlocked = this.addTasks(lane);
    if (dead !== undefined) return this.addDeadConnection(dead, false);
    this.addBackpressure(own);
    this.addConnections(lane, own);
    const loop = this.addLoop(lane);
    if (isBlocked || loop === undefined) this.addTimers(lane);
    const peer = own.findLast((each) => each.isOpen && !each.state.isAccepted)?.peer;
    const next = loop?.kind === 'message' ? loop.to : peer;
    if (next !== undefined && (this.severityOf(next) > 0 || loop?.kind === 'message')) this.visit(next);
  }

  private add(label: StructuredMessage, more: Omit<DraftFinding, 'label'> = {}): void {
    this.findings.push({ label, ...more });
  }

  private addDeadlock(cycle: readonly Waiter[]): void {
    for (const { lane } of cycle) this.visited.add(lane);
    const machines = [...this.visited].map((lane) => this.nameOf(lane));
    this.add(
      msg(
        'hang/deadlock',
        'Deadlock in {machines}: each of the following waits for the next, and the last for the first.',
        { machines },
      ),
    );
    this.findings.push(...cycle.map((node, index) => this.graph.describe(node, cycle.at(index - 1))));
  }

  private addChain(first: Waiter): void {
    const path: Waiter[] = [];
    for (
      let node: Waiter | undefined = first;
      node && !path.includes(node);
      node = this.graph.next(node)[0]
    ) {
      this.findings.push(this.graph.describe(node, path.at(-1)));
      path.push(node);
      this.visited.add(node.lane);
    }
    const last = path.at(-1) as Waiter;
    if (last.kind === 'session') this.addIdleHolder(last.connection);
    else if (last.kind === 'call') {
      const dead = this.connections.find((each) => each.sent.includes(last.call) && isDead(each));
      if (dead !== undefined) return this.addFate(dead);
      if (last.call.source === undefined) this.addTasks(last.lane);
      this.addTimers(last.lane);
      this.visit(last.call.to);
    }
  }

  /** Explains why a session that holds a lock or a pool's connection does not go on. */
  private addIdleHolder(session: Connection): void {
    const { lane, state } = session;
    const serverEnd = this.connections.find((each) => each.state.remote === state.local && isDead(each));
    const machine = this.nameOf(lane);
    if (isDead(session)) this.addFate(session);
    else if (serverEnd !== undefined) this.addFate(serverEnd);
    else if (session.isOpen) {
      this.add(
        msg(
          'hang/idle-holder',
          '{machine} has sent nothing on that connection since, and has not closed it.',
          { machine },
        ),
      );
      this.addTasks(lane, session.sent.at(-1)?.atNs);
    }
  }

  private addDeadConnection(connection: Connection, hasTasks = true): void {
    const { lane, address, opened, sent, received, state } = connection;
    const pending = state.isAccepted ? [] : unansweredOn(connection, this.snapshot.order);
    const [first] = pending;
    // A library's promise from before the connection, and before its DNS lookup, does not wait for it.
    const lookup = this.run.capture.recorder.lookups.findLast(
      (each) => each.lane === lane && each.order < opened.order && address.startsWith(`${each.name}:`),
    );
    const isOwnCode = this.stuckTasks(lane).some(([task]) => task?.isInLibrary === false);
    if (hasTasks) this.addTasks(lane, isOwnCode ? 0 : (lookup ?? opened).atNs, 'network');
    const fields = { machine: this.nameOf(lane), address };
    const exchanged = [...sent, ...received].filter(
      (each) => !pending.includes(each) && each.request.arrival,
    );
    const last = exchanged.sort((a, b) => a.order - b.order).at(-1);
    const opening = openingOf(connection);
    if (first === undefined) {
      const lastNs = exchanged.reduce(
        (ns, { request, response }) => Math.max(ns, (response?.arrival ?? request.arrival)?.atNs ?? 0),
        opened.atNs,
      );
      const held = { ...fields, place: at(opened.source), time: formatShortTime(lastNs) };
      const label =
        last === undefined
          ? msg(
              'hang/unused-connection',
              '{machine} still holds a connection with {address}{place}, on which no message has been delivered since it was opened at {time}.',
              held,
            )
          : msg(
              'hang/silent-connection',
              '{machine} still holds a connection with {address}{place}, whose last message was delivered at {time}.',
              held,
            );
      this.add(label, { source: opened.source, actions: [last, opening] });
    } else {
      const call = { ...fields, call: quote(first), time: formatShortTime(first.atNs) };
      const label =
        pending.length === 1
          ? msg(
              'hang/request',
              '{machine} sent {call} to {address} at {time}, and has had no response.',
              call,
            )
          : msg(
              'hang/requests',
              '{machine} sent {call} to {address} at {time}, and {count} more on that connection, and has had no response.',
              { ...call, count: pending.length - 1 },
            );
      // Without this row, a later call on another connection looks like the response.
      const { atNs, order } = this.snapshot;
      const row = msg('explain/unanswered', 'still has no response to {call} of {time}', call);
      const waiting: Action = {
        kind: 'process',
        lane,
        atNs,
        order,
        cause: -1,
        events: first.events,
        label: row,
      };
      this.add(label, { actions: [first, waiting, opening, last, pending.at(-1)] });
    }
    this.addFate(connection);
  }

  private addFate(connection: Connection): void {
    this.visited.add(connection.lane).add(connection.peer);
    this.findings.push(describeDeath(this.run, connection));
    const phrases = [describeProbing(connection), ...this.describeTimers(connection.lane)];
    this.add(msg('hang/sentence', '{text}.', { text: both(phrases) }));
  }

  /** Reports a process that is not running. */
  private addEnd(lane: number): boolean {
    const last = this.actions.get(lane)?.findLast(({ kind }) => kind === 'process');
    const id = last?.kind === 'process' ? last.label.messageId : '';
    if (last?.kind !== 'process' || (id !== 'explain/exits' && id !== 'explain/fails')) return false;
    const before = this.actions.get(lane)?.findLast(({ order }) => order < last.order);
    const fields = { machine: this.nameOf(lane), what: last.label, time: formatShortTime(last.atNs) };
    const idle = this.run.capture.recorder.idleExits.find(
      (each) => each.lane === lane && each.atNs === last.atNs,
    );
    if (idle !== undefined) {
      const source = idle.awaited;
      const pending = source
        ? msg('hang/still-awaited', ', while it still waited at {place}', { place: placeOf(source) })
        : '';
      const label = msg(
        'hang/idle-exit',
        '{machine} exited at {time} because no timer or socket kept its event loop alive{pending}.',
        { machine: fields.machine, time: fields.time, pending },
      );
      this.add(label, { source, actions: [last, before] });
    } else
      this.add(msg('hang/not-running', '{machine} is not running. At {time} it {what}.', fields), {
        actions: [last, before],
      });
    return true;
  }

  /** Reports connections that are refused, or a series of requests without any response. */
  private addFailingCalls(lane: number, own: readonly Connection[]): boolean {
    const machine = this.nameOf(lane);
    const recent = own.filter(({ opened, state }) => !state.isAccepted && opened.atNs > this.sinceNs);
    const refused = recent.findLast(({ state }) => state.failure === 'ECONNREFUSED');
    const isListening = ({ peer, state }: Connection): boolean =>
      this.snapshot.processes.some((each) => each.lane === peer && each.ports.includes(state.remote.port));
    if (refused !== undefined && !isListening(refused)) {
      const { address, peer } = refused;
      const label = msg(
        'hang/refused',
        "{machine}'s connections to {address} are refused: nothing listens there.",
        { machine, address },
      );
      this.add(label);
      this.visit(peer);
      return true;
    }
    const calls = own
      .flatMap(({ sent, state }) => (state.isAccepted ? [] : sent))
      .filter((each) => !isUnpaired(each) && !isHousekeeping(each));
    const sorted = calls.sort((a, b) => a.order - b.order);
    const toPeer = sorted.filter(({ to }) => to === sorted.at(-1)?.to);
    const ignored = toPeer
      .slice(toPeer.findLastIndex(({ response }) => response !== undefined) + 1)
      .filter(({ request }) => request.arrival !== undefined);
    const [first] = ignored;
    if (first === undefined || first.atNs > this.sinceNs || ignored.length < repeatsMin) return false;
    const fields = {
      machine,
      peer: this.nameOf(first.to),
      count: ignored.length,
      call: quote(first),
      time: formatShortTime(first.atNs),
    };
    const label = msg(
      'hang/ignored',
      '{peer} has read {count} requests of {machine} without responding. The first was {call} at {time}.',
      fields,
    );
    this.add(label, { actions: [first, toPeer.findLast(({ response }) => response !== undefined)] });
    this.visit(first.to);
    return true;
  }

  // --- Code and timers

  /** Groups the lane's long waits by line, the likeliest cause first. Each group starts with its oldest. */
  private stuckTasks(lane: number): BlockedTask[][] {
    const tasks = this.snapshot.processes.flatMap((each) => (each.lane === lane ? each.tasks : []));
    const timeOf = (task: BlockedTask | undefined): number => task?.since?.atNs ?? 0;
    const groups = [
      ...groupBy(
        tasks.sort((a, b) => timeOf(a) - timeOf(b)),
        ({ source }) => placeOf(source),
      ).values(),
    ].filter(([task]) => timeOf(task) <= this.sinceNs);
    // A server's main task waits from its start, so of two waits the later one is the more telling.
    const rankOf = ([task]: BlockedTask[]): number =>
      (task?.reason === 'lock' ? 5 : task?.reason === 'send' ? 4 : 0) +
      (task?.isInLibrary === true ? 0 : 2) +
      (task?.since ? 1 : 0);
    return groups.sort((a, b) => rankOf(b) - rankOf(a) || timeOf(b[0]) - timeOf(a[0]));
  }

  /**
   * Reports where the lane's code has been blocked, from `fromNs` on, and returns whether any is. If some
   * waits have the `preferred` reason, it reports only those.
   */
  private addTasks(lane: number, fromNs = 0, preferred?: BlockedTask['reason']): boolean {
    const isPoolReported = this.findings.some(({ label }) => label.messageId === 'hang/pool');
    const stuck = this.stuckTasks(lane);
    const likely = stuck.filter(([task]) => task?.reason === preferred && task?.isInLibrary === false);
    const all = (likely.length > 0 ? likely : stuck).filter(
      ([task]) => (task?.since?.atNs ?? 0) >= fromNs && !(task?.reason === 'pool' && isPoolReported),
    );
    const isInLibrary = all[0]?.[0]?.isInLibrary;
    // A library's own waits say little, unless the user's code has none.
    const groups = all
      .filter(([task]) => task?.isInLibrary === isInLibrary && !(isInLibrary === true && isPoolReported))
      .slice(0, 2);
    for (const group of groups) {
      const { reason, source, inside, since } = group[0] as BlockedTask;
      const what = describeReason(reason, inside && placeOf(inside));
      const others =
        group.length > 1
          ? msg('hang/other-waits', ' {count} waits are pending at that line.', { count: group.length })
          : '';
      const fields = { machine: this.nameOf(lane), place: placeOf(source), what, others };
      if (since === undefined) {
        this.add(msg('hang/blocked', '{machine} waits at {place} for {what}.{others}', fields), { source });
        continue;
      }
      const duration = formatShortDuration(this.snapshot.atNs - since.atNs);
      const label = msg(
        'hang/waits',
        '{machine} has waited at {place} for {what} since {time} ({duration}).{others}',
        { ...fields, time: formatShortTime(since.atNs), duration },
      );
      const row = msg('explain/waits', 'starts to wait for {what}', { what });
      const action: Action = {
        kind: 'operation',
        ...since,
        lane,
        events: [Math.floor(since.order)],
        source,
        label: row,
      };
      this.add(label, { source, actions: [action, this.run.causeOf(since)] });
    }
    if (groups.length === 2 && groups.every(([task]) => task?.reason === 'lock'))
      this.add(
        msg(
          'hang/mutexes',
          'This is a deadlock if each of the two holds the lock that the other waits for. Go does not record the holders.',
        ),
      );
    return groups.length > 0;
  }

  private addTimers(lane: number): void {
    for (const text of this.describeTimers(lane)) this.add(msg('hang/sentence', '{text}.', { text }));
  }

  private describeTimers(lane: number): StructuredMessage[] {
    const processes = this.snapshot.processes.filter((each) => each.lane === lane);
    if (processes.length === 0 || processes.some(({ timers }) => timers === undefined)) return [];
    const machine = this.nameOf(lane);
    // The likeliest timeouts come first. A very long timer is housekeeping.
    const rankOf = ({ durationMs }: ArmedTimer): number => (durationMs > timeoutMsMax ? 0 : durationMs);
    const timers = processes.flatMap((each) => each.timers ?? []).sort((a, b) => rankOf(b) - rankOf(a));
    if (timers.length === 0)
      return [msg('hang/no-timer', '{machine} has no timeout or other timer armed', { machine })];
    const names = timers.map(({ durationMs, source, starts }) => {
      const duration = formatShortDuration(durationMs * nsPerMs);
      const place = source ? placeOf(source) : msg('hang/in-node', "Node's own");
      const isPostponed =
        starts >= repeatsMin * timers.filter((each) => each.durationMs === durationMs).length;
      return isPostponed
        ? msg(
            'hang/postponed-timer',
            '{duration} ({place}; started at least {starts} times without firing)',
            {
              duration,
              place,
              starts,
            },
          )
        : msg('hang/timer', '{duration} ({place})', { duration, place });
    });
    const distinct = [...new Map(names.map((each) => [each.message, each])).values()];
    return [
      distinct.length <= 3
        ? msg('hang/timers', '{machine} has only these timers armed: {timers}', { machine, timers: distinct })
        : msg('hang/many-timers', '{machine} has {count} timers armed, such as {timers}', {
            machine,
            count: timers.length,
            timers: distinct.slice(0, 2),
          }),
    ];
  }

  // --- A process that is not waiting for a response

  private addBackpressure(own: readonly Connection[]): void {
    const full = own.find(({ isOpen, state }) => isOpen && state.isBlocked && state.state === 'established');
    if (full === undefined) return;
    const fields = { machine: this.nameOf(full.lane), address: full.address };
    this.add(
      msg(
        'hang/buffer-full',
        "{machine} cannot write to {address}: the connection's buffers are full of data that the peer has not read.",
        fields,
      ),
      { actions: [full.sent.at(-1)] },
    );
  }

  /** Reports a connection that was never replaced, or whose replacement is used differently. */
  private addConnections(lane: number, own: readonly Connection[]): void {
    const machine = this.nameOf(lane);
    const outgoing = own.filter(({ state }) => !state.isAccepted);
    for (const [address, all] of [...groupBy(outgoing, (each) => each.address)].slice(-2)) {
      const last = all.at(-1) as Connection;
      const live = all.filter(({ isOpen, state }) => isOpen && state.state !== 'over');
      if (last.opened.atNs > this.sinceNs) {
        const count = all.filter(({ opened }) => opened.atNs > this.sinceNs).length;
        const time = formatShortTime(this.sinceNs);
        if (
          count >= repeatsMin &&
          all.some(({ isOpen }) => isOpen) &&
          last.received.length + last.sent.length > 0
        )
          this.add(
            msg('hang/reconnects', '{machine} has connected to {address} {count} times since {time}.', {
              machine,
              address,
              count,
              time,
            }),
            { actions: [openingOf(last), last.sent.at(-1)] },
          );
      } else if (live.length > 0) this.addQuietConnection(live.at(-1) as Connection, all);
      // A request that was answered, after which the program went on, has not lost its connection.
      else if (last.state.failure !== null || !this.hasGoneOn(last)) this.addLostConnection(last);
    }
  }

  private hasGoneOn({ lane, sent }: Connection): boolean {
    const answered = sent.at(-1)?.response?.arrival?.order ?? Infinity;
    return this.actions.get(lane)?.some(({ kind, order }) => kind === 'message' && order > answered) === true;
  }

  private addLostConnection(last: Connection): void {
    const { lane, address, opened, state, sent } = last;
    const endedNs = Math.min(state.endedNs ?? Infinity, this.snapshot.atNs);
    const how =
      state.failure === null
        ? msg('hang/closed', 'was closed')
        : msg('hang/failed', 'failed with {code}', { code: state.failure });
    const fields = {
      machine: this.nameOf(lane),
      address,
      opened: formatShortTime(opened.atNs),
      how,
      time: formatShortTime(endedNs),
    };
    const label = msg(
      'hang/no-connection',
      '{machine} has no connection to {address}, and has not tried to connect since {opened}. That connection {how} at {time}.',
      fields,
    );
    const after = this.actions.get(lane)?.find(({ atNs, kind }) => atNs >= endedNs && kind === 'log');
    this.add(label, { actions: [openingOf(last), sent.at(-1), after] });
    const lookup = this.run.capture.recorder.lookups.findLast(
      (each) => each.lane === lane && each.order < this.snapshot.order,
    );
    if (lookup !== undefined && lookup.atNs > endedNs && lookup.atNs <= this.sinceNs)
      this.add(
        msg('hang/last-lookup', 'Its last DNS lookup was that of {name} at {time}.', {
          name: lookup.name,
          time: formatShortTime(lookup.atNs),
        }),
      );
  }

  private addQuietConnection(current: Connection, all: readonly Connection[]): void {
    const { lane, address, opened, sent } = current;
    const fields = { machine: this.nameOf(lane), address, time: formatShortTime(opened.atNs) };
    const shapeOfRequest = ({ request }: Connection['sent'][number]): string => withoutNumbers(request.label);
    const shapes = new Set(sent.map(shapeOfRequest));
    const earlier = all.filter((each) => !each.isOpen && each.opened.order < opened.order);
    const omitted = earlier
      .flatMap((each) => each.sent.find((call) => !isHousekeeping(call)) ?? [])
      .find((call) => !shapes.has(shapeOfRequest(call)));
    const last = sent.at(-1);
    if (last?.response?.isUnfinished === true) {
      const label = msg(
        'hang/unfinished',
        '{address} began its response to {call} at {time}, but has not finished it.',
        { address, call: quote(last), time: formatShortTime(last.response.atNs) },
      );
      this.add(label, { source: last.response.source, actions: [last] });
    } else if (omitted !== undefined) {
      const label = msg(
        'hang/omitted',
        '{machine} reconnected to {address} at {time}, but has not sent {call} on that connection, as it did on an earlier one.',
        { ...fields, call: quote(omitted) + at(omitted.source) },
      );
      this.add(label, { source: omitted.source, actions: [omitted, openingOf(current), last] });
    } else if (last !== undefined && last.atNs <= this.sinceNs) {
      const label = msg(
        'hang/quiet',
        "{machine}'s connection to {address} is open, but it has sent nothing on it since {call} at {time}.",
        { ...fields, call: quote(last), time: formatShortTime(last.atNs) },
      );
      this.add(label, { actions: [last] });
    }
  }

  /** Reports what a process keeps doing in place of making progress, and returns its first occurrence. */
  private addLoop(lane: number): Action | undefined {
    const own = (this.actions.get(lane) ?? []).filter((action) => !isHousekeeping(action));
    const groups = [...groupBy(own, shapeOf).values()].filter(
      (same) => same.filter(({ atNs }) => atNs > this.sinceNs).length >= repeatsMin,
    );
    // The loop that began last shows the change, and a log line says more than a message.
    const scoreOf = ([first]: Action[]): number => (first?.atNs ?? 0) + (first?.kind === 'log' ? nsPerMs : 0);
    const [same] = groups.sort((a, b) => scoreOf(b) - scoreOf(a));
    const [first] = same ?? [];
    if (same === undefined || first === undefined) return undefined;
    const outcome = abridge(outcomeOf(first), 48);
    const call = quote(first) + at(first.source);
    const what =
      first.kind === 'log'
        ? msg('hang/logs', 'logging {call}', { call })
        : outcome === ''
          ? msg('hang/repeats', 'repeating {call}', { call })
          : msg('hang/gets', 'repeating {call} with the outcome "{outcome}"', { call, outcome });
    const fields = {
      machine: this.nameOf(lane),
      what,
      count: same.length,
      time: formatShortTime(first.atNs),
    };
    this.add(msg('hang/loop', '{machine} keeps {what}: {count} times since {time}.', fields), {
      source: first.source,
      actions: [first, same.at(-1)],
    });
    return first;
  }
}

function describeReason(reason: BlockedTask['reason'], place: string | undefined): StructuredMessage {
  const promise = msg('hang/for-promise', 'a promise');
  const what = {
    promise,
    pool: promise,
    lock: msg('hang/for-lock', 'a mutex'),
    send: msg('hang/for-send', 'a receiver on a channel'),
    receive: msg('hang/for-receive', 'a value from a channel'),
    select: msg('hang/for-select', 'a case of a select'),
    group: msg('hang/for-group', 'a WaitGroup or a Cond'),
    network: msg('hang/for-network', 'the network'),
    sleep: msg('hang/for-sleep', 'the end of a sleep'),
  }[reason];
  return place === undefined ? what : msg('hang/inside', '{what} in {place}', { what, place });
}
