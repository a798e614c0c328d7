/**
 * Finds the database engines, which are optional. An engine is a directory with `engine.json` and, in `root`,
 * the files that it adds to a machine. It is either the installed package `@detcd/NAME`, or what `npm run
 * engines` (tools/engines) last built into the user's cache. The package wins.
 */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import thread from 'node:process';
import { resolveOptional } from '../../../core/host/package_root.ts';
import { version } from '../../../core/version.ts';
import { UsageError } from '../../base/input.ts';
import { defineBuilds } from '../../host/inputs.ts';

/** The engines that exist. */
export type EngineName = 'postgres' | 'valkey';

/** An engine that is ready to run. */
export interface InstalledEngine {
  readonly name: EngineName;
  /** The server's version, such as `18.6`. */
  readonly version: string;
  /** The SHA-256 of all its files. */
  readonly hash: string;
  /** The host directory that is mounted at `/`. */
  readonly directory: string;
}

/** The fields of engine.json that are read. `detcd` is the version that the engine was built for. */
interface Manifest {
  readonly version: string;
  readonly hash: string;
  readonly detcd: string;
}

const loaded = new Map<EngineName, InstalledEngine>();

defineBuilds('engine', (name) => loadEngine(name as EngineName).hash);

/** Returns the directory in which `npm run engines` publishes its results. */
export function enginesCacheDirectory(): string {
  const { DETCD_CACHE_DIR, XDG_CACHE_HOME } = thread.env;
  return join(DETCD_CACHE_DIR || join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'detcd'), 'engines');
}

function findManifest(name: EngineName): string | undefined {
  const installed = resolveOptional(`@detcd/${name}/engine.json`);
  if (installed !== undefined) return installed;
  const built = join(enginesCacheDirectory(), name, 'engine.json');
  // The real path stays valid if another build replaces the link during a run.
  return existsSync(built) ? realpathSync(built) : undefined;
}

/**
 * Returns whether the engine is installed or built.
 * @internal
 */
export function hasEngine(name: EngineName): boolean {
  return findManifest(name) !== undefined;
}

/** Returns the engine. Throws UsageError, with the command to run, if it is missing or outdated. */
export function loadEngine(name: EngineName): InstalledEngine {
  const known = loaded.get(name);
  if (known !== undefined) return known;
  const fix = `Install it with \`npm install --save-dev ./detcd-${name}-${version}.tgz\`, or build it with \`npm run engines -- ${name}\` in a clone of detcd.`;
  const path = findManifest(name);
  if (path === undefined) throw new UsageError(`The ${name} engine is not installed. ${fix}`);
  const manifest = JSON.parse(readFileSync(path, 'utf8')) as Manifest;
  if (manifest.detcd !== version)
    throw new UsageError(
      `The ${name} engine in ${dirname(path)} is for detcd ${manifest.detcd}, but this is ${version}. ${fix}`,
    );
  const engine = {
    name,
    version: manifest.version,
    hash: manifest.hash,
    directory: join(dirname(path), 'root'),
  };
  loaded.set(name, engine);
  return engine;
}
