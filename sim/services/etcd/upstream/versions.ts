/** Finds and builds the version of upstream etcd that a user names. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { UsageError } from '../../../base/usage_error.ts';
import { buildGo, currentBuildHash, type GoBuild, isReleased } from '../../../runtimes/go/build.ts';
import { defineBuilds } from '../../../host/inputs.ts';
import type { GoPatch } from '../../../runtimes/go/patch.ts';
import type { Changes } from '../../../search/patch_results.ts';
import { checkoutHooks } from './changed_lines.ts';
import { etcdHooks, namesOf } from './hooks.ts';
import { testedReleases } from './releases.ts';

/** A version of etcd. */
export interface EtcdVersion {
  /** The program for `buildGo`. */
  readonly program: string;
  /** The 6 of v3.6.18. */
  readonly minor: number;
  /** The 18 of v3.6.18. */
  readonly patch: number;
}

const serverModule = 'go.etcd.io/etcd/server/v3';
const oldestMinor = 5;

/** By program: the patch of each checkout that this thread has built. */
const checkoutPatches = new Map<string, GoPatch>();

defineBuilds('patched', (program) => currentBuildHash(program, checkoutPatches.get(program) ?? etcdHooks));

/** Resolves a release, a minor version or the path of a checkout. Throws UsageError. */
export function findVersion(given: string): EtcdVersion {
  const name = testedReleases.get(given.replace(/^v/, '')) ?? given;
  const release = /^v?(\d+\.\d+(?:\.\d+(?:-[\w.]+)?)?)$/.exec(name)?.[1];
  const [program, number] =
    release === undefined ? readCheckout(given) : [`${serverModule}@v${release}`, release];
  const [major, minor = 0, patch] = number.split(/[.-]/, 3).map(Number);
  if (major !== 3 || minor < oldestMinor || patch === undefined)
    throw new UsageError(
      `etcd ${given} is not supported: use ${[...testedReleases.keys()].join(', ')}, or one of their releases, such as ${testedReleases.get('3.6')}.`,
    );
  return { program, minor, patch };
}

function readCheckout(path: string): readonly [program: string, version: string] {
  const [program, versionFile] = [resolve(path, 'server'), resolve(path, 'api/version/version.go')];
  if (!existsSync(join(program, 'main.go')) || !existsSync(versionFile))
    throw new UsageError(
      `etcd "${path}" is neither a release, such as ${testedReleases.get('3.6')}, nor a checkout of etcd 3.5 or later, which has server/main.go and api/version/version.go.`,
    );
  return [program, /^\s*Version\s*=\s*"([^"]+)"/m.exec(readFileSync(versionFile, 'utf8'))?.[1] ?? ''];
}

/** Builds a version with the user's Go, unless the build is cached. Throws UsageError. */
export function buildEtcd(given: string): GoBuild {
  const { program } = findVersion(given);
  if (isReleased(program)) return buildGo(program, etcdHooks);
  const createPatch = (): GoPatch => checkoutHooks(dirname(program), readCheckout(given)[1]);
  return buildGo(program, checkoutPatches.getOrInsertComputed(program, createPatch));
}

/** Builds a version, and returns how it differs from its base. A release has no base. Throws UsageError. */
export function changesOf(given: string): Changes | undefined {
  const { hooks } = buildEtcd(given);
  const [base] = namesOf(hooks, 'base');
  if (base === undefined) return undefined;
  const [lines, declarations] = [namesOf(hooks, 'line'), namesOf(hooks, 'declaration')];
  return { base, lines, declarations, uncompared: namesOf(hooks, 'uncompared') };
}
