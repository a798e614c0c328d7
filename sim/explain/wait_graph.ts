/**
 * Follows a wait to what it is waiting for. The nodes are:
 *
 *     call      a request without a response     waits for its lock's holders, or for what its handler awaits
 *     session   a connection to a SQL database   waits for its statement, or for what followed its last one
 *     pool      a process's connection pool      waits for any one of its sessions
 *
 * "Its handler" and "what followed" are the trace's causes. A node is deadlocked if it can only ever wait for
 * nodes that are deadlocked too.
 */
import { groupBy } from '../base/group_by.ts';
import { msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { BlockedTask, Moment, Snapshot } from '../run/world/snapshot.ts';
import { type Action, type MessageAction, shapeOf } from './action.ts';
import type { RunActions } from './run_actions.ts';
import { type Connection, isDead, isUnpaired, unansweredOn } from './connections.ts';
import { at, type DraftFinding, placeOf, quote } from './diagnosis.ts';

/** A node of the graph. */
export type Waiter =
  | { readonly kind: 'call'; readonly lane: number; readonly call: MessageAction }
  | { readonly kind: 'session'; readonly lane: number; readonly connection: Connection }
  | { readonly kind: 'pool'; readonly lane: number; readonly tasks: readonly BlockedTask[] };

const hopsMax = 12;
const opensTransaction = /^\s*(?:begin|start\s+transaction)\b/i;
const endsTransaction = /^\s*(?:commit|end|abort|rollback(?!\s+to))\b/i;
const unlocks = /\bpg_advisory_unlock/i;

const isInPoolOf = (lane: number, { opened, isOpen, ...own }: Connection): boolean =>
  own.lane === lane && isOpen && opened.isPooled;

/** Returns the object that a lock wait is about: `relation 5` for `ShareLock on relation 5`. */
function lockedObjectOf(wait: Action | undefined): string | undefined {
  const lock = wait?.kind === 'service' ? wait.label.fields['lock'] : undefined;
  return typeof lock === 'string' ? lock.replace(/^\w+ on /, '') : undefined;
}

/** The waits of one snapshot that began before `sinceNs`. */
export class WaitGraph {
  readonly nodes: readonly Waiter[];
  private readonly run: RunActions;
  private readonly order: number;
  private readonly edges = new Map<Waiter, Waiter[]>();
  private readonly origins = new Map<Pick<Moment, 'order'>, Action | undefined>();

  constructor(run: RunActions, snapshot: Snapshot, connections: readonly Connection[], sinceNs: number) {
    this.run = run;
    this.order = snapshot.order;
    const outgoing = connections.filter(({ state }) => !state.isAccepted);
    const calls = outgoing
      .filter(({ isOpen }) => isOpen)
      .flatMap((connection) => unansweredOn(connection, snapshot.order).slice(0, 1))
      .filter((call) => call.atNs <= sinceNs && !isUnpaired(call));
    const sessions = outgoing.filter(({ sent }) => sent.some(({ sql }) => sql !== undefined));
    const pools = snapshot.processes.flatMap(({ lane, tasks }) => {
      // `pool.query` also waits inside the pool's code once it has sent its statement.
      const hasSent = ({ source }: BlockedTask): number =>
        calls.filter((call) => call.lane === lane && call.source && placeOf(call.source) === placeOf(source))
          .length;
      const byLine = groupBy(
        tasks.filter(({ reason, isInLibrary }) => reason === 'pool' && !isInLibrary),
        ({ source }) => placeOf(source),
      );
      const queued = [...byLine.values()]
        .flatMap((same) => same.slice(hasSent(same[0] as BlockedTask)))
        .filter(({ since }) => since !== undefined && since.atNs <= sinceNs);
      const hasSessions = sessions.some((each) => isInPoolOf(lane, each));
      return queued.length > 0 && hasSessions ? { kind: 'pool' as const, lane, tasks: queued } : [];
    });
    this.nodes = [
      ...calls.map((call) => ({ kind: 'call' as const, lane: call.lane, call })),
      ...sessions.map((connection) => ({ kind: 'session' as const, lane: connection.lane, connection })),
      ...pools,
    ];
  }

  /** Returns what a node waits for. */
  next(node: Waiter): Waiter[] {
    if (!this.edges.has(node)) this.edges.set(node, this.findNext(node));
    return this.edges.get(node) as Waiter[];
  }

  /** Returns the nodes of one cycle of a deadlock, in order, or none. */
  deadlock(): Waiter[] {
    const stuck = new Set(this.nodes);
    const isStuck = (node: Waiter): boolean =>
      node.kind === 'pool'
        ? this.next(node).every((each) => stuck.has(each))
        : this.next(node).some((each) => stuck.has(each));
    for (let size = Infinity; stuck.size < size;) {
      size = stuck.size;
      for (const node of stuck) if (!isStuck(node)) stuck.delete(node);
    }
    const path: Waiter[] = [];
    for (let [node] = stuck; node !== undefined; node = this.next(node).find((each) => stuck.has(each))) {
      if (path.includes(node)) {
        const cycle = path.slice(path.indexOf(node));
        // A session's sentence refers to the one before it.
        return cycle[0]?.kind === 'session' ? [...cycle.slice(1), ...cycle.slice(0, 1)] : cycle;
      }
      path.push(node);
    }
    return [];
  }

  /** Returns the database's report of the lock that a statement waits for, if it does. */
  lockWaitOf({ sql, order, response }: MessageAction): Action | undefined {
    if (sql === undefined) return undefined;
    const endOrder = Math.min(this.order, response?.order ?? Infinity);
    return this.run.all.findLast(
      (each) => each.lockWait?.transaction === sql.transaction && each.order > order && each.order < endOrder,
    );
  }

  /** States what a node is doing. `previous` is the node that waits for it. */
  describe(node: Waiter, previous: Waiter | undefined): DraftFinding {
    const { world } = this.run.capture;
    const machine = world.nameOf(node.lane);
    if (node.kind === 'session')
      return this.describeSession(machine, node.connection, previous?.kind === 'pool');
    if (node.kind === 'pool') {
      // The waits of the pool's own holders say most.
      const task =
        node.tasks.find(({ since }) => this.isHolder(node, since)) ?? (node.tasks[0] as BlockedTask);
      const { source, inside = source, since } = task;
      const fields = {
        machine,
        place: placeOf(source),
        pool: placeOf(inside),
        time: formatShortTime(since?.atNs ?? 0),
        count: this.next(node).length,
      };
      const label = msg(
        'hang/pool',
        '{machine} has waited at {place} since {time} for a connection from its pool ({pool}). Its pools have {count} open.',
        fields,
      );
      const row = msg('explain/waits-for-pool', 'waits for a connection from its pool');
      const actions = since && [
        {
          kind: 'operation' as const,
          ...since,
          lane: node.lane,
          events: [Math.floor(since.order)],
          source,
          label: row,
        },
      ];
      return { label, source, actions: actions ?? [] };
    }
    const { call } = node;
    const fields = {
      machine,
      call: quote(call) + at(call.source),
      peer: world.nameOf(call.to),
      time: formatShortTime(call.atNs),
    };
    const wait = this.lockWaitOf(call);
    const lock = wait?.kind === 'service' ? wait.label.fields['lock'] : undefined;
    const label =
      lock !== undefined
        ? msg('hang/lock', "{machine}'s {call} has waited since {time} for a lock in {peer}: {lock}.", {
            ...fields,
            lock,
          })
        : call.request.arrival === undefined
          ? msg('hang/unread', '{machine} sent {call} at {time}, and {peer} has not read it.', fields)
          : msg(
              'hang/unanswered',
              '{machine} sent {call} at {time}. {peer} has read it, but no response has arrived.',
              fields,
            );
    return { label, source: call.source, actions: [call, wait] };
  }

  private describeSession(machine: string, connection: Connection, isInPool: boolean): DraftFinding {
    const done = connection.sent.filter(
      ({ response }) => (response?.arrival?.order ?? Infinity) < this.order,
    );
    const last = done.at(-1) ?? (connection.sent[0] as MessageAction);
    const start = done.findLastIndex(({ sql }) => opensTransaction.test(sql?.text ?? ''));
    const statements = start < 0 ? [] : done.slice(start);
    const isInTransaction =
      start >= 0 && !statements.some(({ sql }) => endsTransaction.test(sql?.text ?? ''));
    const fields = { machine, statement: quote(last) + at(last.source), time: formatShortTime(last.atNs) };
    const holder = isInTransaction
      ? msg('hang/transaction', 'an open transaction')
      : msg('hang/session', 'a session');
    const label = isInPool
      ? msg(
          'hang/pool-holder',
          'One is taken by {holder} of {machine}, whose last completed statement was {statement} at {time}.',
          { ...fields, holder },
        )
      : msg(
          'hang/holder',
          'The lock is held by {holder} of {machine}, whose last completed statement was {statement} at {time}.',
          { ...fields, holder },
        );
    const earlier = isInTransaction ? statements.slice(0, -1).slice(-2) : [];
    const repeated = earlier.filter((each) => shapeOf(each) !== shapeOf(last));
    return { label, source: last.source, actions: [last, ...repeated] };
  }

  private isHolder(pool: Waiter, since: Moment | undefined): boolean {
    const origin = since && this.originOf(pool.lane, since);
    return this.next(pool).some((each) => each.kind === 'session' && each.connection.sent.at(-1) === origin);
  }

  private findNext(node: Waiter): Waiter[] {
    const sessions = this.nodes.filter((each) => each.kind === 'session');
    if (node.kind === 'pool') return sessions.filter(({ connection }) => isInPoolOf(node.lane, connection));
    if (node.kind === 'session') {
      const { sent, isOpen } = node.connection;
      if (!isOpen || isDead(node.connection)) return [];
      const own = this.nodes.filter((each) => each.kind === 'call' && sent.includes(each.call));
      return own.length > 0 ? own : this.followersOf(sent.at(-1), node.lane);
    }
    const wait = this.lockWaitOf(node.call);
    if (wait === undefined) return this.followersOf(node.call, node.call.to);
    return sessions.filter(({ connection }) => this.holds(connection, wait));
  }

  /**
   * Whether a session holds the lock that `wait` is about. The database reports the holders only as a wait
   * begins. Since then they may have released the lock, and a session that was ahead in the queue got it.
   */
  private holds({ state, sent }: Connection, wait: Action): boolean {
    const { sessions = [], holders = [] } = wait.lockWait ?? {};
    const doneAt = ({ response }: MessageAction): number => response?.order ?? Infinity;
    const later = sent.filter((call) => doneAt(call) > wait.order && doneAt(call) < this.order);
    const granted = later.findLast(
      (call) =>
        call.sql?.result?.error === undefined &&
        lockedObjectOf(this.lockWaitOf(call)) === lockedObjectOf(wait),
    );
    const wasHolder = sessions.some(
      ({ machine, port }) => machine === state.local.machine && port === state.local.port,
    );
    if (granted === undefined && !wasHolder) return false;
    // Only an advisory lock outlasts its transaction.
    const isOfSession = /\bpg_advisory_lock/i.test(granted?.sql?.text ?? '');
    const transactions = granted === undefined ? holders : isOfSession ? [] : [granted.sql?.transaction];
    const isOwnTransaction =
      granted !== undefined &&
      !isOfSession &&
      !sent.some(
        ({ sql }) => sql?.transaction === granted.sql?.transaction && opensTransaction.test(sql?.text ?? ''),
      );
    const isAdvisory = lockedObjectOf(wait)?.startsWith('advisory') === true;
    const releases = ({ sql, order }: MessageAction): boolean =>
      sql !== undefined &&
      order > (granted?.order ?? 0) &&
      ((isAdvisory && unlocks.test(sql.text)) ||
        (transactions.includes(sql.transaction) && endsTransaction.test(sql.text)));
    return !isOwnTransaction && !later.some(releases);
  }

  /** Returns the waits on a lane that began in consequence of a statement's result or of a request. */
  private followersOf(action: MessageAction | undefined, lane: number): Waiter[] {
    const isRequest = action?.to === lane;
    const follows = (moment: Moment | undefined): boolean =>
      moment !== undefined &&
      (isRequest ? this.requestOf(lane, moment) : this.originOf(lane, moment)) === action;
    return this.nodes.filter(
      (each) =>
        each.lane === lane &&
        (each.kind === 'call'
          ? follows(each.call)
          : each.kind === 'pool' && each.tasks.some(({ since }) => follows(since))),
    );
  }

  /** Returns the lane's nearest statement among the causes of a moment. */
  private originOf(lane: number, moment: Moment): Action | undefined {
    if (!this.origins.has(moment))
      this.origins.set(
        moment,
        this.ancestorsOf(lane, moment).find(({ sql }) => sql !== undefined),
      );
    return this.origins.get(moment);
  }

  /** Returns the request that the lane was handling at a moment. */
  private requestOf(lane: number, moment: Moment): Action | undefined {
    return this.ancestorsOf(lane, moment).find((each) => each.lane !== lane);
  }

  /** The chain ends with the request or the client's operation that started the task. */
  private ancestorsOf(lane: number, moment: Moment): Action[] {
    const chain: Action[] = [];
    for (let action = this.run.causeOf(moment); action !== undefined; action = this.run.parentOf(action))
      if (chain.push(action) >= hopsMax || action.lane !== lane || action.kind === 'operation') break;
    return chain;
  }
}
