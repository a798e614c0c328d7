/**
 * One primary and its replicas, as Redis has them. Every machine runs a server (this chapter) and, beside it, a sentinel that replaces a primary
 * which no longer answers (redis_sentinel.ts).
 *
 *     client     set x 1 -> primary          the primary answers at once,
 *     primary    stream  -> every replica    and only then do the others hear of it
 *     replica    ack 412 -> primary          each second: how far it got
 *
 * The commands that a primary carries out are one long text, its *stream*; positions in it are *offsets*, and the newest part is kept (the
 * *backlog*). Who was away goes on from its offset (partial resync) if it had the same stream and the backlog reaches back to there:
 *
 *     n1 leads     stream a  |------------------|-----|  412     n1 was cut off and went on to 412; n2 took over at 380
 *     n2 leads     stream b  |------------------|-------->       "b, and before 380 it was called a"
 *     n3 has a up to 371: it gets the rest. n1 has a up to 412: nobody knows that end, so it gets a whole copy, and 380 to 412 are gone.
 *
 * What is promised: the replicas come to hold what their primary holds, and a restart brings back what the append-only file had synced. That an
 * acknowledged write outlives a failover is not promised, with no setting (redis.io: replication, sentinel, persistence, WAIT).
 * Left out: connections (links here keep their order, and who notices a gap asks for the rest), rewriting a long file, replicas of replicas.
 */
import type { Files } from '../../sim/runtimes/callback/files.ts';
import type { Machine } from '../../sim/runtimes/callback/callback.ts';
import { refused } from '../../sim/run/clients.ts';

export interface RedisSettings {
  /** When the append-only file is synced. `no`: whenever the operating system does it, here every 30 s. */
  readonly appendfsync: 'always' | 'everysec' | 'no';
  /** A primary that heard from fewer replicas within the lag refuses writes. */
  readonly minReplicasToWrite: number;
  readonly minReplicasMaxLagMs: number;
  /** How much of its newest commands a server keeps. */
  readonly backlogChars: number;
  /** A sentinel thinks that a primary is down which gave no good answer for so long. */
  readonly downAfterMs: number;
  /** So many sentinels must think so; a majority must then agree on who replaces it. 0: a majority. */
  readonly quorum: number;
  readonly failoverTimeoutMs: number;
}

/** What clients ask; `wait` is for the client's own last write on this server. */
export type Command =
  | readonly ['set', key: string, value: string]
  | readonly ['get', key: string]
  | readonly ['keys', prefix: string]
  | readonly ['wait', replicas: number, timeoutMs: number]
  | readonly ['sentinel', 'primary'];

/** The commands that a server carried out, or got from its primary. */
class Stream {
  id: string;
  /** The offset up to which it has them. */
  end: number;
  /** What the stream was called before a failover, and up to where that is the same text. */
  private older = { id: '', end: -1 };
  private backlog = '';
  private readonly backlogChars: number;

  constructor(id: string, end: number, backlogChars: number) {
    this.id = id;
    this.end = end;
    this.backlogChars = backlogChars;
  }

  append(text: string): void {
    this.end += text.length;
    this.backlog = (this.backlog + text).slice(-this.backlogChars);
  }

  /** From here on it may differ from what others have under the old name. */
  rename(id: string): void {
    this.older = { id: this.id, end: this.end };
    this.id = id;
  }

  /** What somebody lacks who has stream `id` up to `offset`; null: only a whole copy helps. */
  after(id: string, offset: number): string | null {
    const isSame =
      (id === this.id && offset <= this.end) || (id === this.older.id && offset <= this.older.end);
    const start = this.end - this.backlog.length;
    return isSame && offset >= start ? this.backlog.slice(offset - start) : null;
  }
}

type ServerMessage =
  /** A replica begins, or has noticed a gap. */
  | { readonly type: 'psync'; readonly id: string; readonly offset: number }
  /** Also without text, each second, so that a gap at the end is noticed. */
  | { readonly type: 'stream'; readonly id: string; readonly from: number; readonly text: string }
  /** The answer to `psync` if the rest is enough: the stream that was called `was` is now called `id`. */
  | {
      readonly type: 'continue';
      readonly was: string;
      readonly id: string;
      readonly from: number;
      readonly text: string;
    }
  | {
      readonly type: 'fullresync';
      readonly id: string;
      readonly offset: number;
      readonly values: ReadonlyMap<string, string>;
    }
  | { readonly type: 'getack' }
  | { readonly type: 'ack'; readonly id: string; readonly offset: number }
  /** A sentinel's order; 0: be a primary. */
  | { readonly type: 'replicaof'; readonly primary: number; readonly epoch: number };

/** What a primary knows of a replica. */
interface Replica {
  offset: number;
  heardMs: number;
}

interface Waiting {
  readonly offset: number;
  readonly replicas: number;
  readonly answer: (confirmed: number) => void;
}

const appendOnlyFile = 'appendonly.aof';
const rewrittenFile = 'rewritten.aof';
const syncEveryMs = { always: 1000, everysec: 1000, no: 30_000 };

export class Server {
  readonly values = new Map<string, string>();
  /** Whose replica it is; 0: a primary. */
  primary: number;
  stream: Stream;
  /** Of the failover that gave it its role. Redis's servers don't know it; the timeline shows it. */
  private epoch: number;
  private readonly machine: Machine;
  private readonly settings: RedisSettings;
  private readonly replicas = new Map<number, Replica>();
  /** By client: the offset of its last write. */
  private readonly lastWrites = new Map<number, number>();
  private waiting: Waiting[] = [];
  private file = appendOnlyFile;
  private copies = 0;
  private isSynced = true;
  private diskWorks = true;

  constructor(machine: Machine, settings: RedisSettings) {
    this.machine = machine;
    this.settings = settings;
    const first = { primary: machine.number === 1 ? 0 : 1, epoch: 0 };
    ({ primary: this.primary, epoch: this.epoch } = loaded(machine.disk, 'redis.conf', first));
    // The file doesn't tell which stream its commands were: after a restart a server has a new one, and as a replica it needs a whole copy.
    this.stream = new Stream(this.newId(), 0, settings.backlogChars);
    this.load();
    this.show();
    every(machine, 1000, () => this.eachSecond());
    every(machine, syncEveryMs[settings.appendfsync], () => {
      if (!this.isSynced) this.sync(() => undefined);
    });
  }

  private newId(): string {
    return this.machine.random.below(2 ** 32).toString(16);
  }

  private show(): void {
    const { primary, epoch, machine } = this;
    machine.show({ role: primary === 0 ? 'leader' : 'follower', epoch, leader: primary || machine.number });
  }

  private eachSecond(): void {
    if (this.primary !== 0) this.report('ack');
    else for (const replica of this.replicas.keys()) this.feed(replica, '');
  }

  // --- clients

  ask(command: Command, answer: (response: unknown) => void, client: number): void {
    const [name] = command;
    if (name === 'set') this.set(command, answer, client);
    else if (name === 'get') answer(this.values.get(command[1]) ?? null);
    else if (name === 'keys') answer([...this.values.keys()].filter((key) => key.startsWith(command[1])));
    else if (name === 'wait') this.wait(command[1], command[2], answer, client);
  }

  private set(command: Command, answer: (response: unknown) => void, client: number): void {
    if (this.primary !== 0 || !this.diskWorks || this.lacksReplicas()) {
      answer(refused);
      return;
    }
    const text = `${JSON.stringify(command)}\n`;
    this.carryOut(text);
    for (const replica of this.replicas.keys()) this.feed(replica, text);
    this.lastWrites.set(client, this.stream.end);
    if (this.settings.appendfsync === 'always') this.sync(() => answer('OK'));
    else answer('OK');
  }

  private lacksReplicas(): boolean {
    const { minReplicasToWrite, minReplicasMaxLagMs } = this.settings;
    const since = this.machine.nowMs() - minReplicasMaxLagMs;
    return [...this.replicas.values()].filter(({ heardMs }) => heardMs >= since).length < minReplicasToWrite;
  }

  /** Answers how many replicas have the client's last write, once they are enough or the time is up. It undoes nothing. */
  private wait(
    replicas: number,
    timeoutMs: number,
    answer: (response: unknown) => void,
    client: number,
  ): void {
    const offset = this.lastWrites.get(client);
    if (offset === undefined) {
      // The connection on which it wrote has ended.
      answer(refused);
      return;
    }
    const waiting = { offset, replicas, answer };
    this.waiting.push(waiting);
    this.answerWaiting();
    if (!this.waiting.includes(waiting)) return;
    for (const replica of this.replicas.keys()) this.machine.send(replica, { type: 'getack' });
    this.machine.after(timeoutMs, () => {
      if (!this.waiting.includes(waiting)) return;
      this.waiting = this.waiting.filter((each) => each !== waiting);
      answer(this.confirmed(offset));
    });
  }

  private confirmed(offset: number): number {
    return [...this.replicas.values()].filter((replica) => replica.offset >= offset).length;
  }

  private answerWaiting(): void {
    this.waiting = this.waiting.filter(({ offset, replicas, answer }) => {
      const confirmed = this.confirmed(offset);
      if (confirmed >= replicas) answer(confirmed);
      return confirmed < replicas;
    });
  }

  // --- replication

  hear(message: ServerMessage, from: number): void {
    if (message.type === 'replicaof') this.follow(message.primary, message.epoch);
    else if (this.primary === 0) {
      if (message.type === 'psync') this.resync(from, message.id, message.offset);
      else if (message.type === 'ack') this.onAck(from, message.id, message.offset);
    } else if (from === this.primary) this.hearPrimary(message);
  }

  private onAck(from: number, id: string, offset: number): void {
    const replica = this.replicas.get(from);
    if (replica === undefined || id !== this.stream.id) {
      // It was connected before this server restarted, or got this role.
      this.resync(from, id, offset);
      return;
    }
    replica.offset = offset;
    replica.heardMs = this.machine.nowMs();
    this.answerWaiting();
  }

  private resync(to: number, was: string, offset: number): void {
    const { stream, values, machine } = this;
    this.replicas.set(to, { offset: -1, heardMs: machine.nowMs() });
    const text = stream.after(was, offset);
    if (text === null) machine.send(to, { type: 'fullresync', id: stream.id, offset: stream.end, values });
    else machine.send(to, { type: 'continue', was, id: stream.id, from: offset, text });
  }

  /** `text` is the newest of the stream. */
  private feed(replica: number, text: string): void {
    const { id, end } = this.stream;
    this.machine.send(replica, { type: 'stream', id, from: end - text.length, text });
  }

  private hearPrimary(message: ServerMessage): void {
    const { stream } = this;
    if (message.type === 'getack') this.report('ack');
    else if (message.type === 'fullresync') this.copy(message);
    else if (message.type === 'continue' || message.type === 'stream') {
      const { id, from, text } = message;
      if (message.type === 'continue' && message.was === stream.id && id !== stream.id) stream.rename(id);
      if (id !== stream.id || from > stream.end) this.report('psync');
      // What came twice is left out.
      else if (from + text.length > stream.end) this.carryOut(text.slice(stream.end - from));
    }
  }

  private report(type: 'ack' | 'psync'): void {
    this.machine.send(this.primary, { type, id: this.stream.id, offset: this.stream.end });
  }

  private copy({ id, offset, values }: Extract<ServerMessage, { readonly type: 'fullresync' }>): void {
    if (id === this.stream.id && offset <= this.stream.end) return;
    this.machine.log(`a whole copy from n${this.primary}: what only this machine had is gone`);
    this.stream = new Stream(id, offset, this.settings.backlogChars);
    this.values.clear();
    for (const [key, value] of values) this.values.set(key, value);
    this.rewriteFile();
  }

  /** Another role, or another primary. Who writes here must connect anew. */
  private follow(primary: number, epoch: number): void {
    if (primary === this.primary) return;
    this.lastWrites.clear();
    this.replicas.clear();
    this.waiting = [];
    this.primary = primary;
    this.epoch = epoch;
    saved(this.machine.disk, 'redis.conf', { primary, epoch }, () => undefined);
    if (primary === 0) this.stream.rename(this.newId());
    else this.report('psync');
    this.show();
  }

  // --- the append-only file

  private carryOut(text: string): void {
    for (const [, key, value] of commandsIn(text)) this.values.set(key, value);
    this.stream.append(text);
    this.machine.disk.append(this.file, text);
    this.isSynced = false;
  }

  /** A loss of power can leave a broken end: it is cut off. */
  private load(): void {
    const text = this.machine.disk.readText(appendOnlyFile) ?? '';
    const commands = commandsIn(text);
    for (const [, key, value] of commands) this.values.set(key, value);
    const whole = commands.map((command) => `${JSON.stringify(command)}\n`).join('');
    if (whole.length < text.length) this.machine.disk.write(appendOnlyFile, whole);
  }

  private sync(then: () => void): void {
    const { file } = this;
    this.isSynced = true;
    this.machine.disk.sync(file, (error) => {
      this.diskWorks = error === null;
      if (error !== null) this.isSynced = false;
      // A new file has taken its place meanwhile.
      else if (file !== this.file) this.sync(then);
      else then();
    });
  }

  /** After a whole copy: a new file beside the old one, which it replaces when all of it is safe. */
  private rewriteFile(): void {
    const { disk } = this.machine;
    const copy = ++this.copies;
    this.file = rewrittenFile;
    disk.write(
      rewrittenFile,
      [...this.values].map((pair) => `${JSON.stringify(['set', ...pair])}\n`).join(''),
    );
    disk.sync(rewrittenFile, (error) => {
      if (copy !== this.copies) return;
      if (error !== null) {
        this.rewriteFile();
        return;
      }
      disk.rename(rewrittenFile, appendOnlyFile);
      this.file = appendOnlyFile;
      this.isSynced = false;
    });
  }
}

type Set = Extract<Command, readonly ['set', ...unknown[]]>;

/** Up to the first line that is none. */
function commandsIn(text: string): readonly Set[] {
  const commands: Set[] = [];
  for (const line of text.split('\n').slice(0, -1)) {
    try {
      commands.push(JSON.parse(line) as Set);
    } catch {
      break;
    }
  }
  return commands;
}

// --- what server and sentinel share

export function every(machine: Machine, ms: number, work: () => void): void {
  machine.after(ms, () => {
    work();
    every(machine, ms, work);
  });
}

/** A few settings fit into one sector of the disk, which is written whole or not at all. */
const sectorBytes = 512;

export function saved(disk: Files, path: string, settings: object, then: () => void): void {
  disk.write(path, JSON.stringify(settings).padEnd(sectorBytes));
  disk.sync(path, (error) => {
    if (error === null) then();
  });
}

export function loaded<Settings extends object>(disk: Files, path: string, first: Settings): Settings {
  const text = /^\{.*\}/.exec(disk.readText(path) ?? '')?.[0];
  return text === undefined ? first : (JSON.parse(text) as Settings);
}
