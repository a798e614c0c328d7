/**
 * Assembles a checkout of etcd from the modules of a release, because Go's proxy does not serve repositories.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Revert } from './rows.ts';

/** The directories of the server and of the modules that it replaces with its neighbours. */
const directories = ['server', 'api', 'pkg', 'client/pkg', 'client/v3'];

/** Writes a checkout of a release of 3.6 or later to `directory`, with a fix reverted. */
export function writeCheckout(release: string, { file, edits }: Revert, directory: string) {
  rmSync(directory, { recursive: true, force: true });
  for (const each of directories) {
    const module = `go.etcd.io/etcd/${each.replace(/\/v3$/, '')}/v3@${release}`;
    const listing = execFileSync('go', ['mod', 'download', '-json', module], { cwd: tmpdir() });
    const copy = join(directory, each);
    cpSync(JSON.parse(String(listing)).Dir, copy, { recursive: true });
    // Go's cache is read-only.
    for (const name of ['', ...readdirSync(copy, { recursive: true, encoding: 'utf8' })])
      chmodSync(join(copy, name), 0o755);
  }
  let source = readFileSync(join(directory, file), 'utf8');
  for (const [pattern, replacement] of edits) {
    if (!pattern.test(source)) throw new Error(`${file} of ${release} has no match for ${pattern}`);
    source = source.replace(pattern, replacement);
  }
  writeFileSync(join(directory, file), source);
}
