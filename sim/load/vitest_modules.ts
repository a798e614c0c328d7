/**
 * Gives worker threads the code that vitest has evaluated in the test's thread. Aliases, plugins, `define`
 * and export conditions have already been applied to it, so none of them needs to be known here.
 *
 * vitest turns a module into the body of an async function, which awaits each import. Without those `await`s
 * it is an ordinary function, and vitest_linker.ts calls it. vitest has no public API for any of this. If its
 * state is not as expected, the test runs without workers.
 */
import { isBuiltin } from 'node:module';
import { isAbsolute, normalize, relative, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import { UsageError } from '../base/usage_error.ts';
import { substitutesKey } from '../runtimes/node/bundler_scenario.ts';
import { contentHash } from '../host/disk_cache.ts';
import { writeBundleFile } from './scenario_bundle.ts';
import { fromSameSources, readSources } from './sources.ts';
import { ownFileHint } from './test_file.ts';
import type { TestModules } from './test_modules.ts';
import { isOwnFile } from './user_code.ts';
import { splitVitestCode, type VitestCode } from './vitest_code.ts';
import { moduleParameters } from './vitest_linker.ts';

interface ModuleNode {
  readonly file: string;
  /** It has either the module's code, or the specifier with which Node has loaded it. */
  readonly meta?: VitestCode & { readonly externalize?: string };
}

/** The fields of vitest's `WorkerGlobalState` that are read. */
interface VitestState {
  readonly filepath?: string;
  readonly current?: { readonly type: string; readonly fullTestName?: string; readonly concurrent?: boolean };
  readonly evaluatedModules?: {
    getModuleById(id: string): ModuleNode | undefined;
    getModuleByUrl(url: string): ModuleNode | undefined;
  };
  readonly environment?: { readonly name?: string };
  readonly metaEnv?: Readonly<Record<string, unknown>>;
  readonly config?: {
    readonly root?: string;
    readonly setupFiles?: readonly string[];
    readonly defines?: object;
    readonly serializedDefines?: string;
    readonly env?: object;
    readonly deps?: { readonly interopDefault?: boolean };
  };
}

/** The modules in the order of their first import. Each has its imports by URL, or null if it is external. */
type Graph = Map<ModuleNode, Map<string, ModuleNode> | null>;

const staticImport = /await (__vite_ssr_import__\(("[^"]*"))/g;
const mockCall = /\bvi(?:test)?\.(?:mock|doMock|hoisted)(?=\()/;
const quoted = JSON.stringify;

const vitestState = () => Reflect.get(globalThis, '__vitest_worker__') as VitestState | undefined;

/** Returns the file and the test that vitest is running in this thread, or undefined outside vitest. */
export function runningVitestTest():
  { readonly path: string; readonly name: string | undefined } | undefined {
  const { filepath, current } = vitestState() ?? {};
  // vitest knows only which of its concurrent tests has started last.
  const isKnown = current?.type === 'test' && current.concurrent !== true;
  return filepath === undefined
    ? undefined
    : { path: normalize(filepath), name: isKnown ? current.fullTestName : undefined };
}

/** Returns how vitest's configuration gives a test file other modules than a bundler would, if it does. */
export function findVitestObstacle(testPath: string): string | undefined {
  const state = vitestState() ?? {};
  const { setupFiles = [], defines = {} } = state.config ?? {};
  const ownModules = (entries: readonly string[]): ModuleNode[] =>
    [...graphOf(state, entries)].flatMap(([node, imports]) => (imports === null ? [] : [node]));
  const modules = ownModules([testPath.replaceAll(sep, '/')]);
  const found = new Set(readSources(testPath).map(({ subject }) => subject));
  const replaced = modules
    .map(pathOf)
    .find((path) => !found.has(path) && !/[\\/]node_modules[\\/]/.test(path));
  if (replaced !== undefined) return `only vitest's configuration leads to ${relative('.', replaced)}`;
  const defined = Object.keys(defines).find((name) => modules.some((node) => codeOf(node).includes(name)));
  if (defined !== undefined) return `only vitest's configuration defines \`${defined}\``;
  const setup = ownModules(setupFiles).find((node) => modules.includes(node) || mockCall.test(codeOf(node)));
  return (
    setup && `vitest's \`setupFiles\` may change what the test imports, through ${relative('.', setup.file)}`
  );
}

/** Describes the test file that vitest is running in this thread. */
export function readVitestModules(testPath: string): TestModules {
  const state = vitestState() ?? {};
  const { root = '', setupFiles = [], defines, serializedDefines, env } = state.config ?? {};
  const graph = graphOf(state, [testPath, ...setupFiles]);
  const files = [...graph.keys()].map(pathOf).filter((path) => isAbsolute(path) && !isOwnFile(path));
  const sources = readSources(testPath, ...files);
  const texts = [...graph].flatMap(([node, imports]) =>
    imports === null ? [] : codeOf(node).replaceAll(staticImport, '').replaceAll(root, ''),
  );
  const settings = quoted([defines, serializedDefines, env]).replaceAll(root, '');
  return {
    sources,
    entries: { '<runner>': contentHash(quoted([texts, settings])).slice(0, 12) },
    bundle() {
      const obstacle = obstacleOf(state, graph);
      if (obstacle !== undefined) throw new UsageError(`${obstacle}. ${ownFileHint}`);
      // A worker reads the installed packages itself, and whatever a module loads with `require`.
      return fromSameSources(sources, () => writeGraph(state, graph));
    },
  };
}

function graphOf({ evaluatedModules: modules }: VitestState, entries: readonly string[]): Graph {
  const find = (url: string): ModuleNode =>
    isBuiltin(url)
      ? { file: url, meta: { externalize: url } }
      : (modules?.getModuleByUrl(url) ?? modules?.getModuleById(url) ?? { file: url });
  const graph: Graph = new Map(entries.map((path) => [modules?.getModuleById(path) ?? { file: path }, null]));
  for (const node of graph.keys()) {
    // vitest also transforms a detcd that is linked, but a worker has its own.
    if (node.meta?.code === undefined || isOwnFile(node.file)) continue;
    const urls = [...node.meta.code.matchAll(staticImport)].map(
      ([, , url = '']) => JSON.parse(url) as string,
    );
    const imports = new Map(urls.map((url) => [url, find(url)]));
    graph.set(node, imports);
    for (const each of imports.values()) if (!graph.has(each)) graph.set(each, null);
  }
  return graph;
}

function pathOf({ file, meta }: ModuleNode): string {
  const path = meta?.externalize ?? file;
  // On Windows, vitest's paths have forward slashes.
  return path.startsWith('file:') ? fileURLToPath(path) : isAbsolute(path) ? normalize(path) : path;
}

const codeOf = ({ meta }: ModuleNode): string => splitVitestCode(meta)[0].trimEnd();

const withoutAwaits = (code: string): string => code.replaceAll(staticImport, '      $1');

function obstacleOf({ config, environment }: VitestState, graph: Graph): string | undefined {
  if ((config?.setupFiles?.length ?? 0) > 0) return 'worker threads do not run `setupFiles`';
  for (const [node, imports] of graph) {
    const name = relative('.', node.file);
    if (node.meta === undefined)
      return `this version or mode of vitest does not show what it made of ${name}`;
    if (imports === null) continue;
    const code = withoutAwaits(codeOf(node));
    const [mock] = mockCall.exec(code) ?? [];
    if (mock !== undefined) return `${name} uses \`${mock}\`, which only its test runner can execute`;
    try {
      compileFunction(code);
    } catch {
      return `${name} has a top-level \`await\``;
    }
  }
  return environment?.name === 'node'
    ? undefined
    : `worker threads lack the environment ${environment?.name}`;
}

/** Writes a file for each module, and one that imports them all. Returns the path of that. */
function writeGraph({ config, metaEnv = {} }: VitestState, graph: Graph): string {
  const nodes = [...graph.keys()];
  const declarations: string[] = [];
  const records = [...graph].map(([node, imports], index) => {
    const path = pathOf(node);
    const isTestApi = isOwnFile(path) && /dist.program.vitest\.js$/.test(path);
    const file = imports === null ? path : writeModule(node);
    const specifier = isTestApi ? 'detcd' : isAbsolute(file) ? pathToFileURL(file).href : file;
    declarations.push(`import * as m${index} from ${quoted(specifier)};`);
    const indexes =
      imports && Object.fromEntries([...imports].map(([url, each]) => [url, nodes.indexOf(each)]));
    return `{ path: ${quoted(path)}, namespace: m${index}, imports: ${quoted(indexes)} }`;
  });
  const { DEV, PROD, SSR } = metaEnv;
  const options = { env: { DEV, PROD, SSR }, interopDefault: config?.deps?.interopDefault !== false };
  return writeBundleFile(`${declarations.join('\n')}
export default function () {
  Object.assign(globalThis, ${quoted(config?.defines ?? {})});
  ${config?.serializedDefines ?? ''};
  globalThis[Symbol.for(${quoted(substitutesKey)})].link([${records.join()}], ${quoted(options)});
}
`);
}

function writeModule(node: ModuleNode): string {
  const [code, json] = splitVitestCode(node.meta);
  // The inner block lets the module declare its own `require` or `__dirname`.
  const text = `export default function (${moduleParameters.join()}) {{\n${withoutAwaits(code)}\n}}\n`;
  if (json === undefined || !isAbsolute(node.file)) return writeBundleFile(text);
  const map = JSON.parse(json) as { readonly mappings: string };
  // Stack traces must name the user's file: `node('./app.js')` is relative to it.
  const moved = {
    ...map,
    sourceRoot: pathToFileURL(node.file).href.replace(/[^/]*$/, ''),
    mappings: `;${map.mappings}`,
  };
  const base64 = Buffer.from(quoted(moved)).toString('base64');
  return writeBundleFile(`${text}//# sourceMappingURL=data:application/json;base64,${base64}\n`);
}
