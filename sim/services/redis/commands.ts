/**
 * Records a program's Redis commands in the trace. Each is an operation on that program's lane, like an HTTP
 * call, from the write that completes the command to the read that completes its reply.
 */
import { abridge } from '../../explain/action.ts';
import { describeCommand, describeResp } from '../../explain/resp.ts';
import { isRespError, RespDecoder, RespPairing } from '../../protocols/resp.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { RecordedCall } from '../../run/world/recorder.ts';
import { Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';

const descriptionLengthMax = 200;

interface PendingCommand {
  /** Its `invoke` event. */
  readonly event: number;
  readonly call: RecordedCall | undefined;
}

/** Traces the commands that the process `client` sends from its local `port`. */
export class CommandTap implements ConnectionTap {
  private readonly client: ProcessHost;
  private readonly port: SocketAddress['port'];
  private readonly commands = new RespDecoder();
  private readonly replies = new RespDecoder();
  private readonly pairing = new RespPairing<PendingCommand>();

  constructor(client: ProcessHost, port: SocketAddress['port']) {
    this.client = client;
    this.port = port;
  }

  onWrite(bytes: Uint8Array): void {
    const { world, machine } = this.client;
    const { trace, recorder } = world;
    for (const { value } of this.commands.push(bytes)) {
      const description = abridge(describeCommand(value), descriptionLengthMax);
      const event = trace.add(
        Kind.invoke,
        machine.number,
        machine.cause,
        world.nextOperationId(),
        machine.number,
        operationKindNames.indexOf('other'),
        trace.string(JSON.stringify({ kind: 'other', description })),
      );
      const call = recorder?.beginCall(machine, event);
      if (call !== undefined) recorder?.addFacts(machine, call, { port: this.port });
      this.pairing.add(value, { event, call });
    }
  }

  onRead(bytes: Uint8Array): void {
    for (const reply of this.replies.push(bytes)) {
      const command = this.pairing.take(reply);
      if (command !== undefined)
        this.end(command, isRespError(reply.value) ? 'fail' : 'ok', describeResp(reply.value));
    }
  }

  onClose(): void {
    for (const command of this.pairing.takePending()) this.end(command, 'unknown', 'connection closed');
  }

  private end({ event, call }: PendingCommand, status: (typeof statusNames)[number], reply: string): void {
    const { world, machine } = this.client;
    const { trace } = world;
    const description = abridge(reply, descriptionLengthMax);
    const text = trace.string(JSON.stringify({ description }));
    world.counts.operations[status]++;
    trace.add(Kind.return, machine.number, event, trace.arg(event, 0), statusNames.indexOf(status), 0, text);
    if (call !== undefined)
      world.recorder?.addFacts(machine, call, { outcome: { status, text: description } });
  }
}
