/**
 * Reads the user's source files for the viewer. They are those that a replay in this process has just used,
 * so neither a request nor a trace can choose a file.
 */
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import type { LoadedScenario } from '../../sim/load/loader.ts';
import { namedPaths, nameProjectFile, readProjectFile } from '../../sim/host/project_paths.ts';
import type { RunSources } from '../../sim/trace/queries/replay_requests.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';

type SourceText = RunSources['files'][number];

/** A longer file is generated. */
const textLengthMax = 500_000;
const goPrefix = '<go> ';

/** Returns the files under the names that they have in stacks. `replayed` must not come from a trace. */
export function sourcesOf({ origin }: LoadedScenario, replayed: RunInfo): SourceText[] {
  // The value `file` means that the run has only asked whether a file exists.
  const names = Object.entries(replayed.fingerprint ?? {}).flatMap(([name, value]) =>
    value === 'file' ? [] : name,
  );
  const pathOf = (name: string): string => resolve(origin.code.folder, name);
  // Only the stacks name the sources of compiled code.
  const scripts = [...names.map(pathOf), ...namedPaths()]
    .filter((path) => /\.[cm]?[jt]sx?$/.test(path) && !/[\\/]node_modules[\\/]/.test(path))
    .map((path) => nameProjectFile(path))
    .map((name) => ({ ...name, text: readProjectFile(name) ?? '' }));
  const goPrograms = names
    .filter((name) => name.startsWith(goPrefix))
    .map((name) => pathOf(name.slice(goPrefix.length)));
  const all = [...scripts, ...goPrograms.filter((path) => existsSync(path)).flatMap(goModuleAround)];
  const byName = new Map(all.map((each: SourceText) => [`${each.package} ${each.file}`, each]));
  return [...byName.values()]
    .filter(({ text }) => text !== '' && text.length <= textLengthMax)
    .sort((a, b) => (a.file < b.file ? -1 : 1));
}

/** Returns the files of the Go module that contains a directory. Go names them by their import paths. */
function goModuleAround(directory: string): SourceText[] {
  const manifest = ignoringErrors(() => readOpened(join(directory, 'go.mod'), String));
  if (manifest !== undefined) return goFilesIn(directory, /^module\s+"?([^\s"]+)/m.exec(manifest)?.[1] ?? '');
  return dirname(directory) === directory ? [] : goModuleAround(dirname(directory));
}

function goFilesIn(directory: string, importPath: string): SourceText[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const [path, file] = [join(directory, entry.name), `${importPath}/${entry.name}`];
    if (/^[._]|^(?:vendor|testdata|node_modules)$|_test\.go$/.test(entry.name)) return [];
    // A directory with a go.mod is another module.
    if (entry.isDirectory()) return existsSync(join(path, 'go.mod')) ? [] : goFilesIn(path, file);
    return entry.isFile() && file.endsWith('.go') ? { file, text: readOpened(path, String) } : [];
  });
}
