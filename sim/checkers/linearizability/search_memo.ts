/** The sets that the generic search (wing_gong_lowe.ts) stores, in memory that is linear in its steps. */

const initialWords = 1 << 7;
const initialBuckets = 1 << 4;
/** An entry starts with the next entry of its bucket, its hash, its two labels, `from` and `to`. */
const headerWords = 6;

function hashOf(first: number, second: number, words: Int32Array, from: number, to: number): number {
  let hash = Math.imul(first ^ Math.imul(from, 0x9e3779b1), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 15) ^ second, 0xc2b2ae35);
  for (let i = from; i < to; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ (words[i] as number), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

/** Gives equal ids to equal entries. An entry is two labels, and a range of words with its position. */
export class SearchMemo {
  private arena = new Int32Array(initialWords);
  private used = 1;
  private buckets = new Int32Array(initialBuckets);
  entries = 0;

  has(first: number, second: number, words: Int32Array, from: number, to: number): boolean {
    return this.find(hashOf(first, second, words, from, to), first, second, words, from, to) !== 0;
  }

  /** Returns the positive id of an entry, which it records if it is new. */
  idOf(first: number, second: number, words: Int32Array, from: number, to: number): number {
    const hash = hashOf(first, second, words, from, to);
    const known = this.find(hash, first, second, words, from, to);
    if (known !== 0) return known;
    const bucket = hash & (this.buckets.length - 1);
    let { arena } = this;
    const id = this.used;
    this.used += headerWords + to - from;
    if (this.used > arena.length) {
      arena = new Int32Array(Math.max(arena.length * 2, this.used));
      arena.set(this.arena);
      this.arena = arena;
    }
    arena[id] = this.buckets[bucket] as number;
    arena[id + 1] = hash;
    arena[id + 2] = first;
    arena[id + 3] = second;
    arena[id + 4] = from;
    arena[id + 5] = to;
    for (let i = from; i < to; i++) arena[id + headerWords + i - from] = words[i] as number;
    this.buckets[bucket] = id;
    if (++this.entries > this.buckets.length) this.rehash();
    return id;
  }

  /** Returns the id of an entry, or 0. */
  private find(
    hash: number,
    first: number,
    second: number,
    words: Int32Array,
    from: number,
    to: number,
  ): number {
    const { arena, buckets } = this;
    for (let at = buckets[hash & (buckets.length - 1)] as number; at !== 0; at = arena[at] as number) {
      if (arena[at + 1] !== hash || arena[at + 2] !== first || arena[at + 3] !== second) continue;
      if (this.hasWords(at, words, from, to)) return at;
    }
    return 0;
  }

  private hasWords(at: number, words: Int32Array, from: number, to: number): boolean {
    const { arena } = this;
    if (arena[at + 4] !== from || arena[at + 5] !== to) return false;
    for (let i = from; i < to; i++) if (arena[at + headerWords + i - from] !== words[i]) return false;
    return true;
  }

  private rehash(): void {
    const { arena } = this;
    const buckets = new Int32Array(this.buckets.length * 4);
    for (let at = 1; at < this.used;) {
      const bucket = (arena[at + 1] as number) & (buckets.length - 1);
      arena[at] = buckets[bucket] as number;
      buckets[bucket] = at;
      at += headerWords + (arena[at + 5] as number) - (arena[at + 4] as number);
    }
    this.buckets = buckets;
  }
}

/**
 * A bit set that fills from its start. All words before `from` are full, and all from `to` on are empty. For
 * completed operations in call order, the words in between depend on the concurrency and not on the history's
 * length.
 */
export class WindowedBitSet {
  readonly words: Int32Array;
  from = 0;
  to = 0;

  constructor(size: number) {
    this.words = new Int32Array((size + 31) >>> 5);
  }

  toggle(bit: number): void {
    const { words } = this;
    const word = bit >>> 5;
    words[word] = (words[word] as number) ^ (1 << (bit & 31));
    if (word < this.from) this.from = word;
    if (word >= this.to) this.to = word + 1;
    while (this.from < this.to && words[this.from] === -1) this.from++;
    while (this.to > this.from && words[this.to - 1] === 0) this.to--;
  }
}

const fanOut = 8;

/**
 * A bit set with an id that is equal only for equal contents. Operations without a response need it, because
 * any of them may stay out of the set for ever. The words are the leaves of a tree whose nodes are the ids of
 * their children (hash consing), so a change stores one path.
 */
export class InternedBitSet {
  /** The words, and then each level of the tree. An empty subtree is 0. */
  private readonly levels: Int32Array[] = [];
  private nodes: SearchMemo | null = null;
  id = 0;

  constructor(size: number) {
    let length = (size + 31) >>> 5;
    for (; length > 1; length = Math.ceil(length / fanOut)) this.levels.push(new Int32Array(length));
    this.levels.push(new Int32Array(1));
  }

  has(bit: number): boolean {
    return ((((this.levels[0] as Int32Array)[bit >>> 5] as number) >>> (bit & 31)) & 1) === 1;
  }

  toggle(bit: number): void {
    let at = bit >>> 5;
    let children = this.levels[0] as Int32Array;
    children[at] = (children[at] as number) ^ (1 << (bit & 31));
    for (let level = 1; level < this.levels.length; level++) {
      at = Math.floor(at / fanOut);
      const from = at * fanOut;
      let to = Math.min(from + fanOut, children.length);
      while (to > from && children[to - 1] === 0) to--;
      const id = to === from ? 0 : (this.nodes ??= new SearchMemo()).idOf(level, 0, children, from, to);
      children = this.levels[level] as Int32Array;
      children[at] = id;
    }
    this.id = children[0] as number;
  }
}
