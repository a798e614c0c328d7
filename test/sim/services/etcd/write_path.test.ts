/**
 * The trace has the causes of a write before their effects: append, sync, commit, apply, respond. A member
 * can learn of a commit before it has written the entry itself, so a commit needs a sync on some member.
 */
import { expect, it } from 'vitest';
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { leaderFailover } from '../../../../scenarios/leader_failover.ts';
import { openRun } from '../../../../sim/run/run.ts';
import { clusterOf, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { argument, Kind } from '../../../../sim/trace/kinds.ts';
import { sample } from '../../../support/runs.ts';

/** The log indexes that a member has reached, and its revision. */
const progressAt = (index: number) => ({ appended: index, synced: index, committed: 0, revision: 0 });

function checkOrder(scenario: EtcdScenario): void {
  const run = openRun({ scenario, seed: '1' });
  const { trace, info } = run.close();
  const putRevisions = new Map<number, number>();
  for (const { id, outcome } of clusterOf(run).history.calls)
    if (outcome?.status === 'ok' && outcome.response.kind === 'put')
      putRevisions.set(id, outcome.response.put.header.revision);
  const members = info.lanes.map(() => progressAt(0));
  /** By event: the last index that a WAL sync covers, and the revision at which a response was sent. */
  const [covered, sentAt] = [new Map<number, number>(), new Map<number, number>()];
  /** By operation: `sentAt` of the last response that has arrived. */
  const received = new Map<number, number>();
  // The entries that add the initial members are committed by definition.
  let syncedAnywhere = info.options.members;
  const checked = new Set<string>();
  const broken: { rule: string; event: number }[] = [];
  for (let event = 0; event < trace.length; event++) {
    const member = members[trace.lanes[event] as number] as (typeof members)[number];
    const cause = trace.causes[event] as number;
    const arg = (position: number): number => trace.arg(event, position);
    const check = (rule: string, holds: boolean): void => {
      checked.add(rule);
      if (!holds) broken.push({ rule, event });
    };
    switch (trace.kinds[event]) {
      case Kind.recovered:
        Object.assign(member, progressAt(arg(0) + arg(argument('recovered', 'snapshot'))));
        break;
      case Kind.append:
        member.appended = arg(0) + arg(1) - 1;
        member.synced = Math.min(member.synced, arg(0) - 1);
        break;
      case Kind.syncStart:
        if (trace.text(event, 0).endsWith('.wal')) covered.set(event, member.appended);
        break;
      case Kind.syncDone:
        if (arg(1) === 0) member.synced = covered.get(cause) ?? member.synced;
        syncedAnywhere = Math.max(syncedAnywhere, member.synced);
        break;
      case Kind.commit:
        check('sync, commit', arg(0) <= syncedAnywhere);
        member.committed = arg(0);
        break;
      case Kind.send:
        if (messageTypeNames[arg(1)] === 'MsgApp')
          check('commit, announce', arg(argument('send', 'commit')) <= member.committed);
        break;
      case Kind.apply:
        check('sync, apply', arg(0) <= member.synced);
        check('commit, apply', arg(0) <= member.committed);
        member.revision = arg(1);
        break;
      case Kind.responseSend:
        sentAt.set(event, member.revision);
        break;
      case Kind.responseDeliver:
        received.set(arg(1), sentAt.get(cause) ?? 0);
        break;
      case Kind.return:
        if (putRevisions.has(arg(0)))
          check('apply, respond', received.get(arg(0)) === putRevisions.get(arg(0)));
        break;
      default:
    }
  }
  expect(broken.slice(0, 5)).toEqual([]);
  expect(checked).toContain(putRevisions.size > 0 ? 'apply, respond' : 'commit, apply');
}

it('the first run traces its writes in causal order', { tags: 'slow' }, () => checkOrder(leaderFailover));

it.for(sample(catalogue, 16))('$name traces its writes in causal order', { tags: 'slow' }, checkOrder);
