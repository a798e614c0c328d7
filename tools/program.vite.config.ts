// Bundles the CLI, its worker threads and the library into a few files. They load in a third of the time, and
// run faster because V8 optimizes constants within a module but not imported ones.
//
// `--mode quick` leaves out what a run does not need: source maps, licences and the precomputed scenario
// list. `--mode bench` bundles the benchmark in the same way as the CLI.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { decode, encode } from '@jridgewell/sourcemap-codec';
import {
  build,
  defineConfig,
  minifySync,
  type Plugin,
  type PluginOption,
  type Rolldown,
  type UserConfig,
} from 'vite';
import { licenseTexts } from './license_texts.ts';
import { recordPackages } from './sbom.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const at = (path: string) => `${root}${path}`;

/** The package's exports that Node loads. Each imports library_guard.ts first. */
const libraries = {
  etcd: at('scenarios/api.ts'),
  lab: at('scenarios/lab/api.ts'),
  extend: at('sim/api/extend.ts'),
  checkers: at('sim/api/checkers.ts'),
  vitest: at('sim/api/vitest.ts'),
  vitest_plugin: at('sim/api/vitest_plugin.ts'),
  library: at('sim/api/library.ts'),
  internal: at('cli/internal.ts'),
};

const program = {
  main: at('cli/main.ts'),
  compile_cache: at('cli/compile_cache_main.ts'),
  pool_thread: at('sim/api/pool_thread.ts'),
  experiments_main: at('sim/api/experiments_main.ts'),
  experiments_thread: at('sim/api/experiments_thread.ts'),
  watchdog_thread: at('sim/watchdog/watchdog_thread.ts'),
  view_thread: at('cli/view/load_thread.ts'),
  view_replay: at('cli/view/replay_main.ts'),
  lab_sandbox: at('cli/lab/sandbox_main.ts'),
  bundler: at('sim/runtimes/node/bundler_main.ts'),
  scan_thread: at('sim/files/scan_thread.ts'),
  hash_thread: at('core/serve/security/hash_thread.ts'),
  browser: at('sim/api/browser.ts'),
  library_guard: at('tools/library_guard.ts'),
  ...libraries,
};

/**
 * A plugin that embeds the scenario list in the bundle as plain data. `detcd list` loads that in a tenth of
 * the time that loading the scenarios would take.
 */
const listedScenarios: Plugin = {
  name: 'listed-scenarios',
  async load(id) {
    if (!id.endsWith('/cli/shared/listed_scenarios.ts')) return null;
    const { listedScenarios: listed } = await import(
      new URL('../cli/shared/listed_scenarios.ts', import.meta.url).href
    );
    return `export const listedScenarios = ${JSON.stringify(listed)};`;
  },
};

/**
 * Dependencies that are bundled instead of installed. Their packages take about 100 MB, mostly for files that
 * detcd never loads, and their bundled code takes about 2 MB.
 */
const bundled = [
  '@grpc/grpc-js',
  '@js-sdsl/ordered-map',
  'prom-client',
  '@opentelemetry/api',
  'tdigest',
  'bintrees',
  'bcryptjs',
  'marked',
  'highlight.js',
  'seedrandom',
  '@ioredis/commands',
  'shell-quote',
  'dotenv',
  'sorted-btree',
  '@bcoe/v8-coverage',
  // As a package, it is about 100 modules, and loading them takes a fifth of the time of importing detcd.
  'zod',
  // These packages implement gRPC reflection. They are bundled because protobufjs has an install script,
  // which detcd's dependencies must not have.
  '@grpc/proto-loader',
  '@grpc/reflection',
  'protobufjs',
  /^@protobufjs\//,
  'lodash.camelcase',
  'long',
  // These packages generate the certificates of `serve --auto-tls`.
  'selfsigned',
  /^@peculiar\//,
  '@noble/hashes',
  'asn1js',
  'bytestreamjs',
  'pkijs',
  'pvtsutils',
  'pvutils',
  'reflect-metadata',
  'tslib',
  'tsyringe',
];

/** zod exports its messages in 50 languages, and detcd uses only the default. */
const zodWithoutLocales: Plugin = {
  name: 'zod-without-locales',
  load: {
    filter: { id: /node_modules[\\/]zod[\\/]v4[\\/]locales[\\/]index\.js$/ },
    handler: () => 'export {};',
  },
};

/**
 * The bundled CommonJS packages `require` Node's modules through rolldown's runtime chunk. Browsers load that
 * chunk too (`detcd/checkers`), so it must not import `node:module` statically.
 */
const requireOnlyInNode: Plugin = {
  name: 'require-only-in-node',
  renderChunk: (code, { name }) =>
    name === 'rolldown-runtime'
      ? {
          code: code.replace(
            'import { createRequire } from "node:module";',
            'const createRequire = (url) => globalThis.process?.getBuiltinModule?.("node:module").createRequire(url);',
          ),
          map: null,
        }
      : null,
};

/** Files of development dependencies that the program loads at run time, by their name in the bundle. */
const assets = {
  // For core/serve/endpoints/reflection.ts.
  'reflection.proto': '@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto',
  // For sim/runtimes/node/loader, which loads it synchronously and only on demand.
  'babel_parser/index.js': '@babel/parser/lib/index.js',
  'babel_parser/package.json': '@babel/parser/package.json',
  'babel_parser/LICENSE': '@babel/parser/LICENSE',
  // For sim/runtimes/node/sqlite.
  'sqlite3.wasm': '@sqlite.org/sqlite-wasm/dist/sqlite3.wasm',
  'sqlite3.LICENSE.md': '@sqlite.org/sqlite-wasm/dist/LICENSE.md',
};

/** Minifies a library. Its functions and classes keep their names for stack traces. */
const compacted = (code: string): string =>
  minifySync('chunk.mjs', code, { compress: false, mangle: { toplevel: false, keepNames: true } }).code;

const copiedAssets = (mode: string): Plugin => ({
  name: 'copied-assets',
  generateBundle() {
    for (const [fileName, path] of Object.entries(assets)) {
      const bytes = readFileSync(at(`node_modules/${path}`));
      const source = mode !== 'quick' && fileName.endsWith('.js') ? compacted(bytes.toString()) : bytes;
      this.emitFile({ type: 'asset', fileName, originalFileName: `node_modules/${path}`, source });
    }
  },
});

/**
 * A stack trace needs only files and lines, so the maps lose their columns and names. The sources are emptied
 * and not omitted, because vitest warns about each map whose sources it cannot find if a project links to
 * detcd.
 */
const compactMaps: Plugin = {
  name: 'compact-maps',
  generateBundle(_, bundle) {
    for (const file of Object.values(bundle).filter(({ fileName }) => fileName.endsWith('.map')) as {
      source: string;
    }[]) {
      const map = JSON.parse(file.source);
      // A segment is [column, source, line in the source, column in the source, name].
      const lines = decode(map.mappings).map((segments) =>
        segments
          .filter(
            ([, source, line], index) =>
              source !== segments[index - 1]?.[1] || line !== segments[index - 1]?.[2],
          )
          .map((segment) => segment.slice(0, 4) as typeof segment),
      );
      file.source = JSON.stringify({
        ...map,
        names: [],
        mappings: encode(lines),
        sourcesContent: map.sources.map(() => ''),
      });
    }
  },
};

/** Compacts the chunks that hold almost only libraries, and deletes their maps, which saves 2 MB. */
const compactLibraries: Plugin = {
  name: 'compact-libraries',
  generateBundle(_, bundle) {
    for (const chunk of Object.values(bundle)) {
      // Every run executes zod, and bench/speed/work_count sees only code that has a map.
      if (chunk.type !== 'chunk' || chunk.name === 'zod') continue;
      const libraryModules = chunk.moduleIds.filter((id) => id.includes('node_modules'));
      if (libraryModules.length <= 0.95 * chunk.moduleIds.length) continue;
      Reflect.deleteProperty(bundle, `${chunk.fileName}.map`);
      chunk.code = compacted(chunk.code);
    }
  },
};

interface BundleOptions {
  /** The entry points, by the names of their files in the bundle. */
  input: Record<string, string>;
  outDir?: string;
  /** The directory for the code that the entry points share. */
  chunks?: string;
  groups: Rolldown.CodeSplittingGroup[];
  plugins?: PluginOption[];
  mode: string;
}

function configOf({
  input,
  outDir = 'dist/program',
  chunks = 'parts',
  groups,
  plugins = [],
  mode,
}: BundleOptions): UserConfig {
  return {
    root,
    publicDir: false,
    plugins: [
      zodWithoutLocales,
      requireOnlyInNode,
      compactMaps,
      compactLibraries,
      licenseTexts,
      ...plugins,
      mode !== 'bench' && recordPackages('program'),
    ],
    ssr: { noExternal: bundled },
    build: {
      ssr: true,
      outDir: at(outDir),
      // Two bundles share the directory. tools/build_targets.ts empties it.
      emptyOutDir: false,
      // Node parses every module before it runs the first. With `using`, an older one would not reach the
      // guard.
      target: 'es2025',
      minify: false,
      sourcemap: mode !== 'quick',
      license: mode !== 'quick' && input === program && { fileName: 'LICENSES.md' },
      rolldownOptions: {
        // Tree shaking can drop a call whose result is unused, even if the call is there to throw. Turning it
        // off costs half a kilobyte, and guarantees that the bundle behaves like the sources.
        treeshake: false,
        input,
        checks: { pluginTimings: false },
        output: {
          entryFileNames: '[name].js',
          banner: ({ isEntry, name }) => (isEntry && name in libraries ? 'import "./library_guard.js";' : ''),
          chunkFileNames: `${chunks}/[name].js`,
          // V8 would scan the comments at every start.
          comments: { legal: true, annotation: false, jsdoc: false },
          // Keeps the source names in stack traces.
          minifyInternalExports: false,
          minify: false,
          sourcemapExcludeSources: true,
          // Keep the sources' paths under dist/program, because detcd uses that prefix to tell its own stack
          // frames from a user's.
          sourcemapPathTransform: (path) => path.replace(/^(?:\.\.[\\/])+/, ''),
          codeSplitting: { groups },
        },
      },
    },
  };
}

const groups = [
  // Separate chunks, so that `detcd --help` and `detcd list` do not load the simulator.
  { name: 'version', test: /\/core\/version/, priority: 2 },
  { name: 'format_values', test: /\/sim\/base\/format_values/, priority: 2 },
  { name: 'usage_error', test: /\/sim\/base\/(?:usage_error|near_name)/, priority: 2 },
  { name: 'bytes', test: /\/core\/base\/bytes/, priority: 2 },
  { name: 'zod', test: /node_modules[\\/]zod[\\/]/, priority: 2 },
  // A group has its modules' imports too. These are all that `init`, `check` and the dumps need of the
  // simulator.
  {
    name: 'basics',
    test: /\/(?:core\/base\/duration|sim\/base\/(?:bounded_map|literal|seed)|sim\/trace\/(?:run_info|untrusted_input))\.ts/,
    priority: 1.8,
  },
  // A thread that scans a history needs little else. In one chunk, the scanner's constants are not imports.
  {
    name: 'history_scanner',
    test: /\/sim\/checkers\/history\/map_scanner\.ts/,
    priority: 1.75,
  },
  // A run checks its history too, but reads no file.
  {
    name: 'history_file',
    test: /\/sim\/(?:files\/history_file|checkers\/(?:history\/(?:jepsen_(?:log|maps)|responses|initial_values)|linearizability\/(?:key_columns|assumptions)))\.ts/,
    priority: 1.7,
    includeDependenciesRecursively: false,
  },
  {
    name: 'history_checkers',
    test: /\/sim\/(?:files\/history_file|trace\/summary\/headline|services\/profiles|world\/(?:host_memory|progress_hook)|.*\/robustness)\.ts/,
    priority: 1.6,
  },
  {
    name: 'data_directory',
    test: /\/core\/(?:storage\/|server\/boot|api\/(?:wire|raft_request))/,
    priority: 1.4,
  },
  // The watchdog's thread needs nothing else of the simulator.
  { name: 'open_call', test: /\/sim\/world\/open_call/, priority: 2 },
  // `minShareCount` keeps code that only a few commands need out of the shared chunk.
  {
    name: 'simulator',
    test: /\/(core\/(?!serve\/|host\/)|sim\/(?!(?:api|files|host|load|pool|report|testing|watchdog|workloads)\/|runtimes\/(?:go|node|javascript|callback\/modules)\/|services\/(?:postgres|redis|etcd\/(?:gateway|upstream))\/))/,
    priority: 1,
    minShareCount: 7,
  },
];

/**
 * The thread that runs Node programs gets a bundle of its own. It needs a small part of the simulator, and
 * would spend half of its startup on loading the rest.
 */
const programThread = (mode: string): Plugin => ({
  name: 'program-thread',
  async closeBundle() {
    const input = { program_thread: at('sim/api/program_thread.ts') };
    const config = configOf({ input, chunks: 'program_thread', groups: [], mode });
    await build({ ...config, configFile: false, logLevel: 'warn' });
  },
});

/**
 * Large libraries that few runs need get CommonJS bundles, which sim/workloads/http/libraries.ts and
 * sim/host/parsers.ts load synchronously and only on demand.
 */
const librariesOnDemand: Plugin = {
  name: 'libraries-on-demand',
  async closeBundle() {
    await build({
      root,
      configFile: false,
      logLevel: 'warn',
      publicDir: false,
      plugins: [licenseTexts, recordPackages('program')],
      ssr: { noExternal: true },
      build: {
        ssr: true,
        outDir: at('dist/program/libraries'),
        minify: true,
        target: 'node26',
        license: { fileName: 'LICENSES.md' },
        rolldownOptions: {
          input: {
            openapi: at('sim/workloads/http/libraries_main.ts'),
            parsers: at('sim/host/parsers_main.ts'),
          },
          checks: { pluginTimings: false },
          output: {
            format: 'cjs',
            entryFileNames: '[name].cjs',
            chunkFileNames: '[name].cjs',
            comments: { legal: true, jsdoc: false },
          },
        },
      },
    });
  },
};

export default defineConfig(({ mode }) =>
  mode === 'bench'
    ? configOf({ input: { main: at('bench/speed/main.ts') }, outDir: 'dist/speed', groups, mode })
    : configOf({
        input: program,
        groups,
        plugins: [
          copiedAssets(mode),
          programThread(mode),
          librariesOnDemand,
          mode !== 'quick' && listedScenarios,
        ],
        mode,
      }),
);
