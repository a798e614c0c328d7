import { fromText } from '../../base/bytes.ts';

/** The buckets of etcd's database. */
export const Buckets = {
  /** Revision -> mvccpb.KeyValue. */
  key: fromText('key'),
  /** Holds the consistent index, its term, and the revisions of the scheduled and finished compactions. */
  meta: fromText('meta'),
  lease: fromText('lease'),
  auth: fromText('auth'),
  authUsers: fromText('authUsers'),
  authRoles: fromText('authRoles'),
  alarm: fromText('alarm'),
  cluster: fromText('cluster'),
  members: fromText('members'),
  membersRemoved: fromText('members_removed'),
} as const;
