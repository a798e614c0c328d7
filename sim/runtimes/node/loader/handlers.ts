/**
 * Makes the error handlers of the user's own modules report what they catch (../caught_errors.ts). V8 has no
 * cheap hook for that, so a call is inserted, within the line:
 *
 *     catch (error) { ... }      catch (error) {REPORT(error); ... }
 *     promise.catch(handler)     promise.catch(WRAP(handler))
 *     for (;;) await work();     try{ENTER();for (;;) await work();}catch(e){REPORT(e);throw e}
 *
 * The calls do nothing in another realm, to which a program may pass a function's text.
 */
import { createRequire } from 'node:module';
import type { CallExpression, MemberExpression, Node } from '@babel/types';
import { cachedOnDisk, ownCodeHash } from '../disk_cache.ts';
import { outsideProcesses } from '../isolation.ts';
import { babelParser } from './babel_parser.ts';

/** A string to insert at an offset of a module's code. */
export type Insertion = readonly [at: number, text: string];

/** A minified line is left alone, because its source map relies on columns. */
const lineLengthMax = 5000;

/** Returns the insertions for a function body, in order. `isModule` marks the output of `EsmTransform`. */
export function handlerReports(code: string, isModule: boolean): Insertion[] {
  const keywords = /\b(?:catch|finally|while)\b|\.then\(|; ?;/;
  if (!code.split('\n').some((line) => line.length <= lineLengthMax && keywords.test(line))) return [];
  return outsideProcesses(() =>
    cachedOnDisk(['handlers', ownCodeHash(), code], () => findInsertions(code, isModule)),
  );
}

const childrenOf = (node: Node): Node[] =>
  (Object.values(node).flat() as (Node | null)[]).filter(
    (each): each is Node => typeof each?.type === 'string',
  );
const isLoop = ({ type }: Node): boolean => /^(?:For|While|DoWhile)/.test(type);
const nameOf = (node: Node | null | undefined): string => (node?.type === 'Identifier' ? node.name : '');

/** Returns the argument of a call of `catch` or `then` that handles a rejection. */
function rejectionHandlerOf(node: Node): Node | undefined {
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined;
  const handler = node.arguments[['catch', 'then'].indexOf(nameOf(node.callee.property))];
  return handler === node.arguments.at(-1) && handler?.type !== 'SpreadElement' ? handler : undefined;
}

/** Returns a node and its descendants in the same function. */
const ownNodesOf = (node: Node): Node[] =>
  'params' in node ? [] : [node, ...childrenOf(node).flatMap(ownNodesOf)];
const lastNameOf = (node: Node): string => nameOf(node.type === 'MemberExpression' ? node.property : node);

/** Whether this is a loop that awaits, and that only an error or a flag that is set elsewhere can end. */
function isEndless(node: Node): boolean {
  if (node.type !== 'WhileStatement' && node.type !== 'ForStatement') return false;
  const inner = ownNodesOf(node);
  const has = (types: RegExp): boolean => inner.some(({ type }) => types.test(type));
  if (!has(/^Await/) || has(/^(?:Break|Return|Yield)/)) return false;
  const { test } = node;
  if (!test || test.type.endsWith('Literal')) return true;
  const flag = lastNameOf(test.type === 'UnaryExpression' ? test.argument : test);
  const uses = (name: string): number => inner.filter((each) => nameOf(each) === name).length;
  return (
    !['', 'length', 'size'].includes(flag) &&
    ownNodesOf(test)
      .map(nameOf)
      .every((name) => name === '' || uses(name) === 1)
  );
}

function findInsertions(code: string, isModule: boolean): Insertion[] {
  const nodes: Node[] = [];
  try {
    const options = { allowReturnOutsideFunction: true, errorRecovery: true, attachComment: false };
    nodes.push(babelParser(createRequire(import.meta.url)).parse(code, options).program);
  } catch {
    // V8 reports the error.
    return [];
  }
  for (const node of nodes) for (const child of childrenOf(node)) nodes.push(child);
  const body = nodes.find(({ type }) => type === (isModule ? 'BlockStatement' : 'Program')) as Node;
  const catchAlls = findCatchAlls(body, nodes);
  const mayExit = (node: Node): boolean =>
    ['exit', 'exitCode'].includes(nameOf(node)) || childrenOf(node).some(mayExit);
  const lines = code.split('\n');
  const labelled = new Set<Node>(
    nodes.flatMap((each) => (each.type === 'LabeledStatement' ? each.body : [])),
  );
  const insertions = nodes.flatMap((node): Insertion[] => {
    if ((lines[(node.loc?.end.line ?? 0) - 1]?.length ?? 0) > lineLengthMax) return [];
    if (isEndless(node) && !labelled.has(node))
      return [
        [node.start ?? 0, `try{globalThis.__detcdLoop?.(${node.start});`],
        [node.end ?? 0, `}catch(e){globalThis.__detcdLoop?.(${node.start},e);throw e}`],
      ];
    if (node.type === 'TryStatement' && !node.handler && mayExit(node.finalizer as Node))
      return [[node.block.end ?? 0, 'catch(e){globalThis.__detcdCaught?.(e,false,true);throw e}']];
    const handler = node.type === 'TryStatement' ? node.handler : rejectionHandlerOf(node);
    if (!handler) return [];
    const flags = [catchAlls.has(node), mayExit(handler)];
    if (handler.type !== 'CatchClause') {
      // Only a variable can be evaluated twice.
      const receiver = nameOf(((node as CallExpression).callee as MemberExpression).object);
      return [
        [handler.start ?? 0, `(globalThis.__detcdHandler??(f=>f))((`],
        [handler.end ?? 0, `),${flags.join()},${receiver})`],
      ];
    }
    const start = handler.body.start ?? 0;
    const report = (name: string): string => `globalThis.__detcdCaught?.(${name},${flags.join()});`;
    const { param } = handler;
    if (param?.type === 'Identifier') return [[start + 1, report(param.name)]];
    // A clause without a name for the error gets another clause before it, which throws the error on to it.
    const { block } = node as Node & { readonly block: Node };
    if (!param && !flags.includes(true)) return [];
    return [
      [block.start ?? 0, '{try'],
      [block.end ?? 0, `catch(e){${report('e')}throw e}}`],
    ];
  });
  // One loop may end where the next starts.
  return insertions.sort(([a, x], [b, y]) => a - b || Number(y.startsWith('}')) - Number(x.startsWith('}')));
}

/**
 * Finds the handlers after which the main function does not continue. They are at the end of the module, or
 * of a function that only the module's top level calls.
 */
function findCatchAlls(body: Node, nodes: readonly Node[]): Set<Node> {
  const found = new Set<Node>();
  const uses = new Map<string, number>();
  const declared = new Map<string, Node | null | undefined>();
  for (const node of nodes) {
    uses.set(nameOf(node), (uses.get(nameOf(node)) ?? 0) + 1);
    if (node.type === 'FunctionDeclaration') declared.set(nameOf(node.id), node);
    // The getter of an export is not a call.
    if (node.type === 'ArrowFunctionExpression')
      uses.set(nameOf(node.body), (uses.get(nameOf(node.body)) ?? 0) - 1);
    if (node.type === 'ClassMethod') declared.set(nameOf(node.key), node);
    if (node.type === 'VariableDeclarator') declared.set(nameOf(node.id), node.init);
  }
  const visit = (node: Node, isLast: boolean, isTop: boolean): void => {
    if (node.type === 'Program' || node.type === 'BlockStatement') {
      const steps = node.body.filter((each) =>
        each.type === 'VariableDeclaration'
          ? each.declarations.some(({ init }) => init)
          : !/^Empty|Declaration$/.test(each.type),
      );
      // The statements after a loop only clean up.
      for (const each of steps) visit(each, isLast && each === steps.at(-1) && !steps.some(isLoop), isTop);
    } else if (node.type === 'TryStatement' && isLast) found.add(node);
    else if (node.type === 'CallExpression' && isTop) {
      const { callee } = node;
      const main = uses.get(lastNameOf(callee)) === 2 ? (declared.get(lastNameOf(callee)) ?? callee) : callee;
      if (rejectionHandlerOf(node) !== undefined) found.add(node);
      if (main && 'params' in main && 'body' in main)
        visit(main.body, isLast || ('async' in main && main.async), false);
      // `then` continues after a handler, and `finally` does not.
      else if (callee.type === 'MemberExpression' && nameOf(callee.property) === 'finally')
        visit(callee.object, isLast, true);
    } else if (
      /^(?:Expression|If)Statement|^Unary/.test(node.type) ||
      (/^(?:Await|VariableDecl)/.test(node.type) && isLast)
    )
      for (const child of childrenOf(node)) visit(child, isLast, isTop);
  };
  visit(body, true, true);
  return found;
}
