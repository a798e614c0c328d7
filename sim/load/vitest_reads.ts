/**
 * Reports to vitest which files the runs of a test file have read. A simulated program's files never pass
 * through Vite, so vitest cannot see them. They are added to the test file's metadata, where the plugin finds
 * them (sim/testing/test_selection.ts). Outside vitest, this module does nothing.
 */
import { resolve, sep } from 'node:path';
import { type Fingerprint, joinValues } from '../trace/fingerprint.ts';

/** The reads of one test file's runs. */
export interface TestReads {
  /** The joined fingerprints, by the directory from which they name paths. */
  readonly byFolder: Record<string, Record<string, string>>;
  /** Set if a run has read a file that does not define its scenario. */
  hasProgramFiles?: true;
  /** Set if a run has ended without a fingerprint. */
  isIncomplete?: true;
}

/** The fields of vitest's `WorkerGlobalState` that are used. */
interface VitestState {
  readonly current?: { readonly file?: { readonly meta: { detcd?: TestReads } } };
  readonly filepath: string;
  readonly providedContext: Readonly<Record<string, unknown>>;
  readonly rpc: { ensureModuleGraphEntry(path: string, importer: string): Promise<void> };
}

/** The key under which the plugin announces itself to the tests. */
export const pluginKey = 'detcd';

const vitestState = () => Reflect.get(globalThis, '__vitest_worker__') as VitestState | undefined;

/** Whether the running test's project has the plugin. */
export const hasPlugin = (): boolean => vitestState()?.providedContext[pluginKey] === true;

/** Whether the running test is in vitest's watch mode. */
export const isWatching = (): boolean => process.env['VITEST_MODE'] === 'WATCH';

/** Returns the reads of the test file that vitest is running in this thread. */
export function currentReads(): TestReads | undefined {
  const meta = vitestState()?.current?.file?.meta;
  return meta && (meta.detcd ??= { byFolder: {} });
}

/** Reports that a run has ended without a fingerprint. */
export function reportLostReads(): void {
  const reads = currentReads();
  if (reads !== undefined) reads.isIncomplete = true;
}

/** Adds the fingerprint of a run of this code. */
export function reportReads(
  code: { readonly folder: string; readonly fingerprint: Fingerprint },
  fingerprint: Fingerprint,
): void {
  const reads = currentReads();
  if (reads === undefined) return;
  const values = (reads.byFolder[code.folder] ??= {});
  for (const [name, value] of Object.entries(fingerprint)) {
    const known = Object.hasOwn(values, name) ? values[name] : undefined;
    values[name] = joinValues(known, value);
    if (known !== undefined || name.startsWith('<') || Object.hasOwn(code.fingerprint, name)) continue;
    reads.hasProgramFiles = true;
    if (isWatching() && !hasPlugin()) addToModuleGraph(resolve(code.folder, name).replaceAll(sep, '/'));
  }
}

/** Makes vitest treat a file as an import of the test. That is all that can be done without the plugin. */
function addToModuleGraph(path: string): void {
  const state = vitestState();
  if (state === undefined || path.includes('/node_modules/')) return;
  // Versions before 4.1 reject the call.
  state.rpc.ensureModuleGraphEntry(path, state.filepath).catch(() => undefined);
}
