import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readRunFile } from '../../sim/files/run_files.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { ownBuildName } from '../../sim/trace/fingerprint.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { detcdHere } from './run_here.ts';

const otherBuild = 'recorded by another build of detcd';
const old = fileURLToPath(new URL('../support/formats/c9e1ce23/power-failure.detcd', import.meta.url));
let folder = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-other-build-'));
  const sizes = ['--members', '3', '--clients', '1', '--duration', '2s'];
  detcdHere('run', 'power-failure', '--seed', '7', ...sizes, '--out', join(folder, 'run'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Writes a copy of this build's run with other fields, and returns its path. */
function edited(name: string, fields: Partial<RunInfo>): string {
  const { info, trace } = readRunFile(join(folder, 'run'));
  const path = join(folder, `${name}.detcd`);
  writeFileSync(path, encodeRunFile({ info: { ...info, ...fields }, trace }));
  return path;
}

function outputOf(...args: string[]): string {
  const { out, err } = detcdHere(...args);
  return (out + err).replaceAll(/\s+/g, ' ');
}

describe('a replay of a built-in scenario that diverges', { tags: 'slow' }, () => {
  const commands = [
    (path: string) => ['replay', path],
    (path: string) => ['replay', path, '--at', '1.5s', '--no-out'],
    (path: string) => [
      'etcd',
      'export',
      path,
      '--member',
      'n1',
      '--at',
      '1.5s',
      '--out',
      join(folder, 'data'),
    ],
  ];
  const diverges = /diverge|no longer replays/;

  it('says that another build recorded it', () => {
    const other = edited('other', { seed: '8', fingerprint: { [ownBuildName]: '0123456789ab' } });
    for (const args of commands.flatMap((command) => [command(old), command(other)])) {
      const output = outputOf(...args);
      expect(output).toMatch(diverges);
      expect(output).toContain(otherBuild);
    }
    expect(JSON.parse(detcdHere('replay', old, '--json').out)).toMatchObject({ changed: [ownBuildName] });
  });

  it('does not say so if this build recorded it', () => {
    const same = edited('same', { seed: '8' });
    for (const command of commands) {
      const output = outputOf(...command(same));
      expect(output).toMatch(diverges);
      expect(output).not.toContain(otherBuild);
    }
    expect(JSON.parse(detcdHere('replay', same, '--json').out)).toMatchObject({ same: false, changed: [] });
  });
});

it('says why a failure does not recur for `shrink`, only if the build differs', { tags: 'slow' }, () => {
  const failed = fileURLToPath(new URL('../support/formats/ab28c6a9/shrunk.detcd', import.meta.url));
  const { verdict } = readRunFile(failed).info;
  const shrink = (path: string): string => outputOf('shrink', path, '--jobs', '1', '--no-out');
  expect(shrink(edited('failed-elsewhere', { verdict, build: '0.0.1' }))).toContain(otherBuild);
  const output = shrink(edited('failed-here', { verdict }));
  expect(output).toContain('no violation to shrink');
  expect(output).not.toContain(otherBuild);
});
