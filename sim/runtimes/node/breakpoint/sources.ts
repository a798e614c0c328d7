/** The source files behind a script: its own file, or those that its source map names. */
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, isAbsolute, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/** One way to read a script's positions. */
export interface ScriptSources {
  /** The real paths of the files. */
  readonly paths: readonly string[];
  /** Returns the source of a position in the script. Lines and columns start at 0. */
  originOf(line: number, column: number): { readonly path: string; readonly line: number } | undefined;
}

/**
 * Whether `name`, as the user wrote it, is an end of `path`. The name of a dependency's file must include its
 * package, because most packages have an index.js.
 */
export function namesPath(name: string, path: string): boolean {
  if (isAbsolute(name)) return name === path;
  const slashed = path.replaceAll(sep, '/');
  const inPackage = /.*\/node_modules\/(.*)/.exec(slashed)?.[1] ?? '';
  return slashed.endsWith(`/${name}`) && name.length >= inPackage.length;
}

/** The sources of a script whose lines are those of its file. */
export function plainSources(path: string): ScriptSources {
  return { paths: [path], originOf: (line) => ({ path, line }) };
}

/** The sources of a compiled script. `paths` has the real path of each name in the map. */
export function mappedSources(paths: ReadonlyMap<string, string>, parse: () => SourceMap): ScriptSources {
  let map: SourceMap | undefined;
  return {
    paths: [...paths.values()],
    originOf(line, column) {
      const entry = (map ??= parse()).findEntry(line, column);
      if (!('originalLine' in entry) || entry.generatedLine !== line) return undefined;
      return { path: paths.get(entry.originalSource) ?? '', line: entry.originalLine };
    },
  };
}

/** Reads the source map that a file's `sourceMappingURL` comment names, if it has a valid one. */
export function linkedSources(path: string, text: string): ScriptSources | undefined {
  const url = [...text.matchAll(/^\/\/# sourceMappingURL=(\S+)/gm)].at(-1)?.[1];
  if (url === undefined) return undefined;
  try {
    const isInline = url.startsWith('data:');
    const mapPath = isInline ? path : resolve(dirname(path), decodeURI(url));
    const json = isInline ? Buffer.from(url.slice(url.indexOf(',') + 1), 'base64') : readFileSync(mapPath);
    const payload = JSON.parse(json.toString()) as SourceMapPayload;
    const pathOf = (name = ''): string => (name.startsWith('file:') ? fileURLToPath(name) : name);
    const root = resolve(dirname(mapPath), pathOf(payload.sourceRoot));
    const names = payload.sources.filter((name) => name !== null);
    const paths = new Map(names.map((name) => [name, resolve(root, pathOf(name))]));
    return mappedSources(paths, () => new SourceMap(payload));
  } catch {
    // Packages often name maps that they do not ship.
    return undefined;
  }
}
