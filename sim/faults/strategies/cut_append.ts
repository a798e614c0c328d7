/**
 * The strategy that leaves half a record in the middle of a file:
 *
 *     disk      |-------------- full --------------|
 *     appends     ok    ok    ok    ok    cut        ok    ok    restart, which reads the file
 *
 * A brief full disk rarely does that, because small appends still fit into the file's last block.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Script } from '../../world/script.ts';
import type { Disruptor } from './disruptor.ts';
import type { Nemesis } from '../nemesis.ts';
import type { TurnStrategy } from '../strategy.ts';

/** The time without an append after which a program counts as idle. */
const idleMs = 3000;
const pollMs = 50;
/** The limits of the wait for a block to fill up. Virtual time is cheap only while there are few events. */
const extensionMsMax = 300_000;
const eventsMax = 10_000;

/** Returns the strategy's row of the table. */
export function cutAppendStrategy(nemesis: Nemesis, disruptor: Disruptor): TurnStrategy {
  const { random, internals } = nemesis;
  const faultOf = (family: string) => disruptor.possible().find((each) => each.family === family);
  const appenders = (): number[] =>
    faultOf('fullDisk')
      ?.targets()
      .filter((machine) => nemesis.disk(machine).appendCount > 0) ?? [];

  /** Waits until the machine appends or a fault hits its disk. Returns false if it is idle. */
  function* untilAppend(machine: number): Script<boolean> {
    const disk = nemesis.disk(machine);
    const { appendCount, faultsHit } = disk;
    for (let waitedMs = 0; waitedMs < idleMs; waitedMs += pollMs) {
      yield* disruptor.triggers.sleep(pollMs);
      if (disk.appendCount > appendCount || disk.faultsHit > faultsHit) return true;
    }
    return false;
  }

  /** Waits until a write does not fit, even beyond the fault phase's end. Returns false if it gives up. */
  function* untilCut(machine: number): Script<boolean> {
    const hitsBefore = nemesis.disk(machine).faultsHit;
    const isCut = (): boolean => nemesis.disk(machine).faultsHit > hitsBefore;
    const lastEvent = internals.eventCount + eventsMax;
    let isExtended = false;
    while (yield* untilAppend(machine)) {
      if (isCut() || internals.eventCount > lastEvent) break;
      if (!isExtended && internals.faultsEndNs - nemesis.nowNs < 2 * idleMs * nsPerMs) {
        nemesis.extendFaults(extensionMsMax);
        isExtended = true;
      }
    }
    // Keep only the time for the next append and the restart.
    if (isExtended) nemesis.extendFaults(2 * idleMs);
    return isCut();
  }

  function* run(): Script {
    const victim = random.pick(appenders());
    if (!(yield* untilAppend(victim)) || !nemesis.fillDisk(victim)) return;
    const isCut = yield* untilCut(victim);
    nemesis.diskFaults(victim, {});
    if (!isCut) return;
    yield* untilAppend(victim);
    yield* disruptor.triggers.sleep(random.between(1, 1000));
    const restart = faultOf('kill')?.start(nemesis, victim, [victim]);
    yield* disruptor.triggers.sleep(random.between(1, 100));
    restart?.();
  }

  return { name: 'cut-append', weight: 8, applies: () => appenders().length > 0, run };
}
