/**
 * A ZooKeeper server: a replicated tree of nodes, with client sessions and watches.
 *
 *     create, set, delete     ordered by the leader (zab.ts); the server responds after applying them
 *     get, children           served from the local tree, which may lag (sequential consistency)
 *     sync                    waits until this server has caught up with the leader
 *
 * Guaranteed: writes are linearizable, and a client's reads never go back in time. The client sends the last
 * zxid that it saw, and a server that is behind rejects the request. Not guaranteed: that a read returns the
 * latest write.
 *
 * A watch fires once, before its client can read newer data. Changes between that event and the next read are
 * not reported.
 *
 * Differences from ZooKeeper:
 *
 * - There are no ACLs and no `multi`.
 * - Clients poll for events with `wait`, because simulated servers only respond to requests.
 * - Watches are dropped when the server loses its leader, and clients must read again. ZooKeeper's client
 *   library restores them automatically.
 */
import type { NodeState, Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { refused } from '../../sim/run/machines/process.ts';
import { type Transaction, Zab } from './zab.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';

export type Change =
  | {
      readonly op: 'create';
      readonly path: string;
      readonly data?: string;
      /** The node is deleted when its session ends. */
      readonly isEphemeral?: boolean;
      /** Appends a ten-digit counter, kept per parent, to the name. */
      readonly isSequential?: boolean;
    }
  /** If `version` is given, the node must have that version. */
  | { readonly op: 'set'; readonly path: string; readonly data: string; readonly version?: number }
  | { readonly op: 'delete'; readonly path: string; readonly version?: number }
  | { readonly op: 'open'; readonly timeoutMs: number }
  | { readonly op: 'close' };

export type Query =
  | { readonly op: 'get'; readonly path: string; readonly watch?: boolean }
  | { readonly op: 'children'; readonly path: string; readonly watch?: boolean }
  | { readonly op: 'sync' }
  /** Waits up to `forMs` for watch events. Also keeps the session alive. */
  | { readonly op: 'wait'; readonly forMs: number };

/** The result of reading a node. `changed` is the zxid of its last change. */
export interface NodeData {
  readonly data: string;
  readonly version: number;
  readonly changed: number;
}

export type Request = (Change | Query) & {
  /** 0 or absent means no session. */
  readonly session?: number;
  /** The highest zxid that the client has seen in a response. */
  readonly seen?: number;
};

/**
 * A server's reply. Depending on the request, `value` is a path, version, session id, `NodeData` or list of
 * children. It is null if the node does not exist.
 */
export interface Reply {
  readonly zxid: number;
  /** The session's watch events since the last reply. */
  readonly events: readonly string[];
  readonly value?: unknown;
  readonly error?: string;
}

type Result = Pick<Reply, 'value' | 'error'>;
type Reading = Extract<Query, { readonly path: string }>;
type Ordered = Change & { readonly session: number };

interface Node {
  data: string;
  version: number;
  changed: number;
  readonly owner: number;
  readonly children: Set<string>;
  created: number;
}

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';
const newNode = (data: string, owner: number, changed: number): Node => ({
  data,
  version: 0,
  changed,
  owner,
  children: new Set(),
  created: 0,
});

/** The replicated state machine. It is deterministic: the same changes produce the same tree. */
export class Tree {
  readonly nodes = new Map<string, Node>([['/', newNode('', 0, 0)]]);
  /** The timeout of each session, in ms. */
  readonly sessions = new Map<number, number>();
  /** Called with the watch key of each change, such as `data /x` or `children /`. */
  private readonly onTouched: (what: string) => void;

  constructor(onTouched: (what: string) => void) {
    this.onTouched = onTouched;
  }

  apply(change: Ordered, zxid: number): Result {
    const { session } = change;
    if (change.op === 'open') {
      this.sessions.set(zxid, change.timeoutMs);
      return { value: zxid };
    }
    if (session !== 0 && !this.sessions.has(session)) return { error: 'session expired' };
    if (change.op === 'create') return this.create(change, zxid);
    if (change.op === 'close') {
      this.sessions.delete(session);
      for (const [path, { owner }] of this.nodes) if (owner === session) this.remove(path);
      return {};
    }
    const node = this.nodes.get(change.path);
    if (node === undefined) return { error: 'no node' };
    if (change.version !== undefined && change.version !== node.version) return { error: 'bad version' };
    if (change.op === 'delete') {
      if (node.children.size > 0) return { error: 'not empty' };
      this.remove(change.path);
      return {};
    }
    node.data = change.data;
    node.version++;
    node.changed = zxid;
    this.onTouched(`data ${change.path}`);
    return { value: node.version };
  }

  private create(change: Ordered & { op: 'create' }, zxid: number): Result {
    const { path, data = '', isEphemeral = false, isSequential = false, session } = change;
    const parent = this.nodes.get(parentOf(path));
    if (parent === undefined) return { error: 'no node' };
    if (parent.owner !== 0) return { error: 'no children for ephemerals' };
    const whole = isSequential ? `${path}${String(parent.created).padStart(10, '0')}` : path;
    if (this.nodes.has(whole)) return { error: 'node exists' };
    parent.created++;
    parent.children.add(whole);
    this.nodes.set(whole, newNode(data, isEphemeral ? session : 0, zxid));
    this.onTouched(`data ${whole}`);
    this.onTouched(`children ${parentOf(whole)}`);
    return { value: whole };
  }

  private remove(path: string): void {
    this.nodes.delete(path);
    this.nodes.get(parentOf(path))?.children.delete(path);
    this.onTouched(`data ${path}`);
    this.onTouched(`children ${parentOf(path)}`);
  }
}

type Respond = (response: unknown) => void;

export class Server implements Program {
  /** For each applied change, a hash of all changes up to it. The checks use it to compare members. */
  readonly history: number[] = [];
  private readonly machine: Machine;
  private readonly zab: Zab<Ordered>;
  private readonly tree = new Tree((what) => this.fire(what));
  private requests = 0;
  private readonly pendingWrites = new Map<string, (result: Result) => void>();
  private readonly name: string;

  /** The watching sessions, by watch key. */
  private readonly watches = new Map<string, Set<number>>();
  private readonly events = new Map<number, string[]>();
  private readonly waiting = new Map<number, () => void>();

  /**
   * `news` holds the sessions that were active on this follower since its last acknowledgement to the leader.
   * On the leader, `lastSeenMs` holds the time of each session's last activity.
   */
  private readonly news = new Set<number>();
  private readonly lastSeenMs = new Map<number, number>();

  constructor(machine: Machine) {
    this.machine = machine;
    // Make request ids unique across restarts, so that an old transaction is not matched to a new request.
    this.name = `${machine.number}.${machine.random.between(1, 2 ** 30)}`;
    this.zab = new Zab(machine, {
      apply: (transaction) => this.apply(transaction),
      news: () => {
        const news = [...this.news];
        this.news.clear();
        return news;
      },
      onPiggyback: (sessions) => this.touchSessions(sessions),
      tick: () => this.expire(),
      onLeaderChange: () => this.disconnect(),
    });
  }

  onMessage(message: unknown, from: number): void {
    this.zab.onMessage(message as Parameters<Zab<Ordered>['onMessage']>[0], from);
  }

  inspect(): MachineView {
    const nodes = [...this.tree.nodes].slice(1, 5).map(([path, { data }]) => [path, data] as const);
    return { data: { version: this.history.length, values: Object.fromEntries(nodes) } };
  }

  onRequest(data: unknown, respond: Respond): void {
    const request = data as Request;
    const { session = 0, seen = 0 } = request;
    if (!this.zab.isServing || seen > this.zab.applied) {
      respond(refused);
      return;
    }
    if (session !== 0) this.touch(session);
    const reply = (result: Result): void => {
      const events = this.events.get(session) ?? [];
      this.events.delete(session);
      respond({ zxid: this.zab.applied, events, ...result });
    };
    const id = `${this.name}.${++this.requests}`;
    if (request.op === 'sync') this.zab.catchUp(id, () => reply({}));
    else if (request.op === 'wait') this.wait(session, request.forMs, reply);
    else if (request.op === 'get' || request.op === 'children') reply(this.read(request, session));
    else {
      this.pendingWrites.set(id, reply);
      this.zab.submit(id, { ...request, session });
    }
  }

  private read({ op, path, watch = false }: Reading, session: number): Result {
    const node = this.tree.nodes.get(path);
    if (watch) {
      const what = `${op === 'get' ? 'data' : 'children'} ${path}`;
      this.watches.set(what, (this.watches.get(what) ?? new Set()).add(session));
    }
    if (node === undefined) return { value: null };
    const { data, version, changed, children } = node;
    return {
      value: op === 'get' ? { data, version, changed } : [...children].sort((a, b) => (a < b ? -1 : 1)),
    };
  }

  private apply({ zxid, request, change }: Transaction<Ordered>): void {
    const result = this.tree.apply(change, zxid);
    this.history.push(extendHash(this.history.at(-1) ?? 0, `${zxid} ${request}`));
    if (change.op === 'open') this.lastSeenMs.set(zxid, this.machine.nowMs());
    this.pendingWrites.get(request)?.(result);
    this.pendingWrites.delete(request);
  }

  /**
   * Forgets all pending writes, watches and session activity, as if every client connection had been dropped.
   */
  private disconnect(): void {
    for (const each of [this.pendingWrites, this.watches, this.events, this.waiting, this.lastSeenMs])
      each.clear();
  }

  // --- watches

  private fire(what: string): void {
    const sessions = this.watches.get(what) ?? [];
    this.watches.delete(what);
    for (const session of sessions) {
      this.events.set(session, [...(this.events.get(session) ?? []), what]);
      this.waiting.get(session)?.();
    }
  }

  private wait(session: number, forMs: number, reply: (result: Result) => void): void {
    const flush = (): void => {
      if (this.waiting.get(session) !== flush) return;
      this.waiting.delete(session);
      reply({});
    };
    this.waiting.set(session, flush);
    if (this.events.has(session)) flush();
    else this.machine.after(forMs, flush);
  }

  // --- sessions

  private touch(session: number): void {
    if (this.zab.phase === 'leading') this.touchSessions([session]);
    else this.news.add(session);
  }

  private touchSessions(sessions: readonly number[]): void {
    for (const session of sessions) this.lastSeenMs.set(session, this.machine.nowMs());
  }

  /**
   * Expires sessions through the log, so that all members see the expiry at the same point. A new leader
   * restarts every session's timeout.
   */
  private expire(): void {
    const nowMs = this.machine.nowMs();
    for (const [session, timeoutMs] of this.tree.sessions) {
      const lastSeenMs = this.lastSeenMs.get(session);
      if (lastSeenMs === undefined) this.lastSeenMs.set(session, nowMs);
      else if (nowMs - lastSeenMs > timeoutMs)
        this.zab.submit(`expired ${session}`, { op: 'close', session });
    }
  }
}

/** Extends an FNV-1a hash with `text`. */
function extendHash(hash: number, text: string): number {
  let next = hash;
  for (let i = 0; i < text.length; i++) next = Math.imul(next ^ text.charCodeAt(i), 16777619);
  return next >>> 0;
}

/** Checks that, for any two members, one's applied history is a prefix of the other's. */
export function oneHistory(machines: readonly NodeState[]): StructuredMessage | null {
  const running = machines.filter(({ program }) => program instanceof Server);
  for (const a of running) {
    for (const b of running) {
      const [one, other] = [a, b].map(({ program }) => (program as Server).history) as [number[], number[]];
      const at = Math.min(one.length, other.length) - 1;
      if (b.number > a.number && one[at] !== other[at])
        return msg(
          'zookeeper/histories-differ',
          'the histories applied by n{first} and n{second} diverge at change {change}',
          { first: a.number, second: b.number, change: one.findIndex((each, i) => each !== other[i]) + 1 },
        );
    }
  }
  return null;
}

/** Checks that all members have applied the same number of changes at the end of the run. */
export function sameTree(machines: readonly NodeState[]): StructuredMessage | null {
  const lengths = machines.map(({ program }) => (program instanceof Server ? program.history.length : 0));
  return new Set(lengths).size === 1
    ? null
    : msg('zookeeper/not-converged', 'the machines applied different numbers of changes: {counts}', {
        counts: lengths.join(', '),
      });
}
