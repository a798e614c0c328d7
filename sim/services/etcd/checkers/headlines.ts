/** The headlines of the checks of etcd's history. The viewer loads this module. */
import { msg, type StructuredMessage } from '../../../base/message.ts';

const permissions = msg('headline/permissions', 'A response contradicts the users’ permissions.');
const watchFilter = msg('headline/watch-filter', 'A watcher received an event that it had not asked for.');
const watchStart = msg(
  'headline/watch-start',
  'A watcher received an event or progress from before its start.',
);
const watchOrder = msg('headline/watch-order', 'A watcher received events out of order.');
const watchReliable = msg(
  'headline/watch-reliable',
  'A watcher’s events do not match the changes of the store.',
);

/** By property id. */
export const checkerHeadlines: Readonly<Record<string, StructuredMessage>> = {
  'v2/linearizability': msg(
    'headline/store-not-linearizable',
    'The responses do not fit one order of the operations on the store.',
  ),
  'membership/linearizability': msg(
    'headline/membership-order',
    'The member lists contradict the membership changes.',
  ),
  'etcd/justified-rejections': msg(
    'headline/justified-rejections',
    'A member rejected a valid request, or accepted an invalid one.',
  ),
  'etcd/accurate-status': msg(
    'headline/accurate-status',
    'A member reported a status that does not match its state.',
  ),
  'api/responsiveness': msg(
    'headline/prompt-responses',
    'A healthy cluster did not respond to a request in time.',
  ),
  'api/membership': msg(
    'headline/api-membership',
    'A response contradicts the requested membership changes.',
  ),
  'api/alarms': msg('headline/api-alarms', 'A response contradicts the quota or the alarms.'),
  'api/lease-listings': msg('headline/api-leases', 'A member reported a lease or its keys wrongly.'),
  'api/permissions': permissions,
  'auth/linearizability': permissions,
  'lease/no-early-expiry': msg(
    'headline/early-expiry',
    'A lease expired before its time to live had passed.',
  ),
  'lease/renewal-holds': msg(
    'headline/renewal-holds',
    'A lease was lost although it had been renewed in time.',
  ),
  'lease/eventual-expiry': msg(
    'headline/late-expiry',
    'A lease that was not renewed did not expire in time.',
  ),
  'watch/filter': watchFilter,
  'v2-watch/filter': watchFilter,
  'watch/start-revision': watchStart,
  'v2-watch/start-index': watchStart,
  'watch/ordered': watchOrder,
  'v2-watch/ordered': watchOrder,
  'watch/unique': msg('headline/watch-unique', 'A watcher received an event twice.'),
  'watch/atomic': msg('headline/watch-atomic', 'A watcher received only a part of a revision at once.'),
  'watch/bookmarkable': msg('headline/watch-progress', 'A watcher received a false progress notification.'),
  'watch/resumable': msg(
    'headline/watch-resumable',
    'A watch did not start with the change that it had asked for.',
  ),
  'watch/reliable': watchReliable,
  'v2-watch/reliable': watchReliable,
  'v2-watch/truthful': watchReliable,
  'watch/is-create': msg('headline/watch-create', 'A watch event is wrong about whether it created its key.'),
  'watch/prev-kv': msg('headline/watch-previous', 'A watch event has a wrong previous value.'),
  'watch/cancellation': msg(
    'headline/watch-cancellation',
    'A watch stream did not do what its client requested.',
  ),
  'v2-watch/history-window': msg(
    'headline/watch-window',
    'A watcher was misinformed about whether its events still exist.',
  ),
  'v2-watch/expiry': msg('headline/node-expiry', 'A node expired although it was not due.'),
};
