/** Questions about the syntax tree of the user's code: names, scopes and imports. */
import type { Node } from '@babel/types';
import { childrenOf, nodesUnder, parseFile } from '../runtimes/node/babel_parser.ts';

/** A parsed file or function. */
export class SyntaxTree {
  readonly path: string;
  readonly text: string;
  /** All of its nodes, in the order of the text. The first is the program. None after a syntax error. */
  readonly nodes: readonly Node[];
  private readonly parents = new Map<Node, Node>();

  constructor(path: string, text: string) {
    this.path = path;
    this.text = text;
    this.nodes = nodesUnder(parseFile(path, text));
    for (const node of this.nodes) for (const child of childrenOf(node)) this.parents.set(child, node);
  }

  /** Parses the source text of a function or a method. */
  static ofFunction(code: (...args: never[]) => unknown): SyntaxTree {
    const text = Function.prototype.toString.call(code);
    const tree = new SyntaxTree('function.js', `(${text}\n)`);
    return tree.nodes.length > 0 ? tree : new SyntaxTree('function.js', `({${text}\n})`);
  }

  parentOf(node: Node): Node | undefined {
    return this.parents.get(node);
  }

  /** Returns the nodes around a node, innermost first. */
  *ancestorsOf(node: Node): Generator<Node, void> {
    for (let each = this.parentOf(node); each !== undefined; each = this.parentOf(each)) yield each;
  }

  /** Returns the identifier that declares what `name` means at a node, unless the name is free. */
  declarationOf(name: string, at: Node): Node | undefined {
    for (const scope of [at, ...this.ancestorsOf(at)]) {
      const found = declaredIn(scope).find((each) => nameOf(each) === name);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Whether an identifier names a variable, and not a property or a label. */
  isVariable(node: Node): boolean {
    const parent = this.parentOf(node);
    if (node.type !== 'Identifier' || parent === undefined || 'label' in parent) return false;
    const isName =
      ('property' in parent && parent.property === node) || ('key' in parent && parent.key === node);
    return !isName || ('computed' in parent && parent.computed);
  }
}

/** Returns the name of an identifier, or the value of a constant string. */
export function nameOf(node: Node | null | undefined): string | undefined {
  return node?.type === 'Identifier' ? node.name : textOf(node);
}

function textOf(node: Node | null | undefined): string | undefined {
  if (node?.type === 'StringLiteral') return node.value;
  const isConstant = node?.type === 'TemplateLiteral' && node.expressions.length === 0;
  return isConstant ? (node.quasis[0]?.value.cooked ?? undefined) : undefined;
}

/** Returns the name of the property that a member expression reads or a member defines, if it is constant. */
export function keyOf(node: Node): string | undefined {
  const key = 'property' in node ? node.property : 'key' in node ? node.key : undefined;
  return 'computed' in node && node.computed ? textOf(key) : nameOf(key);
}

/** Returns the module that a node loads at run time, if it is an import, a re-export or a `require`. */
export function specifierOf(node: Node): string | undefined {
  if (node.type === 'ImportDeclaration') return node.importKind === 'type' ? undefined : node.source.value;
  if (node.type === 'ExportNamedDeclaration' || node.type === 'ExportAllDeclaration')
    return node.exportKind === 'type' ? undefined : node.source?.value;
  if (node.type === 'ImportExpression') return textOf(node.source);
  if (node.type === 'TSExternalModuleReference') return node.expression.value;
  const isRequire =
    node.type === 'CallExpression' && (nameOf(node.callee) ?? keyOf(node.callee)) === 'require';
  return isRequire ? textOf(node.arguments[0]) : undefined;
}

/** Returns the identifiers that a pattern binds or assigns to, and the members that it assigns to. */
export function targetsOf(pattern: Node | null | undefined): Node[] {
  if (!pattern) return [];
  if (pattern.type === 'ObjectPattern') return pattern.properties.flatMap(targetsOf);
  if (pattern.type === 'ArrayPattern') return pattern.elements.flatMap(targetsOf);
  if (pattern.type === 'ObjectProperty') return targetsOf(pattern.value);
  if (pattern.type === 'AssignmentPattern') return targetsOf(pattern.left);
  if (pattern.type === 'TSParameterProperty') return targetsOf(pattern.parameter);
  return pattern.type === 'RestElement' ? targetsOf(pattern.argument) : [pattern];
}

/** Returns the identifiers that a statement declares. */
export function declaredBy(node: Node | null | undefined): Node[] {
  if (!node) return [];
  if (node.type === 'VariableDeclaration') return node.declarations.flatMap(({ id }) => targetsOf(id));
  if (node.type === 'ImportDeclaration') return node.specifiers.map(({ local }) => local);
  if ('declaration' in node) return declaredBy(node.declaration);
  return node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration' ? targetsOf(node.id) : [];
}

const declarations = new WeakMap<Node, readonly Node[]>();

/** Returns the identifiers whose scope is this node. */
function declaredIn(scope: Node): readonly Node[] {
  return declarations.getOrInsertComputed(scope, () => {
    if (scope.type === 'CatchClause') return targetsOf(scope.param);
    if (scope.type === 'SwitchStatement')
      return scope.cases.flatMap((each) => each.consequent.flatMap(declaredBy));
    const own = childrenOf(scope).flatMap(declaredBy);
    if (scope.type === 'Program') return [...own, ...hoistedFrom(scope)];
    if (!('generator' in scope)) return own;
    const name = scope.type === 'FunctionExpression' ? targetsOf(scope.id) : [];
    return [...scope.params.flatMap(targetsOf), ...hoistedFrom(scope), ...name];
  });
}

/** Returns the `var` declarations below a node that no inner function has. */
function hoistedFrom(node: Node): Node[] {
  return childrenOf(node).flatMap((child) => {
    if (child.type === 'VariableDeclaration') return child.kind === 'var' ? declaredBy(child) : [];
    return 'generator' in child || child.type.endsWith('Expression') ? [] : hoistedFrom(child);
  });
}
