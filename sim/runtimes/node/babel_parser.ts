/** The build's copy of @babel/parser. As a dependency, it would install 5 MB more that it never loads. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import type * as Babel from '@babel/parser';
import type { Node, Program } from '@babel/types';
import { packageRoot } from '../../../core/host/package_root.ts';

export const parserDirectory = fileURLToPath(new URL('dist/program/babel_parser', packageRoot));

/**
 * Loads the parser with `load`. An `import` would make every run load it, and Node would first scan it for
 * its export names.
 */
export function babelParser(load: (path: string) => unknown = createRequire(import.meta.url)): typeof Babel {
  return load(`${parserDirectory}/index.js`) as typeof Babel;
}

/**
 * Parses the `text` of one of the user's files, in the language of its `path`. Returns undefined for a syntax
 * error, which whatever loads the file reports.
 */
export function parseFile(path: string, text: string): Program | undefined {
  const plugins: Babel.ParserPlugin[] = [
    ...(/tsx?$/.test(path) ? (['typescript'] as const) : []),
    ...(path.endsWith('ts') ? [] : (['jsx'] as const)),
    'decorators-legacy',
    'decoratorAutoAccessors',
    'deferredImportEvaluation',
    'sourcePhaseImports',
  ];
  const options = { sourceType: 'unambiguous', errorRecovery: true, createImportExpressions: true } as const;
  const parser = babelParser();
  try {
    return parser.parse(text, { ...options, plugins }).program;
  } catch {
    // A test runner may accept types in any file.
    return /tsx?$/.test(path) ? undefined : parseFile(`${path}.tsx`, text);
  }
}

/** Returns the nodes right below a node, without its comments. */
export function childrenOf(node: Node): Node[] {
  const children: Node[] = [];
  for (const [key, value] of Object.entries(node))
    if (typeof value === 'object' && value !== null && !key.endsWith('Comments'))
      for (const each of (Array.isArray(value) ? value : [value]) as (Partial<Node> | null)[])
        if (each?.type !== undefined) children.push(each as Node);
  return children;
}

/** Returns a node and all below it. Each comes before its children. */
export function nodesUnder(root: Node | undefined): Node[] {
  const nodes: Node[] = [];
  const waiting = root === undefined ? [] : [root];
  for (let node = waiting.pop(); node !== undefined; node = waiting.pop()) {
    nodes.push(node);
    for (const child of childrenOf(node).reverse()) waiting.push(child);
  }
  return nodes;
}
