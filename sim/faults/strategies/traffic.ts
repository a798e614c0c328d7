/**
 * Finds the leader of a group that publishes no roles. The traffic of such a group is a star, whether the
 * leader pushes or its followers poll:
 *
 *     n1 <--> n2 <--> n3      n2 sends as much as n1 and n3 together
 *
 * The result only directs faults. No check uses it, so a wrong guess wastes an attack and nothing more.
 */
import type { Boundary } from '../../world/boundaries.ts';
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';

/** Fewer packets of the busiest member say little about the shape of the traffic. */
const samplePacketsMin = 20;

/**
 * Returns a function that reports whether the members' traffic has been a star. Each call looks at the
 * packets since the last sample, because the totals even out as the leadership moves.
 */
export function starDetector({ members, internals }: Nemesis): () => boolean {
  const senders = members.map((member) => {
    const peers = members.filter((each) => each !== member);
    return { total: internals.network.counter('sent', [member], peers), sampled: 0 };
  });
  let hasBeenStar = false;
  return () => {
    const [most = 0, second = 0] = senders
      .map(({ total, sampled }) => total() - sampled)
      .sort((a, b) => b - a);
    if (most < samplePacketsMin) return hasBeenStar;
    for (const sender of senders) sender.sampled = sender.total();
    // The ratio is 2 in a star of three members, and 1 in a mesh.
    hasBeenStar ||= most >= 1.5 * second;
    return hasBeenStar;
  };
}

/**
 * Returns the first of these machines to send `rounds` messages for each of the others. Of two machines,
 * that is the one that makes the requests. At the timeout, it returns the one that is ahead, or 0 if all are
 * silent.
 */
export function* busiestSender(
  nemesis: Nemesis,
  machines: readonly number[],
  rounds: number,
  timeoutMs: number,
): Script<number> {
  const byName = new Map(machines.map((machine) => [nemesis.lane(machine).name, machine]));
  const counts = new Map<number, number>();
  let busiest = { machine: 0, count: 0 };
  const where = ({ machine, target }: Boundary): boolean => {
    if (!byName.has(target) || byName.get(target) === machine) return false;
    const count = (counts.get(machine) ?? 0) + 1;
    counts.set(machine, count);
    if (count > busiest.count) busiest = { machine, count };
    return count >= rounds * (machines.length - 1);
  };
  yield* nemesis.untilBoundary({ kind: 'send', machine: machines, where }, timeoutMs);
  return busiest.machine;
}
