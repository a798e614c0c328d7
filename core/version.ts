/**
 * The detcd version. A seed reproduces a run only on the same version. A test checks that it matches
 * package.json.
 */
export const version = '0.1.0';

/**
 * The etcd version whose API and file formats detcd implements, as reported by `endpoint status` and
 * /version.
 */
export const etcdVersion = '3.4.23';
/** The cluster version that members agree on: `etcdVersion` with patch level 0. */
export const clusterVersion = '3.4.0';
/** The cluster version until every member's version is known. */
export const minClusterVersion = '3.0.0';

/** Encodes major and minor version as a number: 3.4.0 becomes 3004. Returns 0 for an invalid version. */
export function releaseOf(text: string): number {
  const [, major = 0, minor = 0] = /^v?(\d+)\.(\d+)\./.exec(text) ?? [];
  return Number(major) * 1000 + Number(minor);
}

/** Formats the result of `releaseOf`: 3004 becomes 3.4. */
export function formatRelease(release: number): string {
  return `${Math.floor(release / 1000)}.${release % 1000}`;
}

/** The release that detcd implements, as `releaseOf` encodes it. */
export const ownRelease = releaseOf(clusterVersion);
