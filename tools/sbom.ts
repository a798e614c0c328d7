// Software bills of materials in CycloneDX's JSON format. A user's lock file shows neither the packages in detcd's
// bundles nor the sources of an engine, so an audit needs these lists. They have no date, to be reproducible.
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './setup.ts';

/** @typedef {{ name: string, version: string, license?: string }} Manifest */

/** Holds a file for each build target, with the directory of a bundled package on each line. */
const lists = join(root, 'dist/bundled');

/**
 * Returns a Vite plugin that adds the packages in a bundle to its target's list. Vite's own list of licences
 * leaves out web workers and copied files.
 * @param {string} target
 * @returns {import('vite').Plugin}
 */
export function recordPackages(target) {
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

/**
 * Writes detcd's SBOM, with the packages that these targets have recorded.
 * @param {string[]} targets
 */
export function writeSbom(targets) {
  /** @type {(directory: string) => Manifest} */
  const manifestIn = (directory) => JSON.parse(readFileSync(join(root, directory, 'package.json'), 'utf8'));
  const components = targets
    .flatMap((target) => readFileSync(join(lists, target), 'utf8').match(/.+/g) ?? [])
    .map((directory) => npmComponent(manifestIn(directory)))
    .sort((a, b) => (a.purl < b.purl ? -1 : 1))
    .filter(({ purl }, at, all) => purl !== all[at - 1]?.purl);
  writeFileSync(join(root, 'dist/sbom.cdx.json'), sbomOf(manifestIn('.'), components));
}

/**
 * Returns the SBOM of an engine's package.
 * @param {Manifest} manifest
 * @param {readonly { title: string, version: string, url: string, sha256?: string }[]} sources
 */
export function engineSbom(manifest, sources) {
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

/** @param {Manifest} manifest */
function npmComponent({ name, version, license }) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
  return { type: 'library', name, version, purl, licenses: license && [{ expression: license }] };
}

/** @type {(manifest: Manifest, components: object[]) => string} */
function sbomOf({ name, version }, components) {
  const metadata = { component: npmComponent({ name, version }) };
  return `${JSON.stringify({ bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components }, null, 2)}\n`;
}
