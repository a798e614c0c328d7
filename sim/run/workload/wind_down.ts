/** Gives the workload's scripts their time to finish, in the same way on every pool of clients. */
import { nsPerMs } from '../../../core/limits.ts';
import type { World } from '../world/world.ts';

/** The scripts of one pool. */
interface Scripts {
  /** Sets the value of `client.over`. */
  setOver(isOver: boolean): void;
  haveFinished(): boolean;
  /** Whether those that have read `client.over` have finished. */
  haveReadersFinished(): boolean;
}

/** Implements the waits of `ClientPool.finish`, and returns its result. */
export function windDown(world: World, scripts: Scripts, windDownMs: number, graceMs: number): boolean {
  const wait = (ms: number, isDone: () => boolean): boolean => {
    scripts.setOver(true);
    if (!isDone()) world.run(world.scheduler.nowNs + ms * nsPerMs, isDone);
    return isDone();
  };
  if (windDownMs > 0) return wait(windDownMs, () => scripts.haveFinished());
  if (graceMs > 0) wait(graceMs, () => scripts.haveReadersFinished());
  // The final reads may share a retry loop with the workload.
  scripts.setOver(false);
  return false;
}
