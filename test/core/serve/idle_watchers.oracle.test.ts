import { Client, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { rpcs, watchRpc } from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { methodOf } from '../../../core/serve/endpoints/grpc_server.ts';
import { withDetcd } from './in_process_detcd.ts';

const streams = 100;
const watchersPerStream = 100;

describe('10,000 idle watchers', () => {
  it('do not block writes, and each receives only its own key’s events', async () => {
    await withDetcd({}, async (detcd) => {
      const client = new Client(detcd.url.replace('http://', ''), credentials.createInsecure());
      const watch = methodOf(watchRpc, 'bothStream');
      const put = methodOf(rpcs.put, 'unary');
      let created = 0;
      const events: string[] = [];
      const calls = Array.from({ length: streams }, (_, i) => {
        const call = client.makeBidiStreamRequest<WatchRequest, WatchResponse>(
          watch.path,
          watch.requestSerialize,
          watch.responseDeserialize,
        );
        call.on('error', () => undefined);
        call.on('data', (response: WatchResponse) => {
          if (response.created) created++;
          for (const { kv } of response.events) events.push(kv.key);
        });
        for (let j = 0; j < watchersPerStream; j++) {
          call.write({ kind: 'create', create: { key: fromText(`${i}/${j}`) } });
        }
        return call;
      });
      await expect.poll(() => created).toBe(streams * watchersPerStream);
      const write = (key: string): Promise<unknown> =>
        new Promise((resolve, reject) => {
          const request = { key: fromText(key), value: fromText('x') };
          client.makeUnaryRequest(
            put.path,
            put.requestSerialize,
            put.responseDeserialize,
            request,
            (error, response) => (error === null ? resolve(response) : reject(error)),
          );
        });
      for (let i = 0; i < 200; i++) await write(`other${i}`);
      await write('7/7');
      await write('99/99');
      await expect.poll(() => events).toEqual(['7/7', '99/99']);
      for (const call of calls) call.cancel();
      await expect.poll(() => detcd.served.host.streamsOpen).toBe(0);
      client.close();
    });
  });
});
