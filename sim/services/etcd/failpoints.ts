import { FailpointCrash } from '../../../core/ports.ts';

/** The places of one machine's process that are armed: each ends it once, whichever start of it gets there. */
export class ArmedFailpoints {
  /** The sites that have ended the process, in order. */
  readonly fired: string[] = [];
  private armed: { readonly site: string; skip: number }[] = [];

  /** The process ends at its (skip + 1)-th pass from now on. */
  arm(site: string, skip: number): void {
    this.armed.push({ site, skip });
  }

  get isArmed(): boolean {
    return this.armed.length > 0;
  }

  /** Faults have ended. */
  disarm(): void {
    this.armed = [];
  }

  pass(site: string): void {
    if (this.armed.length === 0) return;
    const reached = this.armed.filter((one) => one.site === site);
    const due = reached.find(({ skip }) => skip === 0);
    for (const one of reached) one.skip--;
    if (due === undefined) return;
    this.armed = this.armed.filter((one) => one !== due);
    this.fired.push(site);
    throw new FailpointCrash(site);
  }
}
