/**
 * Rejects a property that reads a module variable which a callback program changes. Each machine has its own
 * copy of that variable (run/scenario/origin.ts), so the property would see no change and always pass.
 *
 * It reads only the functions themselves, because a helper that both call may keep a cache.
 */
import type { Node } from '@babel/types';
import { UsageError } from '../base/input.ts';
import type { Scenario } from '../run/scenario/scenario.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { keyOf, nameOf, SyntaxTree, targetsOf } from './syntax.ts';
import { findField } from './user_code.ts';

const changingMethods = new Set<unknown>('push pop shift unshift splice add set delete clear'.split(' '));

/**
 * Throws UsageError if a property reads a module variable that a callback program changes. `scenario` must
 * come from the source code `bundle`, in which the bundler has given each module variable a unique name.
 */
export function checkSharedVariables(path: string, bundle: string, scenario: Scenario): void {
  const { machines = {}, check, always = {}, eventually = {} } = scenario;
  const readers = {
    check: [check],
    always: Object.values(always),
    eventually: Object.values(eventually).map((each) => ('holds' in each ? each.holds : each)),
  };
  let changed: Set<string> | undefined;
  for (const [field, functions] of Object.entries(readers))
    for (const name of freeVariablesOf(functions, (node) => [node])) {
      changed ??= freeVariablesOf(withoutCombinations(machines).map(programOf), changedBy);
      if (changed.has(name) && isModuleVariable(name, bundle))
        throw new UsageError(
          `${findField(path, [field])}: \`${field}\` reads \`${name}\`, which is state outside the program. Each machine changes its own copy, so \`${field}\` sees no change. Read \`logs\` or \`services\` instead.`,
          [field],
        );
    }
}

/** Returns the variables among the nodes that `select` returns, except those that the functions declare. */
function freeVariablesOf(functions: readonly unknown[], select: (node: Node) => Node[]): Set<string> {
  const trees = functions
    .filter((each) => typeof each === 'function')
    .map((each) => SyntaxTree.ofFunction(each as () => unknown));
  const names = trees.flatMap((tree) =>
    tree.nodes.flatMap(select).flatMap((node) => {
      const name = tree.isVariable(node) ? nameOf(node) : undefined;
      return name !== undefined && tree.declarationOf(name, node) === undefined ? name : [];
    }),
  );
  return new Set(names);
}

/** Returns the variables that a node assigns to, or whose object it changes. */
function changedBy(node: Node): Node[] {
  if (node.type === 'AssignmentExpression') return targetsOf(node.left).map(rootOf);
  if (node.type === 'UpdateExpression' || (node.type === 'UnaryExpression' && node.operator === 'delete'))
    return [rootOf(node.argument)];
  const isCall = node.type === 'CallExpression' || node.type === 'OptionalCallExpression';
  return isCall && changingMethods.has(keyOf(node.callee)) ? [rootOf(node.callee)] : [];
}

/** Returns `a` for `a.b[c]`. */
const rootOf = (node: Node): Node => ('object' in node && node.object ? rootOf(node.object) : node);

/** An import is no such variable, because the bundle leaves a package to Node, which loads it once. */
function isModuleVariable(name: string, bundle: string): boolean {
  const tree = new SyntaxTree('bundle.js', bundle);
  // The code of all modules is the body of the bundle's first function.
  const body = tree.nodes.find((node) => node.type === 'FunctionDeclaration')?.body;
  const id = body && tree.declarationOf(name, body);
  return id !== undefined && tree.ancestorsOf(id).some(({ type }) => type === 'VariableDeclaration');
}
