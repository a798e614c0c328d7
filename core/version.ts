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
