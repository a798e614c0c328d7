// Counts the work of a Node process. The counts do not depend on the machine's speed or load.
//
//     tokens   the source tokens of detcd that were executed. V8's block coverage counts how often each block
//              ran, and a block weighs as many tokens as it has, without those of the blocks and functions
//              inside it
//     bytes    the bytes allocated on the JavaScript heap, by any code. This also covers the programs under
//              test, and built-in functions such as `JSON.stringify`, whose work has no tokens
//
// Both have a total for all threads, and a share for each of detcd's source files. The files' bytes are those
// of the main thread, and include the functions outside detcd that the file calls. A third count has only a
// total:
//
//     buffers  the bytes of typed arrays and of WebAssembly memory that the main thread allocated, outside
//              the heap
//
// No count sees the inside of WebAssembly, a built-in function that allocates nothing, or V8's compilers.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { HeapProfiler } from 'node:inspector';
import { SourceMap } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { transformSync } from 'rolldown/utils';

export interface Count {
  total: number;
  byFile: Record<string, number>;
}

export interface Work {
  tokens: Count;
  bytes: Count;
  buffers: Count;
}

interface Block {
  startOffset: number;
  endOffset: number;
  count: number;
}

interface ScriptCoverage {
  url: string;
  functions: { ranges: Block[] }[];
}

type HeapNode = HeapProfiler.SamplingHeapProfileNode;

type SourceLookup = (url: string, line: number) => string | undefined;

const nodeOptions = [
  // Optimized code avoids some allocations, and it is ready at a different point in each process.
  '--no-opt',
  '--no-maglev',
  // Each collection prints the bytes allocated since the last one. Frequent collections leave few uncounted.
  '--trace-gc-nvp',
  '--max-semi-space-size=4',
  // The printed bytes are inexact around a major collection, and an incremental one is paced by the clock.
  '--initial-old-space-size=2048',
  '--no-incremental-marking',
  '--single-threaded-gc',
  '--expose-gc',
  '--sampling-heap-profiler-suppress-randomness',
];

/**
 * Copies a TypeScript module and the siblings that it imports to `folder` as JavaScript, and returns the
 * copy's path. Otherwise Node's type stripper would run in the counted process, and add its own work.
 */
function withoutTypes(path: string, folder: string): string {
  const code = transformSync(path, readFileSync(path, 'utf8')).code.replaceAll(
    /(?<= from ['"]\.\/)\w+\.ts(?=['"])/g,
    (name) => basename(withoutTypes(join(dirname(path), name), folder)),
  );
  const copy = join(folder, `${basename(path, '.ts')}.mjs`);
  writeFileSync(copy, code);
  return copy;
}

/**
 * Runs `node ARGS`, and returns its work. `bundle` is the directory of detcd's scripts and their source maps.
 * Throws if the process fails.
 */
export function countWork(args: string[], bundle: string): Work {
  const out = mkdtempSync(join(tmpdir(), 'detcd-work-'));
  const read = (name: string) => JSON.parse(readFileSync(join(out, name), 'utf8'));
  try {
    const sampler = pathToFileURL(withoutTypes(join(import.meta.dirname, 'sample_heap.ts'), out));
    const command = args.map((each) => (each.endsWith('.ts') ? withoutTypes(each, out) : each));
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [...nodeOptions, `--import=${sampler.href}`, ...command],
      {
        // A whole test runs under node:test, even if vitest has started this count.
        env: { ...process.env, VITEST: undefined, NODE_OPTIONS: '', NODE_V8_COVERAGE: out },
        maxBuffer: Infinity,
        encoding: 'utf8',
      },
    );
    if (status !== 0) throw new Error(`node ${args.join(' ')} failed:\n${stderr}`);
    const sourceAt = sourceLookup(bundle);
    const { head, bufferBytes } = read('heap.json');
    const work: Work = {
      tokens: { total: 0, byFile: {} },
      bytes: { total: 0, byFile: {} },
      buffers: { total: bufferBytes, byFile: {} },
    };
    // Each thread writes a file.
    for (const name of readdirSync(out).filter((each) => each.startsWith('coverage'))) {
      const scripts: ScriptCoverage[] = read(name).result;
      // The watchdog's thread polls by the wall clock, so its work depends on the machine's load.
      if (scripts.some(({ url }) => url.endsWith('/watchdog_thread.js'))) continue;
      for (const script of scripts) addTokens(script, sourceAt, work.tokens.byFile);
    }
    work.tokens.total = sum(Object.values(work.tokens.byFile));
    addBytes(head, undefined, sourceAt, work.bytes.byFile);
    // A count can be negative, which V8 prints as unsigned.
    for (const [, bytes = ''] of stdout.matchAll(/\ballocated"?[=:] ?(\d+)/g))
      work.bytes.total += Number(BigInt.asIntN(64, BigInt(bytes)));
    return work;
  } finally {
    rmSync(out, { recursive: true });
  }
}

const sum = (values: number[]) => values.reduce((a, b) => a + b, 0);

/** Returns a function that finds the source file of a line of a script in `bundle`. Lines count from 0. */
function sourceLookup(bundle: string): SourceLookup {
  const prefix = pathToFileURL(bundle).href;
  const maps = new Map<string, SourceMap | null>();
  return (url, line) => {
    if (!url.startsWith(prefix)) return undefined;
    const path = `${fileURLToPath(url)}.map`;
    if (!maps.has(url))
      maps.set(url, existsSync(path) ? new SourceMap(JSON.parse(readFileSync(path, 'utf8'))) : null);
    const entry = maps.get(url)?.findEntry(line, Infinity) ?? {};
    return 'originalSource' in entry ? String(entry.originalSource) : undefined;
  };
}

/** A string, a name, a number or an operator. Brackets and separators do no work. */
const token = /"(?:\\.|[^"\\])*"|[\w$]+|[-+*/%<>=!&|^?]+/g;

/** Adds the executed tokens of a script to the source files that they come from. */
function addTokens({ url, functions }: ScriptCoverage, sourceAt: SourceLookup, byFile: Count['byFile']) {
  if (sourceAt(url, Infinity) === undefined) return;
  const text = readFileSync(fileURLToPath(url), 'utf8');
  // Blocks nest, so painting the longer ones first leaves each character with the count of its innermost
  // block.
  const counts = new Float64Array(text.length);
  const blocks = functions.flatMap(({ ranges }) => ranges);
  blocks.sort((a, b) => b.endOffset - b.startOffset - (a.endOffset - a.startOffset));
  for (const { startOffset, endOffset, count } of blocks) counts.fill(count, startOffset, endOffset);
  let offset = 0;
  for (const [number, line] of text.split('\n').entries()) {
    const tokens = sum([...line.matchAll(token)].map(({ index }) => counts[offset + index] ?? 0));
    offset += line.length + 1;
    const file = tokens === 0 ? undefined : sourceAt(url, number);
    if (file !== undefined) byFile[file] = (byFile[file] ?? 0) + tokens;
  }
}

/** Adds the bytes of a call tree to the innermost source file on each stack. */
function addBytes(
  { callFrame, selfSize, children }: HeapNode,
  caller: string | undefined,
  sourceAt: SourceLookup,
  byFile: Count['byFile'],
) {
  // The profile names a CommonJS script by its path.
  const url = isAbsolute(callFrame.url) ? pathToFileURL(callFrame.url).href : callFrame.url;
  const file = sourceAt(url, callFrame.lineNumber) ?? caller;
  if (file !== undefined) byFile[file] = (byFile[file] ?? 0) + selfSize;
  for (const child of children) addBytes(child, file, sourceAt, byFile);
}
