/**
 * Records a program's Redis commands in the trace. Each is an operation on that program's lane, like an HTTP
 * call, from the write that completes the command to the read that completes its reply.
 */
import { abridge } from '../../explain/action.ts';
import { describeCommand, describeResp } from '../../explain/resp.ts';
import { isRespError, RespDecoder, RespPairing } from '../../protocols/resp.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { descriptionLengthMax, TracedCall } from '../../run/machines/traced_call.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';

/** Traces the commands that the process `client` sends from its local `port`. */
export class CommandTap implements ConnectionTap {
  private readonly client: ProcessHost;
  private readonly port: SocketAddress['port'];
  private readonly commands = new RespDecoder();
  private readonly replies = new RespDecoder();
  private readonly pairing = new RespPairing<TracedCall>();

  constructor(client: ProcessHost, port: SocketAddress['port']) {
    this.client = client;
    this.port = port;
  }

  onWrite(bytes: Uint8Array): void {
    for (const { value } of this.commands.push(bytes)) {
      const description = abridge(describeCommand(value), descriptionLengthMax);
      this.pairing.add(value, new TracedCall(this.client, description, { port: this.port }));
    }
  }

  onRead(bytes: Uint8Array): void {
    for (const reply of this.replies.push(bytes)) {
      const status = isRespError(reply.value) ? 'fail' : 'ok';
      this.pairing.take(reply)?.end(status, abridge(describeResp(reply.value), descriptionLengthMax));
    }
  }

  onClose(): void {
    for (const call of this.pairing.takePending()) call.end('unknown', 'connection closed');
  }
}
