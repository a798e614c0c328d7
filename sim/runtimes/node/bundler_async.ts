/**
 * Compiles `async` to generators, so that a callback program's promises can settle inside its turn. esbuild
 * does most of that. This module connects its output to detcd's helpers (callback/async_functions.ts), and
 * repairs where the output differs from the language. The patterns depend on the pinned version of esbuild.
 */
import type { BuildOptions } from 'esbuild-wasm';
import { babelParser } from './babel_parser.ts';
import { asyncHelpersKey } from '../standard_globals.ts';

/** The fields of Babel's nodes that are read. */
interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly name?: string;
  readonly id?: SyntaxNode;
  readonly init?: SyntaxNode | null;
  readonly callee?: SyntaxNode;
  readonly argument?: SyntaxNode | null;
  readonly arguments?: readonly SyntaxNode[];
  readonly declarations?: readonly SyntaxNode[];
  readonly properties?: readonly SyntaxNode[];
  readonly body?: SyntaxNode | readonly SyntaxNode[];
}

const helperDeclaration = /^var ((__(?:async|await|asyncGenerator|yieldStar|forAwait|callDispose))\d*) = /gm;
const functionType = /Function|Method$/;

/** Gives compiled functions the prototype of async ones. It takes a function, or an object with methods. */
const markAsync = String.raw`function __detcdMarkAsync(value, isFunction) {
  for (const each of isFunction ? [value] : Object.values(Object.getOwnPropertyDescriptors(value)).map((property) => property.value)) {
    const kind = typeof each === "function" && /__async(Generator)?\d*\(|$/.exec(each);
    if (kind && kind[0] && (isFunction || /^[^{]*\{\s*return __async/.test(each)))
      Object.setPrototypeOf(each, Object.getPrototypeOf(kind[1] ? async function* () {} : async function () {}));
  }
  return value;
}
`;

/** Adds the compilation to esbuild's options. Pass the output to `adaptAsync`. */
export function withoutAsync(options: BuildOptions): BuildOptions {
  const supported = { 'async-await': false, 'async-generator': false, 'for-await': false };
  return { ...options, supported: { ...options.supported, ...supported } };
}

/**
 * Makes a bundle use the helpers of the `Promise` that is global when it is evaluated. Outside a program's
 * turn that is the engine's, which has none, so esbuild's own remain.
 */
export function adaptAsync(code: string): string {
  // esbuild's helpers come before the comment that names the first module.
  const end = Math.max(0, code.indexOf('\n// '));
  const names = new Map<string, string>();
  const helpers = `Promise[Symbol.for(${JSON.stringify(asyncHelpersKey)})]`;
  const prelude = code
    .slice(0, end)
    .replaceAll(helperDeclaration, (declaration, name: string, helper: string) => {
      names.set(helper, name);
      return `${declaration}${helpers} ? ${helpers}.${helper} : `;
    });
  if (names.size === 0) return code;
  const linked = prelude + code.slice(end);
  // Some libraries pass no callback to a function that is async, and find that out from its prototype.
  const marksFunctions = /Async(?:Generator)?Function/.test(code);
  const needsRepairs = marksFunctions || names.size > 1 || !names.has('__async');
  if (!needsRepairs) return linked;
  const repaired = insert(linked, findRepairs(linked, names, marksFunctions));
  const mapAt = repaired.lastIndexOf('//# sourceMappingURL=');
  return repaired.slice(0, mapAt) + (marksFunctions ? markAsync : '') + repaired.slice(mapAt);
}

type Insertion = readonly [at: number, text: string];

function insert(code: string, insertions: readonly Insertion[]): string {
  const sorted = insertions.toSorted(([a], [b]) => a - b);
  const parts = sorted.map(([at, text], i) => code.slice(sorted[i - 1]?.[0] ?? 0, at) + text);
  return parts.join('') + code.slice(sorted.at(-1)?.[0] ?? 0);
}

/** `names` has the name of each helper in this bundle. */
function findRepairs(code: string, names: ReadonlyMap<string, string>, marksFunctions: boolean): Insertion[] {
  const insertions: Insertion[] = [];
  const calls = (node: SyntaxNode | null | undefined, helper: string): boolean =>
    node?.type === 'CallExpression' && names.has(helper) && node.callee?.name === names.get(helper);
  const wasAsync = ({ type, body }: SyntaxNode): boolean => {
    if (!marksFunctions || !functionType.test(type)) return false;
    const { body: statements } = body as SyntaxNode;
    const result = Array.isArray(statements) ? (statements as SyntaxNode[]).at(-1)?.argument : body;
    return calls(result as SyntaxNode, '__async') || calls(result as SyntaxNode, '__asyncGenerator');
  };

  const visit = (node: SyntaxNode, parent: SyntaxNode, isInAsyncGenerator: boolean): void => {
    const closers: string[] = [];
    const wrap = (before: string, after: string): void => {
      insertions.push([node.start, before]);
      closers.unshift(after);
    };
    // There, `return value` awaits the value, so that a surrounding `catch` or `finally` sees its outcome.
    if (isInAsyncGenerator && parent.type === 'ReturnStatement')
      wrap(`yield new ${names.get('__await')}((`, '))');
    // esbuild keeps the state of `for await` and `using` in variables of the function. If the statement runs
    // again, it would throw the error of its previous run.
    const [iterator, isOpen, , error] = node.declarations ?? [];
    if (iterator !== undefined && calls(iterator.init, '__forAwait'))
      insertions.push([iterator.start, `${isOpen?.id?.name} = false, ${error?.id?.name} = null, `]);
    if (calls(node, '__callDispose'))
      insertions.push([node.end - 1, `, ${node.arguments?.[2]?.name} = false`]);

    if (node.type.endsWith('FunctionExpression') && wasAsync(node)) wrap('__detcdMarkAsync(', ', true)');
    if (node.properties?.some(wasAsync) === true) wrap('__detcdMarkAsync(', ')');
    const statements: readonly SyntaxNode[] = Array.isArray(node.body) ? node.body : [];
    for (const { id } of statements.filter((each) => each.type === 'FunctionDeclaration' && wasAsync(each)))
      insertions.push([statements[0]?.start ?? 0, `__detcdMarkAsync(${id?.name}, true); `]);
    if (node.type === 'ClassBody' && statements.some(wasAsync))
      insertions.push([
        node.start + 1,
        ' static { __detcdMarkAsync(this); __detcdMarkAsync(this.prototype); }',
      ]);

    const isInside = functionType.test(node.type)
      ? calls(parent, '__asyncGenerator') && parent.arguments?.[2] === node
      : isInAsyncGenerator;
    for (const child of Object.values(node).flat() as (SyntaxNode | null)[])
      if (typeof child?.type === 'string') visit(child, node, isInside);
    for (const text of closers) insertions.push([node.end, text]);
  };

  const options = { sourceType: 'unambiguous', errorRecovery: true, attachComment: false } as const;
  const program = babelParser().parse(code, options).program as unknown as SyntaxNode;
  visit(program, program, false);
  return insertions;
}
