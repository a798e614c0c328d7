/**
 * Moves V8's ranges from the code that ran to the user's source. It undoes the loader's transforms
 * (compile.ts), the last one first:
 *
 *     the code that ran --`ModuleRecord.shifts`--> SWC's output --its source map--> the source
 *
 * The functions that a transform has added have no place in the source, and are left out.
 */
import type { Profiler } from 'node:inspector';
import type { CompiledModule } from './compile.ts';
import { SourceOffsets } from '../code_coverage/offsets.ts';

type Range = Profiler.CoverageRange;

/** Returns a function that moves the ranges of a module whose source is `text`. */
export function sourceRangesOf(
  { record, translation, sourceMap }: CompiledModule,
  text: string,
): (functions: readonly Profiler.FunctionCoverage[]) => Profiler.FunctionCoverage[] {
  const code = translation ?? text;
  const offsets = sourceMap && new SourceOffsets({ code, map: sourceMap(), source: text });
  const shifts = record?.shifts ?? [[0, 0]];
  const unshift = (offset: number): number => {
    const index = shifts.findLastIndex(([inCode]) => inCode <= offset);
    const [inCode = offset, inSource = 0] = shifts[index] ?? [];
    // Inserted code has no width in the source.
    return Math.min(inSource + offset - inCode, shifts[index + 1]?.[1] ?? code.length);
  };
  const move = ({ startOffset, endOffset, count }: Range): Range => {
    const [start, end] = [unshift(startOffset), unshift(endOffset)];
    if (start === 0 && end === code.length) return { startOffset: 0, endOffset: text.length, count };
    if (offsets === undefined || start === end) return { startOffset: start, endOffset: end, count };
    return {
      startOffset: offsets.startOf(start),
      endOffset: end === code.length ? text.length : offsets.endOf(end),
      count,
    };
  };
  return (functions) => {
    // Of the functions that wrap a module, the innermost has its body. V8 lists it last.
    const byRange = new Map<string, Profiler.FunctionCoverage>();
    for (const each of functions) {
      const ranges = nested(each.ranges.map(move));
      const functionName = each.functionName.replace('$detcd$default', 'default');
      if (ranges[0] !== undefined)
        byRange.set(`${ranges[0].startOffset} ${ranges[0].endOffset}`, { ...each, functionName, ranges });
    }
    return [...byRange.values()];
  };
}

/**
 * Makes a function's ranges nest again, each within its parent and after its siblings. SWC can reorder code.
 * Returns none if the function itself, which is the first range, is not in the source.
 */
function nested(ranges: readonly Range[]): Range[] {
  const isValid = ({ startOffset, endOffset }: Range): boolean => startOffset < endOffset;
  const [root, ...blocks] = ranges;
  if (root === undefined || !isValid(root)) return [];
  const [result, open] = [[root], [root]];
  const inside = blocks.filter((each) => isValid(each) && each.startOffset >= root.startOffset);
  for (const block of inside.sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset)) {
    while ((open.at(-1)?.endOffset ?? Infinity) <= block.startOffset) open.pop();
    const parent = open.at(-1);
    if (parent === undefined) break;
    block.endOffset = Math.min(block.endOffset, parent.endOffset);
    if (block.startOffset === parent.startOffset && block.endOffset === parent.endOffset)
      parent.count = block.count;
    else for (const list of [result, open]) list.push(block);
  }
  return result;
}
