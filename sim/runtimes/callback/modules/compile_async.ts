/**
 * Compiles the `async` functions of a script to generators, for the helpers in ../async_functions.ts. It
 * serves the code that a boot loads outside its bundle: Node's own sources, and what `createRequire` loads.
 * The bundler would need a child process and a second of CPU time for each of those.
 *
 *     async function f(a) { await a; }
 *     ->  function f(_0) { return __detcd.__async(this, arguments, function* (a) { yield a; }); }
 *
 * Each line keeps its number. A function that cannot be compiled stays as it is, so a call of it is refused.
 */
import { compileFunction } from 'node:vm';
import { sourceOf } from './node_source.ts';

/** The variable in which compiled code expects the helpers. */
export const helpersVariable = '__detcd';
/** The variable in which it expects the function that stands for `import()`. */
export const importVariable = '__detcdImport';

/** The fields of ESTree's nodes that are read. Each exists only in some types of node. */
interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly async?: boolean;
  readonly generator?: boolean;
  readonly await?: boolean;
  readonly delegate?: boolean;
  readonly method?: boolean;
  readonly static?: boolean;
  readonly computed?: boolean;
  readonly kind?: string;
  readonly name?: string;
  readonly id: SyntaxNode | null;
  readonly argument: SyntaxNode | null;
  readonly params: readonly SyntaxNode[];
  readonly body: SyntaxNode;
  readonly key: SyntaxNode;
  readonly value: SyntaxNode;
  readonly left: SyntaxNode;
  readonly right: SyntaxNode;
}

interface Parser {
  parse(code: string, options: object): SyntaxNode;
}

let parser: Parser | undefined;

/** Node includes Acorn, in a version that can parse all that Node runs. */
function loadParser(): Parser {
  const exports = {};
  compileFunction(sourceOf('internal/deps/acorn/acorn/dist/acorn'), ['exports', 'module'])(exports, {});
  return exports as Parser;
}

function childrenOf(node: SyntaxNode): SyntaxNode[] {
  const values = Object.values(node).flat() as (SyntaxNode | null)[];
  const children = values.filter((each): each is SyntaxNode => typeof each?.type === 'string');
  return children.sort((a, b) => a.start - b.start || b.end - a.end);
}

const isFunction = ({ type }: SyntaxNode): boolean => type.includes('Function');

/** Whether a node below this one matches. Of the nested functions, only arrows are searched. */
function contains(node: SyntaxNode, matches: (each: SyntaxNode) => boolean): boolean {
  return childrenOf(node).some(
    (child) => matches(child) || (!child.type.startsWith('Function') && contains(child, matches)),
  );
}

function canCompile(node: SyntaxNode): boolean {
  return !contains(
    node,
    (each) =>
      each.kind === 'await using' ||
      (each.type === 'LabeledStatement' && each.body.await === true) ||
      (each.name === 'arguments' && node.type === 'ArrowFunctionExpression'),
  );
}

/** The kind of compiled function that a node is in. */
type Scope = 'none' | 'async' | 'generator';

class Compiler {
  private readonly code: string;

  constructor(code: string) {
    this.code = code;
  }

  print(node: SyntaxNode, scope: Scope): string {
    const { code } = this;
    const text = code.slice(node.start, node.end);
    if (!(scope === 'generator' ? /async|await|import|return|yield/ : /async|await|import/).test(text))
      return text;
    if (
      (node.method === true || node.kind === 'method') &&
      node.value.async === true &&
      canCompile(node.value)
    ) {
      const key = node.computed === true ? `[${this.print(node.key, scope)}]` : this.print(node.key, scope);
      // A field before it may lack its semicolon.
      const prefix = node.type === 'MethodDefinition' ? `;${node.static === true ? 'static ' : ''}` : '';
      return this.withLines(node, `${prefix}${key}`, this.printFunction(node.value));
    }
    if (isFunction(node)) {
      if (node.async !== true || !canCompile(node)) return this.printChildren(node, 'none');
      if (node.type !== 'ArrowFunctionExpression')
        return this.withLines(node, `function ${node.id?.name ?? ''}`, this.printFunction(node));
      return this.withLines(node, '', this.printFunction(node));
    }
    if (node.type === 'ImportExpression')
      return importVariable + this.printChildren(node, scope).slice('import'.length);
    if (scope === 'none') return this.printChildren(node, scope);
    const operand = (): string => this.print(node.argument as SyntaxNode, scope);
    if (node.type === 'AwaitExpression') return this.withLines(node, '', awaiting(operand(), scope));
    if (node.type === 'ForOfStatement' && node.await === true) return this.printLoop(node, scope);
    if (node.type === 'YieldExpression' && node.delegate === true)
      return this.withLines(node, '', `yield* ${helpersVariable}.__yieldStar((${operand()}))`);
    if (node.type === 'ReturnStatement' && scope === 'generator' && node.argument !== null)
      return this.withLines(node, 'return (', `${awaiting(operand(), scope)});`);
    const printed = this.printChildren(node, scope);
    // Otherwise the parenthesis would call the result of a line without a semicolon.
    return node.type === 'ExpressionStatement' && text.startsWith('await') ? `0, ${printed}` : printed;
  }

  printChildren(node: SyntaxNode, scope: Scope): string {
    let [printed, at] = ['', node.start];
    // The key and the value of a shorthand property overlap.
    for (const child of childrenOf(node)) {
      if (child.start < at) continue;
      printed += this.code.slice(at, child.start) + this.print(child, scope);
      at = child.end;
    }
    return printed + this.code.slice(at, node.end);
  }

  /** Joins the two parts with the line breaks of `node` that they lack. */
  private withLines(node: SyntaxNode, head: string, rest: string): string {
    const missing = countLines(this.code.slice(node.start, node.end)) - countLines(head + rest);
    // A line break before an expression would end a `return` statement.
    const at = head === '' ? rest.indexOf('(') + 1 : 0;
    return head + rest.slice(0, at) + '\n'.repeat(Math.max(0, missing)) + rest.slice(at);
  }

  /** Prints a function from its parameters on. They move to the generator, so that their errors reject. */
  private printFunction(node: SyntaxNode): string {
    const scope = node.generator === true ? 'generator' : 'async';
    const parameters = node.params.map((each) => this.print(each, 'none')).join(', ');
    const optionalAt = node.params.findIndex(
      ({ type }) => type === 'AssignmentPattern' || type === 'RestElement',
    );
    const counted = node.params.slice(0, optionalAt < 0 ? undefined : optionalAt).map((_, i) => `_detcd${i}`);
    const all = [...counted, '..._detcd'].join(', ');
    const printed = this.print(node.body, scope);
    const body = node.body.type === 'BlockStatement' ? printed : `{ return (${printed}); }`;
    // Only a method may use `super`. This one's prototype forwards to the original's.
    const generator = contains(node, ({ type }) => type === 'Super')
      ? `({ __proto__: new Proxy({}, { get: (_, key) => super[key] }), *run(${parameters}) ${body} }).run`
      : `function* (${parameters}) ${body}`;
    const helper = `${helpersVariable}.${scope === 'generator' ? '__asyncGenerator' : '__async'}`;
    return node.type === 'ArrowFunctionExpression'
      ? `(${all}) => { return ${helper}(this, [${all}], ${generator}); }`
      : `(${all}) { return ${helper}(this, arguments, ${generator}); }`;
  }

  /** Prints a `for await`. It closes the iterator if the body leaves the loop (ECMA-262, 14.7.5.7). */
  private printLoop(node: SyntaxNode, scope: Scope): string {
    const [left, right, body] = [node.left, node.right, node.body].map((each) => this.print(each, scope));
    const [source, step, isOpen, hasFailed] = ['source', 'step', 'isOpen', 'hasFailed'].map(
      (name) => `_${name}${node.start}`,
    );
    const binding =
      node.left.type === 'VariableDeclaration' ? `${left} = ${step}.value` : `(${left} = ${step}.value)`;
    return this.withLines(
      node,
      `{ let ${source} = ${helpersVariable}.__forAwait((${right})), ${step}, ${isOpen}, ${hasFailed}; try { ` +
        `while (${isOpen} = false, !(${step} = ${awaiting(`${source}.next()`, scope)}).done) { ${isOpen} = true; ${binding};`,
      `${body} } } catch (error) { ${hasFailed} = true; throw error; } finally { ` +
        `try { if (${isOpen} && ${source}.return) ${awaiting(`${source}.return()`, scope)}; } ` +
        `catch (error) { if (!${hasFailed}) throw error; } } }`,
    );
  }
}

const countLines = (text: string): number => text.split('\n').length;

function awaiting(operand: string, scope: Scope): string {
  return scope === 'generator'
    ? `(yield new ${helpersVariable}.__await((${operand})))`
    : `(yield (${operand}))`;
}

/** Compiles the body of a CommonJS module. Throws SyntaxError if it is not one. */
export function compileAsync(code: string): string {
  if (!/\basync\b(?!_)|\bimport\s*\(/.test(code)) return code;
  const options = { ecmaVersion: 'latest', allowReturnOutsideFunction: true, allowHashBang: true };
  const program = (parser ??= loadParser()).parse(code, options);
  return new Compiler(code).printChildren({ ...program, start: 0, end: code.length }, 'none');
}
