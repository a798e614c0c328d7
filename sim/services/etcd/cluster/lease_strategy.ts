/**
 * The default nemesis's strategy that pauses a client until its lease has expired. The client then continues
 * with what it was about to do, while another may hold its lock:
 *
 *     c1   lock, read |------------- paused -------------| write (stale)
 *     c2                   lease expires   lock, read, write
 *
 * A pause begins when the client handles a successful response, because the holder of a lock is usually the
 * client that gets work done. A run in which no client holds a lease is not affected.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import {
  choosesStrategies,
  type NemesisOptions,
  targetsOf,
} from '../../../faults/strategies/default_nemesis.ts';
import type { BackgroundStrategy } from '../../../faults/strategy.ts';
import type { Script } from '../../../world/script.ts';
import type { ClientActor } from '../clients/client_actor.ts';

/** The default TTL of clientv3's sessions. Waiting for a longer lease would take most of a test's time. */
const ttlMsMax = 60_000;

/** Returns the strategy's row. It obeys the options of the default nemesis. */
export function leaseStrategy(
  nemesis: Nemesis,
  clients: readonly ClientActor[],
  options: NemesisOptions,
): BackgroundStrategy {
  const { random, internals } = nemesis;
  const { all } = targetsOf(nemesis, { machines: clients.map(({ name }) => name), ...options });
  const targets = clients.filter(({ endpoint }) => all.includes(endpoint));
  const ttlMsOf = (machine: number): number =>
    targets.find(({ endpoint }) => endpoint === machine)?.heldTtlMs ?? Infinity;
  const untilHolderWorks = () =>
    nemesis.untilBoundary({
      machine: targets.map(({ endpoint }) => endpoint),
      kind: 'receive',
      where: ({ machine, text }) => ttlMsOf(machine) <= ttlMsMax && !/^lease|failed/.test(text),
    });
  function* run(): Script {
    yield* untilHolderWorks();
    for (let isFirst = true; ; isFirst = false) {
      // A client may take its lock only once, at the start.
      if (!isFirst || random.chance(1, 2)) yield* nemesis.sleepBetween(1, 2000);
      const boundary = yield* untilHolderWorks();
      if (boundary === null) return;
      // The leader takes up to 500 ms to notice the expiry, and then another client needs time to work.
      const pauseMs = ttlMsOf(boundary.machine) + random.between(1000, 3000);
      const neededMs = pauseMs + 1000;
      if (nemesis.nowNs + neededMs * nsPerMs > internals.faultsEndNs) {
        if (!isFirst) return;
        nemesis.extendFaults(neededMs);
      }
      nemesis.pause(boundary.machine);
      yield* nemesis.sleep(pauseMs);
      nemesis.resume(boundary.machine);
    }
  }
  // Half of any four consecutive seeds have it, so that even a small test does.
  const isDrawn = targets.length > 0 && (choosesStrategies(options) || (internals.seedNumber + 1) % 4 >= 2);
  return { name: 'pause-past-lease', families: ['pause'], isDrawn, run };
}
