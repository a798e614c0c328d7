import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { detcdHere } from './run_here.ts';

/** Client calls that the user injects from the command line. */
describe('detcd replay --at with calls', () => {
  let folder = '';
  let trace = '';
  const put = '{"kind":"call","client":1,"request":{"kind":"put","key":"a","value":"1"}}';
  const get = '{"kind":"call","client":2,"atMs":2200,"request":{"kind":"get","key":"a","via":3}}';

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'detcd-calls-'));
    const run = detcdHere('run', 'empty-cluster', '--seed', '3', '--duration', '3s', '--out', folder);
    expect(run.code).toBe(0);
    trace = join(folder, 'trace.detcd');
  });

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it('makes the calls, and the fork replays to its digest', { tags: 'slow' }, () => {
    const out = join(folder, 'forked');
    const forked = detcdHere('replay', trace, '--at', '2s', '--inject', put, '--inject', get, '--out', out);
    expect([forked.code, forked.err]).toEqual([0, '']);
    const path = join(out, 'trace.detcd');
    const replayed = JSON.parse(detcdHere('replay', path, '--json').out) as { same: boolean };
    expect(replayed.same).toBe(true);
  });

  it('rejects an invalid call with an error that names the field', { tags: 'slow' }, () => {
    const refused = (request: string): string =>
      detcdHere('replay', trace, '--at', '2s', '--inject', request).err;
    expect(refused(put.replace('"client":1', '"client":9'))).toContain(
      '(call): `client` is 9, which is not a client of this run',
    );
    expect(refused(put.replace('"a"', '""'))).toContain(
      '`request.key` to be a string of 1 to 1024 characters',
    );
    expect(refused(put.replace('"1"}', '1}'))).toContain('`request.value` to be a string');
  });
});
