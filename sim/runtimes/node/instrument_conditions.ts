/**
 * Rewrites the conditions in a module for an experiment (run/world/conditions.ts):
 *
 *     if (a && !b.c) d();    ->    if ( $detcdIf("...", (a)) && ! $detcdIf("...", (b.c))) d();
 *
 * V8's coverage counts branches without a rewrite, but it cannot force one. Lines keep their numbers.
 */
import type { Node } from '@babel/types';
import { type ConditionSite, siteKeyOf } from '../../run/world/conditions.ts';
import { nodesUnder, parseFile } from './babel_parser.ts';

/** The name of the function that rewritten code calls. The caller puts it in scope. */
export const conditionHookName = '$detcdIf';

/** The type of that function. Only the truthiness of its result matters. */
export type ConditionHook = (site: string, value: unknown) => unknown;

/** Finds the source of a position in generated code, or undefined if it has none. Columns start at 0. */
type OriginFinder = (line: number, column: number) => Omit<ConditionSite, 'code'> | undefined;

const codeLengthMax = 70;

/** Returns the `text` of a file with its conditions rewritten, or unchanged if it cannot be parsed. */
export function instrumentConditions(
  path: string,
  text: string,
  originOf: OriginFinder = (line) => ({ path, line }),
): string {
  const insertions: { at: number; text: string }[] = [];
  for (const node of nodesUnder(parseFile(path, text)).flatMap(conditionsOf)) {
    const [start, end] = [node.start ?? 0, node.end ?? 0];
    const origin = originOf(node.loc?.start.line ?? 1, node.loc?.start.column ?? 0);
    if (origin === undefined) continue;
    // The cut is between words, so that it leaves no start of a credential that redaction would miss.
    const whole = text.slice(start, end).replaceAll(/\s+/g, ' ');
    const code =
      whole.length > codeLengthMax ? `${whole.slice(0, codeLengthMax).replace(/\S*$/, '')}\u2026` : whole;
    const site = JSON.stringify(siteKeyOf({ ...origin, code }, start));
    insertions.push({ at: start, text: ` ${conditionHookName}(${site}, (` }, { at: end, text: '))' });
  }
  // The sort is stable, and a node comes before those inside it.
  insertions.sort((a, b) => a.at - b.at);
  const parts = insertions.map((each, i) => text.slice(insertions[i - 1]?.at ?? 0, each.at) + each.text);
  return parts.join('') + text.slice(insertions.at(-1)?.at ?? 0);
}

/**
 * Returns the conditions on which a node branches. A loop's test is left out, because forcing it only skips
 * the loop or never ends it. So is an assertion, because forcing it only hides the failure.
 */
function conditionsOf(node: Node): Node[] {
  if (node.type === 'IfStatement') return onlyThrows(node.consequent) ? [] : operandsOf(node.test);
  if (node.type === 'ConditionalExpression') return operandsOf(node.test);
  const statement = node.type === 'ExpressionStatement' ? node.expression : undefined;
  return statement?.type === 'LogicalExpression' && statement.operator !== '??'
    ? operandsOf(statement.left)
    : [];
}

function onlyThrows(node: Node | undefined): boolean {
  return node?.type === 'BlockStatement' ? onlyThrows(node.body[0]) : node?.type === 'ThrowStatement';
}

/** Returns the operands of `&&`, `||` and `!` in a condition, other than constants. */
function operandsOf(node: Node): Node[] {
  if (node.type === 'LogicalExpression' && node.operator !== '??')
    return [node.left, node.right].flatMap(operandsOf);
  if (node.type === 'UnaryExpression' && node.operator === '!') return operandsOf(node.argument);
  return node.type.endsWith('Literal') ? [] : [node];
}
