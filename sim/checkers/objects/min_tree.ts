/**
 * A list of numbers that adds to a range, and finds each small item, in O(log n) time (a segment tree). Node
 * 1 is the root, and the children of node n are 2n and 2n + 1.
 */
export class MinTree {
  private readonly leaves: number;
  /** Per node: the least item below it, without what was added to its ancestors. */
  private readonly least: Float64Array;
  /** Per node: the amount that was added to its whole range. */
  private readonly added: Float64Array;

  constructor(items: Float64Array) {
    let leaves = 1;
    while (leaves < items.length) leaves *= 2;
    this.leaves = leaves;
    this.least = new Float64Array(2 * leaves).fill(Infinity);
    this.added = new Float64Array(2 * leaves);
    this.least.set(items, leaves);
    for (let node = leaves - 1; node > 0; node--) this.update(node);
  }

  /** Adds `amount` to the items in [from, to). */
  add(from: number, to: number, amount: number): void {
    const { least, added } = this;
    const visit = (node: number, low: number, high: number): void => {
      if (to <= low || high <= from) return;
      if (from <= low && high <= to) {
        least[node] = (least[node] as number) + amount;
        added[node] = (added[node] as number) + amount;
        return;
      }
      visit(2 * node, low, (low + high) / 2);
      visit(2 * node + 1, (low + high) / 2, high);
      this.update(node);
    };
    visit(1, 0, this.leaves);
  }

  /** Removes the items before the index `to` that are at most `limit`. Returns their indexes in order. */
  takeAtMost(to: number, limit: number): number[] {
    const { least, added, leaves } = this;
    const taken: number[] = [];
    const visit = (node: number, low: number, high: number, ownLimit: number): void => {
      if (to <= low || (least[node] as number) > ownLimit) return;
      if (node >= leaves) {
        least[node] = Infinity;
        taken.push(low);
        return;
      }
      const below = ownLimit - (added[node] as number);
      visit(2 * node, low, (low + high) / 2, below);
      visit(2 * node + 1, (low + high) / 2, high, below);
      this.update(node);
    };
    visit(1, 0, leaves, limit);
    return taken;
  }

  private update(node: number): void {
    const { least, added } = this;
    least[node] =
      Math.min(least[2 * node] as number, least[2 * node + 1] as number) + (added[node] as number);
  }
}
