/**
 * Redis replication with one primary. Every machine runs a server (this module) and a sentinel
 * (redis_sentinel.ts), which replaces an unresponsive primary.
 *
 *     client     set x 1 -> primary          the primary responds at once
 *     primary    stream  -> every replica    replication is asynchronous
 *     replica    ack 412 -> primary          every second: the replica's offset
 *
 * The commands that a primary executes form its replication *stream*. A position in it is an *offset*, and
 * the latest part is kept as the *backlog*. A replica that reconnects continues from its offset (partial
 * resync) if it has the same stream and the backlog reaches back that far:
 *
 *     n1 leads   stream a  |-----------|-----|  412   n1 was partitioned and continued to 412
 *     n2 leads   stream b  |-----------|------->      n2 took over at 380: b equals a up to there
 *     n3 has a up to 371: it gets a partial resync.
 *     n1 has a up to 412: it needs a full resync, and 380 to 412 are lost.
 *
 * Guaranteed: replicas converge to their primary, and a restart recovers what was synced to the append-only
 * file. Not guaranteed under any setting: that an acknowledged write survives a failover (redis.io:
 * replication, sentinel, persistence, WAIT).
 *
 * Not modelled: connections (links are ordered, and a replica that detects a gap requests a resync),
 * background rewrites of the append-only file, chained replicas, and replica priorities.
 */
import type { Files } from '../../sim/runtimes/callback/files.ts';
import type { Machine } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { refused } from '../../sim/run/machines/process.ts';

export interface RedisSettings {
  /**
   * The sync policy of the append-only file. `no` leaves it to the operating system, modelled as every 30 s.
   */
  readonly appendfsync: 'always' | 'everysec' | 'no';
  /**
   * The primary rejects writes if fewer replicas than this have acknowledged within `minReplicasMaxLagMs`.
   */
  readonly minReplicasToWrite: number;
  readonly minReplicasMaxLagMs: number;
  /** The size of the replication backlog, in characters. */
  readonly backlogChars: number;
  /** A sentinel considers the primary down after this long without a valid response. */
  readonly downAfterMs: number;
  /**
   * How many sentinels must consider the primary down; 0 means a majority. The failover itself always needs a
   * majority.
   */
  readonly quorum: number;
  readonly failoverTimeoutMs: number;
}

/** A client command. `wait` refers to the client's last write on this server. */
export type Command =
  | readonly ['set', key: string, value: string]
  | readonly ['get', key: string]
  | readonly ['keys', prefix: string]
  | readonly ['wait', replicas: number, timeoutMs: number]
  | readonly ['sentinel', 'primary'];

/** The replication stream: the commands that a server executed or received from its primary. */
class Stream {
  id: string;
  /** The offset of the end of the stream. */
  end: number;
  /** The stream's id before the last failover, and the offset up to which the two streams are equal. */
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

  /**
   * Gives the stream a new id after a failover, because from here on it may diverge from other copies of the
   * old stream.
   */
  rename(id: string): void {
    this.older = { id: this.id, end: this.end };
    this.id = id;
  }

  /** Returns what a replica with stream `id` up to `offset` is missing, or null if it needs a full resync. */
  after(id: string, offset: number): string | null {
    const isSame =
      (id === this.id && offset <= this.end) || (id === this.older.id && offset <= this.older.end);
    const start = this.end - this.backlog.length;
    return isSame && offset >= start ? this.backlog.slice(offset - start) : null;
  }
}

type ServerMessage =
  /** Asks the primary for a resync. Sent when a replica starts following or detects a gap. */
  | { readonly type: 'psync'; readonly id: string; readonly offset: number }
  /**
   * The next part of the stream. It is also sent with empty text every second, so that a replica notices if
   * it missed the last part.
   */
  | { readonly type: 'stream'; readonly id: string; readonly from: number; readonly text: string }
  /**
   * The response to `psync` for a partial resync. `was` is the stream id that the replica sent, and `id` is
   * the primary's current id, which the replica adopts.
   */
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
  /**
   * A sentinel's command to replicate the server `primary`. If `primary` is 0, the receiver becomes the
   * primary.
   */
  | { readonly type: 'replicaof'; readonly primary: number; readonly epoch: number };

/** A replica's progress, as the primary tracks it. */
interface Replica {
  offset: number;
  lastAckMs: number;
}

interface PendingWait {
  readonly offset: number;
  readonly replicas: number;
  readonly respond: (confirmed: number) => void;
}

const appendOnlyFile = 'appendonly.aof';
const rewrittenFile = 'rewritten.aof';
const syncEveryMs = { always: 1000, everysec: 1000, no: 30_000 };

export class Server {
  readonly values = new Map<string, string>();
  /** The primary that this server replicates, or 0 if it is a primary. */
  primary: number;
  stream: Stream;
  /**
   * The epoch of the failover that assigned this role. Real Redis servers do not track it; it is kept for the
   * viewer.
   */
  private epoch: number;
  private readonly machine: Machine;
  private readonly settings: RedisSettings;
  private readonly replicas = new Map<number, Replica>();
  /** The offset of each client's last write. */
  private readonly lastWrites = new Map<number, number>();
  private waiting: PendingWait[] = [];
  private file = appendOnlyFile;
  private copies = 0;
  private isSynced = true;
  private diskWorks = true;

  constructor(machine: Machine, settings: RedisSettings) {
    this.machine = machine;
    this.settings = settings;
    const first = { primary: machine.number === 1 ? 0 : 1, epoch: 0 };
    ({ primary: this.primary, epoch: this.epoch } = loadSettings(machine.disk, 'redis.conf', first));
    // The append-only file does not record the stream id. A restarted server therefore starts a new stream,
    // and needs a full resync if it is a replica.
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

  inspect(): MachineView {
    // The primary of a later epoch has the data that counts, however short its stream is.
    const version = this.epoch * 2 ** 32 + this.stream.end;
    const values = Object.fromEntries([...this.values].slice(0, 4));
    return { role: this.primary === 0 ? 'primary' : 'replica', data: { version, values } };
  }

  private eachSecond(): void {
    if (this.primary !== 0) this.report('ack');
    else for (const replica of this.replicas.keys()) this.feed(replica, '');
  }

  // --- clients

  handleCommand(command: Command, respond: (response: unknown) => void, client: number): void {
    const [name] = command;
    if (name === 'set') this.set(command, respond, client);
    else if (name === 'get') respond(this.values.get(command[1]) ?? null);
    else if (name === 'keys') respond([...this.values.keys()].filter((key) => key.startsWith(command[1])));
    else if (name === 'wait') this.wait(command[1], command[2], respond, client);
  }

  private set(command: Command, respond: (response: unknown) => void, client: number): void {
    if (this.primary !== 0 || !this.diskWorks || this.lacksReplicas()) {
      respond(refused);
      return;
    }
    const text = `${JSON.stringify(command)}\n`;
    this.execute(text);
    for (const replica of this.replicas.keys()) this.feed(replica, text);
    this.lastWrites.set(client, this.stream.end);
    if (this.settings.appendfsync === 'always') this.sync(() => respond('OK'));
    else respond('OK');
  }

  private lacksReplicas(): boolean {
    const { minReplicasToWrite, minReplicasMaxLagMs } = this.settings;
    const since = this.machine.nowMs() - minReplicasMaxLagMs;
    return (
      [...this.replicas.values()].filter(({ lastAckMs }) => lastAckMs >= since).length < minReplicasToWrite
    );
  }

  /**
   * Responds with the number of replicas that have the client's last write, once there are enough or on
   * timeout. It never undoes the write.
   */
  private wait(
    replicas: number,
    timeoutMs: number,
    respond: (response: unknown) => void,
    client: number,
  ): void {
    const offset = this.lastWrites.get(client);
    if (offset === undefined) {
      // This server knows of no write by this client. A restart or a role change makes it forget them.
      respond(refused);
      return;
    }
    const waiting = { offset, replicas, respond };
    this.waiting.push(waiting);
    this.resolveWaits();
    if (!this.waiting.includes(waiting)) return;
    for (const replica of this.replicas.keys()) this.machine.send(replica, { type: 'getack' });
    this.machine.after(timeoutMs, () => {
      if (!this.waiting.includes(waiting)) return;
      this.waiting = this.waiting.filter((each) => each !== waiting);
      respond(this.confirmed(offset));
    });
  }

  private confirmed(offset: number): number {
    return [...this.replicas.values()].filter((replica) => replica.offset >= offset).length;
  }

  private resolveWaits(): void {
    this.waiting = this.waiting.filter(({ offset, replicas, respond }) => {
      const confirmed = this.confirmed(offset);
      if (confirmed >= replicas) respond(confirmed);
      return confirmed < replicas;
    });
  }

  // --- replication

  handleMessage(message: ServerMessage, from: number): void {
    if (message.type === 'replicaof') this.follow(message.primary, message.epoch);
    else if (this.primary === 0) {
      if (message.type === 'psync') this.resync(from, message.id, message.offset);
      else if (message.type === 'ack') this.onAck(from, message.id, message.offset);
    } else if (from === this.primary) this.handlePrimaryMessage(message);
  }

  private onAck(from: number, id: string, offset: number): void {
    const replica = this.replicas.get(from);
    if (replica === undefined || id !== this.stream.id) {
      // The replica connected before this server restarted or became the primary.
      this.resync(from, id, offset);
      return;
    }
    replica.offset = offset;
    replica.lastAckMs = this.machine.nowMs();
    this.resolveWaits();
  }

  private resync(to: number, was: string, offset: number): void {
    const { stream, values, machine } = this;
    this.replicas.set(to, { offset: -1, lastAckMs: machine.nowMs() });
    const text = stream.after(was, offset);
    if (text === null) machine.send(to, { type: 'fullresync', id: stream.id, offset: stream.end, values });
    else machine.send(to, { type: 'continue', was, id: stream.id, from: offset, text });
  }

  /** Sends a replica `text`, which must be the latest part of the stream. */
  private feed(replica: number, text: string): void {
    const { id, end } = this.stream;
    this.machine.send(replica, { type: 'stream', id, from: end - text.length, text });
  }

  private handlePrimaryMessage(message: ServerMessage): void {
    const { stream } = this;
    if (message.type === 'getack') this.report('ack');
    else if (message.type === 'fullresync') this.copy(message);
    else if (message.type === 'continue' || message.type === 'stream') {
      const { id, from, text } = message;
      if (message.type === 'continue' && message.was === stream.id && id !== stream.id) stream.rename(id);
      if (id !== stream.id || from > stream.end) this.report('psync');
      // Skip the part that was already received.
      else if (from + text.length > stream.end) this.execute(text.slice(stream.end - from));
    }
  }

  private report(type: 'ack' | 'psync'): void {
    this.machine.send(this.primary, { type, id: this.stream.id, offset: this.stream.end });
  }

  private copy({ id, offset, values }: Extract<ServerMessage, { readonly type: 'fullresync' }>): void {
    if (id === this.stream.id && offset <= this.stream.end) return;
    this.machine.log(`full resync from n${this.primary}: unreplicated local writes are discarded`);
    this.stream = new Stream(id, offset, this.settings.backlogChars);
    this.values.clear();
    for (const [key, value] of values) this.values.set(key, value);
    this.rewriteFile();
  }

  /** Changes the server's role or its primary. Clients must reconnect. */
  private follow(primary: number, epoch: number): void {
    if (primary === this.primary) return;
    this.lastWrites.clear();
    this.replicas.clear();
    this.waiting = [];
    this.primary = primary;
    this.epoch = epoch;
    saveSettings(this.machine.disk, 'redis.conf', { primary, epoch }, () => undefined);
    if (primary === 0) this.stream.rename(this.newId());
    else this.report('psync');
    this.show();
  }

  // --- the append-only file

  private execute(text: string): void {
    for (const [, key, value] of commandsIn(text)) this.values.set(key, value);
    this.stream.append(text);
    this.machine.disk.append(this.file, text);
    this.isSynced = false;
  }

  /** Replays the append-only file, and truncates a tail torn by a power loss. */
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
      // The file was replaced during the sync, so sync the new one too.
      else if (file !== this.file) this.sync(then);
      else then();
    });
  }

  /**
   * Replaces the append-only file after a full resync: writes a new file, syncs it, and renames it over the
   * old one.
   */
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

/** Parses commands up to the first invalid line. */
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

// --- helpers shared by the server and the sentinel

export function every(machine: Machine, ms: number, work: () => void): void {
  machine.after(ms, () => {
    work();
    every(machine, ms, work);
  });
}

/** Settings are padded to one disk sector, which is written atomically. */
const sectorBytes = 512;

export function saveSettings(disk: Files, path: string, settings: object, then: () => void): void {
  disk.write(path, JSON.stringify(settings).padEnd(sectorBytes));
  disk.sync(path, (error) => {
    if (error === null) then();
  });
}

export function loadSettings<Settings extends object>(disk: Files, path: string, first: Settings): Settings {
  const text = /^\{.*\}/.exec(disk.readText(path) ?? '')?.[0];
  return text === undefined ? first : (JSON.parse(text) as Settings);
}
