import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { EtcdProcess, hasEtcd, scratchDirectory } from '../../support/etcd_process.ts';
import { InProcessDetcd } from './in_process_detcd.ts';
import { runEtcdctl } from './etcdctl.ts';

async function ctl(url: string, line: string): Promise<string> {
  const { status, out, err } = await runEtcdctl([`--endpoints=${url}`, ...line.split(' ')]);
  expect([line, status, err]).toEqual([line, 0, '']);
  return out;
}

/** Returns the server's observable state. */
async function seen(url: string): Promise<readonly string[]> {
  const lines = [
    'get a --prefix -w json',
    'endpoint hashkv -w json',
    'lease list',
    'member list',
    'user list',
  ];
  const texts: string[] = [];
  for (const line of lines) {
    const out = await ctl(url, line);
    // Leases are listed by expiry, which resets on restart, so sort them.
    const ordered = line === 'lease list' ? out.split('\n').toSorted().join('\n') : out;
    texts.push(ordered.replaceAll(url, 'URL').replace(/"(?:raft_term|Endpoint)":[^,}]*/g, ''));
  }
  return texts;
}

describe.runIf(hasEtcd)('a data directory shared by etcd and detcd', () => {
  it('loses nothing when etcd and detcd serve it alternately', async () => {
    const root = scratchDirectory();
    const directory = join(root, 'data');
    let last: readonly string[] | null = null;
    try {
      for (let round = 0; round < 4; round++) {
        const server =
          round % 2 === 0
            ? await EtcdProcess.start({ directory, args: ['--enable-v2', '--snapshot-count=20'] })
            : await InProcessDetcd.start({ directory, args: ['--enable-v2', '--snapshot-count=20'] });
        const { url } = server;
        if (last !== null) {
          const now = await seen(url);
          // The member's URL changes with each start.
          expect(now.map((text) => text.replace(/http:\/\/127\.0\.0\.1:\d+/g, 'PEER'))).toEqual(last);
          const v2 = await (await fetch(`${url}/v2/keys/t${round - 1}`)).json();
          expect(v2).toMatchObject({ node: { value: String(round - 1) } });
        }
        for (let i = 0; i < 30; i++) await ctl(url, `put a${i % 7} round${round}-${i}`);
        await ctl(url, 'del a3');
        await ctl(url, 'lease grant 600');
        await ctl(url, `user add user${round} --no-password`);
        await ctl(url, `compaction ${10 + round * 30}`);
        if (round === 1) await ctl(url, 'defrag');
        await fetch(`${url}/v2/keys/t${round}?value=${round}`, { method: 'PUT' });
        last = (await seen(url)).map((text) => text.replace(/http:\/\/127\.0\.0\.1:\d+/g, 'PEER'));
        await server.stop();
      }
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  });

  it.each(['etcd', 'detcd'] as const)('accepts a password that %s hashed', async (first) => {
    const root = scratchDirectory();
    const directory = join(root, 'data');
    const args = ['--bcrypt-cost=4'];
    const start = (which: 'etcd' | 'detcd'): Promise<EtcdProcess | InProcessDetcd> =>
      which === 'etcd' ? EtcdProcess.start({ directory, args }) : InProcessDetcd.start({ directory, args });
    try {
      const one = await start(first);
      for (const line of [
        'user add root:sesame',
        'role add root',
        'user grant-role root root',
        'auth enable',
      ]) {
        await ctl(one.url, line);
      }
      await one.stop();
      const { url, stop } = await start(first === 'etcd' ? 'detcd' : 'etcd').then((other) => ({
        url: other.url,
        stop: () => other.stop(),
      }));
      expect(await ctl(url, 'put a 1 --user=root:sesame')).toBe('OK\n');
      const wrong = await runEtcdctl([`--endpoints=${url}`, 'get', 'a', '--user=root:simsim']);
      expect(wrong.err).toContain('authentication failed, invalid user ID or password');
      await stop();
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  });
});
