import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readFlags } from '../../../core/serve/config/flags.ts';
import { serveConfigOf } from '../../../core/serve/config/serve_config.ts';
import { ReadOnlyDisk } from '../../../core/serve/host/disk.ts';
import { withRecoveryAdvice } from '../../../core/serve/host/recovery_advice.ts';
import { serve } from '../../../core/serve/serve.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { root as home } from '../../tidy/sources.ts';
import { InProcessDetcd, flagsOf, withDetcd } from './in_process_detcd.ts';
import { waitMsMax } from '../../support/timeouts.ts';

const root = scratchDirectory();
const whole = join(root, 'whole');
const quick = ['--election-timeout=500'];
const body = JSON.stringify({ key: btoa('k'), value: btoa('kept') });

beforeAll(async () => {
  const detcd = await InProcessDetcd.start({ directory: whole, args: quick });
  for (let i = 0; i < 3; i++) await fetch(`${detcd.url}/v3/kv/put`, { method: 'POST', body });
  await detcd.stop();
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Starts a member on a damaged copy of the directory and returns its error message. */
async function refusalOf(name: string, damage: (member: string) => void): Promise<string> {
  const directory = join(root, name);
  cpSync(whole, directory, { recursive: true });
  damage(join(directory, 'member'));
  const config = serveConfigOf(readFlags(flagsOf(directory, 'http://127.0.0.1:0', quick), {}).values);
  let fail: (reason: string) => void = () => undefined;
  const failed = new Promise<string>((resolve) => (fail = resolve));
  try {
    const served = await serve(config, { writeLog: () => undefined, onFailed: fail });
    const reason = await Promise.race([failed, sleep(waitMsMax, 'it has started', { ref: false })]);
    await served.stop();
    return reason;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Runs the recovery command from the message, starts a member and checks that the data is intact. */
async function followAdvice(refusal: string, directory: string): Promise<void> {
  const commands = refusal
    .split('\n')
    .filter((line) => line.startsWith('  ') && !line.includes('detcd etcd serve'));
  expect(commands).toHaveLength(1);
  const program = `${process.execPath} ${join(home, 'cli', 'detcd.mjs')}`;
  execFileSync('sh', ['-c', (commands[0] as string).replace(/^ *detcd /, `${program} `)]);
  await withDetcd({ directory, args: quick }, async ({ url }) => {
    const found = await fetch(`${url}/v3/kv/range`, {
      method: 'POST',
      body: JSON.stringify({ key: btoa('k') }),
    });
    expect(await found.json()).toMatchObject({ kvs: [{ value: btoa('kept'), version: '3' }] });
  });
}

const logIn = (member: string): string => join(member, 'wal', readdirSync(join(member, 'wal'))[0] as string);

describe('a member that cannot start prints recovery instructions', () => {
  it('restores from the database if the WAL is truncated below the applied index', async () => {
    const refusal = await refusalOf('cut', (member) => {
      // Find the end of the records, because the rest of the WAL file is preallocated zeros.
      const end = readFileSync(logIn(member)).findLastIndex((byte) => byte !== 0);
      truncateSync(logIn(member), end - 100);
    });
    expect(refusal).toMatch(
      /^the member can't start on .*cut: wal: (?:gap|torn) .* The database is intact: restore it/,
    );
    await followAdvice(refusal, join(root, 'cut.restored'));
  });

  it('rebuilds a damaged database from a complete WAL', async () => {
    const refusal = await refusalOf('torn', (member) => truncateSync(join(member, 'snap/db'), 9000));
    expect(refusal).toContain('The WAL is complete');
    await followAdvice(refusal, join(root, 'torn'));
  });

  it('restores from a backup if nothing is intact', async () => {
    const refusal = await refusalOf('lost', (member) => {
      writeFileSync(logIn(member), 'x');
      writeFileSync(join(member, 'snap/db'), 'x');
    });
    expect(refusal).toMatch(/restore a backup:\n {2}detcd etcd ctl snapshot restore BACKUP --data-dir=/);
  });

  it('removes and re-adds the member if it has peers', () => {
    const config = serveConfigOf(
      readFlags(['--name=a', '--initial-cluster=a=http://localhost:2380,b=http://b:2380'], {}).values,
    );
    const disk = new ReadOnlyDisk(join(root, 'none'));
    const adviceFor = (reason: string): string => withRecoveryAdvice(reason, config, disk);
    expect(adviceFor('wal: torn')).toMatch(
      /add it again .*:\n.* member remove ID\n.* member add a --peer-urls=/,
    );
    expect(adviceFor('member 1f has already been bootstrapped')).toContain('member remove 1f\n');
    expect(adviceFor('the member has been permanently removed from the cluster')).toContain(' member add a ');
    expect(adviceFor('disk: member/wal: sync failed: ENOSPC')).not.toContain('\n');
  });
});
