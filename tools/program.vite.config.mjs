// The command line, its threads and what users' scenarios import, in a few files instead of a thousand: they load in a third of the
// time, and run faster, because V8 takes what is constant in a file for a constant, and what is imported not.
// With `--mode bench`: the benchmark in the same form.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vite';

const root = fileURLToPath(new URL('..', import.meta.url));
const at = (path) => `${root}${path}`;

const program = {
  main: at('cli/main.ts'),
  swarm_thread: at('sim/api/swarm_thread.ts'),
  shrink_thread: at('sim/api/shrink_thread.ts'),
  watchdog_thread: at('sim/api/watchdog_thread.ts'),
  program_thread: at('sim/api/program_thread.ts'),
  bundler: at('sim/runtimes/node/bundler_main.ts'),
  hash_thread: at('core/serve/security/hash_thread.ts'),
  scenario: at('scenarios/api.ts'),
  browser: at('sim/api/pure/index.ts'),
  checkers: at('sim/api/checkers.ts'),
  vitest: at('sim/api/vitest.ts'),
  library: at('sim/api/library.ts'),
};

/** What `detcd list` shows, worked out from the compiled stories: the list alone loads in a tenth of their time. */
const listedScenarios = {
  name: 'listed-scenarios',
  async load(id) {
    if (!id.endsWith('/cli/shared/listed_scenarios.ts')) return null;
    const { listedScenarios: listed } = await import(at('dist/cli/shared/listed_scenarios.js'));
    return `export const listedScenarios = ${JSON.stringify(listed)};`;
  },
};

/**
 * `ctl` speaks gRPC, and simulated members have all faces of real ones, so everybody needs these. Installed, they and what they bring take 13 MB; what runs of them
 * takes one.
 */
const bundled = [
  '@grpc/grpc-js',
  '@js-sdsl/ordered-map',
  'prom-client',
  '@opentelemetry/api',
  'tdigest',
  'bintrees',
  'bcryptjs',
  'seedrandom',
  'sorted-btree',
  // gRPC reflection. protobufjs has an install script, so these cannot be dependencies.
  '@grpc/proto-loader',
  '@grpc/reflection',
  'protobufjs',
  /^@protobufjs\//,
  'lodash.camelcase',
  'long',
];

/** They require Node's modules. The part that lets them is shared with what browsers load (`detcd/checkers`), so it must not import one. */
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

/** Copies the protocol definition that core/serve/endpoints/reflection.ts loads at run time. */
const reflectionProto = {
  name: 'reflection-proto',
  generateBundle() {
    const file = at('node_modules/@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto');
    this.emitFile({ type: 'asset', fileName: 'reflection.proto', source: readFileSync(file) });
  },
};

export default defineConfig(({ mode }) => ({
  root,
  publicDir: false,
  plugins: [listedScenarios, requireOnlyInNode, reflectionProto],
  ssr: { noExternal: bundled },
  build: {
    ssr: true,
    license: { fileName: 'LICENSES.md' },
    outDir: at(mode === 'bench' ? 'dist/bench' : 'dist/program'),
    emptyOutDir: true,
    target: 'node20',
    minify: false,
    sourcemap: true,
    rolldownOptions: {
      // With `minify: false` below: what users run does what the sources do. A bundler drops a call whose value nobody takes, though it may be there
      // for what it throws. All of what this keeps is half a kilobyte.
      treeshake: false,
      input: mode === 'bench' ? { main: at('test/bench/main.ts') } : program,
      output: {
        entryFileNames: '[name].js',
        chunkFileNames: 'parts/[name].js',
        // Names in a stack trace are those of the sources.
        minifyInternalExports: false,
        minify: false,
        // The maps embed the sources. Their paths stay under dist/program, which is how detcd distinguishes
        // its own stack frames from a user's.
        sourcemapPathTransform: (path) => path.replace(/^(?:\.\.[\\/])+/, ''),
        codeSplitting: {
          groups: [
            // All that `detcd --help` and `detcd list` need of them.
            { name: 'version', test: /\/core\/version/, priority: 2 },
            { name: 'moment_text', test: /\/sim\/base\/moment_text/, priority: 2 },
            { name: 'usage_error', test: /\/sim\/base\/(?:usage_error|near_name)/, priority: 2 },
            { name: 'bytes', test: /\/core\/base\/bytes/, priority: 2 },
            // What only a few commands need is loaded with them.
            {
              name: 'simulator',
              test: /\/(core\/(?!serve\/)|sim\/(?!api\/|runtimes\/node\/|services\/(?:redis|etcd\/gateway)\/))/,
              priority: 1,
              minShareCount: 7,
            },
          ],
        },
      },
    },
  },
}));
