/**
 * Reads how a workload ends from its source: the assertion after its last wait, and its `return`. A run
 * cannot show an assertion that it never reaches. If in doubt, this finds none.
 */
import { resolve } from 'node:path';
import type { Node } from '@babel/types';
import { childrenOf, nodesUnder } from '../runtimes/node/babel_parser.ts';
import { type Definition, definitionOf } from './definitions.ts';
import { keyOf, nameOf, specifierOf, type SyntaxTree } from './syntax.ts';

const isWait = ({ type }: Node): boolean => type === 'YieldExpression' || type === 'AwaitExpression';
const isLoop = ({ type }: Node): boolean => /^(?:For|ForIn|ForOf|While|DoWhile)Statement$/.test(type);
const waits = (node: Node): boolean =>
  ownNodes(node).some((each) => isWait(each) || (each.type === 'ForOfStatement' && each.await));

/** Returns a node and those below it, without inner functions and without the handlers of errors. */
function ownNodes(node: Node): Node[] {
  return 'generator' in node || node.type === 'CatchClause'
    ? []
    : [node, ...childrenOf(node).flatMap(ownNodes)];
}

const bodyOf = ({ node }: Definition): Node | undefined =>
  'generator' in node && 'body' in node ? node.body : undefined;

/** Formats a place as a frame of a stack trace. */
export function frameOf({ tree, node }: Definition): string {
  const { line = 1, column = 0 } = node.loc?.start ?? {};
  return `    at ${resolve(tree.path)}:${line}:${column + 1}`;
}

/** Returns the function's `return` with a value if it has only one, or else the function. */
export function findReturn(script: Definition): Definition {
  const body = bodyOf(script);
  const returns = (body ? ownNodes(body) : []).filter(
    (each) => each.type === 'ReturnStatement' && each.argument,
  );
  return { tree: script.tree, node: returns.length === 1 ? (returns[0] as Node) : script.node };
}

/** Returns an assertion that the function reaches only after its last wait. It follows calls of helpers. */
export function findLastAssertion(workload: Definition): Definition | undefined {
  return new AssertionSearch(workload.node).inFunction(workload);
}

class AssertionSearch {
  private readonly entered = new Set<Node>();
  /** Whether the workload is meant to end. If not, `assert.fail()` after a loop says that it must not. */
  private readonly mustEnd: boolean;

  /** Only these count as an assertion if they throw. In a helper, a `throw` may validate the arguments. */
  private readonly ownNodes: ReadonlySet<Node>;

  constructor(workload: Node) {
    this.ownNodes = new Set(nodesUnder(workload));
    this.mustEnd = this.ownNodes.values().some((each) => keyOf(each) === 'over');
  }

  inFunction(definition: Definition | undefined): Definition | undefined {
    const body = definition && bodyOf(definition);
    if (definition === undefined || body === undefined || this.entered.has(body)) return undefined;
    this.entered.add(body);
    return this.afterLastWait(definition.tree, body);
  }

  private afterLastWait(tree: SyntaxTree, node: Node): Definition | undefined {
    if (!waits(node)) return this.among(tree, ownNodes(node));
    if (node.type === 'BlockStatement') return this.inSequence(tree, node.body);
    if (node.type === 'TryStatement') return this.inSequence(tree, [node.block, node.finalizer ?? []].flat());
    // With an `else`, a scenario's parameter may choose between an endless branch and one that asserts.
    if (node.type === 'IfStatement')
      return node.alternate ? undefined : this.afterLastWait(tree, node.consequent);
    const nodes = ownNodes(node);
    if (nodes.some((each) => isLoop(each) || each.type === 'SwitchStatement')) return undefined;
    // The wait that ends last is the outermost one, and an assertion around it comes after it.
    const endOf = ({ end }: Node): number => end ?? 0;
    const last = nodes.filter(isWait).reduce((a, b) => (endOf(b) > endOf(a) ? b : a));
    return this.among(
      tree,
      nodes.filter((each) => endOf(each) >= endOf(last)),
    );
  }

  private inSequence(tree: SyntaxTree, statements: readonly Node[]): Definition | undefined {
    for (const statement of statements.slice(statements.findLastIndex(waits)).toReversed()) {
      const found = this.afterLastWait(tree, statement);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  private among(tree: SyntaxTree, nodes: readonly Node[]): Definition | undefined {
    for (const node of nodes) {
      if (this.isAssertion(tree, node)) return { tree, node };
      const found = node.type === 'CallExpression' && this.inFunction(definitionOf(tree, node.callee));
      if (found) return found;
    }
    return undefined;
  }

  private isAssertion(tree: SyntaxTree, node: Node): boolean {
    if (node.type === 'ReturnStatement')
      return (
        node.argument?.type === 'BinaryExpression' && /^(?:[=!]==?|[<>]=?)$/.test(node.argument.operator)
      );
    if (node.type === 'CallExpression') {
      if (!isAssertionLibrary(tree, node.callee)) return false;
      if (!alwaysFails(node.callee, node.arguments[0])) return true;
    } else if (node.type !== 'ThrowStatement' || !this.ownNodes.has(node)) return false;
    return this.mustEnd || isConditionalOrFinal(tree, node);
  }
}

function alwaysFails(callee: Node, first: Node | undefined): boolean {
  const name = nameOf(callee) ?? keyOf(callee);
  return name === 'fail' || name === 'unreachable' || (first?.type === 'BooleanLiteral' && !first.value);
}

/** Whether a callee starts with `assert` or `expect`, or with an import of `node:assert`. */
function isAssertionLibrary(tree: SyntaxTree, callee: Node): boolean {
  if (callee.type === 'MemberExpression') return isAssertionLibrary(tree, callee.object);
  if (callee.type === 'CallExpression' && specifierOf(callee) === undefined)
    return isAssertionLibrary(tree, callee.callee);
  const name = nameOf(callee);
  if (name === 'assert' || name === 'expect') return true;
  const declared = name === undefined ? undefined : tree.declarationOf(name, callee);
  const origins = [callee, ...(declared ? tree.ancestorsOf(declared) : [])];
  return origins.some((each) => /^(?:node:)?assert(?:\/strict)?$/.test(specifierOf(each) ?? ''));
}

/** Whether a node is in a `finally`, or in an `if` that does not wait, within its function. */
function isConditionalOrFinal(tree: SyntaxTree, node: Node): boolean {
  for (const each of tree.ancestorsOf(node)) {
    if ('generator' in each) break;
    const parent = tree.parentOf(each);
    if (parent?.type === 'TryStatement' && parent.finalizer === each) return true;
    if (each.type === 'IfStatement' && !waits(each)) return true;
  }
  return false;
}
