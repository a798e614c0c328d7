import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import { statusOf } from '../../../cli/ctl/snapshot.ts';
import { snapshotChunks } from '../../../core/serve/endpoints/grpc.ts';
import { readDatabase } from '../../../core/storage/backend/database.ts';
import { withDetcd } from './in_process_detcd.ts';

describe('a client snapshot', () => {
  it(
    'is consistent and has all acknowledged writes despite concurrent writes and defragmentation',
    { tags: 'slow' },
    async () => {
      await withDetcd({}, async ({ served: { host } }) => {
        const put = (key: string, value: string): Promise<unknown> =>
          host.request(
            { kind: 'put', put: { key: fromText(key), value: fromText(value) } } as ClientRequest,
            undefined,
          );
        const puts = (count: number, value: string): Promise<unknown> =>
          Promise.all(Array.from({ length: count }, (_, i) => put(`k${i}`, value)));
        await puts(150, 'v'.repeat(900));
        host.state?.backend.commit();
        const hash = host.state?.backend.hash();
        const revision = host.member.revision;
        const parts: Uint8Array[] = [];
        const left: number[] = [];
        for await (const { blob, remaining_bytes } of snapshotChunks(host, undefined)) {
          parts.push(toBytes(blob));
          left.push(remaining_bytes);
          // During the download, write keys so that database pages are freed and reused. Also defragment once,
          // which replaces the file.
          await puts(20, `${left.length}`.repeat(300));
          host.state?.backend.commit();
          if (left.length === 2) await host.request({ kind: 'defragment', defragment: {} }, undefined);
        }
        const file = new Uint8Array(Buffer.concat(parts));
        const database = file.subarray(0, file.length - 32);
        expect(parts.length).toBeGreaterThan(3);
        expect(left.at(0)).toBe(database.length - (parts[0] as Uint8Array).length);
        expect(left.at(-1)).toBe(0);
        expect(Buffer.from(file.subarray(-32)).equals(createHash('sha256').update(database).digest())).toBe(
          true,
        );
        const found = statusOf(database);
        expect([found.revision, found.hash]).toEqual([revision, hash]);
        // The file is exactly as long as its meta page says.
        expect(readDatabase(database).meta.highWater * 4096).toBe(database.length);
        expect(host.state?.backend.openReaders).toBe(0);
      });
    },
  );

  it('closes its read transaction when abandoned', { tags: 'long' }, async () => {
    await withDetcd({}, async ({ served: { host } }) => {
      const pieces = snapshotChunks(host, undefined);
      await pieces.next();
      expect(host.state?.backend.openReaders).toBe(1);
      await pieces.return();
      expect(host.state?.backend.openReaders).toBe(0);
    });
  });
});
