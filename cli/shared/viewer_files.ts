/** The built viewer's files and the docs, for the servers of `detcd view` and the fleet's dashboard. */
import { readFile } from 'node:fs/promises';
import type { OutgoingHttpHeaders } from 'node:http';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildIfMissing } from '../../sim/files/build_on_demand.ts';
import { packageRoot } from '../../core/host/package_root.ts';

/** Returns the directory of the viewer's files. In a clone, the first call builds them. */
export function viewerFolder(): string {
  buildIfMissing('viewer');
  return fileURLToPath(new URL('dist/viz', packageRoot));
}

const docsPaths = /^\/(?:docs\/|examples\/|(?:overview|CHANGELOG|CONTRIBUTING|SECURITY)\.html$)/;

/** Reads one of the viewer's files, or one of the docs. Returns null if `path` is neither. */
export async function readViewerFile(path: string): Promise<Buffer | null> {
  if (docsPaths.test(path)) {
    const { DocsSite } = await import('../docs/site.ts');
    // Reading the docs for each request takes milliseconds, and shows an author's edits at once.
    return DocsSite.read()
      .then((site) => site.file(withIndex(path).slice(1)))
      .catch(() => null);
  }
  if (!/^\/(?:assets\/)?[\w-]+\.\w+$/.test(path)) return null;
  const file = await readFile(join(viewerFolder(), path)).catch(() => null);
  // The start page links to the docs only if its server has them.
  return file !== null && path === '/index.html' ? Buffer.from(withMeta(file, 'name="detcd-docs"')) : file;
}

/** Adds a `<meta>` element with these attributes to a page. */
export const withMeta = (page: Buffer | string, attributes: string): string =>
  page.toString().replace('</head>', () => `<meta ${attributes} /></head>`);

const withIndex = (path: string): string => path.replace(/\/$/, '/index.html');

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.json': 'application/json',
  '.png': 'image/png',
  '.gif': 'image/gif',
};

export function headersOf(path: string): OutgoingHttpHeaders {
  return {
    'content-type': contentTypes[extname(withIndex(path))] ?? 'application/octet-stream',
    'x-content-type-options': 'nosniff',
    // Another site could otherwise load a scenario's bundle with a script tag, and read its functions.
    'cross-origin-resource-policy': 'same-origin',
    'cache-control': 'no-cache',
  };
}
