/**
 * Makes a member of a live run the leader, with the ordinary faults that etcd needs for that:
 *
 * 1. A leader that it can reach transfers its leadership.
 * 2. Otherwise the others time out, because a member that follows a leader ignores vote requests. Their own
 *    requests are dropped.
 * 3. The member times out. It tries again if the rejections have taught it a higher term.
 *
 * A member that is down starts first. Nothing overrides Raft's rules, so a member whose log is behind still
 * loses.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { MemberState } from '../../sim/trace/facts/facts.ts';
import { networkAt } from '../model/sides.ts';
import { dropOf } from './acts.ts';
import type { LiveRun } from './live_run.ts';
import { factsAt } from './moment.ts';

const attemptsMax = 3;
/** The longest wait for a boot, a transfer or one election. */
const waitNsMax = 2_000_000_000;
/** An election is over after this long without a vote message. A candidate may wait longer, for a sync. */
const [silenceNs, syncNsMax] = [30_000_000, 500_000_000];

/**
 * Starts right after the events of `afterNs`, and leaves the run at the instant at which the member wins or
 * the attempt ends. Resolves to whether it leads.
 */
export async function elect(live: LiveRun, member: number, afterNs: number): Promise<boolean> {
  const stateOf = (lane: number): MemberState => live.model.facts.stateAt(lane, live.model.trace.length - 1);
  const leads = (): boolean => stateOf(member).role === 'leader';
  const inject = async (actions: readonly FaultAction[]): Promise<void> => {
    if (actions.length > 0) await live.act(actions, live.nowNs);
  };
  const advanceWhile = async (
    goesOn: () => boolean | Promise<boolean>,
    stepNs: () => number,
  ): Promise<void> => {
    const endNs = live.nowNs + waitNsMax;
    // oxlint-disable-next-line no-await-in-loop -- each step determines whether another is needed
    while (live.canAdvance && live.nowNs < endNs && (await goesOn()))
      await live.advanceTo(Math.min(endNs, live.nowNs + stepNs()), 'election'); // oxlint-disable-line no-await-in-loop
  };
  const votes = () =>
    factsAt(live.model, live.nowNs).inFlight.filter(({ type }) => type?.includes('Vote') === true);
  const dropRivals = (): Promise<void> =>
    inject(
      votes()
        .filter(({ from, type }) => from !== member && type?.endsWith('Vote') === true)
        .map(dropOf),
    );
  const campaign = async (): Promise<void> => {
    const others = live.model.members.filter(({ id }) => {
      const { status, role, leader } = stateOf(id);
      return id !== member && status === 'up' && role === 'follower' && leader !== 0;
    });
    await inject(
      [...others.map(({ id }) => id), member].map(
        (id) => ({ kind: 'electionTimeout', member: id }) as FaultAction,
      ),
    );
    let knownRoles = -1;
    const isUnderway = async (): Promise<boolean> => {
      await dropRivals();
      const roles = live.model.facts.lifeOf(member).roles.length;
      const hasChanged = roles !== knownRoles || votes().length > 0;
      knownRoles = roles;
      return !leads() && (hasChanged || stateOf(member).role === 'candidate');
    };
    await advanceWhile(isUnderway, () => (stateOf(member).role === 'candidate' ? syncNsMax : silenceNs));
  };

  await live.goTo(afterNs);
  if (stateOf(member).status === 'down') await inject([{ kind: 'restart', member }]);
  await advanceWhile(
    () => stateOf(member).role === null,
    () => silenceNs,
  );
  const network = networkAt(live.model, live.nowNs);
  const leader = live.model.members.find(
    ({ id }) =>
      stateOf(id).role === 'leader' &&
      stateOf(id).status === 'up' &&
      (network.blockage(id, member) ?? network.blockage(member, id)) === undefined,
  );
  if (leader !== undefined && !leads()) {
    await inject([{ kind: 'admin', via: leader.id, request: 'moveLeader', member } as FaultAction]);
    await advanceWhile(
      () => !leads(),
      () => syncNsMax,
    );
  }
  const campaigns = (): number =>
    live.model.facts
      .lifeOf(member)
      .roles.filter(({ role }) => role === 'preCandidate' || role === 'candidate').length;
  let attempts = 0;
  const endNs = live.nowNs + waitNsMax;
  // oxlint-disable no-await-in-loop -- each attempt determines whether another is needed
  while (!leads() && live.canAdvance && live.nowNs < endNs) {
    const [{ term }, before] = [stateOf(member), campaigns()];
    await campaign();
    if (leads()) break;
    // A member that has just started cannot campaign before it has applied its log.
    if (campaigns() === before) await live.advanceTo(live.nowNs + 3 * silenceNs);
    else if (stateOf(member).term === term || ++attempts === attemptsMax) break;
  }
  return leads();
}
