/** The bundler's child process. It reads a `BundleRequest` and prints a `BundleResult`, both as JSON. */
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { compileFunction } from 'node:vm';
import type * as Esbuild from 'esbuild-wasm';
import type { BundleRequest, BundleResult } from './bundler.ts';
import { adaptAsync, withoutAsync } from './bundler_async.ts';
import { confinedNamespace, confinedOptions } from './bundler_confined.ts';
import { deferPackages, failuresOf, packageAt, programNamespace, programOptions } from './bundler_program.ts';
import {
  type BundleAttempt,
  hoistImports,
  runnerNamespace,
  scenarioOptions,
  secondPassOptions,
} from './bundler_scenario.ts';

declare const WebAssembly: { readonly Module: new (bytes: Uint8Array) => object };

/**
 * Returns a function of `fs` that calls back at once. Go waits for each call, so a thread would only cost
 * time.
 */
function atOnce(name: string): (...args: unknown[]) => void {
  const call = Reflect.get(fs, `${name}Sync`) as (...args: unknown[]) => unknown;
  return (...args) => {
    const callback = args.pop() as (error: unknown, result?: unknown) => void;
    let result: unknown;
    try {
      result = call(...args);
    } catch (error) {
      return callback(error);
    }
    callback(null, result);
  };
}

/**
 * Starts esbuild's WebAssembly build in this process. It uses esbuild's browser entry point, because the Node
 * entry point would spawn another `node` without the `--liftoff-only` flag. Go's runtime looks for its file
 * system in the global `fs`, so this function provides one there.
 */
async function startEsbuild(): Promise<typeof Esbuild> {
  const require = createRequire(import.meta.url);
  const goFs = {
    ...fs,
    ...Object.fromEntries(
      ['open', 'close', 'stat', 'lstat', 'fstat', 'readdir'].map((name) => [name, atOnce(name)]),
    ),
    write(
      fd: number,
      bytes: Uint8Array,
      ...rest: [number, number, null, (error: null, count: number) => void]
    ) {
      rest[3](null, goFs.writeSync(fd, bytes));
    },
  };
  // esbuild overwrites `fs.writeSync` and `fs.read` to exchange messages with its Go runtime. Send only reads
  // of stdin to esbuild's version of `read`, so that reads of real files still work.
  let readStdin = fs.read;
  const read = (...args: Parameters<typeof fs.read>): void =>
    (args[0] === 0 ? readStdin : atOnce('read'))(...args);
  Object.defineProperty(goFs, 'read', {
    get: () => read,
    set(replacement: typeof fs.read) {
      readStdin = replacement;
    },
  });
  Object.assign(globalThis, { self: globalThis, fs: goFs, path });
  // A single build gains nothing from Go's GC, which takes a fifth of its time. esbuild has no option for
  // that.
  const library = fs
    .readFileSync(require.resolve('esbuild-wasm/lib/browser.js'), 'utf8')
    .replaceAll('this.env = {};', `this.env = { GOGC: "off", GOMEMLIMIT: "1GiB" };`);
  const module = { exports: {} as typeof Esbuild };
  compileFunction(library, ['module'])(module);
  const esbuild = module.exports;
  const wasmModule = new WebAssembly.Module(fs.readFileSync(require.resolve('esbuild-wasm/esbuild.wasm')));
  await esbuild.initialize({ wasmModule, worker: false });
  return esbuild;
}

function targetOptions({ file, target }: BundleRequest, attempt: BundleAttempt): Esbuild.BuildOptions {
  if (target === 'confined') return withoutAsync(confinedOptions(file));
  if (target === 'program' || target === 'caller') {
    const options = programOptions(file, target, attempt);
    return attempt.isAsync ? options : withoutAsync(options);
  }
  if (target === 'browser')
    return withoutAsync({ entryPoints: [file], platform: 'browser', format: 'cjs', external: ['detcd'] });
  return scenarioOptions(file, target, attempt);
}

/** The edits of esbuild's output, by target. None of them changes a line's number. */
const adapters: Readonly<Record<BundleRequest['target'], (code: string) => string>> = {
  node: hoistImports,
  test: hoistImports,
  program: (code) => adaptAsync(deferPackages(hoistImports(code))),
  caller: (code) => adaptAsync(deferPackages(hoistImports(code))),
  browser: adaptAsync,
  confined: adaptAsync,
};

/** esbuild names files relative to `folder`, but the user reads them in the working directory. */
function describeError({ text, location }: Esbuild.Message, folder: string): BundleResult {
  if (location === null) return { error: text };
  const { line, column, lineText } = location;
  if (location.file.startsWith(`${confinedNamespace}:`)) {
    const place = { path: location.file.slice(confinedNamespace.length + 1), line };
    return { error: `${place.path}:${line}:${column + 1}: ${text}`, place };
  }
  const nearby = path.relative('.', path.resolve(folder, location.file));
  const file = nearby.startsWith('..') ? location.file : nearby;
  // The bundler adds generated code at the start of a module's first line, which makes column numbers on that
  // line wrong. Omit the column and the source text there.
  if (lineText.includes('__detcd.')) return { error: `${file}:${line}: ${text}` };
  return { error: `${file}:${line}:${column + 1}: ${text}\n${lineText.slice(0, 200)}` };
}

async function build(request: BundleRequest, attempt: BundleAttempt): Promise<BundleResult> {
  const startMs = Date.now();
  const folder = path.dirname(fs.realpathSync(request.file));
  try {
    const compile = async (options: Esbuild.BuildOptions) => {
      const { outputFiles, metafile } = await esbuild.build({
        absWorkingDir: folder,
        bundle: true,
        format: 'esm',
        target: `node${process.versions.node}`,
        jsx: 'automatic',
        sourcemap: 'inline',
        logLevel: 'silent',
        ...options,
        metafile: true,
        write: false,
      });
      return { text: outputFiles.map(({ text }) => text).join(''), metafile };
    };
    const { text, metafile } = await compile(targetOptions(request, attempt));
    // esbuild compiles no top-level await, so the first pass has put the modules into an async function.
    const hasSecondPass = request.target === 'caller' && attempt.isAsync;
    const code = adapters[request.target](
      hasSecondPass
        ? (await compile(withoutAsync(secondPassOptions(request.file, deferPackages(hoistImports(text))))))
            .text
        : text,
    );
    if (request.target === 'confined') return { code, inputs: [], isStale: false };
    const inputs = Object.keys(metafile.inputs)
      .filter((name) => ![runnerNamespace, programNamespace].some((each) => name.startsWith(`${each}:`)))
      .map((name) => path.resolve(folder, name));
    const isStale = inputs.some(
      (file) => (fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0) > startMs,
    );
    return { code, inputs, isStale };
  } catch (error) {
    const first = (error as Partial<Esbuild.BuildFailure>).errors?.[0];
    if (first === undefined) throw error;
    // esbuild's error is its only report of a top-level await.
    if (isTestFile(request) && !attempt.isAsync && first.text.startsWith('Top-level await'))
      return build(request, { ...attempt, isAsync: true });
    // A file that a computed `import()` matches may be one that the test never loads.
    if (attempt.hasMatches) return build(request, { ...attempt, hasMatches: false });
    const isProgram = request.target === 'program' || request.target === 'caller';
    const failed = isProgram ? packageAt(first.location?.file ?? '') : undefined;
    if (failed !== undefined && failuresOf(failed, attempt) < 2)
      return build(request, { ...attempt, failedPackages: [...attempt.failedPackages, failed] });
    return describeError(first, folder);
  }
}

const isTestFile = ({ target }: BundleRequest): boolean => target === 'test' || target === 'caller';

async function buildWithPrograms(request: BundleRequest): Promise<BundleResult> {
  const result = await build(request, {
    isAsync: false,
    hasMatches: isTestFile(request),
    failedPackages: [],
  });
  const target = request.target === 'node' ? 'program' : request.target === 'test' ? 'caller' : undefined;
  if (target === undefined || 'error' in result || !/^import \{[^}]*\bcallback\b/m.test(result.code))
    return result;
  const programs = { file: request.file, target } as const;
  return { ...result, programs: [programs, await buildWithPrograms(programs)] };
}

const request = (await json(process.stdin)) as BundleRequest;
const esbuild = await startEsbuild();
const result = await buildWithPrograms(request);
// Exit explicitly, because the timers of esbuild's Go runtime would keep the process alive.
process.stdout.end(JSON.stringify(result), () => process.exit());
