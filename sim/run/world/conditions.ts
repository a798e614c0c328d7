/**
 * Observes the conditions of programs in an experiment, and can force one of them. A runtime rewrites each
 * condition into a call that ends up in `ConditionProbe.evaluate` (runtimes/node/instrument_conditions.ts).
 * Ordinary runs have no probe, and their code is not rewritten.
 */

/** A condition's place and text. */
export interface ConditionSite {
  /** The real path of its file. */
  readonly path: string;
  readonly line: number;
  readonly code: string;
}

/** Returns the string by which rewritten code names a condition. `offset` tells equal ones apart. */
export const siteKeyOf = ({ path, line, code }: ConditionSite, offset: number): string =>
  JSON.stringify([path, line, code, offset]);

/** Reverses `siteKeyOf`. */
export function parseSiteKey(key: string): ConditionSite {
  const [path, line, code] = JSON.parse(key) as [string, number, string];
  return { path, line, code };
}

/** One outcome of one condition. `site` is the result of `siteKeyOf`. */
export interface Branch {
  readonly site: string;
  readonly value: boolean;
}

/** The settings of a probe, as plain data. */
export interface ProbeSettings {
  /** The virtual time from which branches are dated and forced. */
  readonly fromNs: number;
  /** The outcome that one condition has from then on (default: none is forced). */
  readonly forced?: Branch | undefined;
}

/** The observations of a probe, as plain data. They are of the outcomes before any forcing. */
export interface ProbeResult {
  /** The branches that were taken at any time. */
  readonly taken: readonly Branch[];
  /** Those that were taken from `fromNs` on, with the first such time, in that order. */
  readonly dated: readonly (Branch & { readonly atNs: number })[];
}

/** The probe of one run, in one thread. */
export class ConditionProbe implements ProbeResult {
  readonly settings: ProbeSettings;
  readonly taken: Branch[] = [];
  readonly dated: (Branch & { readonly atNs: number })[] = [];
  /** By site, for false and for true. A program may have replaced the methods of `Map`. */
  private readonly progress: Record<string, ('taken' | 'dated' | undefined)[] | undefined> =
    Object.create(null);

  constructor(settings: ProbeSettings) {
    this.settings = settings;
  }

  /** Notes the outcome of a condition at a virtual time, and returns the outcome with which to go on. */
  evaluate(site: string, value: boolean, atNs: number): boolean {
    const { fromNs, forced } = this.settings;
    const progress = (this.progress[site] ??= [undefined, undefined]);
    const [before, now] = [progress[+value], atNs < fromNs ? 'taken' : 'dated'] as const;
    if (before !== now) {
      progress[+value] = now;
      if (before === undefined) this.taken[this.taken.length] = { site, value };
      if (now === 'dated') this.dated[this.dated.length] = { site, value, atNs };
    }
    return now === 'dated' && site === forced?.site ? forced.value : value;
  }

  /** Adds what the probe of the same run has observed in another thread. */
  add({ taken, dated }: ProbeResult): void {
    for (const branch of taken) this.taken.push(branch);
    for (const branch of dated) this.dated.push(branch);
  }
}
