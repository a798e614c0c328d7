/** The life of a vote: it is cast, synced to the WAL and only then sent. A member has one in each term. */
import { msg } from '../../../base/message.ts';
import { type Account, Rank } from './account.ts';
import { addOrigin } from './member.ts';

/** Adds the first two votes of a member for different candidates in one term, if there are any. */
export function followDoubleVote(account: Account): void {
  const { past } = account;
  const { trace } = past;
  const firsts = new Map<string, number>();
  for (const vote of past.all('vote')) {
    const key = `${past.laneOf(vote)} ${trace.arg(vote, 0)}`;
    const first = firsts.get(key) ?? vote;
    firsts.set(key, first);
    // A member may forget a vote that it has not sent yet.
    if (trace.arg(first, 1) === trace.arg(vote, 1) || sendOf(account, first) === undefined) continue;
    followVote(account, first);
    const fields = { candidate: `n${trace.arg(vote, 1)}`, term: trace.arg(vote, 0) };
    account.add(
      vote,
      Rank.flaw,
      msg('etcd-step/votes-again', 'votes a second time in term {term}, for {candidate}', fields),
    );
    if (past.lastOn('boot', past.laneOf(vote), vote) > first)
      addOrigin(account, past.laneOf(vote), Rank.pivot, vote);
    return;
  }
}

/** Adds a `vote` event, and the first message that depends on it. Does nothing for -1. */
export function followVote(account: Account, vote: number): void {
  const { past } = account;
  const { trace } = past;
  if (vote < 0) return;
  const fields = { candidate: `n${trace.arg(vote, 1)}`, term: trace.arg(vote, 0) };
  account.add(vote, Rank.pivot, msg('etcd-step/casts-vote', 'votes for {candidate} in term {term}', fields));
  const send = sendOf(account, vote);
  if (send === undefined) return;
  const isSynced = past.hasSyncedWal(past.laneOf(vote), vote, send);
  if (isSynced) account.addMessage(send, Rank.stage);
  else
    account.addMessage(send, Rank.flaw, (message) =>
      msg('etcd-step/vote-unsynced', '{message}, before its disk has the vote', { message }),
    );
}

function sendOf({ past }: Account, vote: number): number | undefined {
  const [lane, term, candidate] = [past.laneOf(vote), past.trace.arg(vote, 0), past.trace.arg(vote, 1)];
  return past.sends(candidate === lane ? 'MsgVote' : 'MsgVoteResp', lane).find((send) => {
    const message = past.messageOf(send);
    const isOwn = candidate === lane || (message.to === candidate && !message.isRejection);
    return isOwn && message.term === term && message.atNs >= past.timeOf(vote);
  });
}
