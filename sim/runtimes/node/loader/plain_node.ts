/**
 * The rules by which plain `node` refuses a module that a compiler or a bundler would accept. Each comes from
 * Node's own code: its type stripping, its scan for the exports of CommonJS, and its check of attributes.
 */
import { posix } from 'node:path';
import thread from 'node:process';
import { BoundedMap } from '../../../base/bounded_map.ts';
import { msg } from '../../../base/message.ts';
import { cachedOnDisk } from '../../../host/disk_cache.ts';
import { cacheEntriesMax } from '../../../host/inputs.ts';
import { builtinOf, isBuiltin } from '../builtins.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { outsideProcesses } from '../isolation.ts';
import { urlOfSimulatedPath } from '../linux.ts';
import { type NodeProcess, sendHeartbeat } from '../process.ts';
import { type Source, tsconfigOf } from './compile.ts';
import type { ExportNames } from './esm.ts';
import type { ImportAttributes } from './esm_transform.ts';
import type { Resolver } from './resolve.ts';

const { codes } = requireInternal('internal/errors') as {
  readonly codes: Record<
    | 'ERR_UNKNOWN_FILE_EXTENSION'
    | 'ERR_UNSUPPORTED_DIR_IMPORT'
    | 'ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING',
    new (...args: unknown[]) => Error
  >;
};
const { validateAttributes } = requireInternal('internal/modules/esm/assert') as {
  readonly validateAttributes: (url: string, format: string, attributes: ImportAttributes) => void;
};
const { parse: scanExports } = internalBinding('cjs_lexer') as {
  readonly parse: (text: string) => [names: Set<string>, reexports: string[]];
};

/** Wraps `compute` in a cache that holds the result for the latest text of each file. */
function byFile<Result>(compute: (text: string) => Result): (filename: string, text: string) => Result {
  const results = new BoundedMap<string, { readonly text: string; readonly result: Result }>(cacheEntriesMax);
  return (filename, text) => {
    const known = results.get(filename);
    if (known?.text === text) return known.result;
    const result = compute(text);
    results.set(filename, { text, result });
    return result;
  };
}

/** TypeScript without its types, or Node's reason for refusing it. */
type Stripped =
  { readonly text: string } | { readonly message: string; readonly code: string; readonly line: number };

const strip = byFile((text): Stripped => {
  const compute = (): Stripped => {
    const { stripTypeScriptTypesForCoverage } = requireInternal('internal/modules/typescript') as {
      readonly stripTypeScriptTypesForCoverage: (text: string) => string;
    };
    try {
      return { text: stripTypeScriptTypesForCoverage(text) };
    } catch (error) {
      const { message, code = '', stack = '' } = error as NodeJS.ErrnoException;
      return { message, code, line: Number(/^.*:(\d+)\n/.exec(stack)?.[1] ?? 1) };
    }
  };
  sendHeartbeat(true);
  try {
    return outsideProcesses(() => cachedOnDisk(['strip types', thread.version, text], compute));
  } finally {
    sendHeartbeat();
  }
});

/** Replaces the types of a module with spaces, as Node does. Throws Node's error if that is not enough. */
export function stripTypes(source: Source): Source {
  const { filename } = source;
  if (filename.includes('/node_modules/'))
    throw new codes.ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING(filename);
  const stripped = strip(filename, source.text);
  if ('text' in stripped) return { ...source, text: stripped.text, isStripped: true };
  const { message, code, line } = stripped;
  const stack = `SyntaxError [${code}]: ${message}\n    at ${filename}:${line}:1`;
  throw Object.assign(new SyntaxError(message), { code, stack });
}

/**
 * Warns of TypeScript that needs a compiler, if not even a tsconfig.json suggests that the project has one.
 */
export function warnIfCompilerNeeded(process: NodeProcess, { filename, realPath, text }: Source): void {
  // This search only saves the loading of Node's parser.
  const mayNeedOne =
    /\b(?:enum|namespace)\s+\w|\bconstructor\s*\([^)]*\b(?:private|protected|public|readonly)\b/;
  if (
    realPath === null ||
    filename.includes('/node_modules/') ||
    !mayNeedOne.test(text) ||
    tsconfigOf(realPath) !== null
  )
    return;
  const stripped = strip(filename, text);
  if ('text' in stripped || stripped.code !== 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX') return;
  process.system.send.warn(
    msg(
      'node/needs-compiler',
      'detcd compiles {file}, but plain `node` would refuse it: {problem}. If a tool such as tsx starts it, add a tsconfig.json.',
      { file: `${filename}:${stripped.line}`, problem: stripped.message },
    ),
  );
}

/** Throws Node's error if it would not import a file or a built-in module with these attributes. */
export function checkImport(filename: string, attributes: ImportAttributes, stripsTypes: boolean): void {
  const extension = isBuiltin(filename) ? '' : posix.extname(filename);
  const isKnown =
    /^(?:\.[cm]?js|\.json|\.node|\.wasm|)$/.test(extension) || (stripsTypes && /^\.[cm]?ts$/.test(extension));
  if (!isKnown) throw new codes.ERR_UNKNOWN_FILE_EXTENSION(extension, filename);
  if (extension !== '.json' && Object.keys(attributes).length === 0) return;
  const url = isBuiltin(filename) ? filename : urlOfSimulatedPath(filename).href;
  validateAttributes(url, extension === '.json' ? 'json' : 'module', attributes);
}

/** Returns Node's error for the import of a directory. */
export function directoryImportError(path: string, from: string): Error {
  return new codes.ERR_UNSUPPORTED_DIR_IMPORT(path, from, urlOfSimulatedPath(path).href);
}

const scan = byFile(scanExports);

/** Returns the exports that Node finds in the text of a CommonJS module, and of those that it re-exports. */
export function commonJsExportsOf(resolver: Resolver, entry: string): Set<string> {
  const names = new Set(['module.exports']);
  const filenames = new Set([entry]);
  for (const filename of filenames) {
    const source = resolver.sourceOf(filename);
    const [own, reexports] = scan(filename, (/\.c?ts$/.test(filename) ? stripTypes(source) : source).text);
    for (const name of own) names.add(name);
    for (const request of reexports)
      try {
        const found = resolver.resolve(request, filename, 'require', ['.js', '.json', '.node']);
        if (found !== null && !isBuiltin(found) && !/\.(?:json|node)$/.test(found)) filenames.add(found);
      } catch {
        // Node skips a re-export that it cannot resolve.
      }
  }
  return names;
}

/** Returns the exports of a built-in module, or undefined for one of which the simulator has only a part. */
export function builtinExportsOf(process: NodeProcess, specifier: string): ExportNames | undefined {
  const name = specifier.replace(/^node:/, '');
  if (/^(?:repl|wasi|trace_events|ffi|sqlite|test\b.*)$/.test(name)) return undefined;
  return {
    has: (key) =>
      Object.hasOwn(builtinOf(process, name), key) ||
      outsideProcesses(() => Object.hasOwn(requireInternal(name) as object, key)),
  };
}
