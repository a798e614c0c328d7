/**
 * The strategy that resets a database connection just as a request sends a write or a commit. Tests send few
 * requests, and all statements share one I/O site, so other faults rarely hit a particular statement.
 */
import { type NemesisOptions, targetsOf } from '../../faults/default_nemesis.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import { dataAccessOf } from '../../run/machines/data_access.ts';
import { routeOf } from '../../run/activity/operation_kinds.ts';
import type { World } from '../../run/world/world.ts';
import { tablesWrittenBy, templateOf } from '../../trace/sql.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { Script } from '../../world/script.ts';

/** Returns the row, which half of the seeds of a scenario with Postgres have. */
export function resetAtWriteStrategy(world: World, nemesis: Nemesis): Strategy {
  const isDrawn = dataAccessOf(world).oracles.length > 0 && nemesis.random.fork('writes').chance(1, 2);
  return {
    name: 'reset-at-write',
    families: ['connection'],
    isDrawn,
    run: () => resetAtWrites(world, nemesis),
  };
}

/** Hits each statement of a route at most once, so that later requests get further. */
function* resetAtWrites(world: World, nemesis: Nemesis): Script {
  const { tcp, strategies } = nemesis.internals;
  const targets = targetsOf(nemesis, strategies.selection as NemesisOptions).generic;
  const senders = [...nemesis.machines(), ...nemesis.clientMachines];
  const tried = new Set<string>();
  while ((yield* nemesis.untilBoundary({ kind: 'send', machine: senders })) !== null) {
    if (tcp.atBoundary === null) continue;
    const { local, remote, path } = tcp.atBoundary;
    if (!targets.includes(local.machine) && !targets.includes(remote.machine)) continue;
    const write = pendingWriteAt(world, local);
    if (write === undefined || tried.has(write) || !nemesis.random.chance(1, 3)) continue;
    tried.add(write);
    const [from, to] = [[local.machine], [remote.machine]];
    const nth = tcp.connectionsBetween(from, to).findIndex((each) => each.path === path);
    if (nth >= 0) nemesis.resetConnections(from, to, nth);
  }
}

/** Names the route and the statement that a connection is sending, if that is a request's write or commit. */
function pendingWriteAt(world: World, { machine, port }: SocketAddress): string | undefined {
  const { connections } = dataAccessOf(world);
  const connection = connections.findLast(
    (each) => each.host.machine.number === machine && each.port === port,
  );
  const statement = connection?.statements.at(-1);
  if (!statement?.request || connection?.isClosed === true || statement.facts.result !== undefined)
    return undefined;
  const template = templateOf(statement.facts.text);
  const isWrite = tablesWrittenBy(template).length > 0 || /^(?:commit|end)\b/i.test(template);
  return isWrite ? `${statement.request.method} ${routeOf(statement.request.path)} ${template}` : undefined;
}
