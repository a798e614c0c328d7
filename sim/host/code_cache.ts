/**
 * V8's code cache for detcd's own bundle. Node's compile cache is missing in Node 20, and a library cannot
 * turn it on for its own modules alone. So the build turns each large chunk into a function in a script
 * (tools/cached_chunks.ts), which this module compiles with the cached bytecode.
 *
 * The cache is taken after a thread's first run, so it also has the functions that V8 compiles on first use.
 * V8 does not check the data against the source or for damage. The entry's name and checksum do that.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import thread from 'node:process';
import { fileURLToPath } from 'node:url';
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { runInThisContext, Script } from 'node:vm';
import { cacheFolder, contentHash, entryPathOf, readEntry, writeEntry } from './disk_cache.ts';

/** A chunk's code. It takes the URL of its ES module and its imports, and returns its exports. */
type Chunk = (url: string, ...imports: unknown[]) => unknown[];

/** The scripts that were compiled without a cache. `tag` identifies V8's version and flags at that time. */
const unsaved: { readonly script: Script; readonly entry: string; readonly tag: number }[] = [];

/**
 * Whether Node's loader must load the chunks. Only it applies source maps, exact coverage needs freshly
 * compiled code, and in a test runner's sandbox a script would get the outer context's globals.
 */
function needsNodeLoader(): boolean {
  const { NODE_DISABLE_COMPILE_CACHE, NODE_V8_COVERAGE } = thread.env;
  return (
    cacheFolder === null ||
    Boolean(NODE_DISABLE_COMPILE_CACHE || NODE_V8_COVERAGE) ||
    thread.sourceMapsEnabled ||
    runInThisContext('globalThis') !== globalThis
  );
}

/** Evaluates the `.cjs` file that belongs to the ES module at `url`, and returns its exports. */
export function evaluateChunk(url: string, ...imports: unknown[]): unknown[] {
  const filename = fileURLToPath(url).replace(/\.js$/, '.cjs');
  const chunk = needsNodeLoader() ? (createRequire(url)(filename) as Chunk) : compileChunk(filename);
  return chunk(url, ...imports);
}

function compileChunk(filename: string): Chunk {
  const source = readFileSync(filename);
  const tag = cachedDataVersionTag();
  const entry = entryPathOf([
    'code',
    filename,
    contentHash(source),
    thread.version,
    thread.arch,
    tag,
  ]) as string;
  const cachedData = readEntry(entry);
  const script = new Script(`(function (module) {${source.toString()}\n})`, { filename, cachedData });
  if (cachedData === undefined || script.cachedDataRejected === true) unsaved.push({ script, entry, tag });
  const module = { exports: undefined as unknown };
  (script.runInThisContext() as (module: object) => void)(module);
  return module.exports as Chunk;
}

/** Stores the code that this thread has compiled, for each chunk that had no cache. Call it after a run. */
export function saveCodeCache(): void {
  for (const { script, entry, tag } of unsaved.splice(0))
    if (tag === cachedDataVersionTag()) writeEntry(entry, script.createCachedData());
}

/** Sets flags of V8. It saves the cache first, because the next process would reject one with these flags. */
export function setV8Flags(flags: string): void {
  saveCodeCache();
  setFlagsFromString(flags);
}
