/** Describes the structure of TypeScript types as lines of text. The names of types do not appear. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { API, type Checker, SymbolFlags, type Type, TypeFlags } from 'typescript/sync';
import { root, sources } from '../../tidy/sources.ts';

const productFiles = /^(?:core|sim|fleet|viz)\/.*\.ts$/;

/** The compiler's view of the product. Call `close` to end its process. */
export class ProductTypes {
  private readonly api = new API({ cwd: root });
  private readonly folder = mkdtempSync(join(tmpdir(), 'detcd-types-'));
  private readonly checker: Checker;

  constructor() {
    // One project without references, so that the sources are read and not their declarations in dist/.
    const config = join(this.folder, 'tsconfig.json');
    const files = sources(productFiles).map(({ path }) => join(root, path));
    const compilerOptions = { composite: false, rootDir: root };
    writeFileSync(
      config,
      JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions, files }),
    );
    const [project] = this.api.createSnapshot({ openProjects: [config] }).getProjects();
    if (project === undefined) throw new Error('TypeScript did not open the project');
    this.checker = project.checker;
  }

  close(): void {
    this.api.close();
    rmSync(this.folder, { recursive: true });
  }

  /** Finds a type by the end of its file's path and its name, as in `run_info.ts#RunInfo`. */
  private find(address: string): Type {
    const [file = '', name = ''] = address.split('#');
    const declaration = new RegExp(String.raw`(?<=^(?:export )?(?:interface|type) )${name}\b`, 'm');
    const found = sources(productFiles).filter(
      ({ path, text }) => path.endsWith(file) && declaration.test(text),
    );
    const [source] = found;
    const symbol =
      source && this.checker.getSymbolAtPosition(join(root, source.path), source.text.search(declaration));
    if (found.length !== 1 || symbol === undefined)
      throw new Error(`expected one declaration of ${address}, found ${found.length}`);
    return this.checker.getDeclaredTypeOfSymbol(symbol);
  }

  /**
   * Returns a line `PATH: TYPE` for each value in the types of `roots`, whose keys start the paths. Wherever a
   * type of `shared` occurs, its key stands for it, and it is described once.
   */
  describe(roots: Readonly<Record<string, string>>, shared: Readonly<Record<string, string>>): string[] {
    const { checker } = this;
    const lines = new Set<string>();
    const sharedTypes = new Map(Object.entries(shared).map(([key, address]) => [this.find(address).id, key]));
    const pending = new Map(Object.entries(roots));

    const typeOf = (type: Type, name: string): Type | undefined => {
      const property = checker.getPropertyOfType(type, name);
      return property && checker.getTypeOfSymbol(property);
    };
    /** A member of a union is told apart by its `kind`, so that its lines do not depend on the others. */
    const tagOf = (type: Type): string => {
      const kind = typeOf(type, 'kind');
      const kinds = kind?.isUnionType() ? kind.getTypes() : [kind];
      const tags = kinds.flatMap((each) => (each?.isStringLiteralType() ? each.value : []));
      return tags.length === 0 ? '' : `(${tags.toSorted().join('|')})`;
    };
    const isScalar = (type: Type): boolean =>
      type.isIntersectionType() ? type.getTypes().some(isScalar) : !type.isObjectType();

    /** `outer` has the paths of the enclosing types, by id. */
    const visit = (type: Type, path: string, outer: ReadonlyMap<number, string>): void => {
      const key = outer.size === 0 ? undefined : sharedTypes.get(type.id);
      if (type.isErrorType()) throw new Error(`the type of ${path} does not compile`);
      if (key !== undefined) pending.set(key, shared[key] ?? '');
      const repeated = key ?? outer.get(type.id);
      if (repeated !== undefined) return void lines.add(`${path}: see ${repeated}`);
      const inner = new Map(outer).set(type.id, path);
      if (type.isUnionType()) {
        const members = type.getTypes().filter(({ flags }) => (flags & TypeFlags.Undefined) === 0);
        const scalars = members.filter(isScalar).map((each) => this.scalarName(each));
        if (scalars.length > 0) lines.add(`${path}: ${[...new Set(scalars)].toSorted().join(' | ')}`);
        const objects = members.filter((each) => !isScalar(each));
        for (const each of objects) visit(each, path + (objects.length > 1 ? tagOf(each) : ''), inner);
      } else if (isScalar(type)) lines.add(`${path}: ${this.scalarName(type)}`);
      else if (type.isTypeReference() && checker.isArrayLikeType(type)) {
        for (const [at, item] of checker.getTypeArguments(type).entries())
          visit(item, `${path}[${checker.isTupleType(type) ? at : ''}]`, inner);
      } else {
        const properties = checker.getPropertiesOfType(type);
        const types = properties.length === 0 ? [] : checker.getTypeOfSymbol(properties);
        for (const [at, { name, flags }] of properties.entries())
          visit(types[at] as Type, `${path}.${name}${flags & SymbolFlags.Optional ? '?' : ''}`, inner);
        for (const { valueType } of checker.getIndexInfosOfType(type)) visit(valueType, `${path}.*`, inner);
      }
    };
    for (const [key, address] of pending) visit(this.find(address), key, new Map());
    return [...lines];
  }

  /** A branded type is named after its primitive. */
  private scalarName(type: Type): string {
    if (type.isBooleanLiteralType()) return String(type.value);
    const plain = type.isIntersectionType() ? type.getTypes().find((each) => !each.isObjectType()) : type;
    return this.checker.typeToString(plain ?? type);
  }
}
