/**
 * Finds the variables that functions share. Each machine has its own copy of a variable that a callback
 * program changes (run/scenario/origin.ts), so a property that reads it would see no change and always pass.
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
/** The globals through which a program can reach no state of its own, and nothing of the computer. */
const statelessGlobals = new Set(
  `undefined NaN Infinity arguments Array ArrayBuffer BigInt Boolean Buffer DataView Date Error JSON Map Math
  Number Object Promise RangeError RegExp Set String Symbol TextDecoder TextEncoder TypeError Uint8Array
  WeakMap clearInterval clearTimeout console parseFloat parseInt queueMicrotask setImmediate setInterval
  setTimeout structuredClone`.split(/\s+/),
);

/**
 * Throws UsageError if a property reads a variable that a callback program changes, or if the code after a
 * call of `run` does. `scenario` must come from the source code `bundle`.
 */
export function checkSharedVariables(path: string, bundle: string, scenario: Scenario): void {
  const { machines = {}, check, always = {}, eventually = {} } = scenario;
  const programs = withoutCombinations(machines).map(programOf);
  const changed = freeVariablesOf(programs, changedBy);
  if (changed.size === 0) return;
  const readers = {
    check: [check],
    always: Object.values(always),
    eventually: Object.values(eventually).map((each) => ('holds' in each ? each.holds : each)),
  };
  const variables = new BundleVariables(bundle);
  const advice = 'Read `logs` or `services` in a property, or give callback() the option `sharesVariables`.';
  for (const [field, functions] of Object.entries(readers))
    for (const name of freeVariablesOf(functions).intersection(changed))
      if (!variables.meantIn(programs, name).isDisjointFrom(variables.meantIn(functions, name)))
        throw new UsageError(
          `${findField(path, [field])}: \`${field}\` reads \`${name}\`, which is state outside the program. Each machine changes its own copy, so \`${field}\` sees no change. ${advice}`,
          [field],
        );
  const read = [...changed].find((name) => variables.isReadAfterRun(programs, name));
  if (read !== undefined)
    throw new UsageError(
      `${path}: the code after the run reads \`${read}\`, which is state outside the program. Each machine changes its own copy, so that code sees no change. ${advice}`,
    );
}

/** Whether a test's body assigns to a variable that it does not declare, or changes its object. */
export function changesOuterVariable(body: unknown): boolean {
  // A program changes only its own copy.
  const isInProgram = (node: Node, tree: SyntaxTree): boolean =>
    tree.ancestorsOf(node).some((each) => isCallOf(each, /^callback\d*$/));
  return freeVariablesOf([body], (node, tree) => (isInProgram(node, tree) ? [] : changedBy(node))).size > 0;
}

/** Whether a function uses nothing outside itself, so that each call starts from the same state. */
export function isSelfContained(code: (...args: never[]) => unknown): boolean {
  const tree = SyntaxTree.ofFunction(code);
  // A bound function has no text. A function can keep state in its own properties, or in those of `this`.
  const keepsState = (node: Node): boolean =>
    (node.type === 'ThisExpression' && !tree.ancestorsOf(node).some(({ type }) => type.endsWith('Method'))) ||
    (node.type === 'MemberExpression' && nameOf(node.object) === code.name);
  return (
    !Function.prototype.toString.call(code).includes('[native code]') &&
    !tree.nodes.some(keepsState) &&
    freeVariablesOf([code]).isSubsetOf(statelessGlobals)
  );
}

/** Returns the variables among the nodes that `select` returns, except those that the functions declare. */
function freeVariablesOf(
  functions: readonly unknown[],
  select = (node: Node, _tree: SyntaxTree): Node[] => [node],
): Set<string> {
  const trees = functions
    .filter((each) => typeof each === 'function')
    .map((each) => SyntaxTree.ofFunction(each as () => unknown));
  const names = trees.flatMap((tree) =>
    tree.nodes
      .flatMap((node) => select(node, tree))
      .flatMap((node) => {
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
  if (node.type !== 'CallExpression' && node.type !== 'OptionalCallExpression') return [];
  const [receiver, method] = [rootOf(node.callee), keyOf(node.callee)];
  if (nameOf(receiver) === 'Object' && method === 'assign') return node.arguments.slice(0, 1).map(rootOf);
  return changingMethods.has(method) ? [receiver] : [];
}

/** Returns `a` for `a.b[c]`. */
const rootOf = (node: Node): Node => ('object' in node && node.object ? rootOf(node.object) : node);

/** The bundler adds a number to a name that several modules import. */
const isCallOf = (node: Node, name: RegExp): boolean =>
  node.type === 'CallExpression' && name.test(nameOf(node.callee) ?? '');

/** The declarations of a bundle. It is parsed only if that is needed, because it may be large. */
class BundleVariables {
  private readonly text: string;
  private parsed: SyntaxTree | undefined;

  constructor(text: string) {
    this.text = text;
  }

  /**
   * Returns the declarations that `name` means in these functions. An import is none, because the bundle
   * leaves that module to Node, which loads it once.
   */
  meantIn(functions: readonly unknown[], name: string): Set<Node> {
    const { tree, text } = this;
    const sources = new Set(functions.map(String));
    const ids = tree.nodes
      .filter((node) => 'generator' in node && sources.has(text.slice(node.start ?? 0, node.end ?? 0)))
      .flatMap((node) => tree.declarationOf(name, node) ?? []);
    return new Set(ids.filter((id) => tree.parentOf(id)?.type.startsWith('Import') === false));
  }

  /** Whether a function that runs a scenario goes on to use what `name` means in the programs. */
  isReadAfterRun(programs: readonly unknown[], name: string): boolean {
    if (!/^import \{[^}]*\b(?:run|search|replay|shrink)\b[^}]*\} from "detcd"/m.test(this.text)) return false;
    const { tree } = this;
    const ids = this.meantIn(programs, name);
    const functionOf = (node: Node): Node | undefined =>
      tree.ancestorsOf(node).find((each) => 'generator' in each);
    const runs = tree.nodes.filter((node) => isCallOf(node, /^(?:run|search|replay|shrink)\d*$/));
    const isUse = (node: Node): boolean => {
      const [parent, holder] = [tree.parentOf(node) as Node, tree.parentOf(tree.parentOf(node) as Node)];
      // A script may reset the variable for its next run.
      const isChanged = [parent, holder].some((each) => each && changedBy(each).includes(node));
      return tree.isVariable(node) && !isChanged && ids.has(tree.declarationOf(name, node) as Node);
    };
    return tree.nodes
      .filter((node) => nameOf(node) === name && isUse(node))
      .some((use) =>
        runs.some((run) => (run.end ?? 0) <= (use.start ?? 0) && functionOf(run) === functionOf(use)),
      );
  }

  private get tree(): SyntaxTree {
    return (this.parsed ??= new SyntaxTree('bundle.js', this.text));
  }
}
