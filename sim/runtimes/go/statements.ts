/**
 * Finds the statements of a Go file that differ from an earlier version, and the places at which a hook can
 * count them. It needs no parser, because Go's rule for inserting semicolons tells where a statement starts.
 *
 *     x := f(a,         a hook goes before a statement, and stands for all of its lines
 *         b)
 *     } else if c {     the hook of a branch, a `case` or a function's signature goes into its body
 *
 * Comments, white space and imports are no changes. Deleted lines count as a change of their neighbour.
 */

/** A place in a function at which a statement can be inserted. */
export interface HookPlace {
  /** The first line of the code that it stands for. */
  readonly line: number;
  /** The offset in the source. Undefined for a declaration, which does not execute. */
  offset: number | undefined;
}

interface Token {
  readonly text: string;
  readonly offset: number;
  readonly line: number;
  readonly startsLine: boolean;
}

/** A line that has code. */
interface CodeLine {
  text: string;
  /** Undefined in an import, and after the end of a function. */
  place: HookPlace | undefined;
  hasOnlyClosers: boolean;
  /** The scope in which it starts a statement or a declaration, if it does. */
  readonly startsIn: Scope['kind'] | undefined;
}

/** The file, or the inside of a pair of brackets. */
interface Scope {
  readonly kind: 'file' | 'block' | 'other';
  place: HookPlace | undefined;
  /** The token at which the body of `place` begins, if that has yet to come. */
  awaits?: '{' | ':' | undefined;
}

const tokenPattern =
  /\/\/.*|\/\*[^]*?\*\/|`[^`]*`|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[\p{L}\p{N}_]+|\+\+|--|\n|\S/gu;
/** The tokens after which the end of a line is a semicolon. */
const endsStatement =
  /^(?!(?:case|defer|else|for|go|if|range|switch|var)$)(?:[\p{L}\p{N}_"'`)\]};]|\+\+|--)/u;
const isOpener = (text: string): boolean => text === '{' || text === '(' || text === '[';
const isCloser = (text: string): boolean => text === '}' || text === ')' || text === ']';

function tokensOf(source: string): Token[] {
  const tokens: Token[] = [];
  let [line, lastLine] = [1, 0];
  for (const { 0: text, index: offset } of source.matchAll(tokenPattern)) {
    const isCode = !/^(?:\n|\/[/*])/.test(text);
    if (isCode) tokens.push({ text, offset, line, startsLine: line > lastLine });
    line += text.split('\n').length - 1;
    if (isCode) lastLine = line;
  }
  return tokens;
}

/** Returns the index of each opening bracket's partner. */
function closersOf(tokens: readonly Token[]): Map<number, number> {
  const [closers, open] = [new Map<number, number>(), [] as number[]];
  for (const [at, { text }] of tokens.entries())
    if (isOpener(text)) open.push(at);
    else if (isCloser(text)) closers.set(open.pop() ?? -1, at);
  return closers;
}

/**
 * Tells a block from a composite literal, whose last line ends with a comma or with its brace. A `line` is a
 * pair of braces that ends the line on which it begins.
 */
function braceKind(tokens: readonly Token[], open: number, close = open): 'block' | 'line' | 'other' {
  const [opener, closer, last] = [tokens[open], tokens[close], tokens[close - 1]?.text];
  if (opener?.text !== '{' || /^(?:struct|interface)$/.test(tokens[open - 1]?.text ?? '')) return 'other';
  if (last === ';' || (closer?.startsLine === true && last !== ',')) return 'block';
  return closer?.line === opener.line && tokens[close + 1]?.startsLine !== false ? 'line' : 'other';
}

function codeLinesOf(source: string): CodeLine[] {
  const tokens = tokensOf(source);
  const closers = closersOf(tokens);
  const scopes: Scope[] = [{ kind: 'file', place: undefined }];
  const lines: CodeLine[] = [];
  /** The offset of the last token after which a body begins. */
  let bodyAfter = -1;
  for (const [at, { text, offset, line, startsLine }] of tokens.entries()) {
    const previous = tokens[at - 1];
    const closed = isCloser(text) && scopes.length > 1 ? scopes.pop() : undefined;
    const scope = scopes.at(-1) as Scope;
    if (closed?.kind === 'block' && scope.kind === 'file') scope.place = undefined;
    const isNext =
      previous === undefined || previous.offset === bodyAfter || endsStatement.test(previous.text);
    const isFirst = startsLine && isNext && !isCloser(text) && scope.kind !== 'other';
    const isClause = isFirst && (text === 'case' || text === 'default');
    const startsStatement = isFirst && !isClause && scope.kind === 'block';
    if (isFirst || (text === 'else' && scope.kind === 'block')) {
      const isHeader = text === 'import' || text === 'package';
      scope.place = isHeader ? undefined : { line, offset: startsStatement ? offset : undefined };
      scope.awaits = isClause
        ? ':'
        : text === 'else' || (text === 'func' && !startsStatement)
          ? '{'
          : undefined;
    }
    const startsIn = isFirst && !isClause ? scope.kind : undefined;
    if (startsLine) lines.push({ text: '', place: scope.place, hasOnlyClosers: true, startsIn });
    const current = lines.at(-1) as CodeLine;
    current.text += `${text} `;
    if (current.hasOnlyClosers) [current.place, current.hasOnlyClosers] = [scope.place, isCloser(text)];
    const kind = braceKind(tokens, at, closers.get(at));
    const opensBody = text === ':' ? tokens[at + 1]?.startsLine === true : kind !== 'other';
    if (opensBody && text === scope.awaits && scope.place !== undefined) {
      [scope.place.offset, scope.awaits] = [offset + 1, undefined];
      bodyAfter = offset;
    }
    if (kind === 'block') bodyAfter = offset;
    if (isOpener(text)) scopes.push({ kind: kind === 'block' ? kind : 'other', place: scope.place });
  }
  return lines;
}

/** Returns the pairs of indexes in a longest common subsequence, and last the pair of the lengths. */
function commonLines(before: readonly string[], after: readonly string[]): (readonly [number, number])[] {
  let [start, end] = [0, 0];
  const shorter = Math.min(before.length, after.length);
  while (start < shorter && before[start] === after[start]) start++;
  while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end++;
  const [rows, columns] = [before.length - end - start, after.length - end - start];
  const lengths = new Uint16Array((rows + 1) * (columns + 1));
  const lengthAt = (row: number, column: number): number => lengths[row * (columns + 1) + column] as number;
  const isEqual = (row: number, column: number): boolean => before[start + row] === after[start + column];
  for (let row = rows - 1; row >= 0; row--)
    for (let column = columns - 1; column >= 0; column--)
      lengths[row * (columns + 1) + column] = isEqual(row, column)
        ? lengthAt(row + 1, column + 1) + 1
        : Math.max(lengthAt(row + 1, column), lengthAt(row, column + 1));
  const pairs = Array.from({ length: start }, (_, at) => [at, at] as const);
  for (let row = 0, column = 0; row < rows && column < columns;)
    if (isEqual(row, column)) pairs.push([start + row++, start + column++]);
    else if (lengthAt(row + 1, column) >= lengthAt(row, column + 1)) row++;
    else column++;
  for (let left = end; left >= 0; left--) pairs.push([before.length - left, after.length - left]);
  return pairs;
}

/** Returns the places that stand for the changes from `base` to `source`, in the order of their lines. */
export function changedPlaces(base: string, source: string): HookPlace[] {
  if (base === source) return [];
  const [before, after] = [codeLinesOf(base), codeLinesOf(source)];
  const textsOf = (lines: readonly CodeLine[]): string[] => lines.map(({ text }) => text);
  const places = new Set<HookPlace | undefined>();
  let [nextBefore, nextAfter] = [0, 0];
  for (const [inBefore, inAfter] of commonLines(textsOf(before), textsOf(after))) {
    const isCode = ({ hasOnlyClosers }: CodeLine): boolean => !hasOnlyClosers;
    const added = after.slice(nextAfter, inAfter).filter(isCode);
    for (const { place } of added) places.add(place);
    const deleted = before.slice(nextBefore, inBefore).filter(isCode);
    // A deleted block may have been matched as a `}` before it and the block without its own.
    let next = inAfter;
    while (
      after[next]?.hasOnlyClosers === true &&
      after[next]?.text === before[nextBefore + next - inAfter]?.text
    )
      next++;
    // The callers of a deleted function have changed too.
    const { startsIn } = after[next] ?? { startsIn: 'file' };
    if (
      added.length === 0 &&
      startsIn !== 'file' &&
      deleted.some(({ place }) => place?.offset !== undefined)
    ) {
      const { place } = after[startsIn === 'block' ? next : next - 1] ?? {};
      if (place?.offset !== undefined) places.add(place);
    }
    [nextBefore, nextAfter] = [inBefore + 1, inAfter + 1];
  }
  return [...places].filter((place) => place !== undefined).sort((a, b) => a.line - b.line);
}

/** Inserts a statement at each place that has an offset. No line moves. */
export function withHooks(
  source: string,
  places: readonly HookPlace[],
  statementAt: (line: number) => string,
): string {
  const hooks = places.flatMap(({ line, offset }) => (offset === undefined ? [] : { line, offset }));
  return hooks
    .sort((a, b) => b.offset - a.offset)
    .reduce(
      (text, { line, offset }) => `${text.slice(0, offset)}${statementAt(line)}; ${text.slice(offset)}`,
      source,
    );
}
