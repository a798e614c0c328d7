/**
 * The detcd version. A seed reproduces a run only on the same version. A test checks that it matches
 * package.json.
 */
export const version = '0.3.0';

/**
 * The etcd version whose client API detcd implements. Status, /version and /metrics report it to clients.
 * Kubernetes decides by it whether to send watch progress requests.
 */
export const apiVersion = '3.6.18';
/** The etcd version whose peer protocol and file formats detcd implements. Members report it to peers. */
export const peerVersion = '3.4.23';
/** The cluster version that members agree on, and that of their files: `peerVersion` with patch level 0. */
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

/** The release whose files detcd reads and writes, as `releaseOf` encodes it. */
export const ownRelease = releaseOf(clusterVersion);
