// Vite's list of bundled licences has no text for a package without a licence file. This Vite plugin adds it.
import { readFileSync } from 'node:fs';
import type { Plugin } from 'vite';

/** The file that has the licence in its first comment, for each such package. */
const licensedFiles: Record<string, string> = { omggif: 'omggif.js', seedrandom: 'seedrandom.js' };

function licenseOf(name: string) {
  const file = licensedFiles[name];
  const source = file && readFileSync(new URL(`../node_modules/${name}/${file}`, import.meta.url), 'utf8');
  const text = source?.replaceAll(/^\/\/ ?/gm, '').match(/^(?:Copyright|\(c\)) [^]*?IN THE SOFTWARE\./m)?.[0];
  if (text === undefined)
    throw new Error(`${name} is bundled, but has no licence file. Add it to tools/license_texts.ts.`);
  return text;
}

export const licenseTexts: Plugin = {
  name: 'license-texts',
  generateBundle: {
    order: 'post',
    handler(_, bundle) {
      for (const file of Object.values(bundle))
        if (file.type === 'asset' && file.fileName.endsWith('LICENSES.md'))
          file.source = String(file.source).replaceAll(
            /(?<=\n)## (\S+) - \d.*\n(?=\n## \S+ - \d|$)/g,
            (heading, name) => `${heading}\n${licenseOf(name)}\n`,
          );
    },
  },
};
