/** Tests mirroring, load checks and offline database commands. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { checkCommands } from '../../../cli/ctl/check.ts';
import { runKnown } from '../../../cli/ctl/run_ctl.ts';
import { EtcdProcess, hasEtcd, scratchDirectory, withEtcd } from '../../support/etcd_process.ts';
import { InProcessDetcd, withDetcd } from '../../core/serve/in_process_detcd.ts';
import { BackgroundCommand, programs, runInProcess, runWith, scriptedIo } from './programs.ts';

type Server = EtcdProcess | InProcessDetcd;

async function pairs(url: string, prefix: string): Promise<string> {
  return (await runInProcess([`--endpoints=${url}`, 'get', '--prefix', prefix])).out;
}

describe.runIf(hasEtcd)('detcd etcd ctl and etcdctl', () => {
  let servers: readonly Server[] = [];
  let destinations: readonly Server[] = [];
  const scratch = scratchDirectory();

  beforeAll(async () => {
    servers = [await EtcdProcess.start(), await InProcessDetcd.start()];
    destinations = [await EtcdProcess.start(), await InProcessDetcd.start()];
  });

  afterAll(async () => {
    for (const server of [...servers, ...destinations]) await server.end();
    rmSync(scratch, { recursive: true, force: true });
  });

  const mirrors: readonly (readonly [name: string, flags: readonly string[], destination: string])[] = [
    ['under the same names', ['--prefix=m/'], 'm/'],
    ['under other names', ['--prefix=m/', '--dest-prefix=copy/'], 'copy/'],
    ['at the root', ['--prefix=m/', '--no-dest-prefix'], 'x/'],
  ];

  for (const [name, flags, prefix] of mirrors) {
    it(`mirror a cluster ${name}`, async () => {
      const results: unknown[] = [];
      for (const [at, source] of servers.entries()) {
        const from = `--endpoints=${source.url}`;
        for (const program of programs) {
          const destination = destinations[1 - at] as Server;
          const rest = prefix === 'x/' ? 'm/x/' : 'm/';
          for (const url of [source.url, destination.url])
            await runInProcess([`--endpoints=${url}`, 'del', '--prefix', '']);
          for (const i of [1, 2, 3]) await runInProcess([from, 'put', `${rest}${i}`, `before ${i}`]);
          await runInProcess([from, 'put', 'other', 'stays']);
          const mirror = new BackgroundCommand(program, [from, 'make-mirror', ...flags, destination.url]);
          await expect.poll(() => pairs(destination.url, prefix)).toContain('before 3');
          await runInProcess([from, 'txn'], {
            input: `\nput ${rest}1 after\nput ${rest}4 new\ndel ${rest}2\n\n\n`,
          });
          await runInProcess([from, 'put', `${rest}9`, 'last']);
          await expect.poll(() => pairs(destination.url, prefix)).toContain('last');
          await mirror.end('SIGTERM');
          results.push([mirror.out, mirror.err, await pairs(destination.url, '')]);
        }
      }
      for (const one of results) expect(one).toEqual(results[0]);
      expect(JSON.stringify(results[0])).toContain('after');
    });
  }

  it('reject non-empty prefixes and bad arguments with the same messages', async () => {
    for (const { url } of servers) {
      for (const args of [
        ['check', 'perf', '--prefix=there/'],
        ['check', 'datascale', '--prefix=there/'],
        ['check', 'perf', '--load=zz'],
        ['check', 'datascale', '--load=zz'],
        ['check', 'perf', '--nonsense'],
        ['make-mirror'],
        ['make-mirror', 'a', 'b'],
        ['make-mirror', 'a', '--dest-prefix=x', '--no-dest-prefix'],
        ['make-mirror', 'a', '--dest-cert=/nope', '--dest-key=/nope'],
      ]) {
        await runInProcess([`--endpoints=${url}`, 'put', 'there/1', '1']);
        const [expected, found] = await Promise.all(
          programs.map((program) => runWith(program, [`--endpoints=${url}`, ...args])),
        );
        const first = (text: string | undefined): string | undefined => text?.split('\n')[0];
        expect([args, found?.status, first(found?.err)]).toEqual([
          args,
          expected?.status,
          first(expected?.err),
        ]);
      }
    }
  });

  it('measure the memory that data uses', async () => {
    const results: string[] = [];
    for (const [at, program] of programs.entries()) {
      // Test each program against only one server, to save a minute on a busy machine.
      const { url } = servers[1 - at] as Server;
      const args = ['check', 'datascale', '--auto-compact', '--auto-defrag'];
      const { status, out, err } = await runWith(program, [`--endpoints=${url}`, ...args]);
      const lines = out.split('\n').filter((line) => !line.startsWith('\r'));
      const own = lines
        .join('\n')
        .replaceAll(url, 'URL')
        .replace(/revision \d+/g, 'revision N');
      results.push(`${status}${err}${own.replace(/: -?[\d.]+ MB/, ': N MB')}`);
      expect(out).toContain(' 10000 / 10000  100.00%');
    }
    expect(results[1]).toBe(results[0]);
  });

  it('check whether a cluster keeps up', async () => {
    for (const { url } of servers) {
      const load = { writers: 10, valueBytes: 1024, writesPerSecond: 50, writes: Infinity, durationMs: 1000 };
      const run = async (writesPerSecond: number): Promise<[number, string, string]> => {
        const [out, err]: [string[], string[]] = [[], []];
        const [perf] = checkCommands({ s: { ...load, writesPerSecond } });
        if (perf === undefined) throw new Error('no check perf');
        const status = await runKnown(perf, [`--endpoints=${url}`], scriptedIo({}, out, err));
        return [status, out.join(''), err.join('')];
      };
      const [status, out, err] = await run(50);
      expect(err).toBe('');
      // The verdict depends on machine load. texts.test.ts covers its wording.
      const lines = out.split('\n').slice(1);
      expect(out).toMatch(/^\r 0 \/ 1 .*\r 1 \/ 1 {2}100\.00% 1s\n/s);
      expect([lines.length, lines.at(-2)]).toEqual([5, status === 0 ? 'PASS' : 'FAIL']);
      for (const line of lines.slice(0, 3))
        expect(line).toMatch(/^(PASS|FAIL): (Throughput|Slowest|Stddev) /);
      const [failed, args] = await run(1_000_000);
      expect([failed, args.includes('FAIL: Throughput too low: '), args.slice(-5)]).toEqual([
        1,
        true,
        'FAIL\n',
      ]);
      expect(await pairs(url, '/etcdctl-check-perf/')).toBe('');
    }
  });

  it('defragment an offline directory', async () => {
    const directory = join(scratch, 'kept');
    await withEtcd({ directory }, async ({ url }) => {
      const at = `--endpoints=${url}`;
      for (let i = 0; i < 40; i++) await runInProcess([at, 'put', `d${i % 4}`, 'v'.repeat(50_000)]);
      const { out } = await runInProcess([at, 'get', 'd1', '-w', 'json']);
      const { revision } = (JSON.parse(out) as { header: { revision: number } }).header;
      await runInProcess([at, 'compact', String(revision), '--physical']);
      // The directory is in use, so both programs wait and print a notice.
      for (const program of programs) {
        const waiting = new BackgroundCommand(program, ['defrag', `--data-dir=${directory}`]);
        await waiting.prints('waiting for etcd to close and release its lock');
        await waiting.end('SIGKILL');
        expect(`${waiting.out}${waiting.err}`).toBe(
          `waiting for etcd to close and release its lock on "${directory}/member/snap/db". To defrag a running etcd instance, omit --data-dir.\n`,
        );
      }
    });
    const before = statSync(join(directory, 'member/snap/db')).size;
    const sizes: number[] = [];
    for (const program of programs) {
      const copy = join(scratch, program);
      cpSync(directory, copy, { recursive: true });
      expect(await runWith(program, ['defrag', `--data-dir=${copy}`])).toEqual({
        status: 0,
        out: '',
        err: '',
      });
      sizes.push(statSync(join(copy, 'member/snap/db')).size);
      const kept = (url: string): Promise<string> => pairs(url, 'd1');
      const there = await withEtcd({ directory: copy }, ({ url }) => kept(url));
      const here = await withDetcd({ directory: copy }, ({ url }) => kept(url));
      expect([there, here]).toEqual([`d1\n${'v'.repeat(50_000)}\n`, `d1\n${'v'.repeat(50_000)}\n`]);
    }
    expect(sizes[1]).toBeLessThanOrEqual(sizes[0] as number);
    expect(sizes[1]).toBeLessThan(before / 2);
  });

  it('restore one member of a larger cluster from a database copy, with a separate WAL directory', async () => {
    const file = join(scratch, 'copy.db');
    await withEtcd({}, async (etcd) => {
      await runInProcess([`--endpoints=${etcd.url}`, 'put', 'kept', '1']);
      await etcd.stop();
      writeFileSync(file, etcd.database());
    });
    const results: unknown[] = [];
    for (const program of programs) {
      const place = join(scratch, `restored by ${program}`);
      const [data, wal] = [join(place, 'data'), join(place, 'wal')];
      mkdirSync(place);
      const args = [
        '--name=m2',
        '--initial-cluster=m1=http://127.0.0.1:11,m2=http://127.0.0.1:12,m3=http://127.0.0.1:13',
        '--initial-advertise-peer-urls=http://127.0.0.1:12',
        '--initial-cluster-token=other',
        `--data-dir=${data}`,
        `--wal-dir=${wal}`,
      ];
      const refused = await runWith(program, ['snapshot', 'restore', file, ...args]);
      // Ignore etcdctl's JSON log lines.
      const errorLines = refused.err.split('\n').filter((line) => !line.startsWith('{'));
      expect([refused.status, refused.out, errorLines]).toEqual([
        1,
        '',
        ['Error: snapshot missing hash but --skip-hash-check=false', ''],
      ]);
      rmSync(place, { recursive: true });
      mkdirSync(place);
      const { status } = await runWith(program, ['snapshot', 'restore', file, '--skip-hash-check', ...args]);
      const [segment = ''] = readdirSync(wal);
      // The WAL's first 56 bytes hold the CRC record, followed by the member and cluster ids.
      const identity = readFileSync(join(wal, segment)).subarray(0, 56).toString('hex');
      const db = await runInProcess(['snapshot', 'status', join(data, 'member/snap/db'), '-w', 'json']);
      // Compare only the revision of the restored databases. Their other contents differ, because etcdctl
      // leaves the old member in the members bucket.
      const { revision } = JSON.parse(db.out) as Record<string, number>;
      results.push([
        status,
        segment,
        identity,
        readdirSync(join(data, 'member')),
        readdirSync(join(data, 'member/snap')),
        revision,
      ]);
    }
    expect(results[1]).toEqual(results[0]);
  });

  it('report an invalid database in one line', async () => {
    const wrong = join(scratch, 'wrong');
    const missing = await runInProcess(['defrag', `--data-dir=${wrong}`]);
    expect(missing).toEqual({
      status: 1,
      out: '',
      err: `Error: Failed to defragment etcd data[${wrong}] (open ${wrong}/member/snap/db: no such file or directory)\n`,
    });
    expect(existsSync(wrong)).toBe(false);
    mkdirSync(join(wrong, 'member/snap'), { recursive: true });
    writeFileSync(join(wrong, 'member/snap/db'), 'nonsense');
    const { status, err } = await runInProcess(['defrag', `--data-dir=${wrong}`]);
    expect([status, err.split('\n').length]).toEqual([1, 2]);
    expect(err).toContain(`Error: Failed to defragment etcd data[${wrong}] (`);
    expect(err).toContain('member/snap/db: expected a meta page');
  });
});
