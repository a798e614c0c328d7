/** Programs for the tests of code coverage. A comment `// N` gives the number of times that its line runs. */

const typed = `import { EventEmitter } from 'node:events';
interface Options {
  readonly retries: number;
}
export enum Mode { Fast, Slow }
export class Store<T> extends EventEmitter {
  private items: T[] = [];
  readonly unused = (x: number): number => {
    return x + 1; // 0
  };
  constructor(private readonly options: Options = { retries: 2 }) {
    super(); // 1
  }
  public async add(item: T): Promise<boolean> {
    /* é 😀 */ const isKnown = this.items.includes(item)
    if (isKnown) return false // 3
    await Promise.resolve(); // 2
    try {
      this.items.push(item as T); // 2
    } catch (error: unknown) {
      this.emit('error', error as Error); // 0
    } finally {
      this.emit('added'); // 2
    }
    return true; // 2
  }
}
export function classify(n: number, mode: Mode): string {
  switch (mode) {
    case Mode.Fast:
      return n > 100 ? 'big' : 'small'; // 2
    default:
      throw new Error('unreachable'); // 0
  }
}
export async function fill(): Promise<void> {
  const store = new Store<number>(); // 1
  for (const n of [1, 2, 2]) {
    if (await store.add(n)) classify(n, Mode.Fast); // 3
    else if (n > 5) {
      console.log('never'); // 0
    }
  }
  [1, 2].forEach((n) => n > 5 && console.log(n)); // 1
}
`;

/** The same module for Node's own loader, which only strips types. */
const erasable = typed
  .replace('enum Mode { Fast, Slow }', 'const Mode = { Fast: 0, Slow: 1 };')
  .replace('mode: Mode', 'mode: number')
  .replace('private readonly options', 'options');

/** One program with a module of each kind. Its entry is main.mjs. */
export const coveredProgram = {
  'main.mjs': `import { fill } from './typed.mts';
import parse from './live.mjs';
import retry from './common.cjs';
await fill(); // 1
parse('1'), parse('{'), retry(); // 1
console.log('done');
`,
  'typed.mts': erasable,
  'live.mjs': `export let n = 0;
export const down = () => n--;
export default function (text) {
  n++; n++; n++; n++;
  try {
    JSON.parse(text); // 2
  } catch {
    n += 10; // 1
  }
  if (n > 50) {
    n = import.meta.url.length; // 0
  }
  return n; // 2
}
`,
  'common.cjs': `function retry(work) {
  for (let i = 0; i < 5; i++) {
    try {
      return work(i); // 3
    } catch (error) {
      if (error.isFatal) { // 2
        throw error; // 0
      }
    }
  }
  throw new Error('gave up'); // 0
}
module.exports = () => retry((i) => {
  if (i < 2) throw new Error('again'); // 3
});
`,
};

/** The TypeScript module as CommonJS, for which SWC adds helper functions. */
export const coveredCommonTypeScript = {
  'main.cts': `require('./typed.cts').fill(); // 1`,
  'typed.cts': typed,
};

type LineCounts = Record<string, number>;

/** Returns the counts in the comments, by `file:line`, for a number of runs. */
export function expectedCounts(files: Readonly<Record<string, string>>, runs = 1): LineCounts {
  return Object.fromEntries(
    Object.entries(files).flatMap(([name, text]) =>
      text.split('\n').flatMap((line, index) => {
        const [, count] = /\/\/ (\d+)$/.exec(line) ?? [];
        return count === undefined ? [] : [[`${name}:${index + 1}`, Number(count) * runs]];
      }),
    ),
  );
}

/** Returns the counts of an lcov file, by `file:line`. A file is named without its directory. */
export function lcovCounts(lcov: string): LineCounts {
  return Object.fromEntries(
    lcov.split('end_of_record').flatMap((record) => {
      const [, name] = /^SF:(?:.*\/)?(.*)/m.exec(record) ?? [];
      return Array.from(record.matchAll(/^DA:(\d+),(\d+)/gm), ([, line, count]) => [
        `${name}:${line}`,
        Number(count),
      ]);
    }),
  );
}
