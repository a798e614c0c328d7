/**
 * Records the commands of a server's clients in the trace. Each is an operation on the server's lane, from the
 * read that completes the command to the write that completes its reply. Its cause is the segment that carried
 * it, which leads back to the client's write.
 */
import { fromBytes } from '../../../core/base/bytes.ts';
import { abridge } from '../../explain/action.ts';
import {
  describeCommand,
  describeResp,
  isRespError,
  readResp,
  type RespFrame,
  RespPairing,
  verbOf,
} from '../../explain/resp.ts';
import type { ProcessHost } from '../../run/process.ts';
import { Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';

const descriptionLengthMax = 200;
/** The arguments of these commands may contain a password. */
const secretVerbs = new Set(['auth', 'hello', 'acl', 'migrate']);

/** Splits one direction of a connection into values. */
export class RespReader {
  private unread = '';

  /** Returns the values that these bytes complete. */
  read(bytes: Uint8Array): RespFrame[] {
    const text = this.unread + fromBytes(bytes);
    const frames: RespFrame[] = [];
    let at = 0;
    for (let frame; (frame = readResp(text, at)) !== undefined; at = frame.end) frames.push(frame);
    this.unread = text.slice(at);
    return frames;
  }
}

interface Operation {
  readonly id: number;
  readonly event: number;
}

/** The commands on one connection. */
export class CommandTracer {
  private readonly host: ProcessHost;
  private readonly clientName: string;
  private readonly commands = new RespReader();
  private readonly replies = new RespReader();
  private readonly pairing = new RespPairing<Operation>();

  constructor(host: ProcessHost, clientName: string) {
    this.host = host;
    this.clientName = clientName;
  }

  /** Takes bytes that the server has read. */
  onRead(bytes: Uint8Array): void {
    const { world, machine } = this.host;
    for (const { value } of this.commands.read(bytes)) {
      const verb = verbOf(value);
      const command = secretVerbs.has(verb) ? verb.toUpperCase() : describeCommand(value);
      const description = `${this.clientName}: ${abridge(command, descriptionLengthMax)}`;
      const id = world.nextOperationId();
      const text = world.trace.string(JSON.stringify({ kind: 'other', description }));
      const kind = operationKindNames.indexOf('other');
      const event = world.trace.add(Kind.invoke, machine.number, machine.cause, id, machine.number, kind, text);
      this.pairing.add(value, { id, event });
    }
  }

  /** Takes bytes that the server has written. */
  onWrite(bytes: Uint8Array): void {
    for (const reply of this.replies.read(bytes)) {
      const operation = this.pairing.take(reply);
      if (operation !== undefined)
        this.end(operation, isRespError(reply.value) ? 'fail' : 'ok', describeResp(reply.value));
    }
  }

  /** Ends the commands that have no reply. */
  onClose(): void {
    for (const operation of this.pairing.pending) this.end(operation, 'unknown', 'no reply');
  }

  private end({ id, event }: Operation, status: (typeof statusNames)[number], reply: string): void {
    const { trace } = this.host.world;
    const text = trace.string(JSON.stringify({ description: abridge(reply, descriptionLengthMax) }));
    trace.add(Kind.return, this.host.machine.number, event, id, statusNames.indexOf(status), 0, text);
  }
}
