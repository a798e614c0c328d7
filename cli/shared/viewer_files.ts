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

const docsPaths = /^\/(?:(?:docs|examples)(?:\/|$)|(?:README|CHANGELOG|CONTRIBUTING)\.md$)/;

/** Reads one of the viewer's files, or a page of the docs. Returns null if `path` is neither. */
export async function readViewerFile(path: string): Promise<Buffer | null> {
  if (docsPaths.test(path)) return (await import('./docs_pages.ts')).readDocsFile(path);
  return /^\/(?:assets\/)?[\w-]+\.\w+$/.test(path)
    ? readFile(join(viewerFolder(), path)).catch(() => null)
    : null;
}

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
  // The docs, and the examples' sources, are served as HTML.
  const isPage = docsPaths.test(path) && !/\.(?:png|gif)$/.test(path);
  return {
    'content-type': contentTypes[isPage ? '.html' : extname(path)] ?? 'application/octet-stream',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-cache',
  };
}
