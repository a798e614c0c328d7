/** The differences between the output of detcd, which follows etcd 3.6, and that of the oracle, etcd 3.4. */
import { type ErrorResponse, grpcCodes } from '../../core/api/errors.ts';
import { httpStatusOf } from '../../core/api/json.ts';

/** Pairs of detcd's text, with its exact values, and etcd 3.4's. */
const differences: readonly (readonly [ours: string | RegExp, theirs: string])[] = [
  ['3.6.18', '3.4.23'],
  // Status, from the gateway and from `detcd etcd ctl`.
  [/,"storageVersion":"3\.4\.0","dbSizeQuota":"?2147483648"?,"downgradeInfo":\{\}/g, ''],
  // HashKV.
  [/,"hash_revision":"?[1-9]\d*"?/g, ''],
  // The gateway's errors.
  [/\{"code":(\d+),"message":("[^\n]*")\}$/g, '{"error":$2,"message":$2,"code":$1}'],
  // /version.
  [',"storage":"3.4.0"', ''],
  // /health.
  ['{"health":"true","reason":""}', '{"health":"true"}'],
];

/** Rewrites detcd's output to that which etcd 3.4 gives in its place. */
export function asEtcd34(text: string): string {
  return differences.reduce((result, [ours, theirs]) => result.replaceAll(ours, theirs), text);
}

/** Returns the HTTP status that etcd 3.4's gateway gives an error. */
export function httpStatusIn34({ code }: Pick<ErrorResponse, 'code'>): number {
  return code === grpcCodes.FAILED_PRECONDITION ? 412 : httpStatusOf(code);
}
