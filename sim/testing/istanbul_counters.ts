/**
 * Adds the coverage of Node programs to the counters of a file that vitest has instrumented with Istanbul.
 * Such a file starts with a function that returns its counters, and has an increment such as
 * `cov_1x().s[3]++;` before each statement, function body and arm of a branch.
 */
import { SourceMap, type SourceMapPayload } from 'node:module';
import { compileFunction } from 'node:vm';
import { countsByOffset, type FileCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { LineIndex, SourceOffsets, type Translation } from '../runtimes/node/code_coverage/offsets.ts';

/** A place in the code before its instrumentation. Lines start at 1. An implicit `else` has no line. */
interface Place {
  readonly start: { readonly line?: number; readonly column?: number };
}

interface IstanbulFile {
  readonly s: Record<string, number>;
  readonly f: Record<string, number>;
  readonly b: Record<string, number[]>;
  readonly statementMap: Record<string, Place>;
  readonly fnMap: Record<string, { readonly loc: Place }>;
  readonly branchMap: Record<
    string,
    { readonly type: string; readonly loc: Place; readonly locations: readonly Place[] }
  >;
  /** Only in vitest 4. */
  readonly inputSourceMap?: SourceMapPayload;
}

/** Returns the offset in the source of a counter, which is named as in its increment: `b[2][0]`. */
type Locator = (counter: string, place: Place) => number;

/** Does nothing if the code has no counters, because the user's configuration excludes the file. */
export function addToIstanbul(file: FileCoverage, instrumented: Translation): void {
  const [declaration, name = ''] =
    /function (cov_\w+)\(\) ?\{.*\breturn actualCoverage;?\s*\}/s.exec(instrumented.code) ?? [];
  if (declaration === undefined) return;
  // This also puts the counters into the global variable that vitest reads after the test file.
  const counters = compileFunction(`${declaration} return ${name}();`, ['globalThis'])(
    globalThis,
  ) as IstanbulFile;
  const { s, f, b, inputSourceMap } = counters;
  // In vitest 4, the source map of the instrumented code is off by some lines.
  const locate = inputSourceMap
    ? byInputMap(inputSourceMap, counters, instrumented)
    : byIncrements(name, instrumented);
  const counts = countsByOffset(file);
  const functionStarts = new Set(file.functions.slice(1).map(({ ranges }) => ranges[0]?.startOffset));
  const countOf = (counter: string, place: Place): number => {
    const offset = locate(counter, place);
    // Code that starts with a function creates it, however often the function is called.
    return counts[functionStarts.has(offset) ? offset - 1 : offset] ?? 0;
  };
  const statements = new Map<string, number>();
  for (const [id, place] of Object.entries(counters.statementMap)) {
    const count = countOf(`s[${id}]`, place);
    statements.set(JSON.stringify(place.start), count);
    s[id] = (s[id] ?? 0) + count;
  }
  for (const [id, { loc }] of Object.entries(counters.fnMap)) f[id] = (f[id] ?? 0) + countOf(`f[${id}]`, loc);
  for (const [id, { type, loc, locations }] of Object.entries(counters.branchMap)) {
    const arms = locations.map((place, arm) => countOf(`b[${id}][${arm}]`, place));
    if (type === 'if' && locations.length === 2 && locations[1]?.start.line === undefined)
      arms[1] = Math.max(0, (statements.get(JSON.stringify(loc.start)) ?? 0) - (arms[0] ?? 0));
    b[id] = arms.map((count, arm) => (b[id]?.[arm] ?? 0) + count);
  }
}

function byInputMap(
  payload: SourceMapPayload,
  { statementMap }: IstanbulFile,
  { code, source }: Translation,
): Locator {
  const [map, lines] = [new SourceMap(payload), new LineIndex(source)];
  // The first arm of an `if` has the place of the whole `if`, so an arm takes that of its first statement.
  const arms = code.matchAll(/\.(b\[\d+\]\[\d+\])\+\+;\s*cov_\w+\(\)\.s\[(\d+)\]/g);
  const firstStatements = new Map(Array.from(arms, ([, arm, id = '']) => [arm, statementMap[id]]));
  return (counter, place) => {
    const { line = 0, column = 0 } = (firstStatements.get(counter) ?? place).start;
    const entry = map.findEntry(line - 1, column);
    return 'originalLine' in entry ? lines.offsetOf(entry.originalLine, entry.originalColumn) : NaN;
  };
}

/** A counter belongs to the first code after its increment. Istanbul adds a `return` to a concise arrow. */
function byIncrements(name: string, { code, map, source }: Translation): Locator {
  // The source map has no entry for a comment.
  const gap = String.raw`(?:\s|/\*[^]*?\*/|//.*)*`;
  const increment = String.raw`${name}\(\)\.([sfb][\d[\]]+)\+\+[;,]${gap}`;
  const pattern = new RegExp(`${increment}(?=((?:${increment})*(?:return )?))`, 'g');
  const ends = new Map<string, number>();
  for (const { index, 0: own, 1: counter = '', 2: further = '' } of code.matchAll(pattern))
    ends.set(counter, index + own.length + further.length);
  // The source has none of this text, so it must not take part in the comparison with the source.
  const added = new RegExp(`\\(?(?:${increment})+(?:return )?`, 'g');
  const offsets = new SourceOffsets({
    code: code.replace(added, (text) => text.replaceAll(/./g, ' ')),
    map,
    source,
  });
  return (counter) => offsets.startOf(ends.get(counter) ?? 0);
}
