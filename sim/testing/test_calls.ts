/**
 * Finds the calls in a file's source that may declare a test, including those that the test runner never
 * evaluates. An alias of `simTest`, a wrapper or `test.skip` may have any name, so each statement counts that
 * calls a function with a title.
 */
import { readFileSync } from 'node:fs';
import { ignoringErrors } from '../files/leftovers.ts';
import { placeholder } from '../load/test_title.ts';
import { parseFile } from '../runtimes/node/babel_parser.ts';

/** A call that may declare a test. */
export interface TestCall {
  /** Matches the names, with those of the suites, that it can declare. A computed part matches any text. */
  readonly fullName: RegExp;
  /** The comments right above it. */
  readonly comments: readonly string[];
}

/** The fields of Babel's nodes that are read. */
interface SyntaxNode {
  readonly type: string;
  readonly name?: string;
  readonly value?: unknown;
  readonly expression?: SyntaxNode;
  readonly callee?: SyntaxNode;
  readonly object?: SyntaxNode;
  readonly property?: SyntaxNode;
  readonly arguments?: readonly SyntaxNode[];
  readonly quasis?: readonly { readonly value: { readonly cooked?: string } }[];
  readonly leadingComments?: readonly { readonly value: string }[] | null;
}

const suiteFunctions = new Set(['describe', 'xdescribe', 'fdescribe', 'suite', 'test', 'it']);

/** Returns none if the file cannot be read or parsed, or does not contain `mention`. */
export function testCallsIn(path: string, mention = ''): TestCall[] {
  const source = ignoringErrors(() => readFileSync(path, 'utf8')) ?? '';
  if (!source.includes(mention)) return [];
  const program = parseFile(path, source);
  return program === undefined ? [] : callsUnder(program as SyntaxNode, [], []);
}

/** `suites` has the patterns of the enclosing suites' names, and `comments` those of the node's parent. */
function callsUnder(node: SyntaxNode, suites: readonly string[], comments: readonly string[]): TestCall[] {
  const { callee, arguments: [title] = [] } = node;
  if (callee !== undefined && isSimTest(callee)) {
    const isTable = callee.callee !== undefined;
    return [{ fullName: fullNameOf(suites, isTable ? patternOfRows(title) : patternOf(title)), comments }];
  }
  const isSuite = callee !== undefined && suiteFunctions.has(rootNameOf(callee));
  const inner = isSuite ? [...suites, patternOfRows(title)] : suites;
  const own = node.leadingComments?.map(({ value }) => value.trim()) ?? [];
  const nested = Object.values(node)
    .flat()
    .filter((value): value is SyntaxNode => typeof Reflect.get(Object(value), 'type') === 'string')
    .flatMap((child) => callsUnder(child, inner, own));
  const [text] = node.expression?.arguments ?? [];
  // A call with tests inside is a suite.
  const hasTitle = node.type === 'ExpressionStatement' && nested.length === 0 && isText(text);
  return hasTitle ? [{ fullName: fullNameOf(suites, patternOf(text)), comments: own }] : nested;
}

/** Whether a callee is `simTest`, with any of its modifiers. */
function isSimTest({ name, property, callee, object }: SyntaxNode): boolean {
  const inner = callee ?? object;
  return (name ?? property?.name) === 'simTest' || (inner !== undefined && isSimTest(inner));
}

function isText(node: SyntaxNode | undefined): boolean {
  return typeof node?.value === 'string' || node?.quasis !== undefined;
}

/** Jest joins the names with spaces. A function that declares tests may be called in further suites. */
function fullNameOf(suites: readonly string[], title: string): RegExp {
  return new RegExp(`(?:^| )${[...suites, title].join(' (?:> )?')}$`, 's');
}

/** Returns `describe` for `describe.skipIf(condition)`. */
function rootNameOf({ name = '', callee, object }: SyntaxNode): string {
  const inner = callee ?? object;
  return inner === undefined ? name : rootNameOf(inner);
}

/** Like `patternOf`, for `.each`, which fills in the placeholders. */
function patternOfRows(title: SyntaxNode | undefined): string {
  return patternOf(title, (text) => text.split(placeholder));
}

function patternOf(title: SyntaxNode | undefined, split = (text: string) => [text]): string {
  const parts =
    typeof title?.value === 'string'
      ? [title.value]
      : (title?.quasis?.map(({ value }) => value.cooked ?? '') ?? ['', '']);
  return parts
    .flatMap(split)
    .map((part) => RegExp.escape(part))
    .join('.*');
}
