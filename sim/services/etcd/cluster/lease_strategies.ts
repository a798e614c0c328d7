/**
 * The default nemesis's strategies against clients that hold leases. Other runs are not affected.
 *
 * `pause-past-lease` pauses a client until its lease has expired. The client then continues
 * with what it was about to do, while another may hold its lock:
 *
 *     c1   lock, read |------------- paused -------------| write (stale)
 *     c2                   lease expires   lock, read, write
 *
 * A pause begins when the client handles a successful response, because the holder of a lock is usually the
 * client that gets work done. It ends once other clients have written after the TTL. A fixed time would
 * seldom do, because other faults delay both the expiry and the takeover.
 *
 * `lost-acquire` drops the response to the first write after a grant, which often takes a lock. The client
 * then holds the lock without knowing it.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import { choosesStrategies, targetsOf } from '../../../faults/strategies/default_nemesis.ts';
import type { BackgroundStrategy } from '../../../faults/strategy.ts';
import type { Boundary } from '../../../world/boundaries.ts';
import type { Script } from '../../../world/script.ts';
import type { ClientActor } from '../clients/client_actor.ts';

/** The default TTL of clientv3's sessions. Waiting for a longer lease would take most of a test's time. */
const ttlMsMax = 60_000;
/** The longest wait for other clients' writes after the TTL. It allows for an election or two. */
const takeoverMsMax = 6000;

/** The most responses that a run loses, because each one costs its client a timeout. */
const lossesMax = 6;
const successfulWrite = /^(?:put|txn)$/;

/** Returns the rows for the table of strategies. They obey the options of the default nemesis. */
export function leaseStrategies(nemesis: Nemesis, clients: readonly ClientActor[]): BackgroundStrategy[] {
  const { random, internals } = nemesis;
  /** Known only once the default nemesis has started. */
  let targets: readonly ClientActor[] = [];
  const everyClient = clients.map(({ endpoint }) => endpoint);
  const ttlMsOf = (machine: number): number =>
    targets.find(({ endpoint }) => endpoint === machine)?.heldTtlMs ?? Infinity;
  const untilHolderWorks = () =>
    nemesis.untilBoundary({
      machine: targets.map(({ endpoint }) => endpoint),
      kind: 'receive',
      where: ({ machine, text }) => ttlMsOf(machine) <= ttlMsMax && !/^lease|failed/.test(text),
    });
  function* pausePastLease(): Script {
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
        { machine: everyClient, kind: 'receive', text: successfulWrite, where },
        takeoverMsMax,
      );
      nemesis.resume(boundary.machine);
    }
  }
  function* loseAcquires(): Script {
    const granted = new Set<number>();
    const where = ({ machine, text }: Boundary): boolean => {
      if (text === 'lease_grant') granted.add(machine);
      return successfulWrite.test(text) && granted.delete(machine) && random.chance(3, 4);
    };
    for (let losses = 0; losses < lossesMax; losses++) {
      const boundary = yield* nemesis.untilBoundary({
        machine: targets.map(({ endpoint }) => endpoint),
        kind: 'receive',
        where,
      });
      if (boundary === null) return;
      const { name: client } = nemesis.lane(boundary.machine);
      nemesis.inject({ kind: 'deafClient', client, deaf: true });
      yield* nemesis.sleep(1);
      nemesis.inject({ kind: 'deafClient', client, deaf: false });
    }
  }
  // Each has two of any four consecutive seeds, so that even a small test has both.
  const pauses = (internals.seedNumber + 1) % 4 >= 2;
  function* playIf(hasSeed: boolean, play: () => Script): Script {
    const options = internals.strategies.selection;
    const { all } = targetsOf(nemesis, { machines: clients.map(({ name }) => name), ...options });
    targets = clients.filter(({ endpoint }) => all.includes(endpoint));
    if (targets.length > 0 && (hasSeed || choosesStrategies(options))) yield* play();
  }
  const shared = { isDrawn: true, isDefault: true } as const;
  return [
    { ...shared, name: 'pause-past-lease', families: ['pause'], run: () => playIf(pauses, pausePastLease) },
    { ...shared, name: 'lost-acquire', families: ['network'], run: () => playIf(!pauses, loseAcquires) },
  ];
}
