import type { ClientHttp2Stream } from 'node:http2';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { decodeWatchResponse, encodeWatchRequest } from '../../../core/api/wire.ts';
import { frameOf, Frames } from './grpc.ts';
import type { WatchFeed } from './side.ts';
import { waitMsMax } from '../../support/timeouts.ts';

/** A watch stream over gRPC. */
export class GrpcWatch implements WatchFeed {
  readonly received: WatchResponse[] = [];
  private readonly stream: ClientHttp2Stream;
  private readonly frames = new Frames();
  private wake: (() => void) | null = null;

  constructor(stream: ClientHttp2Stream) {
    this.stream = stream;
    // Ignore stream errors here, because a broken connection shows up as missing responses.
    stream.on('error', () => {});
    stream.on('data', (chunk: Buffer) => {
      for (const message of this.frames.take(chunk)) this.received.push(decodeWatchResponse(message));
      this.wake?.();
    });
  }

  send(request: WatchRequest): void {
    this.stream.write(frameOf(encodeWatchRequest(request)));
  }

  until(condition: () => boolean): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.wake = null;
        resolve();
      };
      const timer = setTimeout(end, waitMsMax);
      this.wake = () => {
        if (condition()) end();
      };
    });
  }

  close(): void {
    this.stream.close();
  }
}
