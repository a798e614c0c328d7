/**
 * Records a program's Redis commands in the trace. Each is an operation on that program's lane, like an HTTP
 * call, from the write that completes the command to the read that completes its reply. A client of the
 * workload has its own operations in the trace, so only the keys of its commands are noted.
 */
import { exists, getKeyIndexes, hasFlag } from '@ioredis/commands';
import { abridge } from '../../explain/action.ts';
import { describeCommand, describeResp } from '../../explain/resp.ts';
import {
  isRespError,
  isRespList,
  RespDecoder,
  RespPairing,
  type RespValue,
  verbOf,
} from '../../protocols/resp.ts';
import { dataAccessOf, isInService } from '../../run/machines/data_access.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { descriptionLengthMax, TracedCall } from '../../run/machines/traced_call.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';

/** A script counts as a write of its first key. */
const scriptVerbs = new Set(['eval', 'evalsha', 'fcall']);
/** These use data without naming a key. */
const keylessVerbs = new Set(['keys', 'scan', 'publish']);

/** Traces the commands that the process `client` sends from its local `port`. */
export class CommandTap implements ConnectionTap {
  private readonly client: ProcessHost;
  private readonly port: SocketAddress['port'];
  private readonly commands = new RespDecoder();
  private readonly replies = new RespDecoder();
  /** A `command` is kept only if its keys count as exercised. */
  private readonly pairing = new RespPairing<{ readonly command?: RespValue; readonly call?: TracedCall }>();
  /** The commands that the last write has completed. */
  private lastSent: RespValue[] = [];

  constructor(client: ProcessHost, port: SocketAddress['port']) {
    this.client = client;
    this.port = port;
  }

  onWrite(bytes: Uint8Array): void {
    const { client, port } = this;
    const isTraced = !client.machine.isClient;
    this.lastSent = Array.from(this.commands.push(bytes), ({ value }) => value);
    for (const command of this.lastSent) {
      const description = abridge(describeCommand(command), descriptionLengthMax);
      this.pairing.add(command, {
        ...(isInService(client) && { command }),
        ...(isTraced && { call: new TracedCall(client, description, { port }) }),
      });
    }
  }

  onRead(bytes: Uint8Array): void {
    for (const reply of this.replies.push(bytes)) {
      const { command, call } = this.pairing.take(reply) ?? {};
      const hasFailed = isRespError(reply.value);
      call?.end(hasFailed ? 'fail' : 'ok', abridge(describeResp(reply.value), descriptionLengthMax));
      if (isRespList(command)) this.noteKey(command, hasFailed);
    }
  }

  onClose(): void {
    for (const { call } of this.pairing.takePending()) call?.end('unknown', 'connection closed');
  }

  /** A key's first word tells the writes of one command apart. */
  nameWrite(): string | undefined {
    const write = this.lastSent.filter(isRespList).find((command) => isWriteVerb(verbOf(command)));
    return write && `${verbOf(write)} ${/^[a-z]*/i.exec(firstKeyOf(write) ?? '')?.[0]}`;
  }

  private noteKey(command: readonly RespValue[], hasFailed: boolean): void {
    const key = firstKeyOf(command);
    if (key === undefined) return;
    dataAccessOf(this.client.world).noteKey(key, { isWrite: isWriteVerb(verbOf(command)), hasFailed });
  }
}

const isWriteVerb = (verb: string): boolean =>
  exists(verb) && (hasFlag(verb, 'write') || scriptVerbs.has(verb));

function firstKeyOf(command: readonly RespValue[]): string | undefined {
  const verb = verbOf(command);
  if (!exists(verb)) return undefined;
  const args = command.slice(1).filter((each) => typeof each === 'string');
  // `getKeyIndexes` allocates as many keys as a command claims to have. Only the first is needed.
  const bounded = args.map((each) => (Number(each) > 1 ? 1 : each));
  return keylessVerbs.has(verb) ? '*' : args[getKeyIndexes(verb, bounded)[0] ?? -1];
}
