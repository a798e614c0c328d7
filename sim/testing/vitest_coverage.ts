/**
 * Adds the code coverage of Node programs to vitest's report. vitest counts in the code that Vite makes of a
 * file, which the programs never run. So this module fetches that code, and gives each place in it the count
 * of its place in the source. The file then has the same statements and branches as in a unit test that
 * imports it, and vitest adds the two up.
 *
 * vitest has no public API for this. If its state is not as expected, the test prints a warning.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { SourceMap } from 'node:module';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { splitVitestCode } from '../load/vitest_code.ts';
import { printOut } from '../../core/host/printing.ts';
import { messageOfError } from '../base/message.ts';
import type { CoverageReporter } from '../files/coverage_files.ts';
import { countsByOffset, type FileCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { SourceOffsets, type Translation } from '../runtimes/node/code_coverage/offsets.ts';
import { addToIstanbul } from './istanbul_counters.ts';

/** The fields of vitest's `WorkerGlobalState` that are used. */
interface VitestState {
  readonly config?: {
    readonly coverage?: {
      readonly enabled?: boolean;
      readonly provider?: string;
      /** Since vitest 5, which passes results as files. */
      readonly coverageFilesDirectory?: string;
    };
  };
  readonly ctx: { readonly projectName?: string };
  readonly environment: { readonly name: string; readonly viteEnvironment?: string };
  readonly rpc: {
    /** The result has the code, or the path of a file with it, or neither for an external module. */
    fetch(
      url: string,
      importer: undefined,
      environment: string,
    ): Promise<{ code?: string; tmp?: string; sourceMap?: string }>;
    onAfterSuiteRun(meta: object): Promise<void>;
  };
}

/** Returns the reporter for the test file that vitest is running, or undefined if coverage is off. */
export function vitestCoverageReporter(): CoverageReporter | undefined {
  const state = Reflect.get(globalThis, '__vitest_worker__') as VitestState | undefined;
  const { enabled = false, provider } = state?.config?.coverage ?? {};
  if (state === undefined || !enabled) return undefined;
  const warn = (subject: string, reason: string): void =>
    printOut(`warning: the coverage report lacks ${subject}: ${reason}\n`);
  return async (total) => {
    if (total.length === 0) return;
    if (provider !== 'v8' && provider !== 'istanbul')
      return warn('the simulated programs', 'use the provider v8 or istanbul');
    const report = provider === 'v8' ? reportToV8 : reportToIstanbul;
    await Promise.all(
      total.map((file) =>
        report(state, file).catch((error: unknown) =>
          warn(relative('.', fileURLToPath(file.url)), messageOfError(error).message),
        ),
      ),
    );
  };
}

const environmentOf = ({ environment }: VitestState): string =>
  environment.viteEnvironment ?? environment.name;

/** Returns Vite's code for a file. */
async function transformed(state: VitestState, url: string): Promise<Translation> {
  const { pathname, search } = new URL(url);
  const id = decodeURIComponent(pathname).replace(/^\/(?=\w:)/, '') + search;
  const result = await state.rpc.fetch(id, undefined, environmentOf(state));
  const content = result.tmp === undefined ? result.code : readFileSync(result.tmp, 'utf8');
  if (content === undefined) throw new Error('vitest treats it as an external module');
  const [code, map] = splitVitestCode({ code: content, sourceMap: result.sourceMap });
  if (map === undefined) throw new Error('Vite has made no source map for it');
  const source = readFileSync(new URL(url), 'utf8');
  return { code, map: new SourceMap(JSON.parse(map)), source };
}

async function reportToV8(state: VitestState, file: FileCoverage): Promise<void> {
  // The query keeps these ranges apart from V8's own for the same file, which are nested differently.
  const url = `${file.url}?detcd`;
  const translation = await transformed(state, url);
  const { code } = translation;
  const [counts, offsets] = [countsByOffset(file), new SourceOffsets(translation)];
  const ranges: Profiler.CoverageRange[] = [];
  for (const { index } of code.matchAll(/\w+|\S/g)) {
    const [count, last] = [counts[offsets.startOf(index)], ranges.at(-1)];
    if (count === undefined || count === last?.count) continue;
    if (last !== undefined) last.endOffset = index;
    ranges.push({ startOffset: index, endOffset: code.length, count });
  }
  // The function is longer than any of its ranges, and so the same for every test.
  ranges.unshift({ startOffset: 0, endOffset: code.length + 1, count: 0 });
  const functions = [{ functionName: '', isBlockCoverage: true, ranges }];
  const coverage = { result: [{ scriptId: '0', url, startOffset: 0, functions }] };
  const directory = state.config?.coverage?.coverageFilesDirectory;
  const id = randomUUID();
  const path = directory === undefined ? undefined : join(directory, `coverage-${id}.json`);
  if (path !== undefined) writeFileSync(path, JSON.stringify(coverage));
  await state.rpc.onAfterSuiteRun({
    coverage: path ?? coverage,
    // A result replaces any earlier one with the same `testFiles`.
    testFiles: [id],
    environment: environmentOf(state),
    projectName: state.ctx.projectName,
  });
}

async function reportToIstanbul(state: VitestState, file: FileCoverage): Promise<void> {
  addToIstanbul(file, await transformed(state, file.url));
}
