/** The sizes of the package and the viewer. They are reported, never enforced. */
import { execSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import type { Figure } from './measure.ts';

const viewer = new URL('dist/viz/', packageRoot);
const read = (file: string): Buffer => readFileSync(new URL(file, viewer));

function gzipped(name: string, files: readonly string[]): Figure {
  const bytes = files.reduce((sum, file) => sum + gzipSync(read(file), { level: 9 }).length, 0);
  return { name, unit: 'kB gzipped', value: bytes / 1000 };
}

export function benchSizes(): Figure[] {
  const output = execSync('npm pack --dry-run --json', { cwd: packageRoot, encoding: 'utf8' });
  const [tarball] = JSON.parse(output) as [{ size: number; unpackedSize: number }];
  const html = read('index.html').toString();
  const assets = readdirSync(new URL('assets', viewer))
    .filter((file) => !file.endsWith('.map'))
    .map((file) => `assets/${file}`);
  const initial = assets.filter((file) => html.includes(file) || file.includes('/load_worker-'));
  const simulator = assets.filter((file) => file.includes('/run_worker-'));
  const lazy = assets.filter((file) => !initial.includes(file) && !simulator.includes(file));
  return [
    { name: 'package tarball', unit: 'MB', value: tarball.size / 1e6 },
    { name: 'package unpacked, without dependencies', unit: 'MB', value: tarball.unpackedSize / 1e6 },
    gzipped('viewer: fetched to show a trace', ['index.html', ...initial]),
    gzipped('viewer: fetched on demand', lazy),
    gzipped('viewer: simulator', simulator),
    {
      name: 'standalone report, without its trace',
      unit: 'kB',
      value: read('standalone.html').length / 1000,
    },
  ];
}
