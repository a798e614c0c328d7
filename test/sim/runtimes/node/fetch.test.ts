/** A program's `fetch` and `WebSocket` come from the undici package, and must behave like Node's own copy. */
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { node, run } from '../../../../sim/api/library.ts';
import { root } from '../../../tidy/sources.ts';
import { project } from './project.ts';

const undiciFolder = join(root, 'node_modules/undici');
const testdata = (name: string): string => readFileSync(new URL(`testdata/${name}`, import.meta.url), 'utf8');

it("the undici package has the major version of Node's copy", () => {
  const { version } = JSON.parse(readFileSync(join(undiciFolder, 'package.json'), 'utf8'));
  expect(Number.parseInt(version, 10)).toBe(Number.parseInt(process.versions['undici'] ?? '', 10));
});

it('`fetch` and `WebSocket` behave as in the real Node', { tags: 'slow' }, () => {
  const cwd = project({ 'a.mjs': testdata('fetch.mjs') });
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost';
  execFileSync('openssl', `${request} -keyout test.pem -out test.pem`.split(' '), { cwd, stdio: 'ignore' });
  symlinkSync(undiciFolder, join(cwd, 'node_modules/undici'), 'junction');
  const nodeArgs = ['--no-warnings'];
  const real = execFileSync(process.execPath, [...nodeArgs, 'a.mjs'], { cwd, encoding: 'utf8' });
  let lines: string[] = [];
  const { violations } = run({
    machines: { a: node(join(cwd, 'a.mjs'), { nodeArgs, restart: 'never' }) },
    nemesis: { faults: [] },
    check: ({ logs }) => void (lines = logs().map(({ text }) => text)),
  });
  expect(violations).toEqual([]);
  expect(lines).toEqual(real.trimEnd().split('\n'));
  expect(lines).toEqual(expect.arrayContaining(['zstd "decoded"', 'userAgent "node"', 'httpVersion "2.0"']));
});
