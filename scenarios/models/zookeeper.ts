/**
 * A server of ZooKeeper: a tree of nodes that all members hold, sessions of clients, and watches.
 *
 *     create, set, delete     through the leader, in one order for all (zab.ts); answered when this server has applied them
 *     get, children           from this server's own tree, which may be behind: sequential consistency
 *     sync                    waits until this server has what the leader has
 *
 * Promised: changes are linearizable, and no client goes back behind what it saw: it names the last zxid that it heard of, and a server that is
 * behind sends it away. Not promised: that a read shows the latest change. A watch is told once, before its client can read anything newer;
 * what changes until the next read is not told.
 *
 * Different from the original: no access lists and no `multi`; a client asks for its events (`wait`), for servers here only answer; a watch
 * ends when its server loses the leader, and clients read again, which the original's library does for them.
 */
import type { NodeState, Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import { refused } from '../../sim/run/clients.ts';
import { type Transaction, Zab } from './zab.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';

export type Change =
  | {
      readonly op: 'create';
      readonly path: string;
      readonly data?: string;
      /** It ends with its session. */
      readonly isEphemeral?: boolean;
      /** Its name gets a number of ten digits that grows under its parent. */
      readonly isSequential?: boolean;
    }
  /** With a version: only if the node has it. */
  | { readonly op: 'set'; readonly path: string; readonly data: string; readonly version?: number }
  | { readonly op: 'delete'; readonly path: string; readonly version?: number }
  | { readonly op: 'open'; readonly timeoutMs: number }
  | { readonly op: 'close' };

export type Question =
  | { readonly op: 'get'; readonly path: string; readonly watch?: boolean }
  | { readonly op: 'children'; readonly path: string; readonly watch?: boolean }
  | { readonly op: 'sync' }
  /** For events of its watches, for so long at most. It keeps the session alive, too. */
  | { readonly op: 'wait'; readonly forMs: number };

/** What a read shows of a node: `changed` is the zxid of its last change. */
export interface Seen {
  readonly data: string;
  readonly version: number;
  readonly changed: number;
}

export type Request = (Change | Question) & {
  /** 0 or absent: none. */
  readonly session?: number;
  /** The highest zxid that the client has been answered at. */
  readonly seen?: number;
};

/** `value`: a path, a version, a session, a node's content, names; null for a node that is not there. */
export interface Reply {
  readonly zxid: number;
  /** What its watches saw since the last reply. */
  readonly events: readonly string[];
  readonly value?: unknown;
  readonly error?: string;
}

type Result = Pick<Reply, 'value' | 'error'>;
type Reading = Extract<Question, { readonly path: string }>;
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

/** The same changes make the same tree, on every machine. */
export class Tree {
  readonly nodes = new Map<string, Node>([['/', newNode('', 0, 0)]]);
  /** With their timeouts. */
  readonly sessions = new Map<number, number>();
  /** What a watch can see: `data /x`, `children /`. */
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

type Answer = (response: unknown) => void;

export class Server implements Program {
  /** After each change that it applied: a number that stands for the whole history up to there. */
  readonly history: number[] = [];
  private readonly machine: Machine;
  private readonly zab: Zab<Ordered>;
  private readonly tree = new Tree((what) => this.fire(what));
  private requests = 0;
  private readonly answers = new Map<string, (result: Result) => void>();
  private readonly name: string;

  /** By what they watch. */
  private readonly watches = new Map<string, Set<number>>();
  private readonly events = new Map<number, string[]>();
  private readonly waiting = new Map<number, () => void>();

  /** Sessions heard of here since the last acknowledgement; and, at the leader, when each was last heard of. */
  private readonly news = new Set<number>();
  private readonly heardMs = new Map<number, number>();

  constructor(machine: Machine) {
    this.machine = machine;
    // A late answer to a request before a restart must not be taken for that of a new one.
    this.name = `${machine.number}.${machine.random.between(1, 2 ** 30)}`;
    this.zab = new Zab(machine, {
      apply: (transaction) => this.apply(transaction),
      news: () => {
        const news = [...this.news];
        this.news.clear();
        return news;
      },
      heard: (sessions) => this.hear(sessions),
      tick: () => this.expire(),
      moved: () => this.disconnect(),
    });
  }

  onMessage(message: unknown, from: number): void {
    this.zab.onMessage(message as Parameters<Zab<Ordered>['onMessage']>[0], from);
  }

  onRequest(data: unknown, answer: Answer): void {
    const request = data as Request;
    const { session = 0, seen = 0 } = request;
    if (!this.zab.isServing || seen > this.zab.applied) {
      answer(refused);
      return;
    }
    if (session !== 0) this.touch(session);
    const reply = (result: Result): void => {
      const events = this.events.get(session) ?? [];
      this.events.delete(session);
      answer({ zxid: this.zab.applied, events, ...result });
    };
    const id = `${this.name}.${++this.requests}`;
    if (request.op === 'sync') this.zab.catchUp(id, () => reply({}));
    else if (request.op === 'wait') this.wait(session, request.forMs, reply);
    else if (request.op === 'get' || request.op === 'children') reply(this.read(request, session));
    else {
      this.answers.set(id, reply);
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
    this.history.push(mixed(this.history.at(-1) ?? 0, `${zxid} ${request}`));
    if (change.op === 'open') this.heardMs.set(zxid, this.machine.nowMs());
    this.answers.get(request)?.(result);
    this.answers.delete(request);
  }

  /** Its clients' connections end. */
  private disconnect(): void {
    for (const each of [this.answers, this.watches, this.events, this.waiting, this.heardMs]) each.clear();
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
    const tell = (): void => {
      if (this.waiting.get(session) !== tell) return;
      this.waiting.delete(session);
      reply({});
    };
    this.waiting.set(session, tell);
    if (this.events.has(session)) tell();
    else this.machine.after(forMs, tell);
  }

  // --- sessions

  private touch(session: number): void {
    if (this.zab.phase === 'leading') this.hear([session]);
    else this.news.add(session);
  }

  private hear(sessions: readonly number[]): void {
    for (const session of sessions) this.heardMs.set(session, this.machine.nowMs());
  }

  /** Through the log: all members see it end at the same place. A new leader gives everybody the whole time again. */
  private expire(): void {
    const nowMs = this.machine.nowMs();
    for (const [session, timeoutMs] of this.tree.sessions) {
      const heardMs = this.heardMs.get(session);
      if (heardMs === undefined) this.heardMs.set(session, nowMs);
      else if (nowMs - heardMs > timeoutMs) this.zab.submit(`expired ${session}`, { op: 'close', session });
    }
  }
}

/** FNV-1a. */
function mixed(hash: number, text: string): number {
  let next = hash;
  for (let i = 0; i < text.length; i++) next = Math.imul(next ^ text.charCodeAt(i), 16777619);
  return next >>> 0;
}

/** What all members applied is the beginning of one history. */
export function oneHistory(machines: readonly NodeState[]): StructuredMessage | null {
  const running = machines.filter(({ program }) => program instanceof Server);
  for (const a of running) {
    for (const b of running) {
      const [one, other] = [a, b].map(({ program }) => (program as Server).history) as [number[], number[]];
      const at = Math.min(one.length, other.length) - 1;
      if (b.number > a.number && one[at] !== other[at])
        return msg(
          'zookeeper/histories-differ',
          'n{first} and n{second} applied different changes: they part at change {change}',
          { first: a.number, second: b.number, change: one.findIndex((each, i) => each !== other[i]) + 1 },
        );
    }
  }
  return null;
}

/** When all is quiet, nobody is behind. */
export function sameTree(machines: readonly NodeState[]): StructuredMessage | null {
  const lengths = machines.map(({ program }) => (program instanceof Server ? program.history.length : 0));
  return new Set(lengths).size === 1
    ? null
    : msg('zookeeper/not-converged', 'the machines applied {counts} changes', { counts: lengths.join(', ') });
}
