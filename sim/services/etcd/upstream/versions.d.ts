import { type GoBuild } from '../../../runtimes/go/build.ts';
/** A version of etcd. */
export interface EtcdVersion {
  /** The program for `buildGo`. */
  readonly program: string;
  /** The 6 of v3.6.18. */
  readonly minor: number;
  /** The 18 of v3.6.18. */
  readonly patch: number;
}
/** Resolves a release, a minor version or the path of a checkout. Throws UsageError. */
export declare function findVersion(given: string): EtcdVersion;
/** Builds a version with the user's Go, unless the build is cached. Throws UsageError. */
export declare function buildEtcd(given: string): GoBuild;
//# sourceMappingURL=versions.d.ts.map
