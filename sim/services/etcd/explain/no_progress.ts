/**
 * The life of a cluster that makes no progress. Its members keep repeating the same requests, so the last
 * round shows why: each request, and the response or the silence that followed it.
 */
import { nodeId } from '../../../../core/base/ids.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg } from '../../../base/message.ts';
import { Kind, roleNames } from '../../../trace/kinds.ts';
import { type Account, Rank } from './account.ts';
import { followChanges } from './entry.ts';
import { addLogLine, addOrigin } from './member.ts';

const roundNs = 4_000_000_000;
const requests = ['MsgVote', 'MsgPreVote', 'MsgApp', 'MsgHeartbeat'] as const;

/** Adds the last round of requests that involve the `stuck` members, or any member if there are none. */
export function followLastRound(account: Account, stuck: readonly number[]): void {
  const { past } = account;
  const { trace } = past;
  const isRecent = (event: number): boolean => past.violation.atNs - past.timeOf(event) < roundNs;
  const sends = past
    .all('send')
    .filter(isRecent)
    .map((send) => past.messageOf(send));
  const rounds = past.members.flatMap((lane) =>
    requests.flatMap((type) => {
      // The response to the very last request may still be on its way.
      const deliveries = past
        .deliveries(type, lane)
        .filter((event) => isRecent(event) && past.violation.atNs - past.timeOf(event) > 50_000_000);
      return [...new Map(deliveries.map((event) => [trace.arg(event, 0), event])).values()].map(
        (delivery) => {
          const request = past.messageOf(past.causeOf(delivery));
          const response = sends.find(
            (each) =>
              each.order > delivery &&
              each.lane === lane &&
              each.to === request.lane &&
              (each.type === `${type}Resp` || past.causeOf(each.order) === delivery),
          );
          return { lane, delivery, request, response };
        },
      );
    }),
  );
  const isInvolved = ({ lane, request }: (typeof rounds)[number]): boolean =>
    stuck.length === 0 || stuck.includes(lane) || stuck.includes(request.lane);
  const weightOf = ({ response }: (typeof rounds)[number]): number =>
    response === undefined ? 2 : Number(response.isRejection);
  for (const round of rounds
    .filter(
      (each) =>
        isInvolved(each) && past.statusAt(each.lane, each.delivery)?.term === past.statusAt(each.lane)?.term,
    )
    .sort((a, b) => weightOf(b) - weightOf(a))
    .slice(0, 3)) {
    const { lane, delivery, request, response } = round;
    const rank = weightOf(round) > 0 ? Rank.pivot : Rank.context;
    account.addMessage(request.order, rank);
    account.addMessage(response?.order, rank);
    const status = past.statusAt(lane, delivery);
    if (response === undefined && status !== undefined)
      account.add(
        delivery,
        rank,
        msg('etcd-step/no-response', 'as {role} in term {term}, sends no response', {
          role: status.role,
          term: status.term,
        }),
      );
    else if (response?.isRejection === true && status !== undefined)
      account.add(
        delivery,
        rank,
        msg('etcd-step/rejects', 'rejects it, as {role} in term {term} with a log up to entry {lastIndex}', {
          role: status.role,
          term: status.term,
          lastIndex: status.lastIndex,
        }),
      );
    if (trace.kinds[delivery + 1] === Kind.log && past.causeOf(delivery + 1) === delivery)
      addLogLine(account, delivery + 1, Rank.stage);
  }
  for (const lane of stuck) {
    addReplication(account, lane);
    addLastRoleChange(account, lane);
  }
  const elected = past.elections.at(-1);
  if (elected === undefined) return;
  const leader = past.laneOf(elected);
  const ends = (['role', 'crash', 'stopped', 'failed'] as const)
    .flatMap((kind) => past.all(kind, leader))
    .filter(
      (event) =>
        event > elected && (trace.kinds[event] !== Kind.role || roleNames[trace.arg(event, 0)] !== 'leader'),
    );
  if (ends.length > 0)
    account.add(
      Math.min(...ends),
      Rank.stage,
      msg('etcd-step/stops-leading', 'stops leading, and is the last leader'),
    );
  const lagging = past.members
    .filter((lane) => past.isUp(lane))
    .sort((a, b) => (past.statusAt(a)?.applied ?? 0) - (past.statusAt(b)?.applied ?? 0));
  if (lagging[0] !== undefined) followChanges(account, lagging[0], Rank.stage);
}

function addLastRoleChange(account: Account, lane: LaneId): void {
  const statuses = account.past.records('status', lane);
  const at = statuses.findLastIndex(({ status }) => status.role !== statuses.at(-1)?.status.role);
  const [before, after] = [statuses[at]?.status.role, statuses[at + 1]];
  if (before === undefined || after === undefined) return;
  const { role, term } = after.status;
  account.add(
    after,
    Rank.stage,
    msg('etcd-step/changes-role', 'turns from {before} into {role}, in term {term}', { before, role, term }),
  );
}

/** Adds the state in which the leader keeps a follower, unless that is normal replication. */
function addReplication(account: Account, lane: LaneId): void {
  const { past } = account;
  const progress = past.records('progress').findLast(({ id }) => id === nodeId(lane));
  if (progress === undefined || progress.state === 'replicate') return;
  const { state, match, pendingSnapshot, order } = progress;
  const member = past.nameOf(lane);
  account.add(
    progress,
    Rank.pivot,
    state === 'snapshot'
      ? msg(
          'etcd-step/awaits-snapshot',
          'sends {member} no entries from here on: it waits for the snapshot at entry {pendingSnapshot} to be acknowledged',
          { member, pendingSnapshot },
        )
      : msg('etcd-step/probes', 'probes {member} from here on, and knows its log up to entry {match}', {
          member,
          match,
        }),
  );
  if (state !== 'snapshot') return;
  addOrigin(account, lane, Rank.pivot);
  account.addMessage(
    past
      .sends('MsgAppResp', lane)
      .find((send) => send > order && past.messageOf(send).index >= pendingSnapshot),
    Rank.pivot,
  );
}
