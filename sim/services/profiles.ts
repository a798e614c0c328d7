/**
 * The profiles of all services that come with detcd. The viewer loads this module. It can load neither the
 * database servers, which need Node, nor scenarios/models, so their headlines are here.
 */
import { msg } from '../base/message.ts';
import type { Headlines, ServiceProfile } from '../trace/summary/service_profile.ts';
import { etcdProfile } from './etcd/profile.ts';

const serverRecovers = msg(
  'headline/server-recovers',
  'A server did not come back after the faults were healed.',
);

const databaseHeadlines: Headlines = {
  'postgres/recovers': serverRecovers,
  'redis/recovers': serverRecovers,
};

const modelHeadlines: Headlines = {
  'multiraft/serializability': msg(
    'headline/isolation',
    'Transactions show an anomaly that their isolation level forbids.',
  ),
  'zookeeper/monotonic-reads': msg(
    'headline/monotonic-reads',
    'A client read an older state than it had already seen.',
  ),
  'multiraft/balance-conservation': msg(
    'headline/balances',
    'A read of the accounts showed impossible balances.',
  ),
  'redis/acknowledged-writes': msg('headline/write-lost', 'An acknowledged write was lost.'),
  'zookeeper/mutual-exclusion': msg('headline/lock', 'A lock did not keep its holders apart.'),
  'multiraft/transactions-finish': msg(
    'headline/transactions-finish',
    'A transaction never finished after the faults were healed.',
  ),
  'zookeeper/lock-progress': msg('headline/lock-progress', 'A lock was never released.'),
};

/** The profiles with which commands, tests and the viewer state a run, with or without its scenario. */
export const builtInProfiles: readonly ServiceProfile[] = [
  etcdProfile,
  { headlines: databaseHeadlines },
  { headlines: modelHeadlines },
];
