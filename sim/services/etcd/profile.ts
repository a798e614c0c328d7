/** The headlines and facts with which a summary states a run of etcd. The viewer loads this module. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { describeMinorityState } from '../../faults/minority_state.ts';
import type { HeadlineSource, ServiceProfile } from '../../trace/summary/service_profile.ts';
import type { Violation } from '../../trace/violation.ts';
import { checkerHeadlines } from './checkers/headlines.ts';
import { invariantHeadlines } from './invariants/headlines.ts';
import { workloadHeadlines } from './workload/headlines.ts';

/** The profile of both implementations of etcd. */
export const etcdProfile: ServiceProfile = {
  headlines: { ...invariantHeadlines, ...checkerHeadlines, ...workloadHeadlines },
  subjectHeadlines: {
    lostEntry: msg('headline/entry-lost', 'A member lost an entry that it had acknowledged.'),
    differentAppliedEntries: msg(
      'headline/applied-entry-differs',
      'Different entries were applied at the same log index.',
    ),
    returnedMember: msg('headline/removed-member-returned', 'A removed member returned to the cluster.'),
    differentFinalStates: msg('headline/state-differs', 'Two members ended up with different data.'),
    differentStates: msg(
      'headline/applied-state-differs',
      'Two members applied the same entries but reached different states.',
    ),
    wrongStateAfterRestart: msg(
      'headline/restart-state-differs',
      'A member came back from a restart with a wrong state.',
    ),
    differentHashes: msg('headline/hashes-differ', 'Two members have different hashes of the same revision.'),
    'etcd:corruptLog': msg('headline/corrupt-log', 'A segment of a member’s write-ahead log is corrupt.'),
    noLeader: msg('headline/no-leader', 'A healthy quorum elected no leader.'),
    stuckFollower: msg('headline/commit-stuck', 'A member stopped catching up with its leader.'),
    skippedEvent: msg('headline/skipped-change', 'A watcher missed an event.'),
    phantomEvent: msg('headline/phantom-event', 'A watcher received an event that never happened.'),
  },
  specificHeadline: (violation, all) => ofLostWrite(violation, all) ?? ofQuorum(violation),
  describeLinearizable: ({ revision }) =>
    revision > 0 ? msg('held/etcd-history', "etcd's history is linearizable") : undefined,
  isKnownIssue: (bug) => bug.startsWith('etcd-'),
  runsSharedCode: (checked) => checked.some((id) => id.startsWith('etcd/')),
};

/** A history cannot tell a lost write from a lagging replica, but the invariant can. */
function ofLostWrite(
  { subject, fields: { key }, atNs = 0 }: HeadlineSource,
  all: readonly Violation[],
): StructuredMessage | undefined {
  if (subject?.kind !== 'staleRead' || key === undefined) return undefined;
  if (!all.some((other) => other.id === 'etcd/acknowledged-writes' && other.atNs <= atNs)) return undefined;
  return msg(
    'headline/lost-and-stale',
    'An acknowledged write was lost, and a client saw an old value of {key}.',
    { key },
  );
}

/** Names the members that were left out, and their states. */
function ofQuorum({ id, fields: { when } }: HeadlineSource): StructuredMessage | undefined {
  const { minority, state } = (when as StructuredMessage | undefined)?.fields ?? {};
  if (id !== 'etcd/progress' || !minority) return undefined;
  return msg('headline/quorum-alone', 'A healthy quorum did not serve with {minority} {state}.', {
    minority,
    state: state ?? describeMinorityState('partitioned'),
  });
}
