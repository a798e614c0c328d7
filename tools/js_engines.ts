// `node tools/js_engines.ts [FOLDER]`: checks that simulations are identical in other JavaScript engines, by
// comparing their trace digests with those in test/sim/services/etcd/testdata/digests.json. The engines are installed from
// npm into FOLDER (default: a folder in the temporary directory, kept between runs).
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { root } from './setup.ts';

export type Engine = { name: string; package: string; version: string; binary: string };
/** The digests of three seeds, by scenario name. */
export type Digests = Record<string, readonly string[]>;

const suffix = process.platform === 'win32' ? '.exe' : '';

export const engines: Engine[] = [
  {
    name: 'Bun',
    package: `@oven/bun-${process.platform === 'win32' ? 'windows' : process.platform}-${process.arch === 'arm64' ? 'aarch64' : process.arch}`,
    version: '1',
    binary: `bin/bun${suffix}`,
  },
];

export const defaultFolder = join(tmpdir(), 'detcd-engines');

/** Returns the path of the engine's binary, and installs it if necessary. Returns null if that fails. */
export function binaryOf(engine: Engine, folder = defaultFolder) {
  const own = join(folder, engine.name.replaceAll(/[^\w]/g, '-'));
  const binary = join(own, 'node_modules', ...engine.package.split('/'), engine.binary);
  if (!existsSync(binary)) {
    mkdirSync(own, { recursive: true });
    const wanted = `${engine.package}@${engine.version}`;
    const args = [
      'install',
      '--prefix',
      own,
      '--no-save',
      '--no-audit',
      '--no-fund',
      '--loglevel=error',
      wanted,
    ];
    spawnSync('npm', args, { stdio: 'ignore', timeout: 300_000, shell: process.platform === 'win32' });
  }
  return existsSync(binary) && spawnSync(binary, ['--version']).status === 0 ? binary : null;
}

/** Runs corpus_digests.ts with this engine and returns the trace digests by scenario. */
export function digestsWith(binary: string): Digests {
  const script = fileURLToPath(new URL('corpus_digests.ts', import.meta.url));
  const { status, stdout, stderr } = spawnSync(binary, [script], { cwd: root, encoding: 'utf8' });
  if (status !== 0) throw new Error(`${binary} exited with ${status}: ${stderr.slice(-2000)}`);
  return JSON.parse(stdout);
}

/** Returns the scenarios whose digests differ from the stored (`pinned`) ones, with both values. */
export function differences(found: Digests, pinned: Digests) {
  return Object.entries(pinned)
    .filter(([name, digests]) => JSON.stringify(found[name]) !== JSON.stringify(digests))
    .map(([name, digests]) => ({ scenario: name, found: found[name] ?? [], pinned: digests }));
}

export function pinnedDigests(): Digests {
  return JSON.parse(readFileSync(join(root, 'test/sim/services/etcd/testdata/digests.json'), 'utf8'));
}

function main(folder?: string) {
  let differ = false;
  for (const engine of engines) {
    const binary = binaryOf(engine, folder);
    if (binary === null) {
      process.stdout.write(`${engine.name}: could not install ${engine.package}@${engine.version}\n`);
      continue;
    }
    const version = spawnSync(binary, ['--version'], { encoding: 'utf8' }).stdout.trim();
    const startMs = performance.now();
    const found = digestsWith(binary);
    const others = differences(found, pinnedDigests());
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    const outcome = others.length === 0 ? 'the same digests' : `${others.length} differ:`;
    process.stdout.write(
      `${engine.name} (${version}): ${outcome} in ${Object.keys(found).length} scenarios, ${seconds} s\n`,
    );
    for (const other of others) process.stdout.write(`  ${JSON.stringify(other)}\n`);
    differ ||= others.length > 0;
  }
  process.exitCode = differ ? 1 : 0;
}

if (import.meta.main) main(process.argv[2]);
