// Software bills of materials in CycloneDX's JSON format. A user's lock file shows neither the packages in detcd's
// bundles nor the sources of an engine, so an audit needs these lists. They have no date, to be reproducible.
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'vite';
import { root } from './setup.ts';

export type Manifest = { name: string; version: string; license?: string };

/** Holds a file for each build target, with the directory of a bundled package on each line. */
const lists = join(root, 'dist/bundled');

/**
 * Returns a Vite plugin that adds the packages in a bundle to its target's list. Vite's own list of licences
 * leaves out web workers and copied files.
 */
export function recordPackages(target: string): Plugin {
  return {
    name: 'record-packages',
    generateBundle(_, bundle) {
      const directories = Object.values(bundle)
        .flatMap((file) => (file.type === 'chunk' ? file.moduleIds : file.originalFileNames))
        .flatMap(
          (path) => /(?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+/.exec(path.replaceAll('\\', '/'))?.[0] ?? [],
        );
      mkdirSync(lists, { recursive: true });
      appendFileSync(join(lists, target), `${[...new Set(directories)].join('\n')}\n`);
    },
  };
}

/** Writes detcd's SBOM, with the packages that these targets have recorded. */
export function writeSbom(targets: string[]) {
  const manifestIn = (directory: string): Manifest =>
    JSON.parse(readFileSync(join(root, directory, 'package.json'), 'utf8'));
  const components = targets
    .flatMap((target) => readFileSync(join(lists, target), 'utf8').match(/.+/g) ?? [])
    .map((directory) => npmComponent(manifestIn(directory)))
    .sort((a, b) => (a.purl < b.purl ? -1 : 1))
    .filter(({ purl }, at, all) => purl !== all[at - 1]?.purl);
  writeFileSync(join(root, 'dist/sbom.cdx.json'), sbomOf(manifestIn('.'), components));
}

/** Returns the SBOM of an engine's package. */
export function engineSbom(
  manifest: Manifest,
  sources: readonly { title: string; version: string; url: string; sha256?: string }[],
) {
  return sbomOf(
    manifest,
    sources.map(({ title, version, url, sha256 }) => ({
      type: 'library',
      name: title,
      version,
      purl: `pkg:generic/${title.toLowerCase()}@${version}`,
      hashes: sha256 && [{ alg: 'SHA-256', content: sha256 }],
      externalReferences: [{ type: 'distribution', url }],
    })),
  );
}

function npmComponent({ name, version, license }: Manifest) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
  return { type: 'library', name, version, purl, licenses: license && [{ expression: license }] };
}

function sbomOf({ name, version }: Manifest, components: object[]): string {
  const metadata = { component: npmComponent({ name, version }) };
  return `${JSON.stringify({ bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components }, null, 2)}\n`;
}
