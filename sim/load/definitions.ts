/**
 * Finds the definition of what an expression in the user's files means. It follows variables, members of
 * objects and classes, and the imports and exports of both kinds of module. If in doubt, as when a variable
 * is assigned again, it finds none.
 */
import type { Node } from '@babel/types';
import { resolveImport } from './sources.ts';
import { declaredBy, keyOf, nameOf, specifierOf, SyntaxTree, targetsOf } from './syntax.ts';
import { readSource } from './user_code.ts';

/** A function, an object, a class or an instance of one (`isInstance`), or a module's program. */
export interface Definition {
  readonly tree: SyntaxTree;
  readonly node: Node;
  readonly isInstance?: boolean;
}

const trees = new Map<string, { readonly text: string; readonly tree: SyntaxTree }>();

/** Returns the tree of a file as it is now. */
export function treeOf(path: string): SyntaxTree {
  const text = readSource(path);
  const known = trees.get(path);
  const tree = known?.text === text ? known.tree : new SyntaxTree(path, text);
  trees.set(path, { text, tree });
  return tree;
}

/** Returns the tree of the module that a node loads, unless that is a part of an installed package. */
export function importedBy({ path }: SyntaxTree, node: Node): SyntaxTree | undefined {
  const specifier = specifierOf(node);
  const files = specifier === undefined ? [] : resolveImport(specifier, path);
  const file = files.find((each) => /\.[cm]?[jt]sx?$/.test(each) && !/[\\/]node_modules[\\/]/.test(each));
  return file === undefined ? undefined : treeOf(file);
}

/** Returns the definition of an expression's value. */
export function definitionOf(tree: SyntaxTree, expression: Node): Definition | undefined {
  return new DefinitionSearch().find(tree, expression);
}

/** Returns the definition of a module's default export. */
export function defaultExportOf(path: string): Definition | undefined {
  const tree = treeOf(path);
  return tree.nodes[0] && new DefinitionSearch().memberOf({ tree, node: tree.nodes[0] }, 'default');
}

const isClass = (node: Node): boolean => node.type === 'ClassDeclaration' || node.type === 'ClassExpression';

/** Whether a node is `module.exports` or `exports`. */
function isExports(node: Node): boolean {
  if (node.type !== 'MemberExpression') return nameOf(node) === 'exports';
  return nameOf(node.object) === 'module' && keyOf(node) === 'exports';
}

/** One search. It gives up on a cycle. */
class DefinitionSearch {
  private readonly entered = new Set<Node>();
  private readonly exportsSeen = new Set<string>();

  find(tree: SyntaxTree, node: Node | null | undefined): Definition | undefined {
    if (!node || this.entered.has(node)) return undefined;
    this.entered.add(node);
    const found = this.evaluate(tree, node);
    this.entered.delete(node);
    return found;
  }

  private evaluate(tree: SyntaxTree, node: Node): Definition | undefined {
    if ('generator' in node || isClass(node) || node.type === 'ObjectExpression') return { tree, node };
    if (node.type === 'Identifier') return this.variableAt(tree, node.name, node);
    if (node.type === 'ThisExpression') return this.thisAt(tree, node);
    if (node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression')
      return this.memberOf(this.find(tree, node.object), keyOf(node));
    if (node.type === 'AwaitExpression') return this.find(tree, node.argument);
    if (node.type === 'NewExpression') {
      const created = this.find(tree, node.callee);
      return created && isClass(created.node) ? { ...created, isInstance: true } : undefined;
    }
    // TypeScript's `as`, `satisfies` and `!`.
    if (node.type.startsWith('TS') && 'expression' in node) return this.find(tree, node.expression as Node);
    const module = this.moduleOf(tree, node);
    return node.type === 'CallExpression' && module ? (this.assignedExport(module.tree) ?? module) : module;
  }

  private moduleOf(tree: SyntaxTree, node: Node): Definition | undefined {
    const imported = importedBy(tree, node);
    return imported?.nodes[0] && { tree: imported, node: imported.nodes[0] };
  }

  private variableAt(tree: SyntaxTree, name: string, at: Node): Definition | undefined {
    const id = tree.declarationOf(name, at);
    const isAssigned = (node: Node): boolean =>
      node.type === 'AssignmentExpression' &&
      targetsOf(node.left).some((each) => nameOf(each) === name && tree.declarationOf(name, each) === id);
    return id === undefined || tree.nodes.some(isAssigned) ? undefined : this.boundTo(tree, id);
  }

  /** Returns what a declared identifier or a pattern is bound to. */
  private boundTo(tree: SyntaxTree, target: Node): Definition | undefined {
    const parent = tree.parentOf(target) as Node;
    const outer = tree.parentOf(parent) as Node;
    if (parent.type === 'VariableDeclarator') return this.find(tree, parent.init);
    if (parent.type === 'ObjectProperty') return this.memberOf(this.boundTo(tree, outer), keyOf(parent));
    if (parent.type === 'ImportNamespaceSpecifier') return this.moduleOf(tree, outer);
    if (parent.type === 'ImportDefaultSpecifier') return this.memberOf(this.moduleOf(tree, outer), 'default');
    if (parent.type === 'ImportSpecifier')
      return this.memberOf(this.moduleOf(tree, outer), nameOf(parent.imported));
    return 'id' in parent && parent.id === target ? { tree, node: parent } : undefined;
  }

  private thisAt(tree: SyntaxTree, at: Node): Definition | undefined {
    const method = tree
      .ancestorsOf(at)
      .find((each) => 'generator' in each && each.type !== 'ArrowFunctionExpression');
    if (method?.type !== 'ObjectMethod' && method?.type !== 'ClassMethod') return undefined;
    const node = tree.ancestorsOf(method).find(({ type }) => type !== 'ClassBody') as Node;
    return { tree, node, isInstance: method.type === 'ClassMethod' && !method.static };
  }

  memberOf(holder: Definition | undefined, key: string | undefined): Definition | undefined {
    if (holder === undefined || key === undefined) return undefined;
    const { tree, node, isInstance = false } = holder;
    if (node.type === 'Program') return this.exportOf(tree, node.body, key);
    let member: Node | undefined;
    if (node.type === 'ObjectExpression')
      member = node.properties.findLast((each) => each.type === 'SpreadElement' || keyOf(each) === key);
    else if (node.type === 'ClassDeclaration' || node.type === 'ClassExpression')
      member = node.body.body.findLast(
        (each) => keyOf(each) === key && Reflect.get(each, 'static') !== isInstance,
      );
    if (member?.type === 'SpreadElement') return this.memberOf(this.find(tree, member.argument), key);
    return this.find(tree, member && 'value' in member ? (member.value as Node) : member);
  }

  private exportOf(tree: SyntaxTree, body: readonly Node[], name: string): Definition | undefined {
    if (this.exportsSeen.has(`${name} ${tree.path}`)) return undefined;
    this.exportsSeen.add(`${name} ${tree.path}`);
    for (const node of body) {
      if (node.type === 'ExportDefaultDeclaration' && name === 'default')
        return this.find(tree, node.declaration);
      if (node.type !== 'ExportNamedDeclaration') continue;
      if (declaredBy(node).some((each) => nameOf(each) === name)) return this.variableAt(tree, name, node);
      const specifier = node.specifiers.find(({ exported }) => nameOf(exported) === name);
      if (specifier === undefined) continue;
      if (specifier.type !== 'ExportSpecifier') return this.moduleOf(tree, node);
      if (!node.source) return this.find(tree, specifier.local);
      return this.memberOf(this.moduleOf(tree, node), nameOf(specifier.local));
    }
    for (const node of body.filter(({ type }) => type === 'ExportAllDeclaration')) {
      const found = this.memberOf(this.moduleOf(tree, node), name);
      if (found !== undefined) return found;
    }
    const whole = this.assignedExport(tree);
    if (name !== 'default') return this.assignedExport(tree, name) ?? this.memberOf(whole, name);
    // The default export of CommonJS is the module itself.
    return whole ?? { tree, node: tree.nodes[0] as Node };
  }

  /** Returns what CommonJS assigns to `exports[name]`, or without a name to `module.exports`. */
  private assignedExport(tree: SyntaxTree, name?: string): Definition | undefined {
    const isTarget = (left: Node): boolean =>
      name === undefined
        ? isExports(left)
        : left.type === 'MemberExpression' && isExports(left.object) && keyOf(left) === name;
    const assignment = tree.nodes.findLast(
      (each) => each.type === 'AssignmentExpression' && isTarget(each.left),
    );
    return assignment?.type === 'AssignmentExpression' ? this.find(tree, assignment.right) : undefined;
  }
}
