import { withEtcd } from '../../../support/etcd_process.ts';

/**
 * The files of a member's data directory, by name. The preallocated space at the end of a WAL file is
 * shortened to one page of zeros.
 */
export interface MemberFiles {
  readonly wal: ReadonlyMap<string, Uint8Array>;
  readonly snap: ReadonlyMap<string, Uint8Array>;
}

/** Runs a single etcd for this many puts, stops it and returns its files. */
export async function memberOfEtcd(puts: number, snapshotCount: number): Promise<MemberFiles> {
  return withEtcd({ args: [`--snapshot-count=${snapshotCount}`] }, async (etcd) => {
    for (let i = 0; i < puts; i++) {
      await etcd.call('kv/put', { key: btoa(`key ${i % 7}`), value: btoa('v'.repeat(i * 13)) });
    }
    await etcd.stop();
    const read = (path: string, ending: string, transform: (bytes: Uint8Array) => Uint8Array) =>
      new Map(etcd.files(path, ending).map((name) => [name, transform(etcd.file(`${path}/${name}`))]));
    return {
      wal: read('member/wal', '.wal', withoutZeros),
      snap: read('member/snap', '.snap', (bytes) => bytes),
    };
  });
}

function withoutZeros(bytes: Uint8Array): Uint8Array {
  const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
  return bytes.slice(0, end + 4096);
}
