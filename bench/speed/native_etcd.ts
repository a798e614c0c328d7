/** The release of etcd that the benchmarks run natively. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail, root } from '../../tools/setup.ts';

export const nativeVersion = 'v3.6.18';

/** Builds the release without the simulator, which needs Go, and returns the path of the executable. */
function build(): string {
  const cwd = join(root, 'dist/native-etcd', nativeVersion);
  const path = join(cwd, 'etcd');
  if (existsSync(path)) return path;
  const server = 'go.etcd.io/etcd/server/v3';
  const options = { cwd, env: { ...process.env, CGO_ENABLED: '0' } };
  mkdirSync(cwd, { recursive: true });
  // `go install` refuses a module that has `replace` directives, as etcd's does.
  writeFileSync(join(cwd, 'go.mod'), 'module native\n');
  execFileSync('go', ['get', `${server}@${nativeVersion}`], options);
  execFileSync('go', ['build', '-o', 'etcd', server], options);
  return path;
}

/** Returns the executable in NATIVE_ETCD, or else builds one. Exits if it is another release. */
export function nativeEtcd(): string {
  const path = process.env['NATIVE_ETCD'] ?? build();
  if (!execFileSync(path, ['--version'], { encoding: 'utf8' }).includes(`: ${nativeVersion.slice(1)}\n`))
    fail(`NATIVE_ETCD: expected etcd ${nativeVersion}, but "${path}" is another release.`);
  return path;
}
