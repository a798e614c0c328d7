/** The built viewer's files, for the servers of `detcd view` and the fleet's dashboard. */
import { readFile } from 'node:fs/promises';
import type { OutgoingHttpHeaders } from 'node:http';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/serve/config/package_root.ts';

export const viewerFolder = fileURLToPath(new URL('dist/viz', packageRoot));

/** Reads one of the viewer's files. Returns null if `path` is not one of them. */
export async function readViewerFile(path: string): Promise<Buffer | null> {
  return /^\/(?:assets\/)?[\w-]+\.\w+(?:\.map)?$/.test(path)
    ? readFile(join(viewerFolder, path)).catch(() => null)
    : null;
}

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.json': 'application/json',
};

export function headersOf(path: string): OutgoingHttpHeaders {
  return {
    'content-type': contentTypes[extname(path)] ?? 'application/octet-stream',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-cache',
  };
}
