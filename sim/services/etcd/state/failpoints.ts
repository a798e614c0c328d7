import { FailpointCrash } from '../../../../core/ports.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';
import { type ArmedFailpoint, timesOf } from '../faults/context.ts';

/**
 * The armed failpoints of one machine. Each stays armed, even across restarts, until it has fired its number
 * of times or is disarmed.
 */
export class ArmedFailpoints {
  /** The failpoints that have fired, in order. One that fires several times is listed once. */
  readonly fired: string[] = [];
  /**
   * The crash mode of the failpoint that fired last, if it has one. It decides the fate of unsynced writes.
   */
  firedMode: CrashMode | undefined;
  /** The time at which the last sleep at a failpoint ends. */
  awakeNs = 0;
  private armed: { readonly failpoint: ArmedFailpoint; passes: number }[] = [];

  arm(failpoint: ArmedFailpoint): void {
    this.armed.push({ failpoint, passes: 0 });
  }

  get isArmed(): boolean {
    return this.armed.length > 0;
  }

  /** Disarms all failpoints. */
  disarm(): void {
    this.armed = [];
  }

  /** Passes a site of detcd's own etcd, whose failpoints can only crash it. Throws FailpointCrash. */
  pass(site: string): void {
    if (this.reach(site) !== null) throw new FailpointCrash(site);
  }

  /** Passes a site, and returns the failpoint that fires there. */
  reach(site: string): ArmedFailpoint | null {
    // A member passes several failpoints in each event, so the usual case must not allocate.
    for (const { failpoint } of this.armed) if (failpoint.site === site) return this.count(site);
    return null;
  }

  private count(site: string): ArmedFailpoint | null {
    const reached = this.armed.filter(({ failpoint }) => failpoint.site === site);
    for (const one of reached) one.passes++;
    const due = reached.filter(({ failpoint, passes }) => passes > failpoint.skip);
    // The one that is due for the first time wins, so that a long series of sleeps does not hide a crash.
    const firing = due.find(({ failpoint, passes }) => passes === failpoint.skip + 1) ?? due[0];
    if (firing === undefined) return null;
    const { failpoint, passes } = firing;
    // The others fire at later passes.
    for (const one of due) if (one !== firing) one.passes--;
    if (passes === failpoint.skip + timesOf(failpoint))
      this.armed = this.armed.filter((one) => one !== firing);
    if (passes === failpoint.skip + 1) this.fired.push(site);
    this.firedMode = failpoint.mode;
    return failpoint;
  }
}
