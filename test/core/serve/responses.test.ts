import { Writable } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { SuccessResponse } from '../../../core/api/rpcs.ts';
import { allUnreadBytesMax, responseBytesPerIteration, responseChunkBytes } from '../../../core/limits.ts';
import { ResponseScheduler, ResponseWriter, UnreadResponses } from '../../../core/serve/host/responses.ts';

const large = 'x'.repeat(responseChunkBytes);

/** Opens a stream and starts a message of `chunkCount` chunks on it. */
function open(scheduler: ResponseScheduler, chunkCount: number, { connection = {}, isReading = true } = {}) {
  const state = { encodedBytes: 0, received: '' };
  const stream = new Writable({
    write(data: Buffer, _encoding, done) {
      state.received += data.toString();
      if (isReading) done();
    },
  });
  function* chunks(): Generator<string> {
    for (let i = 0; i < chunkCount; i++) {
      state.encodedBytes += large.length;
      yield large;
    }
  }
  const writer = new ResponseWriter(scheduler, connection, stream);
  if (chunkCount > 0) writer.write(large, chunks());
  return { state, stream, writer };
}

async function iterations(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await nextIteration();
}

describe('ResponseWriter', () => {
  it('shares one budget per iteration fairly between connections', async () => {
    const [scheduler, connection] = [new ResponseScheduler(), {}];
    const busy = Array.from({ length: 200 }, () => open(scheduler, 1, { connection }));
    const [medium, small] = [open(scheduler, 1), open(scheduler, 0)];
    small.writer.write('small', ['small']);
    expect(small.state.received).toBe('small');
    await nextIteration();
    expect(medium.state.received).toBe(large);
    expect(busy.reduce((sum, { state }) => sum + state.encodedBytes, 0)).toBeLessThanOrEqual(
      2 * responseBytesPerIteration,
    );
  });

  it('keeps small messages and the end of the stream behind a large message', async () => {
    const { state, stream, writer } = open(new ResponseScheduler(), 50);
    writer.write('small', ['small']);
    writer.end('end');
    await iterations(20);
    expect(state.received.slice(50 * large.length)).toBe('smallend');
    expect(stream.writableEnded).toBe(true);
  });

  it('encodes one chunk for a client that does not read', async () => {
    const { state } = open(new ResponseScheduler(), 1000, { isReading: false });
    await iterations(10);
    expect(state.encodedBytes).toBe(large.length);
  });

  it('stops encoding when the client disconnects', async () => {
    const { state, stream } = open(new ResponseScheduler(), 1000);
    await nextIteration();
    stream.destroy();
    const before = state.encodedBytes;
    await iterations(10);
    expect(state.encodedBytes).toBe(before);
  });
});

describe('UnreadResponses', () => {
  it('refuses a new connection only while much is unread and memory is low', () => {
    const kvs = Array.from({ length: allUnreadBytesMax / large.length }, () => ({ key: 'k', value: large }));
    const response = { kind: 'range', range: { kvs } } as unknown as SuccessResponse;
    let isMemoryLow = false;
    const unread = new UnreadResponses(() => isMemoryLow);
    const releases: (() => void)[] = [];
    const admit = (): boolean => unread.admit({}, response, (release) => releases.push(release));
    expect([admit(), admit()]).toEqual([true, true]);
    isMemoryLow = true;
    expect(admit()).toBe(false);
    for (const release of releases) release();
    expect(admit()).toBe(true);
  });
});
