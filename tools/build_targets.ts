// The build: a table of targets, of which each script builds only those that it needs.
//
// A built target has a stamp, dist/stamps/NAME, with the fingerprint of the sources that it was built from. The
// stamp is written last, so an interrupted build leaves none. Every build first removes all stale stamps. In a
// clone, detcd builds a target that has no stamp when it first needs it (`buildIfMissing` in
// sim/files/build_on_demand.ts), so it never combines a new program with an old viewer.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { writeSbom } from './sbom.ts';
import { updateScenarioIndex } from './scenario_index.ts';
import { fail, install, root, run } from './setup.ts';

const simulator = ['core', 'sim', 'scenarios'];
const programConfig = 'tools/program.vite.config.ts';
const licensing = ['tools/license_texts.ts', 'tools/sbom.ts'];
const program = {
  sources: [...simulator, 'cli', programConfig, 'tools/library_guard.ts', ...licensing],
  outputs: ['dist/program', 'dist/bundled/program'],
};
const viewerConfig = 'viz/vite.config.ts';

interface Recipe {
  /** Names the target in the progress line. */
  label: string;
  /** The files and directories that it is built from. */
  sources: string[];
  /** The files and directories that it writes, which are removed first. */
  outputs: string[];
  build: () => unknown;
}

type Target = (Recipe | Partial<Record<keyof Recipe, undefined>>) & {
  /** The targets to build first. */
  needs?: string[];
  /** A target with the same outputs, for which this one can stand in. */
  replaces?: string;
};

const targets: Record<string, Target> = {
  'quick-program': { ...program, label: 'detcd', build: () => bundle(programConfig, 'quick') },
  program: {
    ...program,
    label: 'detcd with source maps',
    replaces: 'quick-program',
    build: () => bundle(programConfig),
  },
  report: {
    label: "the report's viewer",
    sources: [...simulator, 'viz', ...licensing],
    outputs: ['dist/viz/standalone.html', 'dist/bundled/report'],
    build: () => bundle(viewerConfig, 'standalone'),
  },
  viewer: {
    label: 'the viewer with its simulator',
    needs: ['report'],
    sources: [...simulator, 'viz', ...licensing],
    outputs: [
      'dist/viz/index.html',
      'dist/viz/assets',
      'dist/viz/LICENSES.md',
      'dist/viz/docs.js',
      'dist/viz/docs.css',
      'dist/bundled/viewer',
    ],
    build: () => bundle(viewerConfig).then(() => bundle(viewerConfig, 'docs')),
  },
  element: {
    label: 'the element <detcd-run>',
    sources: [...simulator, 'viz', ...licensing],
    outputs: ['dist/element', 'dist/bundled/element'],
    build: () => bundle(viewerConfig, 'element'),
  },
  fleet: {
    label: 'the fleet',
    sources: ['fleet'],
    outputs: ['fleet/dist'],
    build: compileFleet,
  },
  types: {
    label: 'the type declarations',
    sources: simulator,
    outputs: ['dist/types'],
    build: copyTypes,
  },
  sbom: {
    label: 'the list of bundled packages',
    needs: ['program', 'viewer', 'element'],
    sources: [...program.sources, 'viz'],
    outputs: ['dist/sbom.cdx.json'],
    build: () => writeSbom(['program', 'report', 'viewer', 'element']),
  },
  package: { needs: ['program', 'viewer', 'element', 'types', 'sbom'] },
  bench: {
    label: 'the benchmark',
    needs: ['program', 'viewer'],
    sources: [...program.sources, 'test', 'bench'],
    outputs: ['dist/speed'],
    build: () => bundle(programConfig, 'bench'),
  },
};

const at = (path: string) => join(root, path);
const stampOf = (name: string) => at(`dist/stamps/${name}`);

/** Installs the dependencies, and builds those of the named targets that are missing or stale. */
export const build = (...names: string[]) => buildTargets(names, { installs: true });

export async function buildTargets(names: string[], { installs }: { installs: boolean }) {
  const unknown = names.find((name) => !Object.hasOwn(targets, name));
  if (unknown !== undefined)
    fail(`there is no build target "${unknown}". The targets are ${Object.keys(targets).join(', ')}.`);
  const unlock = await lock();
  if (installs) install();
  updateScenarioIndex();
  const fingerprints = removeStaleStamps();
  for (const name of new Set(names.flatMap(withNeeds))) {
    const { label, outputs, replaces, build: buildTarget } = targets[name] as Target;
    if (buildTarget === undefined || existsSync(stampOf(name))) continue;
    const done = announce(`building ${label} ...`);
    for (const each of [name, replaces ?? name]) rmSync(stampOf(each), { force: true });
    for (const output of outputs) rmSync(at(output), { recursive: true, force: true });
    await Promise.resolve(buildTarget()).catch((error) => fail(`\n${error.message}`));
    for (const each of [name, replaces ?? name]) writeFileSync(stampOf(each), fingerprints.get(each));
    done();
  }
  unlock();
}

const withNeeds = (name: string): string[] => [...(targets[name]?.needs ?? []).flatMap(withNeeds), name];

/** Prints a progress line. On a terminal, the returned function erases it, so that only results remain. */
function announce(text: string) {
  process.stderr.write(process.stderr.isTTY ? text : `${text}\n`);
  return () => process.stderr.isTTY && process.stderr.write('\r\u001b[2K');
}

/** Waits until no other process builds in this checkout, and returns the function that releases the lock. */
async function lock() {
  const path = stampOf('lock');
  mkdirSync(dirname(path), { recursive: true });
  for (let isFirst = true; ; isFirst = false) {
    try {
      writeFileSync(path, String(process.pid), { flag: 'wx' });
      break;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    const owner = ownerOf(path);
    if (owner === null) rmSync(path, { force: true });
    else if (isFirst)
      process.stderr.write(`waiting for the build in process ${owner}. If there is none, delete ${path}\n`);
    await sleep(100);
  }
  const unlock = () => {
    process.off('exit', unlock);
    rmSync(path, { force: true });
  };
  process.on('exit', unlock);
  return unlock;
}

/** Returns the id of the process that holds the lock, or null if that process has ended. */
function ownerOf(path: string) {
  try {
    const pid = Number(readFileSync(path, 'utf8'));
    // No build takes this long, and after a reboot another process may have the id.
    if (Date.now() - statSync(path).mtimeMs > (pid === 0 ? 10_000 : 1_800_000)) return null;
    // The file is empty for an instant after its creation.
    if (pid === 0) return pid;
    // In a container, a new process often gets the id of a killed one.
    return pid !== process.pid && process.kill(pid, 0) ? pid : null;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH' ? null : 0;
  }
}

/** Removes the stamps of the targets whose sources or outputs have changed. Returns each target's fingerprint. */
function removeStaleStamps() {
  const listings = new Map();
  const listingOf = (source: string) => {
    if (!listings.has(source)) {
      const lines = filesOf(source).map((path) => {
        const { size, mtimeMs } = statSync(at(path));
        return `${path} ${size} ${mtimeMs}\n`;
      });
      listings.set(source, lines.join(''));
    }
    return listings.get(source);
  };
  const fingerprints = new Map();
  for (const [name, { sources, outputs }] of Object.entries(targets)) {
    if (sources === undefined) continue;
    const all = [
      ...sources,
      'package.json',
      'package-lock.json',
      'tsconfig.base.json',
      'tools/build_targets.ts',
    ];
    fingerprints.set(name, createHash('sha256').update(all.map(listingOf).join('')).digest('hex'));
    const isCurrent =
      [stampOf(name), ...outputs.map(at)].every((path) => existsSync(path)) &&
      readFileSync(stampOf(name), 'utf8') === fingerprints.get(name);
    if (!isCurrent) rmSync(stampOf(name), { force: true });
  }
  return fingerprints;
}

/** The names in a source directory that no target reads. Editors keep their temporary files in dot files. */
const notSources = /^(?:dist|node_modules|testdata|\..*|.*\.test\.ts)$/;

/** Returns the source files at or below a path, relative to the root. */
function filesOf(path: string): string[] {
  if (!statSync(at(path)).isDirectory()) return [path];
  return readdirSync(at(path), { withFileTypes: true })
    .filter(({ name }) => !notSources.test(name))
    .flatMap((entry) => (entry.isDirectory() ? filesOf(`${path}/${entry.name}`) : `${path}/${entry.name}`));
}

async function bundle(config: string, mode = 'production') {
  const vite = await import('vite');
  const { NODE_ENV } = process.env;
  // Vite builds for production unless this variable says otherwise, as it does under a test runner.
  delete process.env.NODE_ENV;
  await vite.build({ configFile: at(config), mode, logLevel: 'warn' });
  // Vite sets the variable, and the tests and programs that run next must not inherit it.
  if (NODE_ENV === undefined) delete process.env.NODE_ENV;
  else process.env.NODE_ENV = NODE_ENV;
}

/**
 * Strips the types from the fleet's modules, which Node does not do in node_modules. The fleet is a package of
 * its own, so it imports detcd by name.
 */
async function compileFleet() {
  const { transform } = await import('rolldown/utils');
  const typescript = { onlyRemoveTypeImports: true, rewriteImportExtensions: true };
  const paths = filesOf('fleet').filter((path) => /(?<!\.d)\.ts$/.test(path));
  await Promise.all(
    paths.map(async (path) => {
      const text = readFileSync(at(path), 'utf8');
      const { code, map, errors } = await transform(at(path), text, {
        typescript,
        tsconfig: false,
        sourcemap: true,
      });
      if (errors.length > 0) throw errors[0];
      const output = at(path.replace(/^fleet(.*)\.ts$/, 'fleet/dist$1.js'));
      const name = basename(output);
      const sources = [relative(dirname(output), at(path)).replaceAll('\\', '/')];
      mkdirSync(dirname(output), { recursive: true });
      const module = code.replaceAll('"../cli/internal.js"', '"detcd/internal"');
      writeFileSync(output, `${module}//# sourceMappingURL=${name}.map\n`);
      writeFileSync(
        `${output}.map`,
        JSON.stringify({
          version: 3,
          sources,
          names: [],
          mappings: (map as { mappings: string }).mappings,
        }),
      );
    }),
  );
}

/**
 * Checks the types, and copies the declarations that are reachable from the package's exports to dist/types. That
 * includes zod's: its code is bundled, and its package is twenty times as large as its declarations.
 */
function copyTypes() {
  run(process.execPath, [at('node_modules/typescript/bin/tsc'), '-b', 'sim/api'], {
    stdio: ['ignore', 2, 2],
  });
  const { exports }: { exports: Record<string, { types?: string }> } = JSON.parse(
    readFileSync(at('package.json'), 'utf8'),
  );
  const paths = new Set(
    Object.values(exports).flatMap(({ types }) => types?.replace('./dist/types/', '') ?? []),
  ).add('sim/api/nested_types.d.ts');
  for (const path of paths.add('zod/index.d.ts')) {
    const source = at(`${path.startsWith('zod/') ? 'node_modules' : 'dist/declarations'}/${path}`);
    const text = readFileSync(source, 'utf8')
      // Declaration maps cannot embed sources, so in the package they would point at missing files.
      .replace(/^\/\/# sourceMappingURL=.*/m, '')
      .replaceAll(/(?<=(?:from |import\()['"])zod(?:\/v4\/core)?(?=['"])/g, (name) =>
        posix.relative(dirname(path), `${name}/index.js`),
      );
    for (const [, target] of text.matchAll(/(?:from |import[ (])['"](\.[^'"]+)\.[jt]s['"]/g))
      paths.add(posix.join(dirname(path), `${target}.d.ts`));
    const copy = at(`dist/types/${path}`);
    mkdirSync(dirname(copy), { recursive: true });
    writeFileSync(copy, text);
  }
}
