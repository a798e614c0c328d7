/**
 * The strategy that resets a connection to a database just as it carries a write or a commit. All statements
 * share one I/O site, so other faults rarely hit a particular one. The connection's tap names the write from
 * the bytes on the wire, so this works for every driver, runtime and workload.
 */
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';
import type { BackgroundStrategy } from '../strategy.ts';
import { targetsOf } from './default_nemesis.ts';

/** Returns the row, which half of the seeds have. It resets only the connections of the nemesis's targets. */
export function resetAtWriteStrategy(nemesis: Nemesis): BackgroundStrategy {
  const isDrawn = nemesis.random.chance(1, 2);
  return {
    name: 'reset-at-write',
    families: ['connection'],
    isDrawn,
    isDefault: true,
    run: () => resetAtWrites(nemesis, targetsOf(nemesis, nemesis.internals.strategies.selection).generic),
  };
}

/** Hits each write at most once, so that later requests get further. */
function* resetAtWrites(nemesis: Nemesis, targets: readonly number[]): Script {
  const { tcp } = nemesis.internals;
  const senders = [...nemesis.machines(), ...nemesis.clientMachines];
  const tried = new Set<string>();
  const isDue = (): boolean => {
    const socket = tcp.atBoundary;
    const write = socket?.tap?.nameWrite?.();
    if (socket === null || write === undefined || tried.has(write)) return false;
    const isTarget = targets.includes(socket.local.machine) || targets.includes(socket.remote.machine);
    return isTarget && nemesis.random.chance(1, 3) && Boolean(tried.add(write));
  };
  while ((yield* nemesis.untilBoundary({ kind: 'send', machine: senders, where: isDue })) !== null) {
    if (tcp.atBoundary === null) continue;
    const { local, remote, path } = tcp.atBoundary;
    const [from, to] = [[local.machine], [remote.machine]];
    const nth = tcp.connectionsBetween(from, to).findIndex((each) => each.path === path);
    if (nth >= 0) nemesis.resetConnections(from, to, nth);
  }
}
