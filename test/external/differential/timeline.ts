interface Due {
  readonly atNs: number;
  readonly act: () => void;
}

/** A virtual clock. Actions run in time order, and ties run in the order in which they were scheduled. */
export class Timeline {
  nowNs = 0;
  /** Sorted by time. An array is enough, because few are pending at once. */
  private readonly due: Due[] = [];

  at(atNs: number, act: () => void): void {
    let position = this.due.length;
    while (position > 0 && (this.due[position - 1] as Due).atNs > atNs) position--;
    this.due.splice(position, 0, { atNs, act });
  }

  /** Runs until the condition holds, for at most `forNs`. Returns whether it holds. */
  run(forNs: number, until: () => boolean): boolean {
    const endNs = this.nowNs + forNs;
    for (;;) {
      if (until()) return true;
      const next = this.due[0];
      if (next === undefined || next.atNs > endNs) break;
      this.due.shift();
      this.nowNs = Math.max(this.nowNs, next.atNs);
      next.act();
    }
    this.nowNs = endNs;
    return until();
  }
}
