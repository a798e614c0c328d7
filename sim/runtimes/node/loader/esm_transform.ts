/**
 * Turns an ES module into the body of a function, which every process can call for an instance of its own.
 * Node's own ES modules cannot be instantiated twice, and are never freed.
 *
 * The module's syntax tree guides a few edits that keep every line in place:
 *
 *     import { a } from './a.js';      ;
 *     export let n = a;                ;      let n = a;;$detcd.sync(0);
 *     export const up = () => n++;     ;      const up = () => $detcd.set(0,n++);;$detcd.sync(1);
 *
 * An import becomes a variable that the loader assigns (esm.ts). The exporter reports each assignment to an
 * exported variable, which keeps those copies live. Uses of an import therefore need no edit.
 *
 * The result is a generator. Its first step hands over the accessors of the module's variables. Its function
 * declarations then already exist, as import cycles require. Its second step evaluates the module.
 *
 * In a cycle, an import must throw until its exporter has initialized it. So each one is a `let` in a
 * generator of its own around the module, and the loader resumes that generator when the value exists:
 *
 *     function* () { yield MODULE; let a; }
 */
import type {
  ExportDefaultDeclaration,
  Identifier,
  ImportDeclaration,
  Node,
  Program,
  StringLiteral,
  VariableDeclaration,
} from '@babel/types';

/** A name that a module takes from one of its `requests`. A null `name` stands for the namespace object. */
export interface ImportEntry {
  readonly request: number;
  readonly name: string | null;
}

/** The `with` clause of an import. */
export type ImportAttributes = Readonly<Record<string, string>>;

/** A module that another one imports. */
export interface ModuleRequest {
  readonly specifier: string;
  readonly line: number;
  readonly attributes: ImportAttributes;
  /** Whether it is an `import source`. */
  readonly isSource: boolean;
}

/** An ES module's interface and rewritten code. It is plain JSON. */
export interface ModuleRecord {
  /** A function body with the parameter `$detcd`. */
  readonly code: string;
  /** The number of characters that precede the source on the first line. */
  readonly headerLength: number;
  /** The places from which `code` continues like the source, after an edit that changed the length. */
  readonly shifts: readonly (readonly [inCode: number, inSource: number])[];
  /** The imported specifiers, in evaluation order. */
  readonly requests: readonly ModuleRequest[];
  /** The imported variables, in the order of their setters. */
  readonly imports: readonly ImportEntry[];
  /** The indexes of the imports that have a generator of their own, outermost first. */
  readonly scopedImports: readonly number[];
  /** The explicit exports. A number is the index of a variable's getter. */
  readonly exports: readonly (readonly [name: string, source: number | ImportEntry])[];
  /** The getters that throw until the variable's declaration has run. */
  readonly lexical: readonly number[];
  /** The requests of `export *`. */
  readonly stars: readonly number[];
  readonly hasTopLevelAwait: boolean;
  readonly usesImportMeta: boolean;
  /** Whether it assigns `module.exports`, which makes a TypeScript file CommonJS. */
  readonly assignsModuleExports: boolean;
}

/** Rewrites one module. All the logic is in this class, because its text is part of the disk cache's key. */
export class EsmTransform {
  /** V8's parser cannot nest functions without limit. A module's further imports are plain variables. */
  private readonly scopedImportsMax = 256;
  private readonly text: string;
  private readonly edits: [start: number, end: number, replacement: string][] = [];
  private readonly requests: ModuleRequest[] = [];
  private readonly imports = new Map<string, ImportEntry>();
  private readonly exports: [string, string | ImportEntry][] = [];
  private readonly stars: number[] = [];
  /** The index of each exported variable's getter. */
  private readonly variables = new Map<string, number>();
  private readonly flags = { hasTopLevelAwait: false, usesImportMeta: false, assignsModuleExports: false };
  private prologue = '';
  private hasDefaultExpression = false;

  constructor(text: string) {
    this.text = text;
  }

  /** `program` must be parsed with `createParenthesizedExpressions`. */
  run(program: Program): ModuleRecord {
    if (program.interpreter) this.edits.push([0, 2, '//']);
    for (const statement of program.body) this.readInterface(statement);
    const exports = this.exports.map(([name, source]) => [name, this.sourceOf(source)] as const);
    const lexical = this.hasDefaultExpression ? [this.sourceOf('$detcd$default') as number] : [];
    for (const statement of program.body) {
      this.visit(statement, this.variables, false);
      this.endStatement(statement);
      // A module in a cycle may read the variable before this module has finished.
      const declared = this.declaredBy(statement).flatMap((name) => this.variables.get(name) ?? []);
      const declaration = ('declaration' in statement && statement.declaration) || statement;
      if (declared.length === 0 || declaration.type === 'FunctionDeclaration') continue;
      this.insert(statement.end, `;$detcd.sync(${declared.join()});`);
      if (declaration.type === 'VariableDeclaration') this.syncDeclarators(declaration);
      if (declaration.type !== 'VariableDeclaration' || declaration.kind !== 'var') lexical.push(...declared);
    }
    const names = [...this.imports.keys()];
    const scoped = names.filter((name) => this.mayBeUninitialized(name)).slice(0, this.scopedImportsMax);
    const header = `'use strict';return ${'function*(){yield '.repeat(scoped.length)}${this.flags.hasTopLevelAwait ? 'async ' : ''}function*(){yield $detcd$link();`;
    const footer = scoped.map((name) => `;let ${name}}`).toReversed();
    const getters = [...this.variables.keys()].map((name) => `()=>${name}`);
    const setters = names.map((name) => `$detcd$v=>{${name}=$detcd$v}`);
    const declarations = names.flatMap((name) => (scoped.includes(name) ? [] : `var ${name};`)).join('');
    const link = `function $detcd$link(){${this.prologue}$detcd.link([${getters.join()}],[${setters.join()}])}`;
    const { code, shifts } = this.applyEdits(header);
    return {
      code: `${code}\n;${declarations}${link}}${footer.join('')}`,
      headerLength: header.length,
      shifts,
      requests: this.requests,
      imports: [...this.imports.values()],
      scopedImports: scoped.map((name) => names.indexOf(name)),
      exports,
      lexical,
      stars: this.stars,
      ...this.flags,
    };
  }

  private sourceOf(source: string | ImportEntry): number | ImportEntry {
    if (typeof source !== 'string') return source;
    const imported = this.imports.get(source);
    if (imported !== undefined) return imported;
    return this.variables.getOrInsertComputed(source, () => this.variables.size);
  }

  private readInterface(node: Node): void {
    const nameOf = (name: Identifier | StringLiteral): string => ('name' in name ? name.name : name.value);
    if (node.type === 'ImportDeclaration') {
      const request = this.request(node.source, node);
      for (const each of node.specifiers) {
        const whole = each.type === 'ImportDefaultSpecifier' ? 'default' : null;
        const name = each.type === 'ImportSpecifier' ? nameOf(each.imported) : whole;
        this.imports.set(each.local.name, { request, name });
      }
      this.blank(node.start, node.end);
    } else if (node.type === 'ExportAllDeclaration') {
      this.stars.push(this.request(node.source, node));
      this.blank(node.start, node.end);
    } else if (node.type === 'ExportNamedDeclaration') {
      const request = node.source ? this.request(node.source, node) : null;
      for (const each of node.specifiers) {
        const name = each.type === 'ExportSpecifier' ? nameOf(each.local) : null;
        this.exports.push([nameOf(each.exported), request === null ? (name as string) : { request, name }]);
      }
      for (const name of this.declaredBy(node)) this.exports.push([name, name]);
      this.blank(node.start, node.declaration?.start ?? node.end);
    } else if (node.type === 'ExportDefaultDeclaration') this.readDefault(node);
  }

  private readDefault({ declaration, start, end }: ExportDefaultDeclaration): void {
    const isDeclaration =
      declaration.type === 'FunctionDeclaration' || declaration.type === 'ClassDeclaration';
    const name = isDeclaration ? declaration.id?.name : undefined;
    this.exports.push(['default', name ?? '$detcd$default']);
    if (name !== undefined) this.blank(start, declaration.start);
    else if (declaration.type === 'FunctionDeclaration') {
      const head = `${declaration.async ? 'async ' : ''}function${declaration.generator ? '*' : ''}`;
      this.blank(start, declaration.params[0]?.start ?? declaration.body.start, `;${head} $detcd$default(`);
      if (declaration.params.length === 0) this.insert(declaration.body.start, ')');
      this.prologue = `({}).constructor.defineProperty($detcd$default,'name',{value:'default'});`;
    } else {
      // The object literal names an anonymous function or class `default`.
      this.blank(start, declaration.start, ';const $detcd$default={default:');
      this.edits.push([
        declaration.end ?? 0,
        end ?? 0,
        `}.default;$detcd.sync(${this.sourceOf('$detcd$default') as number});`,
      ]);
      this.hasDefaultExpression = true;
    }
  }

  private request(
    { value: specifier, loc }: StringLiteral,
    node: Pick<ImportDeclaration, 'attributes' | 'phase'>,
  ): number {
    const attributes = Object.fromEntries(
      (node.attributes ?? []).map(({ key, value }) => ['name' in key ? key.name : key.value, value.value]),
    );
    const isSource = node.phase === 'source';
    const known = this.requests.findIndex(
      (each) =>
        each.specifier === specifier &&
        each.isSource === isSource &&
        each.attributes['type'] === attributes['type'],
    );
    return known >= 0
      ? known
      : this.requests.push({ specifier, line: loc?.start.line ?? 1, attributes, isSource }) - 1;
  }

  private mayBeUninitialized(local: string): boolean {
    const { request, name } = this.imports.get(local) as ImportEntry;
    return name !== null && this.requests[request]?.specifier.startsWith('node:') === false;
  }

  /** In `const a = 1, b = f();`, the call may read `a` through an import. */
  private syncDeclarators({ declarations, kind }: VariableDeclaration): void {
    // `using` takes no pattern.
    if (kind.endsWith('using')) return;
    for (const { id, end } of declarations.slice(0, -1)) {
      const declared = this.namesIn(id).flatMap((name) => this.variables.get(name) ?? []);
      if (declared.length > 0) this.insert(end, `,{}=[$detcd.sync(${declared.join()})]`);
    }
  }

  /** `visible` has the exported variables that no enclosing scope shadows. */
  private visit(node: Node, visible: ReadonlyMap<string, number>, isInFunction: boolean): void {
    const isFunction = 'params' in node;
    const shadowed = visible.size === 0 ? [] : this.scopeOf(node).filter((name) => visible.has(name));
    const inner =
      shadowed.length === 0 ? visible : new Map([...visible].filter(([name]) => !shadowed.includes(name)));
    const isAwait =
      node.type === 'AwaitExpression' ||
      (node.type === 'ForOfStatement' && node.await) ||
      (node.type === 'VariableDeclaration' && node.kind === 'await using');
    if (isAwait && !isInFunction) this.flags.hasTopLevelAwait = true;
    if (node.type === 'MetaProperty' && node.meta.name === 'import') {
      this.flags.usesImportMeta = true;
      this.blank(node.start, node.end, '$detcd.meta');
    }
    if (node.type === 'AssignmentExpression' && !isInFunction && this.isModuleExports(node.left))
      this.flags.assignsModuleExports = true;
    const changed = this.assignedBy(node).flatMap((name) => inner.get(name) ?? []);
    const isLoop = node.type === 'ForInStatement' || node.type === 'ForOfStatement';
    const reports = changed.map((index) => `$detcd.set(${index},`).join('');
    const closers = ')'.repeat(changed.length);
    if (changed.length > 0 && isLoop) this.insert(node.body.start, `{${reports}0${closers};`);
    // Minified code has no space after a keyword: `return++n`.
    else if (changed.length > 0)
      this.insert(node.start, /\w/.test(this.text.charAt((node.start ?? 0) - 1)) ? ` ${reports}` : reports);
    for (const child of this.childrenOf(node)) {
      this.visit(child, inner, isInFunction || isFunction);
      if (node.type !== 'ForStatement' || child !== node.init) this.endStatement(child);
    }
    if (changed.length > 0) this.insert(node.end, isLoop ? '}' : closers);
  }

  /**
   * Adds a semicolon to a statement or a class field that now ends with an inserted `)`. A next line that
   * starts with `(` or `[` cannot continue `n++`, but it would continue `$detcd.set(0,n++)`.
   */
  private endStatement({ type, end }: Node): void {
    const [at, , text] = this.edits.at(-1) ?? [];
    if (
      at === end &&
      text?.startsWith(')') === true &&
      /(?:Statement|^VariableDeclaration|^Class\w*Property)$/.test(type)
    )
      this.insert(end, ';');
  }

  private isModuleExports(node: Node): boolean {
    if (node.type !== 'MemberExpression') return false;
    const [object, property] = [node.object, node.property].map((each) => 'name' in each && each.name);
    return object === 'module' && property === 'exports';
  }

  private childrenOf(node: Node): Node[] {
    const children: Node[] = [];
    for (const value of Object.values(node) as unknown[])
      if (Array.isArray(value)) for (const each of value.filter(Boolean) as Node[]) children.push(each);
      else if (typeof value === 'object' && value !== null && 'type' in value) children.push(value as Node);
    return children;
  }

  private assignedBy(node: Node): string[] {
    if (node.type === 'UpdateExpression') return this.namesIn(node.argument);
    const assigns = ['AssignmentExpression', 'ForInStatement', 'ForOfStatement'].includes(node.type);
    return assigns && 'left' in node ? this.namesIn(node.left) : [];
  }

  /** Returns the names that a function, block, loop or `catch` declares. Missing one only costs time. */
  private scopeOf(node: Node): string[] {
    if ('params' in node) return node.params.flatMap((each) => this.namesIn(each));
    if (node.type === 'CatchClause') return this.namesIn(node.param);
    const isScope = ['BlockStatement', 'ForStatement', 'ForInStatement', 'ForOfStatement'].includes(
      node.type,
    );
    // A `var` may be the module's own variable, in a nested block.
    const isLexical = (each: Node): boolean => each.type !== 'VariableDeclaration' || each.kind !== 'var';
    return isScope
      ? this.childrenOf(node)
          .filter(isLexical)
          .flatMap((each) => this.declaredBy(each))
      : [];
  }

  private declaredBy(node: Node | null | undefined): string[] {
    if (node?.type === 'VariableDeclaration') return node.declarations.flatMap(({ id }) => this.namesIn(id));
    if (node?.type === 'FunctionDeclaration' || node?.type === 'ClassDeclaration')
      return this.namesIn(node.id);
    return node && 'declaration' in node ? this.declaredBy(node.declaration as Node | null) : [];
  }

  /** Returns the variables that a pattern binds or assigns. */
  private namesIn(node: Node | null | undefined): string[] {
    if (node?.type === 'Identifier') return [node.name];
    if (node?.type === 'ObjectPattern') return node.properties.flatMap((each) => this.namesIn(each));
    if (node?.type === 'ArrayPattern') return node.elements.flatMap((each) => this.namesIn(each));
    if (node?.type === 'ObjectProperty') return this.namesIn(node.value);
    if (node?.type === 'AssignmentPattern') return this.namesIn(node.left);
    if (node?.type === 'RestElement') return this.namesIn(node.argument);
    return node?.type === 'ParenthesizedExpression' ? this.namesIn(node.expression) : [];
  }

  private insert(at: Node['start'], text: string): void {
    this.edits.push([at ?? 0, at ?? 0, text]);
  }

  /** Replaces a range, and keeps its line breaks and, if the replacement fits, its width. */
  private blank(start: Node['start'], end: Node['end'], replacement = ';'): void {
    const spaces = this.text.slice(start ?? 0, end ?? 0).replaceAll(/./g, ' ');
    const padding = spaces.slice(Math.min(replacement.length, spaces.search(/[^ ]|$/)));
    this.edits.push([start ?? 0, end ?? 0, replacement + padding]);
  }

  private applyEdits(header: string): Pick<ModuleRecord, 'code' | 'shifts'> {
    let [code, at] = [header, 0];
    const shifts: [number, number][] = [[code.length, at]];
    // At one position, insertions precede a replacement. The end of a default export counts as a replacement,
    // because it must follow the `)` of an assignment inside it.
    const rank = ([start, end, text]: (typeof this.edits)[number]): number =>
      Number(end > start || text.startsWith('}.default'));
    for (const [start, end, text] of this.edits.toSorted((a, b) => a[0] - b[0] || rank(a) - rank(b))) {
      code += this.text.slice(at, start) + text;
      at = end;
      if (text.length !== end - start) shifts.push([code.length, at]);
    }
    return { code: code + this.text.slice(at), shifts };
  }
}
