/** The differences between the output of detcd, which follows etcd 3.6, and that of the oracle, etcd 3.4. */

/** Pairs of detcd's text, with its exact values, and etcd 3.4's. */
const differences: readonly (readonly [ours: string | RegExp, theirs: string])[] = [
  ['3.6.18', '3.4.23'],
  // Status, from the gateway and from `detcd etcd ctl`.
  [/,"storageVersion":"3\.4\.0","dbSizeQuota":"?2147483648"?,"downgradeInfo":\{\}/g, ''],
  // HashKV.
  [/,"hash_revision":"?[1-9]\d*"?/g, ''],
  // /version.
  [',"storage":"3.4.0"', ''],
  // /health.
  ['{"health":"true","reason":""}', '{"health":"true"}'],
];

/** Rewrites detcd's output to that which etcd 3.4 gives in its place. */
export function asEtcd34(text: string): string {
  return differences.reduce((result, [ours, theirs]) => result.replaceAll(ours, theirs), text);
}
