/**
 * Seeded randomness, with one stream of integers per purpose. `fork` derives a child stream from the seed and
 * a label, not from the parent's position. So drawing more or fewer numbers from one stream, as when a fault
 * is removed, never changes another stream.
 */
import tychei from 'seedrandom/lib/tychei.js';
import { assert, AssertionError } from '../../core/base/assert.ts';
import type { Random } from '../../core/ports.ts';

const twoTo32 = 0x100000000;

/**
 * A stream of random integers from seedrandom's Tyche-i generator. Only its 32-bit integers are used, never
 * its floats.
 */
export class RandomStream implements Random {
  /** The seed and the labels from which this stream was derived. */
  readonly path: string;
  private readonly generator: ReturnType<typeof tychei>;

  constructor(path: string) {
    this.path = path;
    this.generator = tychei(path, { state: true });
  }

  /**
   * Returns the child stream named `label`. The result does not depend on how much was drawn from this
   * stream.
   */
  fork(label: string): RandomStream {
    return new RandomStream(`${this.path}/${label}`);
  }

  /**
   * Returns a uniform integer in [0, bound), for a bound from 1 to 2^32. Rejection sampling avoids modulo
   * bias.
   */
  below(bound: number): number {
    if (!(bound >= 1 && bound <= twoTo32) || !Number.isInteger(bound))
      throw new AssertionError(
        `expected the upper bound of a random integer to be from 1 to 2^32, got ${bound}`,
      );
    for (;;) {
      const word = this.generator.int32() >>> 0;
      // Compute the remainder without `%`, which is a slow runtime call in V8 for numbers of this size.
      const start = Math.floor(word / bound) * bound;
      if (start + bound <= twoTo32) return (word - start) >>> 0;
    }
  }

  /** Uniform in [low, high], both included. */
  between(low: number, high: number): number {
    return low + this.below(high - low + 1);
  }

  /** Returns true with probability `numerator / denominator`. A probability of 0 consumes no randomness. */
  chance(numerator: number, denominator: number): boolean {
    return numerator > 0 && this.below(denominator) < numerator;
  }

  /** Returns one of the items, each with the same probability. The list must not be empty. */
  pick<Item>(items: readonly Item[]): Item {
    assert(items.length > 0, 'pick from an empty list');
    return items[this.below(items.length)] as Item;
  }

  /** A new array in random order (Fisher-Yates). */
  shuffle<Item>(items: readonly Item[]): Item[] {
    const out = [...items];
    for (let i = out.length - 1; i > 0; i--) {
      const j = this.below(i + 1);
      [out[i], out[j]] = [out[j] as Item, out[i] as Item];
    }
    return out;
  }

  /**
   * Returns an exponentially distributed integer with the given mean (below 2^34), capped at 6.93 times the
   * mean.
   */
  exponential(mean: number): number {
    if (mean === 0) return 0;
    const word = this.generator.int32() >>> 0;
    const quantile = word & 255;
    const low = exponentialQuantiles[quantile] as number;
    const high = exponentialQuantiles[quantile + 1] as number;
    const value = low + (((high - low) * ((word >>> 8) & 255)) >> 8);
    return Math.floor((mean * value) / 65536);
  }
}

/**
 * Quantiles of the exponential distribution with mean 1, in units of 1/65536. Entry i is -ln(1 - i/256). The
 * last entry would be infinite, so it is capped at ln(1024). The table is a literal because Math.log gives
 * different results in different JavaScript engines.
 */
// prettier-ignore
const exponentialQuantiles = Int32Array.of(
  0, 257, 514, 773, 1032, 1293, 1554, 1817, 2081, 2345, 2611, 2878, 3146, 3415, 3686, 3957, 4230, 4503,
  4778, 5054, 5331, 5609, 5889, 6169, 6451, 6734, 7019, 7304, 7591, 7879, 8169, 8459, 8751, 9044, 9339,
  9635, 9932, 10231, 10530, 10832, 11135, 11439, 11744, 12051, 12360, 12669, 12981, 13294, 13608, 13924,
  14241, 14560, 14880, 15202, 15526, 15851, 16178, 16507, 16837, 17169, 17502, 17837, 18174, 18513, 18854,
  19196, 19540, 19886, 20233, 20583, 20934, 21288, 21643, 22000, 22359, 22720, 23083, 23448, 23815, 24185,
  24556, 24929, 25305, 25683, 26063, 26445, 26829, 27216, 27605, 27996, 28390, 28786, 29184, 29585, 29988,
  30394, 30802, 31213, 31627, 32043, 32461, 32883, 33307, 33734, 34164, 34596, 35032, 35470, 35911, 36356,
  36803, 37254, 37707, 38164, 38624, 39087, 39553, 40023, 40496, 40973, 41453, 41937, 42424, 42915, 43409,
  43908, 44410, 44916, 45426, 45940, 46458, 46980, 47507, 48037, 48572, 49112, 49656, 50204, 50757, 51315,
  51877, 52445, 53017, 53595, 54177, 54765, 55358, 55957, 56561, 57170, 57786, 58407, 59034, 59667, 60307,
  60952, 61604, 62263, 62928, 63600, 64280, 64966, 65659, 66360, 67069, 67785, 68509, 69241, 69982, 70731,
  71489, 72255, 73031, 73816, 74610, 75414, 76228, 77053, 77887, 78733, 79590, 80458, 81338, 82229, 83133,
  84050, 84979, 85922, 86879, 87850, 88836, 89836, 90852, 91884, 92933, 93999, 95082, 96183, 97304, 98443,
  99603, 100784, 101987, 103212, 104460, 105733, 107030, 108354, 109706, 111085, 112495, 113935, 115408,
  116915, 118457, 120036, 121654, 123314, 125016, 126764, 128559, 130405, 132305, 134262, 136278, 138359,
  140508, 142730, 145029, 147413, 149886, 152457, 155132, 157921, 160834, 163883, 167080, 170442, 173985,
  177731, 181704, 185934, 190455, 195312, 200558, 206260, 212507, 219411, 227130, 235882, 245984, 257933,
  272557, 291410, 317983, 363409, 454261,
);
