/** The sizes of the package and the viewer. */
import { execSync } from 'node:child_process';
import { lstatSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { packageRoot } from '../../core/host/package_root.ts';
import type { Figure } from './measure.ts';

const viewer = new URL('dist/viz/', packageRoot);
const read = (file: string): Buffer => readFileSync(new URL(file, viewer));

function gzipped(name: string, files: readonly string[]): Figure {
  const bytes = files.reduce((sum, file) => sum + gzipSync(read(file), { level: 9 }).length, 0);
  return { name, unit: 'kB gzipped', value: bytes / 1000 };
}

/** Returns the total size of the files below a directory. */
export function bytesBelow(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((path) => lstatSync(join(directory, path)))
    .reduce((sum, file) => sum + (file.isFile() ? file.size : 0), 0);
}

interface Tarball {
  readonly filename: string;
  readonly size: number;
  readonly unpackedSize: number;
}

/** Packs detcd and the fleet, and installs one after the other into an empty project. */
function packageSizes(): Figure[] {
  const project = mkdtempSync(join(tmpdir(), 'detcd-sizes-'));
  const npm = (cwd: string | URL, words: string): string =>
    execSync(`npm ${words} --loglevel=error`, { cwd, encoding: 'utf8', maxBuffer: Infinity });
  const pack = (words: string): Tarball =>
    JSON.parse(npm(packageRoot, `pack ${words} --json --pack-destination "${project}"`))[0];
  const install = ({ filename }: Tarball): number => {
    npm(project, `install --no-audit --no-fund --ignore-scripts ./${filename}`);
    return bytesBelow(join(project, 'node_modules'));
  };
  try {
    writeFileSync(join(project, 'package.json'), '{}');
    const tarball = pack('');
    const bytes = {
      'package tarball': tarball.size,
      'package unpacked, without dependencies': tarball.unpackedSize,
      'package installed, with dependencies': install(tarball),
      'package and fleet installed': install(pack('--workspace fleet')),
    };
    return Object.entries(bytes).map(([name, value]) => ({ name, unit: 'MB', value: value / 1e6 }));
  } finally {
    rmSync(project, { recursive: true });
  }
}

export function benchSizes(): Figure[] {
  const html = read('index.html').toString();
  const assets = readdirSync(new URL('assets', viewer)).map((file) => `assets/${file}`);
  const initial = assets.filter((file) => html.includes(file) || file.includes('/load_worker-'));
  const simulator = assets.filter((file) => file.includes('/run_worker-'));
  const lazy = assets.filter((file) => !initial.includes(file) && !simulator.includes(file));
  return [
    ...packageSizes(),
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
