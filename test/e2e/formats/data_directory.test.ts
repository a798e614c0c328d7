/** A server starts on the data directories that earlier commits wrote, and has all their data. */
import { execFile, execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { bin } from '../../cli/run_here.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { withDetcd } from '../../core/serve/in_process_detcd.ts';
import {
  expectedOf,
  fixtureBytes,
  fixtureNames,
  fixturesNamed,
  fixtureText,
} from '../../support/formats/fixtures.ts';

/** The queries of write.sh. */
const queries = [
  ['get', '', '--prefix'],
  ['get', '', '--prefix', '--rev', '4'],
  ['user', 'list'],
  ['role', 'list'],
  ['lease', 'list'],
];

/** The responses are compared as text, because their ids have 64 bits. A restart starts a new term. */
const withoutTerm = (json: string): string => json.replaceAll(/"raft_term":\d+/g, '');

it.each(fixturesNamed(fixtureNames.dataDirectory))(
  '%s has its keys, revisions, leases and users',
  { tags: 'slow' },
  async (fixture) => {
    const directory = project({});
    execFileSync('tar', ['-xf', '-'], { cwd: directory, input: fixtureBytes(fixture) });
    await withDetcd({ directory, args: ['--election-timeout=500'] }, async ({ url }) => {
      const ctl = (args: readonly string[]) =>
        promisify(execFile)(process.execPath, [
          bin,
          'etcd',
          'ctl',
          '--endpoints',
          url,
          '--dial-timeout=60s',
          '--command-timeout=60s',
          '-w',
          'json',
          ...args,
        ]);
      let responses = '';
      for (const query of queries) responses += (await ctl(query)).stdout;
      expect(withoutTerm(responses)).toBe(withoutTerm(fixtureText(expectedOf(fixture, 'jsonl'))));
      await expect(ctl(['get', 'a', '--rev', '2'])).rejects.toThrow('compacted');
    });
  },
);
