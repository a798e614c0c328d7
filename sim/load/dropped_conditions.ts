/**
 * Finds a condition that a property computes and drops, as in `() => { count > 0 }`, by reading its source.
 * Such a property returns nothing, like one whose assertions have held, so no run shows the mistake.
 */
import type { Node } from '@babel/types';
import { nodesUnder } from '../runtimes/node/babel_parser.ts';
import { definitionOf, treeOf } from './definitions.ts';
import { keyOf, nameOf, SyntaxTree } from './syntax.ts';

/** The methods of lists, sets and strings that only answer a question. */
const predicates: ReadonlySet<unknown> = new Set([
  'every',
  'some',
  'includes',
  'has',
  'startsWith',
  'endsWith',
]);
const assertionName = /^(?:assert|expect|should$|none$|unique$)/;

/**
 * Describes the first condition whose failure the function would lose, with the fix, as the rest of a
 * sentence about the function. `file` may define its helpers.
 */
export function findDroppedCondition(file: string, property: (state: never) => unknown): string | undefined {
  const tree = SyntaxTree.ofFunction(property);
  const quote = ({ start, end }: Node): string =>
    `\`${tree.text.slice(start ?? 0, end ?? 0).replaceAll(/\s+/g, ' ')}\``;
  if (tree.nodes.some(isConsoleAssert))
    return 'calls `console.assert`, which only prints. Return the condition, or use `assert` of node:assert.';
  const dropped = tree.nodes
    .flatMap((node) => (node.type === 'ExpressionStatement' ? node.expression : []))
    .find((node) => isCondition(node) || dropsResults(node) || callsPredicate(file, node));
  if (dropped)
    return `drops the result of ${quote(dropped)}, so that checks nothing. Return it, or assert it.`;
  const optional = ownResultsOf(tree).find(isOptionalCondition);
  return (
    optional &&
    `returns ${quote(optional)}, which is undefined if a value is missing, and that passes. Add \`?? false\` or \`?? true\`.`
  );
}

function isConsoleAssert(node: Node): boolean {
  return node.type === 'MemberExpression' && nameOf(node.object) === 'console' && keyOf(node) === 'assert';
}

/** Returns the expressions that a function returns, without those of its inner functions. */
function ownResultsOf(tree: SyntaxTree): Node[] {
  const isFunction = (node: Node): boolean => 'generator' in node;
  const own = tree.nodes.find(isFunction);
  return tree.nodes.flatMap((node) => {
    if (node === own && node.type === 'ArrowFunctionExpression') return node.body;
    const isOwn = node.type === 'ReturnStatement' && tree.ancestorsOf(node).find(isFunction) === own;
    return (isOwn && node.argument) || [];
  });
}

/** Whether an expression ends in a question such as `response?.includes(id)`. */
function isOptionalCondition(node: Node): boolean {
  if (node.type === 'LogicalExpression') return isOptionalCondition(node.right);
  return node.type === 'OptionalCallExpression' && predicates.has(keyOf(node.callee)) && !mayAssert(node);
}

/** Whether an expression is there for its value: a truth value, or the message of a failure. */
function isCondition(node: Node | null | undefined): boolean {
  if (node?.type === 'LogicalExpression') return isCondition(node.right);
  if (node?.type === 'ConditionalExpression')
    return isCondition(node.consequent) || isCondition(node.alternate);
  if (node?.type === 'CallExpression')
    return node.callee.type === 'MemberExpression' && predicates.has(keyOf(node.callee)) && !mayAssert(node);
  if (node?.type === 'UnaryExpression') return node.operator === '!' && !mayAssert(node);
  return ['BinaryExpression', 'StringLiteral', 'TemplateLiteral'].includes(node?.type ?? '');
}

/** A call such as `expect(ids).includes(1)` or `ids.some((id) => { ... })` is there for its effects. */
function mayAssert(node: Node): boolean {
  return nodesUnder(node).some(
    (each) =>
      ['ExpressionStatement', 'ThrowStatement', 'AssignmentExpression'].includes(each.type) ||
      (each.type === 'Identifier' && assertionName.test(each.name)),
  );
}

/** Whether a function does nothing but return a condition. */
function isPredicate(node: Node | undefined): boolean {
  if (node === undefined || !('params' in node) || !('body' in node) || mayAssert(node)) return false;
  const results = nodesUnder(node).flatMap((each) =>
    each.type === 'ReturnStatement' ? [each.argument] : [],
  );
  return [node.body, ...results].some((each) => isCondition(each) || each?.type === 'BooleanLiteral');
}

function dropsResults(node: Node): boolean {
  return node.type === 'CallExpression' && keyOf(node.callee) === 'forEach' && isPredicate(node.arguments[0]);
}

/** The running text has no link to its source, so the helper is looked up by its name in `file`. */
function callsPredicate(file: string, node: Node): boolean {
  const name = node.type === 'CallExpression' ? nameOf(node.callee) : undefined;
  if (name === undefined || assertionName.test(name)) return false;
  const tree = treeOf(file);
  const callees = tree.nodes.flatMap((each) =>
    each.type === 'CallExpression' && nameOf(each.callee) === name ? each.callee : [],
  );
  return callees.length > 0 && callees.every((each) => isPredicate(definitionOf(tree, each)?.node));
}
