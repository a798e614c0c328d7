/**
 * Finds the places where a module handles a failure to load another. That tells a probe for an optional
 * add-on from the load of a required one (add_on_loader.ts):
 *
 *     try { require('bufferutil') } catch {}                      guarded
 *     import('fsevents').catch(() => null)                        guarded
 *     try { require('sqlite3') } catch (error) { throw error }    not guarded, and nor with process.exit()
 */
import { createRequire } from 'node:module';
import type { Node } from '@babel/types';
import { cachedOnDisk, ownCodeHash } from '../../../host/disk_cache.ts';
import { outsideProcesses } from '../isolation.ts';
import { sendHeartbeat } from '../process.ts';
import { babelParser } from '../babel_parser.ts';

/** The guarded places of one module. It is plain JSON. */
export interface Guards {
  /** Ranges of offsets, outer ones first. A function inside a guarded range is not guarded itself. */
  readonly ranges: [start: number, end: number, isGuarded: boolean][];
  /** The specifiers of the guarded `import()` calls. */
  readonly imports: string[];
}

const requireReal = createRequire(import.meta.url);
const known = new Map<string, Guards>();
const knownMax = 256;

/** Whether a `try` handles an error at this line and column of a module. Both start at 1. */
export function isGuardedAt(filename: string, text: string, line: number, column: number): boolean {
  let offset = 0;
  for (let at = 1; at < line; at++) offset = text.indexOf('\n', offset) + 1;
  offset += column - 1;
  const { ranges } = guardsOf(filename, text);
  return ranges.findLast(([start, end]) => start <= offset && offset < end)?.[2] === true;
}

/** Returns the guarded places of a module. */
export function guardsOf(filename: string, text: string): Guards {
  if (!/\bcatch\b|\.then\(/.test(text)) return { ranges: [], imports: [] };
  let guards = known.get(text);
  if (guards === undefined) {
    const isTypeScript = /\.[cm]?tsx?$/.test(filename);
    sendHeartbeat(true);
    guards = outsideProcesses(() =>
      cachedOnDisk(['guards', ownCodeHash(), isTypeScript, text], () => findGuards(text, isTypeScript)),
    );
    sendHeartbeat();
    if (known.size >= knownMax) known.clear();
    known.set(text, guards);
  }
  return guards;
}

function findGuards(text: string, isTypeScript: boolean): Guards {
  const guards: Guards = { ranges: [], imports: [] };
  const add = ({ start, end }: Node, isGuarded: boolean): void =>
    void guards.ranges.push([start ?? 0, end ?? 0, isGuarded]);
  const visit = (node: Node, isInGuard: boolean): void => {
    const isFunction = 'params' in node && 'body' in node;
    if (isFunction && isInGuard) add(node, false);
    if (isInGuard && node.type === 'ImportExpression' && node.source.type === 'StringLiteral')
      guards.imports.push(node.source.value);
    const guarded = guardedPartOf(node);
    for (const child of Object.values(node).flat() as (Node | null)[]) {
      if (typeof child?.type !== 'string') continue;
      if (child === guarded && node.type === 'TryStatement') add(child, true);
      visit(child, child === guarded || (isInGuard && !isFunction));
    }
  };
  try {
    const { program } = babelParser(requireReal).parse(text, {
      sourceType: 'unambiguous',
      errorRecovery: true,
      attachComment: false,
      createImportExpressions: true,
      plugins: [isTypeScript ? 'typescript' : 'jsx', 'decorators-legacy'],
    });
    visit(program, false);
  } catch {
    // Refusing an add-on is always safe, so all of an unreadable module counts as guarded.
    return { ranges: [[0, text.length, true]], imports: [] };
  }
  return guards;
}

/** Returns the part of a `try` statement, or of a call of `catch` or `then`, whose errors are handled. */
function guardedPartOf(node: Node): Node | undefined {
  if (node.type === 'TryStatement')
    return node.handler && !givesUp(node.handler.body) ? node.block : undefined;
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined;
  const handler = node.arguments[['catch', 'then'].indexOf(nameOf(node.callee.property))];
  return handler !== undefined && !('body' in handler && givesUp(handler.body as Node))
    ? node.callee
    : undefined;
}

/** Whether this code always throws or exits. */
function givesUp(node: Node): boolean {
  if (node.type === 'ExpressionStatement') return givesUp(node.expression);
  if (node.type === 'IfStatement')
    return !!node.alternate && givesUp(node.consequent) && givesUp(node.alternate);
  if (node.type === 'BlockStatement') {
    const at = node.body.findIndex(givesUp);
    return at >= 0 && !node.body.slice(0, at).some(mayLeave);
  }
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression')
    return node.type === 'ThrowStatement';
  return nameOf(node.callee.object) === 'process' && nameOf(node.callee.property) === 'exit';
}

function mayLeave(node: Node): boolean {
  if (/^(?:Return|Continue|Break)Statement$/.test(node.type)) return true;
  return (Object.values(node).flat() as (Node | null)[]).some(
    (child) => typeof child?.type === 'string' && child.type.endsWith('Statement') && mayLeave(child),
  );
}

function nameOf(node: Node): string {
  return node.type === 'Identifier' ? node.name : '';
}
