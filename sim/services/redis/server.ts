/**
 * Serves the Redis model (scenarios/models/redis.ts) to Node programs over RESP2 and RESP3. The model
 * provides replication, the append-only file and sentinels, but its only write is setting a key. So each key
 * holds the JSON `[type, value, expiry]`, and every write replaces the whole value.
 *
 * Supported are strings, counters, expiry, hashes, lists, sets, transactions and pub/sub. Any other command,
 * including Lua scripts, fails the run.
 */
import net from 'node:net';
import { createInterface } from 'node:readline';
import { deserialize, serialize } from 'node:v8';
import { refused } from '../../run/clients.ts';
import type { Machine } from '../../runtimes/callback/callback.ts';
import type { Files } from '../../runtimes/callback/files.ts';
import type { NodeProcess } from '../../runtimes/node/process.ts';
import { createProxy } from '../../runtimes/node/protocol.ts';
import { msg } from '../../base/message.ts';
import { addressOf } from '../../world/dns.ts';
import { redis, type RedisProgram } from '../../../scenarios/models/redis_sentinel.ts';
import { fastFailover } from '../../../scenarios/models/redis_scenarios.ts';
import type { RedisCalls } from './service.ts';

const ports = { clients: 6379, peers: 16_379, sentinel: 26_379 };
/** A connection between two Redis servers is reopened if it receives nothing for this long. */
const silenceMs = 2000;

interface Node {
  readonly process: NodeProcess;
  readonly program: RedisProgram;
  readonly connections: Set<Connection>;
  /** The addresses of all servers, ordered by server number. */
  readonly addresses: readonly string[];
}

export function startRedis(process: NodeProcess): void {
  const { call, send } = process.remote<RedisCalls>();
  const {
    read,
    readText,
    write,
    append,
    rename,
    remove: unlink,
    list,
  } = createProxy((request) => call.disk(request)) as Files;
  const addresses = call.members().map(addressOf);
  const number = addresses.indexOf(addressOf(process.spec.machine)) + 1;
  const connections = new Set<Connection>();
  const log = (text: string): void => process.system.send.log('info', text);
  const program = redis(fastFailover)({
    number,
    members: addresses.map((_, at) => at + 1),
    random: process.random,
    disk: {
      read,
      readText,
      write,
      append,
      rename,
      remove: unlink,
      list,
      sync: (path, then) =>
        send.sync(
          path,
          process.registerOnce((error) => then(error)),
        ),
    },
    nowMs: () => process.uptimeMs,
    wallMs: () => process.wallMs,
    after: (ms, then) => void setTimeout(then, ms),
    send: sender(addresses),
    log,
    show({ role, leader }) {
      log(role === 'leader' ? 'is the primary' : `is a replica of redis-${leader}`);
      if (role === 'leader')
        process.system.send.addServiceEvent(
          msg('redis/primary', '{machine} becomes the primary', { machine: process.name }),
        );
      // Disconnect clients, as Sentinel does, so that they look up the primary again.
      for (const { socket } of connections) if (socket.localPort === ports.clients) socket.destroy();
    },
  });
  const node = { process, program, connections, addresses };
  for (const port of [ports.clients, ports.sentinel])
    net.createServer((socket) => connections.add(new Connection(node, socket))).listen(port, '0.0.0.0');
  const acceptPeer = (socket: net.Socket): void => {
    const from = addresses.indexOf(socket.remoteAddress ?? '') + 1;
    const lines = createInterface({ input: socket.on('error', () => undefined) }).on(
      'error',
      () => undefined,
    );
    lines.on(
      'line',
      (line) =>
        line.endsWith('.') &&
        program.onMessage?.(deserialize(Buffer.from(line, 'base64')), from, socket.remoteAddress ?? ''),
    );
    const beat = setInterval(
      () => (socket.writable ? socket.write('.') : clearInterval(beat)),
      silenceMs / 2,
    );
  };
  net.createServer(acceptPeer).listen(ports.peers, '0.0.0.0');
}

function sender(addresses: readonly string[]): Machine['send'] {
  const links = new Map<number | string, net.Socket>();
  return (to, message) => {
    if (links.get(to)?.writable !== true) {
      const socket = net.connect(ports.peers, typeof to === 'string' ? to : addresses[to - 1]);
      const silence = setTimeout(() => socket.destroy(), silenceMs);
      links.set(
        to,
        socket.on('error', () => undefined).on('data', () => silence.refresh()),
      );
    }
    links.get(to)?.write(`${serialize(message).toString('base64')}.\n`);
  };
}

// --- Encoding and parsing the Redis protocol (strings hold one byte per character)

class ErrorReply extends Error {}

/** A reply to a Redis command. A symbol stands for a RESP simple string, such as OK. */
type Reply = string | number | boolean | symbol | null | undefined | ErrorReply | readonly Reply[];
const ok = Symbol('OK');

function encoded(reply: Reply, isResp3: boolean): string {
  if (reply === null || reply === undefined) return isResp3 ? '_\r\n' : '$-1\r\n';
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply === 'symbol') return `+${reply.description}\r\n`;
  if (typeof reply !== 'object') return `:${Number(reply)}\r\n`;
  if (reply instanceof ErrorReply) return `-${reply.message}\r\n`;
  const mark = (isResp3 ? marks.get(reply) : undefined) ?? '*';
  return `${mark}${reply.length / (mark === '%' ? 2 : 1)}\r\n${reply.map((each) => encoded(each, isResp3)).join('')}`;
}

/** Maps the arrays that represent RESP3 maps or push messages to their type marker, `%` or `>`. */
const marks = new WeakMap<object, string>();
const asMap = (list: Reply[]): Reply => (marks.set(list, '%'), list);
const asPush = (list: Reply[]): Reply => (marks.set(list, '>'), list);

/**
 * Parses the first command in `text`. Returns its arguments and its end offset, or null if the command is
 * incomplete.
 */
function firstCommand(text: string): [string[], number] | null {
  let at = text.indexOf('\n') + 1;
  if (at === 0) return null;
  if (!text.startsWith('*')) return [text.slice(0, at).trim().split(/ +/), at];
  const argv: string[] = [];
  for (let left = Number(text.slice(1, at)); left > 0; left--) {
    const start = text.indexOf('\n', at) + 1;
    at = start + Number(text.slice(at + 1, start)) + 2;
    if (start === 0 || !(at <= text.length)) return null;
    argv.push(text.slice(start, at - 2));
  }
  return [argv, at];
}

type Type = 'string' | 'hash' | 'list' | 'set';
type Stored = [type: Type, value: string | readonly Reply[], expiresMs: number | null];

class Connection {
  readonly node: Node;
  readonly socket: net.Socket;
  readonly channels = new Set<string>();
  /** By key: its value when WATCH was first called on it. */
  readonly watched = new Map<string, string | undefined>();
  queued: string[][] | null = null;
  protocol = 2;

  constructor(node: Node, socket: net.Socket) {
    this.node = node;
    this.socket = socket.setEncoding('latin1').on('close', () => node.connections.delete(this));
    this.serve().catch(() => socket.destroy());
  }

  private async serve(): Promise<void> {
    let text = '';
    for await (const piece of this.socket) {
      text += piece;
      for (let next = firstCommand(text); next !== null; next = firstCommand(text)) {
        text = text.slice(next[1]);
        this.send(await this.do(next[0]));
        if (/^quit$/i.test(next[0][0] ?? '')) return;
      }
    }
  }

  send(reply: Reply): void {
    if (this.socket.writable) this.socket.write(encoded(reply, this.protocol === 3), 'latin1');
  }

  do(argv: string[]): Reply | Promise<Reply> {
    const [given = '', ...args] = argv;
    const name = given.toLowerCase();
    const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
    if (command === undefined) {
      const { name: machine, system } = this.node.process;
      system.send.notSimulated(
        msg('redis/unknown-command', '{machine}: the command {command} is not simulated', {
          machine,
          command: name.toUpperCase(),
        }),
      );
      return new ErrorReply(`ERR unknown command '${given}'`);
    }
    if (args.length < command.length - 1)
      return new ErrorReply(`ERR wrong number of arguments for '${name}' command`);
    if (this.queued !== null && name !== 'exec' && name !== 'discard')
      return (this.queued.push(argv), Symbol('QUEUED'));
    try {
      return command(this, ...args);
    } catch (error) {
      if (error instanceof ErrorReply) return error;
      throw error;
    }
  }

  find(key: string, type?: Type): Stored | null {
    const stored: Stored | null = JSON.parse(this.node.program.server.values.get(key) ?? 'null');
    if (stored === null || (stored[2] ?? Infinity) <= Date.now()) return null;
    if (type !== undefined && stored[0] !== type)
      throw new ErrorReply('WRONGTYPE Operation against a key holding the wrong kind of value');
    return stored;
  }

  put(key: string, stored: Stored | null): true {
    const { server } = this.node.program;
    const onResult = (result: unknown): void => {
      if (result !== refused) return;
      throw new ErrorReply(
        server.primary === 0
          ? 'MISCONF Errors writing to the AOF file'
          : "READONLY You can't write against a read only replica.",
      );
    };
    server.handleCommand(['set', key, JSON.stringify(stored)], onResult, this.socket.remotePort ?? 0);
    return true;
  }

  /**
   * Passes the hash, list or set at `key` to `work`, which may read or change it, and stores any change. As
   * in Redis, the key is deleted if the collection becomes empty.
   */
  private within<Items extends Iterable<Reply>>(
    key: string,
    type: Type,
    make: (items: Stored[1]) => Items,
    work: (items: Items) => Reply,
  ): Reply {
    const [, before = [], expiresMs = null] = this.find(key, type) ?? [];
    const items = make(before);
    const [reply, after] = [work(items), [...items]];
    if (JSON.stringify(after) !== JSON.stringify(before))
      this.put(key, after.length === 0 ? null : [type, after, expiresMs]);
    return reply;
  }

  hash(key: string, work: (fields: Map<string, string>) => Reply): Reply {
    return this.within(key, 'hash', (items) => new Map<string, string>(items as [string, string][]), work);
  }

  list(key: string, work: (items: string[]) => Reply): Reply {
    return this.within(key, 'list', (items) => [...(items as string[])], work);
  }

  set(key: string, work: (items: Set<string>) => Reply): Reply {
    return this.within(key, 'set', (items) => new Set(items as string[]), work);
  }
}

// --- The supported Redis commands

function integer(text: string | undefined): number {
  if (/^-?\d+$/.test(text ?? '')) return Number(text);
  throw new ErrorReply('ERR value is not an integer or out of range');
}

const pairsOf = (argv: string[]) =>
  argv.flatMap((word, at) => (at % 2 === 0 ? [[word, argv[at + 1] ?? ''] as const] : []));
const countOf = <Item>(items: Item[], holds: (item: Item) => unknown): number => items.filter(holds).length;
const between = (items: string[], from: string, to: string): string[] =>
  items.slice(integer(from), integer(to) + 1 || undefined);

function setString(client: Connection, key: string, value: string, ...options: string[]): Reply {
  const flags = options.map((each) => each.toUpperCase());
  const [before, has] = [client.find(key), (flag: string) => flags.includes(flag)];
  const unit = flags.find((flag) => /^[EP]X(?:AT)?$/.test(flag));
  let expiresMs = has('KEEPTTL') ? (before?.[2] ?? null) : null;
  if (unit !== undefined)
    expiresMs =
      integer(flags[flags.indexOf(unit) + 1]) * (unit.startsWith('E') ? 1000 : 1) +
      (unit.endsWith('AT') ? 0 : Date.now());
  const isSet = !has(before === null ? 'XX' : 'NX') && client.put(key, ['string', value, expiresMs]);
  return has('GET') ? before?.[1] : isSet ? ok : null;
}

function add(client: Connection, key: string, by: number): number {
  const sum = integer((client.find(key, 'string')?.[1] ?? '0') as string) + by;
  setString(client, key, String(sum), 'KEEPTTL');
  return sum;
}

function expire(client: Connection, key: string, inMs: number | null): boolean {
  const found = client.find(key);
  return (
    found !== null &&
    (inMs ?? found[2]) !== null &&
    client.put(key, [found[0], found[1], inMs === null ? null : Date.now() + inMs])
  );
}

function timeLeft(client: Connection, key: string, unitMs: number): number {
  const expiresMs = client.find(key)?.[2];
  return expiresMs === undefined
    ? -2
    : expiresMs === null
      ? -1
      : Math.round((expiresMs - Date.now()) / unitMs);
}

function keysLike(client: Connection, glob: string): string[] {
  const pattern = new RegExp(
    `^${glob
      .replace(/[.+${}()|]/g, '\\$&')
      .replaceAll('?', '.')
      .replaceAll('*', '.*')}$`,
    's',
  );
  return [...client.node.program.server.values.keys()].filter(
    (key) => pattern.test(key) && client.find(key) !== null,
  );
}

function remove(client: Connection, ...keys: string[]): number {
  return countOf(keys, (key) => client.find(key) !== null && client.put(key, null));
}

/**
 * Implements SUBSCRIBE and UNSUBSCRIBE, which reply once per channel. It sends all replies except the last
 * directly, and returns the last reply for the caller to send.
 */
function subscription(client: Connection, verb: 'subscribe' | 'unsubscribe', channels: string[]): Reply {
  const replies = channels.map(
    (channel) => (
      client.channels[verb === 'subscribe' ? 'add' : 'delete'](channel),
      asPush([verb, channel, client.channels.size])
    ),
  );
  for (const reply of replies.slice(0, -1)) client.send(reply);
  return replies.at(-1) ?? asPush([verb, null, 0]);
}

function execute(client: Connection): Reply {
  const { queued, watched, node } = client;
  const isUntouched = [...watched].every(([key, held]) => node.program.server.values.get(key) === held);
  client.queued = null;
  watched.clear();
  if (queued === null) return new ErrorReply('ERR EXEC without MULTI');
  return isUntouched ? queued.map((argv) => client.do(argv) as Reply) : null;
}

function sentinelCommand({ node: { addresses, program }, socket }: Connection, subcommand: string): Reply {
  const primary = addresses[program.sentinel.config.primary - 1];
  const all = (but: unknown, port: number, flags: string): Reply =>
    addresses.filter((ip) => ip !== but).map((ip) => asMap(['ip', ip, 'port', String(port), 'flags', flags]));
  if (/^get-master-addr-by-name$/i.test(subcommand)) return [primary, String(ports.clients)];
  if (/^sentinels$/i.test(subcommand)) return all(socket.localAddress, ports.sentinel, 'sentinel');
  return /^(?:slaves|replicas)$/i.test(subcommand)
    ? all(primary, ports.clients, 'slave')
    : new ErrorReply(`ERR unknown subcommand '${subcommand}'`);
}

const commands: Readonly<Record<string, (client: Connection, ...args: string[]) => Reply | Promise<Reply>>> =
  {
    ping: (_, ...[text]) => text ?? Symbol('PONG'),
    echo: (_, text) => text,
    hello: (client, ...[version = '2']) =>
      asMap(['server', 'redis', 'version', '7.0.0', 'proto', (client.protocol = integer(version))]),
    auth: () => ok,
    client: () => ok,
    quit: () => ok,
    select: (_, index) => (index === '0' ? ok : new ErrorReply('ERR DB index is out of range')),
    info: ({ node }) =>
      `redis_version:7.0.0\r\nloading:0\r\nrole:${node.program.server.primary === 0 ? 'master' : 'slave'}\r\n`,
    sentinel: sentinelCommand,
    wait: ({ node, socket }, replicas, ms) =>
      new Promise((resolve) =>
        node.program.server.handleCommand(
          ['wait', Number(replicas), Number(ms) || 2 ** 30],
          (count) => resolve(count === refused ? 0 : Number(count)),
          socket.remotePort ?? 0,
        ),
      ),

    get: (client, key) => client.find(key, 'string')?.[1],
    mget: (client, ...keys) =>
      keys.map((key) => (client.find(key)?.[0] === 'string' ? client.find(key)?.[1] : null)),
    set: setString,
    mset: (client, ...argv) => pairsOf(argv).map(([key, value]) => setString(client, key, value))[0],
    setnx: (client, key, value) => setString(client, key, value, 'NX') === ok,
    setex: (client, key, seconds, value) => setString(client, key, value, 'EX', seconds),
    psetex: (client, key, ms, value) => setString(client, key, value, 'PX', ms),
    getset: (client, key, value) => setString(client, key, value, 'GET'),
    incr: (client, key) => add(client, key, 1),
    decr: (client, key) => add(client, key, -1),
    incrby: (client, key, by) => add(client, key, integer(by)),
    decrby: (client, key, by) => add(client, key, -integer(by)),

    del: remove,
    unlink: remove,
    exists: (client, ...keys) => countOf(keys, (key) => client.find(key)),
    type: (client, key) => Symbol(client.find(key)?.[0] ?? 'none'),
    keys: keysLike,
    scan: (client, _, ...options) => [
      '0',
      keysLike(client, pairsOf(options).find(([name]) => /^match$/i.test(name))?.[1] ?? '*'),
    ],
    expire: (client, key, seconds) => expire(client, key, integer(seconds) * 1000),
    pexpire: (client, key, ms) => expire(client, key, integer(ms)),
    persist: (client, key) => expire(client, key, null),
    ttl: (client, key) => timeLeft(client, key, 1000),
    pttl: (client, key) => timeLeft(client, key, 1),

    hset: (client, key, ...argv) =>
      client.hash(key, (all) => countOf(pairsOf(argv), (pair) => all.size < all.set(...pair).size)),
    hsetnx: (client, key, name, value) =>
      client.hash(key, (all) => !all.has(name) && all.set(name, value).has(name)),
    hget: (client, key, name) => client.hash(key, (all) => all.get(name)),
    hmget: (client, key, ...names) => client.hash(key, (all) => names.map((name) => all.get(name))),
    hgetall: (client, key) => client.hash(key, (all) => asMap([...all].flat())),
    hexists: (client, key, name) => client.hash(key, (all) => all.has(name)),
    hdel: (client, key, ...names) => client.hash(key, (all) => countOf(names, (name) => all.delete(name))),
    hincrby: (client, key, name, by) =>
      client.hash(key, (all) =>
        Number(all.set(name, String(integer(all.get(name) ?? '0') + integer(by))).get(name)),
      ),

    lpush: (client, key, ...items) => client.list(key, (all) => all.unshift(...items.toReversed())),
    rpush: (client, key, ...items) => client.list(key, (all) => all.push(...items)),
    lpop: (client, key, ...[count]) =>
      client.list(key, (all) =>
        count === undefined || all.length === 0 ? all.shift() : all.splice(0, integer(count)),
      ),
    rpop: (client, key, ...[count]) =>
      client.list(key, (all) =>
        count === undefined || all.length === 0 ? all.pop() : all.splice(-integer(count)).reverse(),
      ),
    llen: (client, key) => client.list(key, (all) => all.length),
    lrange: (client, key, from, to) => client.list(key, (all) => between(all, from, to)),
    ltrim: (client, key, from, to) =>
      client.list(key, (all) => (all.splice(0, all.length, ...between(all, from, to)), ok)),

    sadd: (client, key, ...items) =>
      client.set(key, (all) => countOf(items, (item) => all.size < all.add(item).size)),
    srem: (client, key, ...items) => client.set(key, (all) => countOf(items, (item) => all.delete(item))),
    smembers: (client, key) => client.set(key, (all) => [...all]),
    sismember: (client, key, item) => client.set(key, (all) => all.has(item)),
    scard: (client, key) => client.set(key, (all) => all.size),

    multi: (client) => ((client.queued = []), ok),
    exec: execute,
    discard: (client) => ((client.queued = null), client.watched.clear(), ok),
    watch: ({ watched, node }, ...keys) => (
      keys.forEach((key) => watched.has(key) || watched.set(key, node.program.server.values.get(key))),
      ok
    ),
    unwatch: ({ watched }) => (watched.clear(), ok),

    subscribe: (client, ...channels) => subscription(client, 'subscribe', channels),
    unsubscribe: (client, ...channels) =>
      subscription(client, 'unsubscribe', channels.length > 0 ? channels : [...client.channels]),
    publish({ node }, channel, message) {
      const subscribers = [...node.connections].filter(({ channels }) => channels.has(channel));
      for (const each of subscribers) each.send(asPush(['message', channel, message]));
      return subscribers.length;
    },
  };
