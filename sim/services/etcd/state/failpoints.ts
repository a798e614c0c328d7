import { FailpointCrash } from '../../../../core/ports.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';

/**
 * The armed failpoints of one machine. Each crashes the process once. It stays armed, even across restarts,
 * until it fires or is disarmed.
 */
export class ArmedFailpoints {
  /** The failpoints that have fired, in order. */
  readonly fired: string[] = [];
  /**
   * The crash mode of the failpoint that fired last, if it has one. It decides the fate of unsynced writes.
   */
  firedMode: CrashMode | undefined;
  private armed: { readonly site: string; skip: number; readonly mode: CrashMode | undefined }[] = [];

  /**
   * Arms the failpoint `site`. The process passes it `skip` more times unharmed, and crashes the time after
   * that.
   */
  arm(site: string, skip: number, mode?: CrashMode): void {
    this.armed.push({ site, skip, mode });
  }

  get isArmed(): boolean {
    return this.armed.length > 0;
  }

  /** Disarms all failpoints. */
  disarm(): void {
    this.armed = [];
  }

  pass(site: string): void {
    // A member passes several failpoints in each event, so the usual case must not allocate.
    for (const one of this.armed) if (one.site === site) return this.reach(site);
  }

  private reach(site: string): void {
    const reached = this.armed.filter((one) => one.site === site);
    const due = reached.find(({ skip }) => skip === 0);
    for (const one of reached) one.skip--;
    if (due === undefined) return;
    this.armed = this.armed.filter((one) => one !== due);
    this.fired.push(site);
    this.firedMode = due.mode;
    throw new FailpointCrash(site);
  }
}
