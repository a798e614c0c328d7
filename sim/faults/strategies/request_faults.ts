/**
 * The strategies that delay a client's request, or the response to it, until the client has retried:
 *
 *     late-request     request 1 . . . . . . . . . . . . . . . . . . . . arrives
 *                                 timeout, retry 1, request 2, request 3
 *
 * The server then sees one request twice, although the network has duplicated nothing. TCP keeps the bytes
 * of a connection in order, so there only a retry on another connection overtakes.
 */
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';
import { drawOrdinaryOutageMs } from './outage_length.ts';
import type { TurnStrategy } from '../strategy.ts';

type Leg = 'request' | 'response';

const trafficWaitMs = 1000;

/** Returns the rows for requests that the workload's clients, or the machines of other groups, make. */
export function requestStrategies(nemesis: Nemesis, targets: readonly number[]): TurnStrategy[] {
  const { network } = nemesis.internals;
  const datagramsSent = network.counter('sent', nemesis.clientMachines, targets);
  return (['request', 'response'] as const).flatMap((leg) => {
    const name = `late-${leg}`;
    return [
      {
        name,
        weight: 6,
        families: ['connection'],
        applies: () => nemesis.usesTcp,
        run: () => stallConnection(nemesis, targets, leg),
      },
      {
        name,
        weight: leg === 'request' ? 24 : 6,
        families: ['network'],
        applies: () => !nemesis.usesTcp && datagramsSent() > 0,
        run: () => delayDatagrams(nemesis, targets, leg),
      },
    ];
  });
}

/** Stalls a connection just as a request or a response is sent. TCP retransmits it after the stall. */
function* stallConnection(nemesis: Nemesis, targets: readonly number[], leg: Leg): Script {
  const { tcp, timeouts } = nemesis.internals;
  const isWanted = (): boolean => {
    if (tcp.atBoundary === null) return false;
    const { local, remote, isAccepted } = tcp.atBoundary;
    const hasTarget = targets.includes(local.machine) || targets.includes(remote.machine);
    const isBetweenGroups = nemesis.lane(local.machine).group !== nemesis.lane(remote.machine).group;
    return hasTarget && isBetweenGroups && isAccepted === (leg === 'response');
  };
  const senders = [...nemesis.machines(), ...nemesis.clientMachines];
  yield* nemesis.untilBoundary({ kind: 'send', machine: senders, where: isWanted }, trafficWaitMs);
  if (tcp.atBoundary === null) return;
  const { local, remote, path } = tcp.atBoundary;
  const [from, to] = [[local.machine], [remote.machine]];
  const nth = tcp.connectionsBetween(from, to).findIndex((each) => each.path === path);
  if (nth < 0) return;
  nemesis.stallConnections(from, to, nth);
  yield* nemesis.sleep(
    drawOrdinaryOutageMs(nemesis.random, timeouts.allMs, 6000) ?? nemesis.random.between(1000, 3000),
  );
  nemesis.release(from, to);
}

/** Delays the datagrams of a moment. They may be reordered, so they do not hold up the later ones. */
function* delayDatagrams(nemesis: Nemesis, targets: readonly number[], leg: Leg): Script {
  const { clientMachines, random } = nemesis;
  const [from, to] = leg === 'request' ? [clientMachines, targets] : [targets, clientMachines];
  const delayMinMs = random.between(1000, 3000);
  nemesis.link(from, to, { delayMinMs, reorderPer10k: 10_000 });
  yield* nemesis.sleepBetween(100, 500);
  nemesis.link(from, to, {});
  yield* nemesis.sleep(delayMinMs);
}
