// The pinned source releases, and how they get into the cache. A tarball is unpacked only if its SHA-256 is the
// pinned one, whether it was downloaded or given with `--source`.
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BuildError, print, sha256, stagesDirectory, type Step } from './stage.ts';

export interface Source {
  title: string;
  version: string;
  debian: string;
  url: string;
  sha256: string;
}

/** The releases that the engines are built from. `debian` is the source package with the same tarball. */
export const sources = {
  postgres: {
    title: 'PostgreSQL',
    version: '18.6',
    debian: 'postgresql-18',
    url: 'https://ftp.postgresql.org/pub/source/v18.6/postgresql-18.6.tar.bz2',
    sha256: '555610c24d53e4316da5b7d3fc25c279d96856d5e0e23ee308c328c5fa881d9f',
  },
  openssl: {
    title: 'OpenSSL',
    version: '3.5.7',
    debian: 'openssl',
    url: 'https://github.com/openssl/openssl/releases/download/openssl-3.5.7/openssl-3.5.7.tar.gz',
    sha256: 'a8c0d28a529ca480f9f36cf5792e2cd21984552a3c8e4aa11a24aa31aeac98e8',
  },
  utilLinux: {
    title: 'util-linux',
    version: '2.41.5',
    debian: 'util-linux',
    url: 'https://www.kernel.org/pub/linux/utils/util-linux/v2.41/util-linux-2.41.5.tar.xz',
    sha256: 'f586e35d320ff537aab3ffeca37e9ecd482ccbe013590db4429a414d8aa6a728',
  },
  valkey: {
    title: 'Valkey',
    version: '9.1.2',
    debian: 'valkey',
    url: 'https://api.github.com/repos/valkey-io/valkey/tarball/refs/tags/9.1.2',
    sha256: '8e8557da7426a51b4e0fb514a65ef6241dc7c85cb408243af389070abf379cec',
  },
};

const tarballOf = (source: Source) => join(dirname(stagesDirectory), 'sources', source.sha256);
const describe = (source: Source) => `${source.title} ${source.version}`;

function store(source: Source, bytes: Uint8Array) {
  mkdirSync(dirname(tarballOf(source)), { recursive: true });
  writeFileSync(tarballOf(source), bytes);
}

/**
 * Copies a local tarball, or the tarballs in a directory, into the cache. Each is recognized by its checksum.
 * Throws a `BuildError` if `path` has no pinned release.
 */
export function addLocalSource(path: string) {
  if (!existsSync(path)) throw new BuildError(`--source ${path} does not exist.`);
  const files = statSync(path).isDirectory() ? readdirSync(path).map((name) => join(path, name)) : [path];
  let found = false;
  for (const file of files.filter((each) => statSync(each).isFile())) {
    const bytes = readFileSync(file);
    const checksum = sha256(bytes);
    const source = Object.values(sources).find((each) => each.sha256 === checksum);
    if (source !== undefined) store(source, bytes);
    found ||= source !== undefined;
  }
  if (found) return;
  const pinned = Object.values(sources).map((source) => `\n  ${source.sha256}  ${describe(source)}`);
  throw new BuildError(
    `--source ${path} matches no pinned release. Pass a tarball with one of these SHA-256 checksums:${pinned.join('')}`,
  );
}

/** Downloads a release into the cache, unless it is there. Throws a `BuildError` if that fails. */
export async function fetchSource(source: Source) {
  const tarball = tarballOf(source);
  if (existsSync(tarball) && sha256(readFileSync(tarball)) === source.sha256) return;
  print(`Downloading ${describe(source)} from ${source.url}`);
  const fix = 'Download the tarball in another way, and pass it with --source.';
  let bytes;
  try {
    const response = await fetch(source.url);
    if (!response.ok) throw new Error(`HTTP status ${response.status}`);
    bytes = Buffer.from(await response.arrayBuffer());
  } catch (error) {
    const { cause, message } = error as Error & { cause?: Error };
    throw new BuildError(`Cannot download ${source.url}: ${cause?.message ?? message}. ${fix}`);
  }
  if (sha256(bytes) !== source.sha256)
    throw new BuildError(
      `${source.url} has the SHA-256 ${sha256(bytes)}, not the pinned ${source.sha256}. ${fix}`,
    );
  store(source, bytes);
}

/** Unpacks a fetched release into the directory of the stage that `step` builds. */
export async function unpack(step: Step, source: Source) {
  await step.run('tar', ['-xf', tarballOf(source), '--strip-components=1']);
}
