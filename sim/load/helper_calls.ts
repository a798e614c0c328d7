/**
 * Finds the mistakes with `yield*` that leave no stack trace, by reading the script's source. A call of the
 * user's own generator runs none of its code, so nothing at run time shows that it was made.
 *
 * The text of the running script may come from a bundler or a test runner, which rename its imports. So that
 * text only serves to find the script in the user's files, where the names are then resolved.
 */
import { relative } from 'node:path';
import type { Node } from '@babel/types';
import { UsageError } from '../base/input.ts';
import { nodesUnder } from '../runtimes/node/babel_parser.ts';
import { type Definition, definitionOf, importedBy, treeOf } from './definitions.ts';
import { keyOf, nameOf, SyntaxTree } from './syntax.ts';
import { isOwnFile } from './user_code.ts';

type Call = Extract<Node, { type: 'CallExpression' | 'OptionalCallExpression' }>;

const isCall = (node: Node): node is Call =>
  node.type === 'CallExpression' || node.type === 'OptionalCallExpression';
const isGenerator = (node: Node | undefined): boolean =>
  node !== undefined && 'generator' in node && node.generator === true;
const calleeNameOf = ({ callee }: Call): string => nameOf(callee) ?? keyOf(callee) ?? '';

/** Returns `file:line` of the first `yield` without a star, or else the file. */
export function findPlainYield(file: string): string {
  const found = treeOf(file).nodes.find((node) => node.type === 'YieldExpression' && !node.delegate);
  return found === undefined ? file : `${file}:${found.loc?.start.line}`;
}

/**
 * Throws UsageError if a statement of the script, or of a generator that it calls, drops a script unstarted:
 * it only calls `defaultNemesis` or a generator function, or it passes one to `forEach`. Returns the script's
 * source, if it is found.
 */
export function checkHelperCalls(
  file: string,
  script: (...args: never[]) => unknown,
): Definition | undefined {
  const found = findScript(file, script);
  const scripts = new Map(found && [[found.node, found.tree]]);
  for (const [node, tree] of scripts)
    for (const each of nodesUnder(node)) {
      for (const call of droppedBy(each)) {
        const problem = problemOf(tree, call);
        const path = tree.path === file ? file : relative('.', tree.path);
        if (problem !== undefined) throw new UsageError(`${path}:${call.loc?.start.line}: ${problem}`);
      }
      const helper = isCall(each) ? definitionOf(tree, each.callee) : undefined;
      if (helper && isGenerator(helper.node) && !isOwnFile(helper.tree.path))
        scripts.set(helper.node, helper.tree);
    }
  return found;
}

/** Returns the calls whose result a statement drops. */
function droppedBy(statement: Node): Call[] {
  return statement.type === 'ExpressionStatement' ? resultsOf(statement.expression) : [];
}

/** Returns the calls that may produce an expression's value, or whose value it drops itself. */
function resultsOf(node: Node): Call[] {
  if (node.type === 'LogicalExpression') return resultsOf(node.right);
  if (node.type === 'ConditionalExpression') return [node.consequent, node.alternate].flatMap(resultsOf);
  if (node.type === 'SequenceExpression') return node.expressions.flatMap(resultsOf);
  if (node.type === 'UnaryExpression' && node.operator === 'void') return resultsOf(node.argument);
  return isCall(node) ? [node] : [];
}

function problemOf(tree: SyntaxTree, call: Call): string | undefined {
  const name = calleeNameOf(call);
  const callee = definitionOf(tree, call.callee);
  if (isGenerator(callee?.node)) return `${name}(...) does nothing without yield* before it`;
  if (name === 'defaultNemesis' && (callee === undefined || isOwnFile(callee.tree.path)))
    return `${name}(...) does nothing by itself: write yield* defaultNemesis(...)(nemesis)`;
  if (name === 'asyncModelRun' || name === 'scheduledModelRun')
    return `a function* cannot wait for ${name}(...): run the commands in a for...of loop, with yield*`;
  const [argument] = name === 'forEach' && callee === undefined ? call.arguments : [];
  const visitor = argument && definitionOf(tree, argument);
  if (visitor === undefined) return undefined;
  const returned = visitor.node.type === 'ArrowFunctionExpression' ? resultsOf(visitor.node.body) : [];
  const bodies = [visitor, ...returned.map((each) => definitionOf(visitor.tree, each.callee))];
  return bodies.some((each) => isGenerator(each?.node))
    ? 'forEach never runs the body of a function*: write a for...of loop'
    : undefined;
}

/** The parts of a generator that a compiler keeps: the order of its yields and calls, and most words. */
interface Outline {
  readonly steps: string;
  readonly words: ReadonlySet<unknown>;
}

/** The share of the script's words that its source must have. */
const likenessMin = 0.3;
const outlines = new WeakMap<Node, Outline>();

/** Compilers start the names of their own helpers with two underscores. */
const isCompilers = (name: unknown): boolean => typeof name === 'string' && name.startsWith('__');

function outlineOf(generator: Node): Outline {
  return outlines.getOrInsertComputed(generator, () => {
    const nodes = nodesUnder(generator);
    const steps = nodes.flatMap((node) => {
      if (node.type === 'YieldExpression') return 'yield';
      return droppedBy(node).flatMap((call) => (isCompilers(calleeNameOf(call)) ? [] : 'call'));
    });
    const words = nodes.flatMap((node): unknown =>
      node.type === 'NumericLiteral' ? node.value || [] : (nameOf(node) ?? []),
    );
    return { steps: steps.join(), words: new Set(words.filter((word) => !isCompilers(word))) };
  });
}

/** Finds the generator that is most like the script, in `file` or else in the files that it imports. */
function findScript(file: string, script: (...args: never[]) => unknown): Definition | undefined {
  const compiled = SyntaxTree.ofFunction(script).nodes.find(isGenerator);
  if (compiled === undefined) return undefined;
  const { steps, words } = outlineOf(compiled);
  let best: (Definition & { readonly likeness: number }) | undefined;
  const trees = new Set([treeOf(file)]);
  for (const tree of trees) {
    for (const node of tree.nodes.filter((each) => isGenerator(each) && outlineOf(each).steps === steps)) {
      const own = outlineOf(node).words;
      // The source also has the words of its types, so those that the script lacks only break a tie.
      const likeness = (words.intersection(own).size + 1 / (2 + own.size)) / Math.max(1, words.size);
      if (likeness > (best?.likeness ?? 0)) best = { tree, node, likeness };
    }
    if (best !== undefined && best.likeness >= 1) break;
    for (const imported of tree.nodes.flatMap((node) => importedBy(tree, node) ?? []))
      if (!isOwnFile(imported.path)) trees.add(imported);
  }
  return best !== undefined && best.likeness >= likenessMin ? best : undefined;
}
