/**
 * The default nemesis's strategy that pauses a client until its lease has expired. The client then continues
 * with what it was about to do, while another may hold its lock:
 *
 *     c1   lock, read |------------- paused -------------| write (stale)
 *     c2                   lease expires   lock, read, write
 *
 * A pause begins when the client handles a successful response, because the holder of a lock is usually the
 * client that gets work done. It ends once other clients have written after the TTL. A fixed time would
 * seldom do, because other faults delay both the expiry and the takeover. A run in which no client holds a
 * lease is not affected.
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
/** The longest wait for other clients' writes after the TTL. It allows for an election or two. */
const takeoverMsMax = 6000;

/** Returns the strategy's row. It obeys the options of the default nemesis. */
export function leaseStrategy(
  nemesis: Nemesis,
  clients: readonly ClientActor[],
  options: NemesisOptions,
): BackgroundStrategy {
  const { random, internals } = nemesis;
  const { all } = targetsOf(nemesis, { machines: clients.map(({ name }) => name), ...options });
  const targets = clients.filter(({ endpoint }) => all.includes(endpoint));
  const everyClient = clients.map(({ endpoint }) => endpoint);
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
      const ttlMs = ttlMsOf(boundary.machine);
      const neededMs = ttlMs + takeoverMsMax + 1000;
      if (isFirst && nemesis.nowNs + neededMs * nsPerMs > internals.faultsEndNs)
        nemesis.extendFaults(neededMs);
      nemesis.pause(boundary.machine);
      // The leader takes up to 500 ms to notice the expiry.
      yield* nemesis.sleep(ttlMs + 500);
      let writes = random.between(2, 4);
      const where = (): boolean => --writes === 0;
      yield* nemesis.untilBoundary(
        { machine: everyClient, kind: 'receive', text: /^(?:put|txn)$/, where },
        takeoverMsMax,
      );
      nemesis.resume(boundary.machine);
    }
  }
  // Half of any four consecutive seeds have it, so that even a small test does.
  const isDrawn = targets.length > 0 && (choosesStrategies(options) || (internals.seedNumber + 1) % 4 >= 2);
  return { name: 'pause-past-lease', families: ['pause'], isDrawn, run };
}
