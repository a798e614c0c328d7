import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasEtcd, withEtcd } from '../support/etcd_process.ts';
import { detcdHere } from './run_here.ts';

interface Pair {
  readonly key: string;
  /** Absent for an empty value, which etcd's JSON gateway omits. */
  readonly value?: string;
  readonly mod_revision: string;
}

describe.skipIf(!hasEtcd)("a simulated member's directory in a real etcd", () => {
  let folder = '';
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'detcd-export-'));
    const sizes = ['--members', '3', '--clients', '3', '--duration', '4s'];
    detcdHere('run', 'rolling-restart', '--seed', '2', ...sizes, '--out', join(folder, 'run'));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  /** Exports a member, starts a single real etcd on the directory, and returns its keys. */
  async function served(member: string, ...how: string[]): Promise<readonly string[]> {
    const directory = join(folder, [member, ...how].join(''));
    const { code, err } = detcdHere(
      'etcd',
      'export',
      join(folder, 'run/trace.detcd'),
      '--member',
      member,
      ...how,
      '--out',
      directory,
    );
    expect({ code, err }).toEqual({ code: 0, err: '' });
    return withEtcd({ directory, args: ['--force-new-cluster'] }, async (etcd) => {
      await etcd.call('kv/put', { key: btoa('zz written here'), value: btoa('x') });
      const { kvs = [] } = (await etcd.call('kv/range', { key: btoa('\0'), range_end: btoa('\0') })) as {
        kvs?: Pair[];
      };
      return kvs.map(({ key, value = '', mod_revision }) => `${atob(key)}=${atob(value)} at ${mod_revision}`);
    });
  }

  it('is served with the same keys from every member, and also after a torn write', async () => {
    const [first, third, torn] = await Promise.all([
      served('n1', '--at', 'end'),
      served('n3', '--at', 'end', '--clean'),
      served('n2', '--at', '2.5s', '--crash', 'tear'),
    ]);
    expect(first.length).toBeGreaterThan(3);
    expect(third).toEqual(first);
    expect(torn.at(-1)).toMatch(/^zz written here=x/);
  });
});
