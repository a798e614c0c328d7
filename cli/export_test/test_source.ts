/**
 * The source of an exported test. A scenario that is written inside a test cannot be imported, so its file is
 * copied: the other tests are removed, and this one gets a new name and new fields.
 */
import type * as Babel from '@babel/parser';
import { literal } from '../../sim/base/literal.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { TestForm } from '../../sim/load/test_collection.ts';
import { ownFileHint } from '../../sim/load/test_file.ts';
import { babelParser } from '../../sim/runtimes/node/babel_parser.ts';
import { nemesisMethod } from '../../sim/search/stored/nemesis_script.ts';

/** The parts of an exported test that do not come from its scenario. */
export interface TestParts {
  readonly name: string;
  readonly comment: readonly string[];
  /** The source of further fields, such as `seeds: 10`. */
  readonly fields: readonly string[];
  /** The lines of the nemesis script. */
  readonly script: readonly string[];
}

/** The test that is copied. */
export interface OriginalTest {
  readonly path: string;
  readonly source: string;
  readonly name: string;
  /** If it is the file's only test, the file may compute its name. */
  readonly isOnlyTest: boolean;
  /** The values of its options. */
  readonly options: Readonly<Record<string, unknown>>;
  readonly table?: TestForm['table'] | undefined;
}

type Program = ReturnType<typeof Babel.parse>['program'];
type Expression = ReturnType<typeof Babel.parseExpression>;
type Call = Extract<Expression, { type: 'CallExpression' }>;

interface SyntaxNode {
  readonly type: string;
  readonly start?: number | null;
  readonly end?: number | null;
  readonly leadingComments?: readonly SyntaxNode[] | null;
}

/** The source of a field, or of a spread, which has no key. */
interface Field {
  readonly key?: string;
  readonly text: string;
}

type Edit = readonly [start: number, end: number, text: string];

/** The options that belong to the original test's search. */
const searchFields = [
  'nemesis',
  'seeds',
  'from',
  'timeMs',
  'timeoutMs',
  'goals',
  'finds',
  'singleFaults',
  'file',
];

/** The sources of a table with one row, and of the parameters that take that row. */
interface TableRow {
  readonly rows: string;
  readonly parameters: string;
}

/** Returns the call of `simTest`, with `inherited` fields before those of `parts`. */
export function testCall(
  inherited: readonly string[],
  parts: TestParts,
  indent = '',
  row?: TableRow,
): string {
  const fields = [
    ...[...inherited, ...parts.fields].map((field) => `${field},`),
    ...nemesisMethod(parts.script),
  ];
  return [
    // The comment quotes a stored failure, in which a line break must not start code.
    ...parts.comment.flatMap((text) => text.split(/[\n\r\u2028\u2029]/)).map((line) => `// ${line}`),
    row === undefined
      ? `simTest(${literal(parts.name)}, {`
      : `simTest.each(${row.rows})(${literal(parts.name.replaceAll('%', '%%'))}, (${row.parameters}) => ({`,
    ...fields.map((line) => `  ${line}`),
    row === undefined ? '});' : '}));',
  ].join(`\n${indent}`);
}

/** Returns a file with only this test, changed by `parts`. Throws UsageError if it cannot be found. */
export function withOnlyTest(
  { path, source, name, isOnlyTest, options, table }: OriginalTest,
  parts: TestParts,
  position = 0,
): string {
  const program = parse(path, source);
  const calls = descendantsOf(program)
    .filter(isTestCall)
    .filter((call) => rootNameOf(call.callee) === 'simTest');
  const named = calls.filter(
    ({ arguments: [title] }) => title?.type === 'StringLiteral' && title.value === (table?.template ?? name),
  );
  const call = named[position] ?? (isOnlyTest && calls.length === 1 ? calls[0] : undefined);
  const statement = descendantsOf(program).find(
    (node) => node.type === 'ExpressionStatement' && Reflect.get(node, 'expression') === call,
  );
  if (call === undefined || statement === undefined)
    throw new UsageError(
      `${path}: found no statement simTest(${literal(name)}, ...) to copy. Write the test's name as a plain string. Otherwise: ${ownFileHint}`,
    );
  const [start, end] = rangeOf(statement);
  const indent = indentAt(source, start);
  const replaced = [...searchFields, ...parts.fields.map((field) => field.split(':', 1)[0])];
  const row = table && rowOf(call, table.index, source, `${indent}  `);
  const all = row?.fields ?? fieldsIn(call.arguments.slice(1), source, `${indent}  `);
  const inherited = all.filter(({ key }) => !replaced.includes(key));
  // An option that comes from a spread cannot be left out.
  const unset = ['finds', 'singleFaults', 'timeMs', 'file'].filter(
    (option) => options[option] !== undefined && !all.some(({ key }) => key === option),
  );
  const unique = inherited.filter(
    ({ key }, i) => key === undefined || inherited.findLastIndex((each) => each.key === key) === i,
  );
  const text = testCall(
    [...unique.map((field) => field.text), ...unset.map((option) => `${option}: undefined`)],
    parts,
    indent,
    row,
  );
  const edits: Edit[] = [[start, end, text], ...withoutOtherTests(program, call, source)];
  return withoutUnusedImports(path, applied(source, edits));
}

/** Returns one row of a call of `simTest.each`, with the fields of its test. */
function rowOf(
  { callee, arguments: [, build] }: Call,
  index: number,
  source: string,
  indent: string,
): TableRow & { readonly fields: Field[] } {
  const textOf = (node: SyntaxNode | undefined): string => source.slice(...rangeOf(node ?? callee));
  const [table] = callee.type === 'CallExpression' ? callee.arguments : [];
  const isOperand = ['Identifier', 'ArrayExpression', 'CallExpression'].includes(table?.type ?? '');
  const rows = `${isOperand ? textOf(table) : `(${textOf(table)})`}.slice(${index}, ${index + 1})`;
  if (build?.type !== 'ArrowFunctionExpression' || build.body.type === 'BlockStatement')
    return { rows, parameters: '...row', fields: [{ text: `...(${textOf(build)})(...row)` }] };
  const { params, body } = build;
  return { rows, parameters: params.map(textOf).join(', '), fields: fieldsIn([body], source, indent) };
}

function parse(path: string, source: string): Program {
  const plugins = [
    ...(/tsx?$/.test(path) ? (['typescript'] as const) : []),
    ...(path.endsWith('ts') ? [] : (['jsx'] as const)),
  ];
  return babelParser().parse(source, { sourceType: 'unambiguous', plugins }).program;
}

function childrenOf(node: SyntaxNode): SyntaxNode[] {
  return Object.entries(node)
    .flatMap(([key, value]): unknown[] => (key.endsWith('Comments') ? [] : [value].flat()))
    .filter((value): value is SyntaxNode => typeof Reflect.get(Object(value), 'type') === 'string');
}

function descendantsOf(node: SyntaxNode): SyntaxNode[] {
  return childrenOf(node).flatMap((child) => [child, ...descendantsOf(child)]);
}

/** Returns `describe` for `describe.each(rows)`. */
function rootNameOf(callee: Call['callee']): string | undefined {
  if (callee.type === 'MemberExpression') return rootNameOf(callee.object);
  if (callee.type === 'CallExpression') return rootNameOf(callee.callee);
  return callee.type === 'Identifier' ? callee.name : undefined;
}

function isTestCall(node: SyntaxNode): node is Call {
  if (node.type !== 'CallExpression') return false;
  const { callee, arguments: given } = node as Call;
  const name = rootNameOf(callee) ?? '';
  // A variable may be called `it`, too.
  const hasBody = given.length > 1 && given.some(({ type }) => type.endsWith('FunctionExpression'));
  return name === 'simTest' || (hasBody && ['it', 'test', 'describe', 'suite'].includes(name));
}

/** Removes the statements that declare tests, apart from those around `kept`. */
function withoutOtherTests(node: SyntaxNode, kept: Call, source: string): Edit[] {
  return childrenOf(node).flatMap((child): Edit[] => {
    const inside = descendantsOf(child);
    if (inside.includes(kept)) return withoutOtherTests(child, kept, source);
    if (child === kept || !child.type.endsWith('Statement') || !inside.some(isTestCall)) return [];
    return [node.type === 'IfStatement' ? [...rangeOf(child), '{}'] : removalOf(child, source)];
  });
}

function rangeOf({ start, end }: SyntaxNode): [number, number] {
  return [start ?? 0, end ?? 0];
}

function indentAt(source: string, offset: number): string {
  return /^[ \t]*/.exec(source.slice(source.lastIndexOf('\n', offset - 1) + 1, offset))?.[0] ?? '';
}

/** Removes a statement with its comments, and the space before them. */
function removalOf(node: SyntaxNode, source: string): Edit {
  const [start] = rangeOf(node.leadingComments?.[0] ?? node);
  return [source.slice(0, start).trimEnd().length, rangeOf(node)[1], ''];
}

/** Returns the fields of a test's options and scenario. Any argument but an object literal is spread. */
function fieldsIn(given: Call['arguments'], source: string, indent: string): Field[] {
  const textOf = (node: SyntaxNode): string => {
    const [start] = rangeOf(node.leadingComments?.[0] ?? node);
    const text = source.slice(start, rangeOf(node)[1]);
    // The indentation inside a template literal is data.
    return text.includes('`') ? text : text.replaceAll(`\n${indentAt(source, start)}`, `\n${indent}`);
  };
  // The options override the scenario.
  return given.toReversed().flatMap((argument) => {
    if (argument.type !== 'ObjectExpression') return { text: `...${source.slice(...rangeOf(argument))}` };
    return argument.properties.map((field) => ({
      ...('key' in field && field.key.type === 'Identifier' && !field.computed && { key: field.key.name }),
      text: textOf(field),
    }));
  });
}

function applied(source: string, edits: readonly Edit[]): string {
  return edits
    .toSorted(([a], [b]) => b - a)
    .reduce(
      (text, [start, end, replacement]) => text.slice(0, start) + replacement + text.slice(end),
      source,
    );
}

/** The removed tests may have been the only users of an import, which a linter would reject. */
function withoutUnusedImports(path: string, source: string): string {
  const { body } = parse(path, source);
  const used = new Set(
    body
      .filter(({ type }) => type !== 'ImportDeclaration')
      .flatMap(descendantsOf)
      .map((node): unknown => Reflect.get(node, 'name')),
  );
  const edits = body.flatMap((node): Edit[] => {
    if (node.type !== 'ImportDeclaration') return [];
    const kept = node.specifiers.filter(({ local }) => used.has(local.name));
    const [start, end] = rangeOf(node);
    if (kept.length === node.specifiers.length) return [];
    if (kept.length === 0) return [[start, source[end] === '\n' ? end + 1 : end, '']];
    if (node.specifiers.some(({ type }) => type !== 'ImportSpecifier')) return [];
    const list = kept.map((specifier) => source.slice(...rangeOf(specifier))).join(', ');
    return [[source.indexOf('{', start), source.indexOf('}', start) + 1, `{ ${list} }`]];
  });
  return applied(source, edits).trimStart();
}
