/** Finds and builds the version of upstream etcd that a user names. */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { UsageError } from '../../../base/usage_error.ts';
import { buildGo, currentBuildHash, type GoBuild } from '../../../runtimes/go/build.ts';
import { defineBuilds } from '../../../host/inputs.ts';
import { etcdHooks } from './hooks.ts';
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

defineBuilds('patched', (program) => currentBuildHash(program, etcdHooks));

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
  return buildGo(findVersion(given).program, etcdHooks);
}
