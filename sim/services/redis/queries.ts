/**
 * The commands that a scenario's `check` sends. The programs have stopped by then, and the servers still run.
 */
import * as z from 'zod';
import { type ByteString, fromText, toBytes, toText } from '../../../core/base/bytes.ts';
import { checkInput, UsageError } from '../../base/input.ts';
import { isRespError, isRespList, RespDecoder, type RespValue } from '../../protocols/resp.ts';
import { BlockingConnection } from '../../runtimes/posix/posix.ts';
import { serverPort } from './config.ts';
import { type Deployment, isServing } from './deployment.ts';

/** A reply of Redis. A string is decoded as UTF-8, and a hash is the list of its fields and values. */
export type RedisReply = string | number | null | readonly RedisReply[];

/** Options of `RedisState.command`. */
export interface RedisCommandOptions {
  /** The name of the machine whose server gets the command, such as `cache-2` (default: the primary). */
  readonly machine?: string;
}

/** The state of `redis()`, which properties read as `services.NAME`. */
export interface RedisState {
  /** The name of the running primary that was promoted last. Undefined while there is none. */
  readonly primary: string | undefined;
  /**
   * Sends one command, such as `['LRANGE', 'jobs', 0, -1]`, and returns its reply. Throws UsageError outside
   * `check` and for an invalid command, and Error for any other error reply or if the server is down.
   */
  command(this: void, words: readonly (string | number)[], options?: RedisCommandOptions): RedisReply;
}

const argumentsSchema = z.object({
  words: z.array(z.union([z.string(), z.number()])).min(1),
  options: z.strictObject({ machine: z.string().optional() }),
});

/** Returns the state of the service `name`. */
export function stateOf(name: string, deployment: Deployment, password: string | undefined): RedisState {
  const { world } = deployment;
  const api = `services.${name}.command()`;
  return {
    get primary() {
      const { primary } = deployment;
      return primary && world.nameOf(primary.spawned.number);
    },
    command(words, options = {}) {
      checkInput(argumentsSchema, { words, options }, api);
      const { machine } = options;
      if (!world.isOver) throw new UsageError(`${api} works only in \`check\`: use \`logs\` during the run.`);
      return sendCommand(deployment, words, { api, password, machine });
    },
  };
}

interface CommandContext {
  /** The start of an error's message. */
  readonly api: string;
  readonly password: string | undefined;
  readonly machine: string | undefined;
}

/** Sends a command, in a run that has ended. See `RedisState.command`. */
export function sendCommand(
  deployment: Deployment,
  words: readonly (string | number)[],
  { api, password, machine }: CommandContext,
): RedisReply {
  const { world, servers } = deployment;
  const names = servers.map(({ spawned }) => world.nameOf(spawned.number));
  if (machine !== undefined && !names.includes(machine))
    throw new UsageError(`${api}: "${machine}" is not one of ${names.join(', ')}.`);
  const server = machine === undefined ? deployment.primary : servers[names.indexOf(machine)];
  if (server === undefined || !isServing(server))
    throw new Error(`${api}: ${machine ?? 'the primary'} is down`);
  if (server.spawned.machine.paused) throw new Error(`${api}: ${machine ?? 'the primary'} is paused`);
  const connection = new BlockingConnection(world, server.spawned.machine, serverPort);
  try {
    if (password !== undefined) send(api, connection, ['AUTH', password]);
    return send(api, connection, words);
  } finally {
    connection.close();
  }
}

function send(api: string, connection: BlockingConnection, words: readonly (string | number)[]): RedisReply {
  const encoded = words.map((word) => fromText(String(word))).map((word) => `$${word.length}\r\n${word}\r\n`);
  connection.write(toBytes(`*${words.length}\r\n${encoded.join('')}` as ByteString));
  const replies = new RespDecoder();
  for (;;) {
    const bytes = connection.read();
    if (bytes === null)
      throw new Error(`${api}: ${words[0]} got no reply: it blocks, or the server has stopped`);
    const [reply] = replies.push(bytes);
    if (reply !== undefined) return decode(api, reply.value);
  }
}

function decode(api: string, value: RespValue): RedisReply {
  if (isRespList(value)) return value.map((each) => decode(api, each));
  if (!isRespError(value)) return typeof value === 'string' ? toText(value as ByteString) : value;
  const message = `${api}: ${toText(value.error as ByteString)}`;
  throw /^ERR (?:unknown|wrong number|syntax)/.test(value.error)
    ? new UsageError(message)
    : new Error(message);
}
