/**
 * The simulator's support for each of Node's flags and variables. One that changes a program's behaviour is
 * either applied or refused, which makes the run inconclusive. flags.test.ts compares these lists with the
 * running Node's.
 *
 * A flag is listed in the form that changes Node's default, as in `no-addons`. `=` marks one that takes a
 * value, which may then be the next word.
 */

/** `applied` works as in Node. `harmless` changes nothing that is simulated. `refused` is not simulated. */
export type Support = 'applied' | 'harmless' | 'refused';

type Lists = Readonly<Record<Support, readonly string[]>>;

const nodeFlags: Lists = {
  applied: [
    `conditions= disable-proto= disable-warning= dns-result-order= enable-source-maps env-file=
    env-file-if-exists= eval= experimental-eventsource experimental-import-meta-resolve experimental-loader=
    experimental-vm-modules expose-gc import= input-type= localstorage-file= max-http-header-size=
    network-family-autoselection-attempt-timeout= no-deprecation no-experimental-global-navigator
    no-experimental-websocket no-experimental-webstorage no-network-family-autoselection no-strip-types
    no-warnings print= redirect-warnings= require= run= stack-trace-limit= title= tls-cipher-list= tls-max-v1.2
    tls-max-v1.3 tls-min-v1.0 tls-min-v1.1 tls-min-v1.2 tls-min-v1.3 trace-deprecation trace-warnings
    unhandled-rejections= use-env-proxy zero-fill-buffers`,
  ],
  harmless: [
    // Node itself ignores these.
    `experimental-abortcontroller experimental-dtls experimental-fetch experimental-global-customevent
    experimental-global-webcrypto experimental-json-modules experimental-modules experimental-quic
    experimental-report experimental-specifier-resolution experimental-test-snapshots
    experimental-top-level-await experimental-wasi-unstable-preview1 experimental-wasm-modules
    experimental-worker http-parser napi-modules node-memory-debug use-largepages=`,
    // Memory and speed.
    `disable-wasm-trap-handler max-heap-size max-old-space-size max-old-space-size-percentage=
    max-semi-space-size no-async-context-frame no-node-snapshot no-worker-snapshot secure-heap= secure-heap-min=
    v8-pool-size=`,
    // Debuggers, profiles and diagnostic output.
    `cpu-prof cpu-prof-dir= cpu-prof-interval= cpu-prof-name= debug-arraybuffer-allocations diagnostic-dir=
    enable-etw-stack-walking experimental-inspector-network-resource experimental-network-inspection
    experimental-print-required-tla experimental-storage-inspection experimental-worker-inspection heap-prof
    heap-prof-dir= heap-prof-interval= heap-prof-name= heapsnapshot-near-heap-limit= heapsnapshot-signal= inspect
    inspect-port= inspect-publish-uid= interpreted-frames-native-stack no-extra-info-on-fatal-exception
    no-force-async-hooks-checks pending-deprecation perf-basic-prof perf-basic-prof-only-functions perf-prof
    perf-prof-unwinding-info prof report-compact report-dir= report-exclude-env report-exclude-network
    report-filename= report-on-fatalerror report-on-signal report-signal= report-uncaught-exception tls-keylog=
    trace-env trace-env-js-stack trace-env-native-stack trace-event-categories= trace-event-file-pattern=
    trace-events-enabled trace-exit trace-promises trace-require-module= trace-sigint trace-sync-io trace-tls trace-uncaught
    track-heap-objects verify-base-objects`,
    // No certificate is verified, no add-on runs, there is no REPL, and no source file changes.
    `force-context-aware force-node-api-uncaught-exceptions-policy no-experimental-addon-modules
    no-experimental-ffi no-experimental-repl-await no-global-search-paths use-bundled-ca use-openssl-ca
    use-system-ca watch watch-kill-signal= watch-path= watch-preserve-output`,
    // The reports and the processes of the test runner.
    `experimental-test-coverage test-concurrency= test-coverage-branches= test-coverage-exclude=
    test-coverage-functions= test-coverage-include= test-coverage-include-all test-coverage-lines=
    test-force-exit test-isolation= test-reporter= test-reporter-destination=`,
  ],
  refused: [
    // These apply to a whole thread or process, which all programs share.
    `abort-on-uncaught-exception allow-addons allow-child-process allow-ffi allow-fs-read= allow-fs-vfs
    allow-fs-write= allow-inspector allow-net allow-openssl-store allow-wasi allow-worker disable-sigusr1
    disallow-code-generation-from-strings enable-fips enable-fips-indicator-events expose-internals force-fips
    frozen-intrinsics icu-data-dir= insecure-http-parser jitless openssl-config= openssl-legacy-provider
    openssl-shared-config permission permission-audit process-timeout= report-on-process-timeout
    security-revert= test-udp-no-try-send throw-deprecation`,
    // Optional modules and other ways to load code.
    `config-file entry-url experimental-bench experimental-import-text experimental-package-map=
    experimental-shadow-realm experimental-stream-iter experimental-strip-private-modules experimental-vfs
    experimental-web-worker harmony-shadow-realm no-addons no-experimental-detect-module
    no-experimental-require-module no-experimental-sqlite no-require-module preserve-symlinks
    preserve-symlinks-main snapshot-blob= vfs-load=`,
    // With these, Node does something else than run the program.
    `bench bench-isolation= bench-name-pattern= bench-reporter= bench-reporter-destination= bench-samples=
    bench-warmup= build-sea= build-snapshot build-snapshot-config= check completion-bash debug debug-brk
    experimental-sea-config= help inspect-brk inspect-brk-node inspect-wait interactive prof-process test
    v8-options version`,
    // These change which tests run, or how.
    `experimental-test-module-mocks experimental-test-tag-filter= test-forbid-only test-global-setup=
    test-name-pattern= test-only test-random-seed= test-randomize test-rerun-failures= test-shard=
    test-skip-pattern= test-timeout= test-update-snapshots`,
  ],
};

/** The flags of V8 that tune its memory or its compilers. Any other of its flags is refused. */
const tuningFlags =
  /^--(?:no-?)?(?:(?:min|max|initial)-(?:old-space|semi-space|heap|executable)-size|optimize-for-size|gc-(?:interval|global)|trace-(?:gc.*|opt|deopt)|huge-max-old-generation-size|memory-reducer|always-compact|lazy|opt|sparkplug|maglev|turbofan|compilation-cache|concurrent-.*)$/;

const variables: Lists = {
  applied: [
    `NODE_CHANNEL_FD NODE_CHANNEL_SERIALIZATION_MODE NODE_CLUSTER_SCHED_POLICY NODE_DEBUG NODE_DISABLE_COLORS
    NODE_NO_WARNINGS NODE_OPTIONS NODE_PATH NODE_REDIRECT_WARNINGS NODE_UNIQUE_ID NODE_USE_ENV_PROXY`,
  ],
  harmless: [
    `NODE_BENCH_CONTEXT NODE_BENCH_FILE_RUN_ID NODE_BENCH_RUN_ID NODE_COMPILE_CACHE NODE_COMPILE_CACHE_PORTABLE
    NODE_COMPILE_CACHE_READONLY NODE_DEBUG_NATIVE NODE_DISABLE_COMPILE_CACHE NODE_EXTRA_CA_CERTS
    NODE_INSPECT_RESUME_ON_START NODE_NO_READLINE NODE_PENDING_DEPRECATION NODE_PENDING_PIPE_INSTANCES
    NODE_REPL_EXTERNAL_MODULE NODE_REPL_HISTORY NODE_REPL_HISTORY_SIZE NODE_REPL_MODE NODE_SKIP_PLATFORM_CHECK
    NODE_TEST_CONTEXT NODE_TEST_WORKER_ID NODE_TLS_REJECT_UNAUTHORIZED NODE_USE_SYSTEM_CA NODE_V8_COVERAGE`,
  ],
  refused: ['NODE_ICU_DATA NODE_PRESERVE_SYMLINKS NODE_PRESERVE_SYMLINKS_MAIN OPENSSL_CONF'],
};

/** The other spellings of flags. */
export const flagAliases: Readonly<Record<string, string>> = {
  '-C': '--conditions',
  '-c': '--check',
  '-e': '--eval',
  '-h': '--help',
  '-i': '--interactive',
  '-p': '--print',
  '-pe': '--print',
  '-r': '--require',
  '-v': '--version',
  '--debug-port': '--inspect-port',
  '--enable-network-family-autoselection': '--network-family-autoselection',
  '--es-module-specifier-resolution': '--experimental-specifier-resolution',
  '--experimental-config-file': '--config-file',
  '--experimental-default-config-file': '--config-file',
  '--experimental-strip-types': '--strip-types',
  '--experimental-test-isolation': '--test-isolation',
  '--loader': '--experimental-loader',
  '--report-directory': '--report-dir',
  '--security-reverts': '--security-revert',
  '--webstorage': '--experimental-webstorage',
};

function entriesOf(lists: Lists): (readonly [string, Support])[] {
  return (Object.keys(lists) as Support[]).flatMap((support) =>
    lists[support].flatMap((text) => text.split(/\s+/)).map((word) => [word, support] as const),
  );
}

const flagSupport = new Map(entriesOf(nodeFlags).map(([word, each]) => [`--${word.replace('=', '')}`, each]));

/** The support for each variable that Node reads. */
export const variableSupport: ReadonlyMap<string, Support> = new Map(entriesOf(variables));

/** The flags that take a value, without their other spellings. */
export const valueFlags = entriesOf(nodeFlags).flatMap(([word]) =>
  word.endsWith('=') ? `--${word.slice(0, -1)}` : [],
);

/** Returns `--no-x` for `--x`, and `--x` for `--no-x`. */
export function oppositeOf(name: string): string {
  return name.startsWith('--no-') ? `--${name.slice(5)}` : `--no-${name.slice(2)}`;
}

/** Returns the support for a flag by its main spelling, or undefined if it is not listed. */
export function supportOf(name: string): Support | undefined {
  // The opposite of a listed flag asks for the default.
  return (
    flagSupport.get(name) ??
    (flagSupport.has(oppositeOf(name)) || tuningFlags.test(name) ? 'harmless' : undefined)
  );
}
