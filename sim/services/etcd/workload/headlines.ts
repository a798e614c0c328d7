/** The headlines of the built-in workloads' and recipes' checks. The viewer loads this module. */
import { msg } from '../../../base/message.ts';
import type { Headlines } from '../../../trace/summary/service_profile.ts';

const queue = msg('headline/queue', 'A queue lost, repeated, invented or reordered an item.');
const txnAtomicity = msg('headline/txn-atomicity', 'A client saw only a part of a transaction.');
const barrier = msg('headline/barrier', 'A client passed a barrier too early.');
const copy = msg('headline/copy', 'A copy of the keys did not follow its source.');

/** By property id. */
export const workloadHeadlines: Headlines = {
  'stm/balance-conservation': msg('headline/balances', 'A read of the accounts showed impossible balances.'),
  'queue/fifo': queue,
  'queue/exactly-once': queue,
  'queue/priority-order': msg('headline/priority', 'A queue handed out an item before a more urgent one.'),
  'etcd/history-retention': msg(
    'headline/history-retention',
    'The history was not compacted according to its retention period.',
  ),
  'etcd/txn-atomicity': txnAtomicity,
  'config/atomic-updates': txnAtomicity,
  'etcd/space-alarm': msg('headline/space-alarm', 'The space quota did not raise its alarm correctly.'),
  'etcd/client-isolation': msg('headline/client-isolation', 'A well-behaved client was not served in time.'),
  'etcd/prompt-responses': msg(
    'headline/prompt-responses',
    'A healthy cluster did not respond to a request in time.',
  ),
  'auth/permissions-enforced': msg('headline/permissions', 'A response contradicts the users’ permissions.'),
  'lease/holder-keeps-lease': msg(
    'headline/renewal-holds',
    'A lease was lost although it had been renewed in time.',
  ),
  'lease/holder-sees-expiry': msg(
    'headline/late-expiry',
    'A lease that was not renewed did not expire in time.',
  ),
  'lock/single-holder': msg('headline/lock', 'A lock did not keep its holders apart.'),
  'lock/fencing': msg('headline/fencing', 'A resource accepted a stale fencing token.'),
  'election/single-leader': msg('headline/election', 'An election did not yield one leader at a time.'),
  'election/observer-order': msg(
    'headline/observer-order',
    'An observer saw the leaders or their values out of order.',
  ),
  'barrier/enter-together': barrier,
  'barrier/leave-together': barrier,
  'barrier/blocks-while-held': barrier,
  'discovery/timely-removal': msg(
    'headline/discovery',
    'An instance left the service list too early or too late.',
  ),
  'stm/serializability': msg('headline/stm', 'Transactions on the same keys interfered with each other.'),
  'config/convergence': copy,
  'metadata/agreement': copy,
  'mirror/consistent-copy': copy,
  'mirror/convergence': copy,
  'metadata/correct-owner': msg(
    'headline/mixed-revisions',
    'A response mixed data from different revisions.',
  ),
  'recipe/no-watch-gap': msg('headline/watch-gap', 'A client’s watch did not start right after its read.'),
  'namespace/isolation': msg('headline/namespace', 'A client saw a key outside its namespace.'),
};
