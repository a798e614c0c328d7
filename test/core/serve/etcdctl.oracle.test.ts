import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { compareStrings } from '../../../core/base/bytes.ts';
import { EtcdProcess, hasEtcd, scratchDirectory } from '../../support/etcd_process.ts';
import { asEtcd34 } from '../../support/since_etcd34.ts';
import { InProcessDetcd } from './in_process_detcd.ts';
import { type CommandResult, runEtcdctl, runMeanwhile } from './etcdctl.ts';
import { sequences, type Step } from './sequences.ts';

/** A server, with the ids of its most recently created lease and member. */
interface Side {
  readonly url: string;
  lease: string;
  member: string;
}

/** Masks ids, times, sizes and addresses, which differ between servers. */
function normalise(text: string, { url, lease, member }: Side): string {
  const own = text
    .replaceAll(url, 'URL')
    .replaceAll(url.replace('http://', ''), 'ADDRESS')
    .replaceAll(lease, 'LEASE')
    .replaceAll(member, 'MEMBER');
  return (
    own
      .replace(/("?(?:cluster_id|member_id|ID|leader|dbSize|dbSizeInUse|Lease|lease)"? ?: ?)\d+/g, '$1N')
      .replace(/("(?:ClusterID|MemberID|ID|Leader|DBSize|DBSizeInUse)" : )[0-9a-f]+/g, '$1N')
      .replace(/\b[0-9a-f]{13,16}\b/g, 'HEX')
      // Mask Raft indexes, because a /health request adds a log entry in etcd but not in detcd.
      .replace(/(true, false, 2), \d+, \d+,/g, '$1, I, I,')
      .replace(/("?raft(?:Applied)?Index"?:|"Raft(?:Applied)?Index" : )\d+/g, '$1I')
      .replace(/took = [\d.]+\S+/g, 'took')
      .replace(/remaining\(\d+s\)/g, 'remaining')
      .replace(/\d+(\.\d+)? [kM]B/g, 'SIZE')
      .replace(/http:\/\/127\.0\.0\.1:(?:1|\d{4,5})\b/g, 'PEER')
      .replace(/client-[0-9a-f-]{36}/g, 'CLIENT')
      // Treat these two errors as the same. A new member's id is derived from its URLs and the current
      // second, so adding a duplicate reports a duplicate id within the same second, and a duplicate URL
      // later.
      .replace(/member ID already exist\b|Peer URLs already exists/g, 'already exists')
      .replace(/"ts":"?[^,]+/g, 'TS')
      // Sort a lease's attached keys, because etcd lists them in the random order of a Go map.
      .replace(/(?<=attached keys\(\[)[^\]]*/g, (keys) => keys.split(' ').toSorted(compareStrings).join(' '))
  );
}

function inOrder(text: string): string {
  const tokens = text.replace(/-{3,}/g, '').split(/[\s,|"{}[\]]+/);
  return tokens.toSorted(compareStrings).join('\n');
}

async function take(side: Side, { args, input }: Step): Promise<CommandResult> {
  const filled = args.map((word) => word.replace('$LEASE', side.lease).replace('$MEMBER', side.member));
  const ran = await runEtcdctl([`--endpoints=${side.url}`, ...filled], input === undefined ? {} : { input });
  if (args[0] === 'lease' && args[1] === 'grant')
    side.lease = / ([0-9a-f]+) /.exec(ran.out)?.[1] ?? side.lease;
  if (args[1] === 'add' && args[0] === 'member')
    side.member = / ([0-9a-f]+) added/.exec(ran.out)?.[1] ?? side.member;
  return ran;
}

describe.runIf(hasEtcd)('etcdctl sees no difference', () => {
  let etcd: EtcdProcess;
  let detcd: InProcessDetcd;
  let there: Side;
  let here: Side;
  const scratch = scratchDirectory();

  beforeAll(async () => {
    etcd = await EtcdProcess.start({ args: ['--bcrypt-cost=4'] });
    detcd = await InProcessDetcd.start({ args: ['--bcrypt-cost=4'] });
    there = { url: etcd.url, lease: 'no lease', member: 'no member' };
    here = { url: detcd.url, lease: 'no lease', member: 'no member' };
    mkdirSync(scratch, { recursive: true });
  });

  afterAll(async () => {
    await detcd.end();
    await etcd.end();
    rmSync(scratch, { recursive: true, force: true });
  });

  for (const [name, steps] of Object.entries(sequences)) {
    it(name, async () => {
      for (const step of steps) {
        const [expected, found] = await Promise.all([take(there, step), take(here, step)]);
        const tokens = step.args.join(' ');
        const [ours, theirs] = [formatResult(found, here), formatResult(expected, there)];
        // Ignore the order of member lists. They are sorted by id, and the two servers assign different ids.
        const ordered = (text: string): string => (name === 'members' ? inOrder(text) : text);
        expect(`${tokens}\n${ordered(asEtcd34(ours))}`).toBe(`${tokens}\n${ordered(theirs)}`);
      }
    });
  }

  const formatResult = ({ status, out, err }: CommandResult, side: Side): string =>
    normalise(`${status}\n${out}\n${err}`, side);

  async function both(work: (side: Side) => Promise<string>): Promise<readonly [string, string]> {
    const texts = await Promise.all([there, here].map(async (side) => normalise(await work(side), side)));
    return texts as unknown as readonly [string, string];
  }

  it('watches', async () => {
    const outputs = await both(async (side) => {
      const at = `--endpoints=${side.url}`;
      // A watch prints nothing when it starts. Start it in the past, so that its first event shows that it is
      // running.
      const { header } = JSON.parse((await runEtcdctl([at, 'put', 'w/1', 'a', '-w', 'json'])).out);
      return runMeanwhile(
        [at, 'watch', '--prefix', 'w/', '--prev-kv', `--rev=${header.revision}`, '-w', 'fields'],
        'PUT',
        async () => {
          await runEtcdctl([at, 'put', 'w/1', 'b']);
          await runEtcdctl([at, 'del', 'w/', '--prefix']);
          await runEtcdctl([at, 'put', 'w/end', 'x']);
        },
        'w/end',
      );
    });
    expect(outputs[1]).toBe(outputs[0]);
    // A watch on a compacted revision exits by itself.
    const compacted = await both(async (side) =>
      formatResult(await runEtcdctl([`--endpoints=${side.url}`, 'watch', 'foo', '--rev=2']), side),
    );
    expect(compacted[0]).toContain('compacted');
    expect(compacted[1]).toBe(compacted[0]);
  });

  it('locks and elects', async () => {
    const held = await both(async (side) => {
      const at = `--endpoints=${side.url}`;
      return runMeanwhile(
        [at, 'lock', 'l', '--ttl=3600'],
        'l/',
        async () => {
          const { out } = await runEtcdctl([at, 'get', '--prefix', 'l/', '--keys-only']);
          expect(out.match(/l\//g)).toHaveLength(1);
        },
        '\n',
      );
    });
    expect(held[1].replace(/l\/\w+/, '')).toBe(held[0].replace(/l\/\w+/, ''));
    const ran = await both(async (side) => {
      const { out, status } = await runEtcdctl([`--endpoints=${side.url}`, 'lock', 'l', 'echo', 'mine']);
      return `${status} ${out}`;
    });
    expect(ran).toEqual(['0 mine\n', '0 mine\n']);
    const elected = await both(async (side) => {
      const at = `--endpoints=${side.url}`;
      return runMeanwhile(
        [at, 'elect', 'e', 'me'],
        'me',
        () => runMeanwhile([at, 'elect', '-l', 'e'], 'me', async () => undefined, 'me'),
        'me\n',
      );
    });
    expect(elected[1].replace(/e\/\w+/, '')).toBe(elected[0].replace(/e\/\w+/, ''));
  });

  it('saves a snapshot that can be restored', async () => {
    const outputs = await both(async (side) => {
      const file = join(scratch, side === there ? 'there.db' : 'here.db');
      const saved = await runEtcdctl([`--endpoints=${side.url}`, 'snapshot', 'save', file]);
      expect(saved.status, saved.err).toBe(0);
      const status = JSON.parse((await runEtcdctl(['snapshot', 'status', file, '-w', 'json'])).out) as {
        readonly revision: number;
      };
      const directory = `${file}.data`;
      const restored = await runEtcdctl(['snapshot', 'restore', file, `--data-dir=${directory}`]);
      expect(restored.status, restored.err).toBe(0);
      return String(status.revision);
    });
    expect(outputs[1]).toBe(outputs[0]);
  });

  it('mirrors', async () => {
    const target = await InProcessDetcd.start();
    try {
      const at = `--endpoints=${here.url}`;
      await runEtcdctl([at, 'put', 'm/1', 'x']);
      await runMeanwhile(
        [at, 'make-mirror', '--prefix', 'm/', target.url.replace('http://', '')],
        null,
        async () => {
          await runEtcdctl([at, 'put', 'm/2', 'y']);
          const get = [`--endpoints=${target.url}`, 'get', '--prefix', 'm/', '--keys-only'];
          await expect.poll(async () => (await runEtcdctl(get)).out).toMatch(/m\/1[^]*m\/2/);
        },
        '',
      );
    } finally {
      await target.end();
    }
  });
});
