import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { genericDirectories, importsOf, root, type Source, sources } from './sources.ts';

const all = sources();
const isUnder = (source: Source, ...prefixes: string[]): boolean =>
  prefixes.some((prefix) => source.path.startsWith(prefix));
/** The directories between the services and the entry points, lowest layer first. */
const library = ['files', 'report', 'load', 'pool', 'testing'].map((name) => `sim/${name}/`);
const nodeOnly = [
  'core/host/',
  'core/serve/',
  'sim/host/',
  'sim/watchdog/',
  'sim/runtimes/callback/modules/',
  'sim/runtimes/go/',
  'sim/runtimes/javascript/',
  'sim/runtimes/node/',
  'sim/runtimes/posix/',
  'sim/services/etcd/gateway/',
  'sim/services/etcd/upstream/',
  'sim/services/postgres/',
  'sim/services/redis/',
  'sim/workloads/',
  ...library,
  'sim/api/',
];
/** The files in those directories that the viewer's worker runs as part of a simulation. */
const alsoPure = ['sim/api/browser.ts', 'sim/api/extend.ts', 'sim/load/scenario_schema.ts'];
const isDeterministic = (source: Source): boolean =>
  isUnder(source, 'core/', 'sim/', 'scenarios/') &&
  (alsoPure.includes(source.path) || !isUnder(source, ...nodeOnly));

/** The layers of core, lowest first. A file may import from its own layer and from lower ones. */
const coreLayers = [
  ['core/base', 'core/ports.ts', 'core/limits.ts', 'core/bugs.ts', 'core/version.ts'],
  ['core/raft'],
  ['core/storage'],
  ['core/store'],
  ['core/api'],
  ['core/server'],
  ['core/client'],
  ['core/host'],
  ['core/serve'],
];

/**
 * The parts of core/ that any file in sim/ may import. The only etcd-specific one is the list of Raft message
 * type names.
 */
const sharedCore = /^core\/(raft\/message_names\.ts$|base\/|ports\.ts$|limits\.ts$|version\.ts$)/;

/** The layers above core/, lowest first. */
const layers = [
  ...genericDirectories,
  'sim/host/',
  'sim/watchdog/',
  'sim/runtimes/',
  'sim/services/',
  'sim/workloads/',
  ...library,
  'sim/api/',
  'cli/',
  'fleet/',
];

/** The parts of the services and the runtimes that read a trace without its scenario. */
const forReaders = ['sim/services/etcd/faults/', 'sim/services/profiles.ts', 'sim/runtimes/go_tasks.ts'];

function hasPrefix(path: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => path.startsWith(prefix));
}

function coreLayerOf(path: string): number {
  return coreLayers.findIndex((layer) =>
    layer.some((prefix) => path === prefix || path.startsWith(`${prefix}/`)),
  );
}

function lines(found: readonly string[]): string {
  return found.join('\n');
}

describe('layering', () => {
  it('imports within core point downward', () => {
    const wrong = all
      .filter((source) => isUnder(source, 'core/'))
      .flatMap((source) =>
        importsOf(source)
          .filter((target) => target.startsWith('core/') && coreLayerOf(target) > coreLayerOf(source.path))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(lines(wrong)).toBe('');
  });

  it('every file of core belongs to a layer', () => {
    const lost = all.filter((source) => isUnder(source, 'core/') && coreLayerOf(source.path) < 0);
    expect(lines(lost.map((source) => source.path))).toBe('');
  });

  it('raft does not import storage, and core imports nothing outside core', () => {
    const wrong = all.flatMap((source) =>
      importsOf(source)
        .filter(
          (target) =>
            (isUnder(source, 'core/') && /^(sim|scenarios|viz|cli|test)\//.test(target)) ||
            (isUnder(source, 'core/raft/') && target.startsWith('core/storage/')),
        )
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(lines(wrong)).toBe('');
  });

  it('the generic directories of sim import nothing of etcd', () => {
    const wrong = all
      .filter((source) => hasPrefix(source.path, genericDirectories))
      .flatMap((source) =>
        importsOf(source)
          .filter((target) => target.startsWith('core/') && !sharedCore.test(target))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(lines(wrong)).toBe('');
  });

  it('the generic directories of sim never branch on the callback runtime, whose name is an ordinary word', () => {
    const branch = /(?:[=!]== |case )'callback'/;
    const wrong = all.filter(({ path, text }) => hasPrefix(path, genericDirectories) && branch.test(text));
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });

  it('imports between sim and cli point downward', () => {
    const layerOf = (path: string): number => layers.findIndex((layer) => path.startsWith(layer));
    const wrong = all
      .filter((source) => isUnder(source, 'sim/', 'cli/'))
      .flatMap((source) =>
        importsOf(source)
          .filter((target) => target.startsWith('viz/') || layerOf(target) > layerOf(source.path))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(lines(wrong)).toBe('');
  });

  it('no runtime imports another one', () => {
    // `javascript` is no runtime: it has what `callback` and `node` share.
    const runtimeOf = (path: string): string | undefined =>
      /^sim\/runtimes\/(?!javascript\/)(\w+)\//.exec(path)?.[1];
    const wrong = all
      .filter((source) => isUnder(source, 'sim/runtimes/'))
      .flatMap((source) =>
        importsOf(source)
          .filter((target) => ![undefined, runtimeOf(source.path)].includes(runtimeOf(target)))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(lines(wrong)).toBe('');
  });

  it('every file of sim belongs to a layer', () => {
    const lost = all.filter((source) => isUnder(source, 'sim/') && !hasPrefix(source.path, layers));
    expect(lines(lost.map(({ path }) => path))).toBe('');
  });

  it("in sim, only the package's entry points import the scenarios", () => {
    const importers = all.filter(
      (source) =>
        isUnder(source, 'sim/') && importsOf(source).some((target) => target.startsWith('scenarios/')),
    );
    expect(importers.map(({ path }) => path)).toEqual([
      'sim/api/experiments_thread.ts',
      'sim/api/library.ts',
      'sim/api/nested_types.ts',
      'sim/api/pool_thread.ts',
    ]);
  });

  it('the scenarios import nothing above the services', () => {
    const above = [...library, 'sim/api/', 'cli/', 'fleet/', 'viz/'];
    const wrong = all.filter(
      (source) =>
        isUnder(source, 'scenarios/') && importsOf(source).some((target) => hasPrefix(target, above)),
    );
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });

  it("in sim, only etcd's gateway imports the real server", () => {
    const wrong = all.filter(
      (source) =>
        isUnder(source, 'sim/', 'scenarios/') &&
        !isUnder(source, 'sim/services/etcd/gateway/') &&
        importsOf(source).some((target) => target.startsWith('core/serve/')),
    );
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });

  it('the fleet imports detcd only through cli/internal.ts, and only packages that it depends on', () => {
    const { dependencies } = JSON.parse(readFileSync(join(root, 'fleet/package.json'), 'utf8'));
    const targets = all.filter((source) => isUnder(source, 'fleet/')).flatMap(importsOf);
    const outside = targets.filter((target) => !/^(?:fleet\/|node:)/.test(target));
    expect(new Set(outside)).toEqual(new Set(['cli/internal.ts', ...Object.keys(dependencies)]));
  });

  it('no explanation reads the injected bugs', () => {
    const wrong = all.filter(
      (source) => /^sim\/.*(?:explain\/|journal)/.test(source.path) && /[/.]bugs\b/.test(source.text),
    );
    expect(lines(wrong.map((source) => source.path))).toBe('');
  });

  it('no checker imports the injected bugs', () => {
    const wrong = all.filter(
      (source) =>
        source.path.includes('/checkers/') &&
        isUnder(source, 'sim/') &&
        importsOf(source).some((target) => /^core\/bugs[./]/.test(target)),
    );
    expect(lines(wrong.map((source) => source.path))).toBe('');
  });

  it('the viewer imports only traces and fault types, except in its worker, and the product imports no test', () => {
    const wrong = all.flatMap((source) =>
      importsOf(source)
        .filter((target) => {
          if (target.startsWith('test/')) return !isUnder(source, 'test/', 'bench/');
          if (!isUnder(source, 'viz/')) return false;
          if (isUnder(source, 'viz/worker/')) return false;
          if (['core/raft/message_names.ts', 'core/base/duration.ts'].includes(target)) return false;
          return (
            /^(scenarios|core|cli)\//.test(target) ||
            (target.startsWith('sim/') &&
              !hasPrefix(target, ['sim/base/', 'sim/trace/', 'sim/faults/', ...forReaders]))
          );
        })
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(lines(wrong)).toBe('');
  });

  it('the pure directories and the viewer import no module of Node', () => {
    const wrong = all
      .filter((source) => isDeterministic(source) || isUnder(source, 'viz/'))
      .filter((source) => source.path !== 'viz/vite.config.ts')
      .flatMap((source) =>
        importsOf(source)
          .filter((target) => target.startsWith('node:'))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(lines(wrong)).toBe('');
  });
});

describe('printing', () => {
  it('goes through core/host/printing.ts, which escapes control characters in untrusted text', () => {
    const wrong = all.filter(
      ({ path, code }) =>
        /^(core|sim|scenarios|cli|fleet)\//.test(path) &&
        path !== 'core/host/printing.ts' &&
        /\bstd(?:out|err)\.write\(|\bconsole\.\w+\(/.test(code),
    );
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });

  it('and untrusted files are opened only by sim/files/opened_file.ts', () => {
    const wrong = all.filter(
      ({ path, code }) =>
        /^(?:cli\/(?!ctl)|fleet\/|sim\/(?:api|files|report|load|pool|testing)\/)/.test(path) &&
        !readsOwnFiles.has(path) &&
        /\b(?:readFileSync|gunzipSync)\(/.test(code),
    );
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });
});

/**
 * The modules that may read files without the checks for untrusted input. They read only trusted files: the
 * built viewer, the fleet's manifest, the user's own scenarios and programs, and saved seeds.
 */
const readsOwnFiles = new Set([
  'cli/export_test/write_test.ts',
  'cli/commands/fleet.ts',
  'sim/files/coverage_files.ts',
  'sim/files/opened_file.ts',
  'sim/files/run_files.ts',
  'sim/load/scenario_bundle.ts',
  'sim/load/scenario_file.ts',
  'sim/testing/failures_file.ts',
  'sim/testing/test_calls.ts',
  'sim/testing/vitest_coverage.ts',
  'sim/load/user_code.ts',
]);

describe('import cycles', () => {
  const product = all.filter((source) =>
    isUnder(source, 'core/', 'sim/', 'scenarios/', 'cli/', 'fleet/', 'viz/'),
  );
  const paths = new Set(product.map((source) => source.path));
  const fileImports = new Map(
    product.map((source) => [source.path, importsOf(source).filter((target) => paths.has(target))]),
  );

  it('do not exist between files, including type imports', () => {
    expect(findCycles(fileImports)).toEqual([]);
  });

  it('do not exist between directories', () => {
    const folderImports = new Map<string, string[]>();
    for (const [path, targets] of fileImports) {
      const folder = dirname(path);
      const others = targets.map(dirname).filter((other) => other !== folder);
      folderImports.set(folder, [...(folderImports.get(folder) ?? []), ...others]);
    }
    expect(findCycles(folderImports)).toEqual([]);
  });
});

describe('determinism', () => {
  const forbidden: readonly (readonly [RegExp, string])[] = [
    [/\basync\b|\bawait\b|\bPromise\b/, 'async code runs on microtasks, outside (time, sequence)'],
    [
      /\bMath\.(?:random|log\w*|exp\w*|pow|sin\w*|cos\w*|tan\w*|a(?:sin|cos|tan)\w*|sqrt|cbrt|hypot)\b/,
      'differs between engines or runs',
    ],
    [/\*\*(?!\s*\d+\b)/, 'the ** operator on non-literals is Math.pow'],
    [/\bDate\b|\bTemporal\b|\bIntl\b|\.localeCompare\b|\.toLocale\w+\b/, 'depends on the machine'],
    [/\.(?:sort|toSorted)\(\s*\)/, 'sorts must name their comparator'],
    [/\bWeakRef\b|\bFinalizationRegistry\b/, 'depends on the garbage collector'],
  ];

  /** These implement the promises and clocks of callback programs, or guard against the real ones. */
  const simulatesGlobals =
    /^sim\/(?:world\/(?:guard|real_work)|run\/world\/unawaited|runtimes\/callback\/(?:async_functions|callback|event_loop|files|globals|promise|record_log))\.ts$/;

  it('core, sim and scenarios use no source of nondeterminism', () => {
    const found = all
      .filter((source) => isDeterministic(source) && !simulatesGlobals.test(source.path))
      .flatMap((source) =>
        source.code
          .split('\n')
          .flatMap((line, index) =>
            forbidden
              .filter(([pattern]) => pattern.test(line))
              .map(([, why]) => `${source.path}:${index + 1}: ${line.trim()}: ${why}`),
          ),
      );
    expect(lines(found)).toBe('');
  });
});

describe('bundling', () => {
  /** Calls that a bundler considers pure, and drops if their result is unused. */
  const pure =
    /^ +(?:void )?(?:new )?(?:(?:de|en)codeURI(?:Component)?|parse(?:Int|Float)|structuredClone|(?:BigInt|Number|String|Symbol|Boolean|Array|Object|Math|Date|URL|RegExp|JSON|Map|Set|Intl|Reflect|Text(?:De|En)coder)(?:\.(?!assign|define|freeze|seal|preventE|set|deleteP|revoke)\w+)?)\([^;]*\);/gm;
  const isStatement = (code: string, at: number): boolean =>
    /[;{}]\s*$/.test(code.slice(Math.max(0, at - 200), at));

  it('no export can be reassigned, because a cached chunk copies its imports once', () => {
    const wrong = all.filter(
      (source) =>
        isUnder(source, 'core/', 'sim/', 'scenarios/', 'cli/') && /^export (?:let|var) /m.test(source.code),
    );
    expect(lines(wrong.map(({ path }) => path))).toBe('');
  });

  it('no pure call is used only for its exception, because a bundler may drop it', () => {
    const wrong = all
      .filter((source) => isUnder(source, 'core/', 'sim/', 'scenarios/', 'cli/', 'fleet/', 'viz/'))
      .flatMap(({ path, code }) =>
        [...code.matchAll(pure)]
          .filter(({ index }) => isStatement(code, index))
          .map(([call]) => `${path}: ${call}`),
      );
    expect(lines(wrong)).toBe('');
    expect('try {\n  decodeURIComponent(path);'.match(pure)).toHaveLength(1);
  });
});

it("only the simulator's world is called World", () => {
  const declaring = all.filter(({ code }) =>
    /\b(?:class|interface) World\b|\btype World\s*[<=]|\bWorld as\b/.test(code),
  );
  expect(declaring.map(({ path }) => path)).toEqual(['sim/run/world/world.ts']);
});

/** Returns the strongly connected components with more than one node (Tarjan 1972). */
function findCycles(edges: ReadonlyMap<string, readonly string[]>): string[] {
  const order = new Map<string, number>();
  const lowest = new Map<string, number>();
  const path: string[] = [];
  const found: string[] = [];
  const visit = (name: string): number => {
    const own = order.size;
    order.set(name, own);
    path.push(name);
    let low = own;
    for (const target of edges.get(name) ?? []) {
      if (!order.has(target)) low = Math.min(low, visit(target));
      else if (path.includes(target)) low = Math.min(low, lowest.get(target) ?? order.get(target) ?? own);
    }
    lowest.set(name, low);
    if (low === own) {
      const cycle = path.splice(path.indexOf(name));
      if (cycle.length > 1) found.push(cycle.toSorted(compareText).join(' <-> '));
    }
    return low;
  };
  for (const name of edges.keys()) if (!order.has(name)) visit(name);
  return found;
}

const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
