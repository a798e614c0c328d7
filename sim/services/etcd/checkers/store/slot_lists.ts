/** Ascending slots per key, in columns, and cursors that walk along them. */
/**
 * Lists of numbers, each with a second one: slots per key, most often. They are gathered in any order of lists; all in columns, so that
 * a million of them are no load on the heap.
 */
export class Lists {
  /** List k stands at `start[k]` up to `start[k + 1]`, once all are finished. */
  start = new Int32Array(0);
  value = new Int32Array(1024);
  other = new Int32Array(1024);
  private list = new Int32Array(1024);
  private count = 0;

  add(list: number, value: number, other: number): void {
    const at = this.count++;
    if (at === this.list.length) this.grow();
    this.list[at] = list;
    this.value[at] = value;
    this.other[at] = other;
  }

  /** To be called once, behind the last `add`. Within a list the order stays. */
  finish(lists: number): this {
    const { list, value, other, count } = this;
    const start = new Int32Array(lists + 1);
    for (let at = 0; at < count; at++) {
      const behind = (list[at] as number) + 1;
      start[behind] = (start[behind] as number) + 1;
    }
    for (let k = 1; k <= lists; k++) start[k] = (start[k] as number) + (start[k - 1] as number);
    const next = start.slice();
    const [values, others] = [new Int32Array(count), new Int32Array(count)];
    for (let at = 0; at < count; at++) {
      const to = next[list[at] as number] as number;
      next[list[at] as number] = to + 1;
      values[to] = value[at] as number;
      others[to] = other[at] as number;
    }
    [this.start, this.value, this.other, this.list] = [start, values, others, new Int32Array(0)];
    return this;
  }

  /** Puts each list in order, for lists of which only the first numbers count. */
  putInOrder(): this {
    const { start, value } = this;
    for (let k = 1; k < start.length; k++) {
      const end = start[k] as number;
      for (let at = (start[k - 1] as number) + 1; at < end; at++) {
        if ((value[at] as number) >= (value[at - 1] as number)) continue;
        value.subarray(start[k - 1], end).sort((a, b) => a - b);
        break;
      }
    }
    return this;
  }

  private grow(): void {
    const twice = (column: Int32Array<ArrayBuffer>): Int32Array<ArrayBuffer> => {
      const grown = new Int32Array(2 * column.length);
      grown.set(column);
      return grown;
    };
    [this.list, this.value, this.other] = [twice(this.list), twice(this.value), twice(this.other)];
  }
}

/**
 * Lists of slots per key, looked up at slots that mostly grow: a cursor per key walks along, and back after a jump back, which is
 * cheaper than to search anew.
 */
export class Cursor {
  private readonly lists: Lists;
  private readonly place: Int32Array;

  constructor(lists: Lists) {
    this.lists = lists;
    this.place = lists.start.slice();
  }

  /** Place of the key's first slot above a bound; the end of its list if there is none. */
  placeAbove(key: number, bound: number): number {
    const { value, start } = this.lists;
    const [first, end] = [start[key] as number, start[key + 1] as number];
    let at = this.place[key] as number;
    while (at < end && (value[at] as number) <= bound) at++;
    while (at > first && (value[at - 1] as number) > bound) at--;
    this.place[key] = at;
    return at;
  }

  /** The key's first slot above a bound; Infinity if there is none. */
  above(key: number, bound: number): number {
    const at = this.placeAbove(key, bound);
    return at < (this.lists.start[key + 1] as number) ? (this.lists.value[at] as number) : Infinity;
  }
}

/** Where the first of some ascending numbers, at [from, to), stands that is not below a bound; `to` if there is none. */
export function lowerBound(ascending: ArrayLike<number>, bound: number, from: number, to: number): number {
  let [low, high] = [from, to];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] as number) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
