// Bundles the CLI, its worker threads and the library into a few files. They load in a third of the time, and
// run faster because V8 optimizes constants within a module but not imported ones. `--mode bench` bundles the
// benchmark in the same way.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, defineConfig, Visitor } from 'vite';

const root = fileURLToPath(new URL('..', import.meta.url));
const at = (path) => `${root}${path}`;

const program = {
  main: at('cli/main.ts'),
  pool_thread: at('sim/api/pool_thread.ts'),
  watchdog_thread: at('sim/api/watchdog_thread.ts'),
  bundler: at('sim/runtimes/node/bundler_main.ts'),
  hash_thread: at('core/serve/security/hash_thread.ts'),
  scenario: at('scenarios/api.ts'),
  browser: at('sim/api/pure/index.ts'),
  checkers: at('sim/api/checkers.ts'),
  vitest: at('sim/api/vitest.ts'),
  library: at('sim/api/library.ts'),
};

/**
 * A plugin that embeds the scenario list in the bundle as plain data. `detcd list` loads that in a tenth of
 * the time that loading the scenarios would take.
 */
const listedScenarios = {
  name: 'listed-scenarios',
  async load(id) {
    if (!id.endsWith('/cli/shared/listed_scenarios.ts')) return null;
    const { listedScenarios: listed } = await import(at('dist/cli/shared/listed_scenarios.js'));
    return `export const listedScenarios = ${JSON.stringify(listed)};`;
  },
};

/**
 * Dependencies that are bundled instead of installed. Every user needs them, for `ctl` and for the endpoints
 * of simulated members. Installed they take 13 MB, and bundled about 1 MB.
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
  'seedrandom',
  'sorted-btree',
  // These packages implement gRPC reflection. They are bundled because protobufjs has an install script,
  // which detcd's dependencies must not have.
  '@grpc/proto-loader',
  '@grpc/reflection',
  'protobufjs',
  /^@protobufjs\//,
  'lodash.camelcase',
  'long',
];

/**
 * The bundled CommonJS packages `require` Node's modules through rolldown's runtime chunk. Browsers load that
 * chunk too (`detcd/checkers`), so it must not import `node:module` statically.
 */
const requireOnlyInNode = {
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
  // For sim/runtimes/node/sqlite. The package itself asks for Node 22, but only its JavaScript needs that.
  'sqlite3.wasm': '@sqlite.org/sqlite-wasm/dist/sqlite3.wasm',
  'sqlite3.LICENSE.md': '@sqlite.org/sqlite-wasm/dist/LICENSE.md',
};

const copiedAssets = {
  name: 'copied-assets',
  generateBundle() {
    for (const [fileName, path] of Object.entries(assets))
      this.emitFile({ type: 'asset', fileName, source: readFileSync(at(`node_modules/${path}`)) });
  },
};

/**
 * In Node 20, each object that `{ ...a, b }` creates gets a hidden class of its own. That takes ten times as
 * long, and deoptimizes every function that reads the object. V8 takes its ordinary path if something else is
 * spread first, so this plugin inserts `...null`, which adds nothing.
 */
const sharedHiddenClasses = {
  name: 'shared-hidden-classes',
  transform(code, id) {
    if (!id.endsWith('.ts') || !code.includes('...')) return null;
    const offsets = [];
    new Visitor({
      ObjectExpression({ properties: [first, second] }) {
        if (first?.type === 'SpreadElement' && second !== undefined) offsets.push(first.start);
      },
    }).visit(this.parse(code));
    const parts = [0, ...offsets.sort((a, b) => a - b)].map((from, index) =>
      code.slice(from, offsets[index]),
    );
    // No line moves, so the source map stays usable.
    return { code: parts.join('...null, '), map: null };
  },
};

/**
 * The thread that runs Node programs gets a bundle of its own. It needs a small part of the simulator, and
 * would spend half of its startup on loading the rest.
 */
const programThread = {
  name: 'program-thread',
  closeBundle: () => build({ configFile: fileURLToPath(import.meta.url), mode: 'thread', logLevel: 'warn' }),
};

const inputs = {
  bench: { main: at('test/bench/main.ts') },
  thread: { program_thread: at('sim/api/program_thread.ts') },
};

export default defineConfig(({ mode }) => ({
  root,
  publicDir: false,
  plugins: [
    sharedHiddenClasses,
    listedScenarios,
    requireOnlyInNode,
    mode !== 'thread' && copiedAssets,
    !(mode in inputs) && programThread,
  ],
  ssr: { noExternal: bundled },
  build: {
    ssr: true,
    license: mode !== 'thread' && { fileName: 'LICENSES.md' },
    outDir: at(mode === 'bench' ? 'dist/bench' : 'dist/program'),
    emptyOutDir: mode !== 'thread',
    target: 'node20',
    minify: false,
    sourcemap: true,
    rolldownOptions: {
      // Tree shaking can drop a call whose result is unused, even if the call is there to throw. Turning it
      // off costs half a kilobyte, and guarantees that the bundle behaves like the sources.
      treeshake: false,
      input: inputs[mode] ?? program,
      output: {
        entryFileNames: '[name].js',
        chunkFileNames: `${mode === 'thread' ? 'program_thread' : 'parts'}/[name].js`,
        // The source maps have the comments, and V8 would scan them at every start.
        comments: { legal: true, annotation: false, jsdoc: false },
        // Keeps the source names in stack traces.
        minifyInternalExports: false,
        minify: false,
        // The source maps embed the sources. Keep their paths under dist/program, because detcd uses that
        // prefix to tell its own stack frames from a user's.
        sourcemapPathTransform: (path) => path.replace(/^(?:\.\.[\\/])+/, ''),
        codeSplitting: {
          groups:
            mode === 'thread'
              ? []
              : [
                  // Separate chunks, so that `detcd --help` and `detcd list` do not load the simulator.
                  { name: 'version', test: /\/core\/version/, priority: 2 },
                  { name: 'format_values', test: /\/sim\/base\/format_values/, priority: 2 },
                  { name: 'usage_error', test: /\/sim\/base\/(?:usage_error|near_name)/, priority: 2 },
                  { name: 'bytes', test: /\/core\/base\/bytes/, priority: 2 },
                  // `minShareCount` keeps code that only a few commands need out of the shared chunk.
                  {
                    name: 'simulator',
                    test: /\/(core\/(?!serve\/)|sim\/(?!api\/|runtimes\/(?:go|node)\/|services\/(?:postgres|redis|etcd\/(?:gateway|upstream))\/))/,
                    priority: 1,
                    minShareCount: 7,
                  },
                ],
        },
      },
    },
  },
}));
