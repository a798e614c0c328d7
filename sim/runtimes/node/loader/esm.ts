/**
 * Links and evaluates a process's ES modules, in the three phases of ECMA-262 16.2.1: load the whole graph,
 * connect each import to the binding that it names, and evaluate depth first.
 *
 * An import is a copy that its `Binding` keeps current (see esm_transform.ts).
 */
import type { AddOnLoader } from './add_on_loader.ts';
import { type CompiledModule, syntaxError } from './compile.ts';
import type { ImportEntry, ModuleRecord, ModuleRequest } from './esm_transform.ts';

type Namespace = Record<string, unknown>;
type Setter = (value: unknown) => void;

/** An exported variable, and the imports that copy it. */
class Binding {
  get: () => unknown;
  private readonly setters: Setter[] = [];
  /** Reading a variable before its declaration has run would throw. */
  isReadable: boolean;

  constructor(get: () => unknown, isReadable = true) {
    this.get = get;
    this.isReadable = isReadable;
  }

  subscribe(setter: Setter): void {
    this.setters.push(setter);
    if (this.isReadable) setter(this.get());
  }

  /** Updates the copies. The variable must have been initialized. */
  publish(): void {
    this.isReadable = true;
    for (const setter of this.setters) setter(this.get());
  }

  /** Updates the copies after an assignment, which may have been to another variable of the same name. */
  refresh(): void {
    if (this.isReadable) this.publish();
  }
}

function defineExports(namespace: Namespace, names: Iterable<string>, get: (name: string) => () => unknown) {
  for (const name of [...names].toSorted((a, b) => (a < b ? -1 : 1)))
    if (!Object.hasOwn(namespace, name))
      Object.defineProperty(namespace, name, { enumerable: true, get: get(name) });
  return namespace;
}

const createNamespace = (): Namespace => Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });

/** The names that Node would export, besides `default`. */
export interface ExportNames {
  has(name: string): boolean;
}

/** A CommonJS, JSON or built-in module, as an ES module sees it. */
export class ForeignModule {
  private readonly load: () => unknown;
  private readonly usesDefaultExport: boolean;
  private readonly known: ExportNames | undefined;
  private readonly bindings = new Map<string, Binding>();
  readonly namespace = createNamespace();
  readonly ownNamespace = new Binding(() => this.namespace);
  private loaded: { readonly exports: Namespace | null | undefined } | null = null;
  /** As in Node, every later import gets the same error. Only `require` evaluates the module again. */
  private failure: { readonly error: unknown } | null = null;

  /**
   * With `usesDefaultExport`, the default export of compiled ESM is its `default`, as in a bundler. Without
   * `known`, any property can be imported.
   */
  constructor(load: () => unknown, usesDefaultExport: boolean, known?: ExportNames) {
    this.known = known;
    this.load = load;
    this.usesDefaultExport = usesDefaultExport;
  }

  /** The names of its exports. Empty until it has been evaluated. */
  get names(): string[] {
    const exports = this.loaded?.exports;
    if (this.known instanceof Set) return [...(this.known as Set<string>)];
    return Object(exports) === exports && !Array.isArray(exports) ? Object.keys(exports as object) : [];
  }

  has(name: string): boolean {
    return name === 'default' || (this.known?.has(name) ?? true);
  }

  read(name: string): unknown {
    const exports = this.loaded?.exports;
    if (name === 'module.exports' && this.known !== undefined) return exports;
    const isWhole = name === 'default' && !(this.usesDefaultExport && exports?.['__esModule'] === true);
    return isWhole ? exports : exports?.[name];
  }

  bindingOf(name: string): Binding {
    return this.bindings.getOrInsertComputed(name, () => new Binding(() => this.read(name)));
  }

  evaluate(): undefined {
    if (this.failure !== null) throw this.failure.error;
    if (this.loaded !== null) return;
    try {
      this.loaded = { exports: this.load() as Namespace };
    } catch (error) {
      this.failure = { error };
      throw error;
    }
    defineExports(this.namespace, ['default', ...this.names], (name) => () => this.read(name));
    Object.preventExtensions(this.namespace);
    this.publish();
  }

  /** Copies the current properties to the importers, like `module.syncBuiltinESMExports`. */
  publish(): void {
    for (const binding of this.bindings.values()) binding.publish();
  }
}

async function* oneGeneratorStep(): AsyncGenerator<undefined> {
  yield;
}

/** The loader's interface for one ES module. */
export interface EsModuleHost {
  readonly filename: string;
  readonly compiled: CompiledModule;
  readonly addOns: AddOnLoader;
  /** Returns the module for one of its requests, without linking or evaluating it. */
  dependency(request: ModuleRequest): EsModule | ForeignModule;
  /** See `Resolver.isPlainNode`. */
  readonly isPlainNode: boolean;
  createMeta(): object;
  /** The values of `exports`, `require` and so on, which TypeScript files may use. */
  readonly commonJsScope: readonly unknown[];
}

/** The exports of each compiled module, by name. All its instances share them. */
const exportTables = new WeakMap<ModuleRecord, ReadonlyMap<string, number | ImportEntry>>();

/** One process's instance of an ES module. */
export class EsModule {
  private readonly host: EsModuleHost;
  private readonly record: ModuleRecord;
  private readonly exports: ReadonlyMap<string, number | ImportEntry>;
  private dependencies: readonly (EsModule | ForeignModule)[] = [];
  private variables: readonly Binding[] = [];
  private setters: readonly Setter[] = [];
  /** By the index of an import: the generator whose next step declares it. */
  private readonly scopes = new Map<number, Generator>();
  /** The bindings of names that only `export *` of a CommonJS module can supply. */
  private readonly lateBindings = new Map<string, Binding>();
  readonly ownNamespace = new Binding(() => this.namespace);
  private stars: readonly (EsModule | ForeignModule)[] | undefined;
  private body: Generator | AsyncGenerator | null = null;
  private object: Namespace | null = null;
  private state: 'new' | 'linked' | 'started' | 'finished' = 'new';
  private failure: { readonly error: unknown } | null = null;
  /** Settles when a module that waits for a top-level await has finished. */
  private pending: Promise<void> | undefined;

  constructor(host: EsModuleHost) {
    this.host = host;
    this.record = host.compiled.record as ModuleRecord;
    this.exports = exportTables.get(this.record) ?? new Map(this.record.exports);
    exportTables.set(this.record, this.exports);
  }

  get namespace(): Namespace {
    return (this.object ??= this.fillNamespace(createNamespace()));
  }

  /** Evaluates the module and its imports, for `import()`. */
  async import(): Promise<void> {
    // The first step of an async generator takes a few microtasks. Its second step must start synchronously.
    if (this.link().some((module) => module.record.hasTopLevelAwait)) await oneGeneratorStep().next();
    await this.evaluate();
  }

  /** Evaluates the module and its imports, for `require`. Throws if one of them has a top-level await. */
  require(): void {
    if (this.state === 'finished') return;
    if (this.link().some((module) => module.record.hasTopLevelAwait))
      throw Object.assign(
        new Error(
          `require() cannot be used on an ESM graph with top-level await. Use import() instead.\n  Requiring ${this.host.filename}`,
        ),
        { code: 'ERR_REQUIRE_ASYNC_MODULE' },
      );
    void this.evaluate();
  }

  /** Loads and links the graph below this module. Returns those of its ES modules that have not finished. */
  link(): EsModule[] {
    const graph = new Set<EsModule>([this]);
    for (const module of graph) {
      if (module.state === 'new') module.instantiate();
      for (const each of module.dependencies)
        if (each instanceof EsModule && each.state !== 'finished') graph.add(each);
    }
    const fresh = [...graph].filter(({ state }) => state === 'new');
    const links = fresh.map((module) => module.resolveImports());
    for (const [index, module] of fresh.entries()) {
      module.state = 'linked';
      module.connect(links[index] ?? []);
    }
    return [...graph];
  }

  private instantiate(): void {
    if (this.body !== null) return;
    const { host } = this;
    this.dependencies = this.record.requests.map((request) => host.dependency(request));
    let meta: object | undefined;
    const runtime = {
      link: (getters: (() => unknown)[], setters: Setter[]): void => {
        this.variables = getters.map((get, index) => new Binding(get, !this.record.lexical.includes(index)));
        this.setters = setters;
      },
      sync: (...indexes: number[]): void => indexes.forEach((index) => this.variables[index]?.publish()),
      set: (index: number, value: unknown): unknown => (this.variables[index]?.refresh(), value),
      get meta() {
        return (meta ??= host.createMeta());
      },
    };
    let generate = host.compiled.run(runtime, ...host.commonJsScope) as () => NonNullable<EsModule['body']>;
    for (const index of this.record.scopedImports) {
      const scope = generate() as Generator<typeof generate, never>;
      this.scopes.set(index, scope);
      generate = scope.next().value;
    }
    this.body = generate();
    void this.body.next();
  }

  /** Subscribes each import to its binding. A type has none. */
  private connect(bindings: readonly (Binding | null)[]): void {
    for (const [at, binding] of bindings.entries()) {
      const [scope, set] = [this.scopes.get(at), this.setters[at] as Setter];
      // A compiler's imports are undefined until then.
      if (binding?.isReadable === false && this.host.isPlainNode)
        binding.subscribe((value) => (scope?.next(), set(value)));
      else {
        scope?.next();
        binding?.subscribe(set);
      }
    }
  }

  private resolveImports(): (Binding | null)[] {
    const { imports, exports } = this.record;
    const { isTypeScript, importsTypes } = this.host.compiled;
    // TypeScript re-exports types like values.
    if (!isTypeScript)
      for (const [, source] of exports) if (typeof source !== 'number') this.required(source);
    const mayBeType = (entry: ImportEntry): boolean =>
      importsTypes ||
      (isTypeScript && exports.some(([, source]) => JSON.stringify(source) === JSON.stringify(entry)));
    return imports.map(
      (entry) => this.follow(entry, new Set()) ?? (mayBeType(entry) ? null : this.required(entry)),
    );
  }

  private required(entry: ImportEntry): Binding {
    const binding = this.follow(entry, new Set());
    if (binding !== null) return binding;
    const { specifier, line } = this.record.requests[entry.request] as ModuleRequest;
    const module = this.dependencies[entry.request];
    const problem =
      module instanceof ForeignModule && module.has('module.exports')
        ? `Named export '${entry.name}' not found. The requested module '${specifier}' is a CommonJS module, which may not support all module.exports as named exports.`
        : `The requested module '${specifier}' does not provide an export named '${entry.name}'`;
    throw syntaxError(this.host.filename, line, problem);
  }

  private follow({ request, name }: ImportEntry, seen: Set<string>): Binding | null {
    const module = this.dependencies[request] as EsModule | ForeignModule;
    if (name === null) return module.ownNamespace;
    if (module instanceof EsModule) return module.bindingOf(name, seen) ?? module.lateBindingOf(name);
    return module.has(name) ? module.bindingOf(name) : null;
  }

  /** ResolveExport of ECMA-262. Of two `export *` with the same name, the first wins. */
  private bindingOf(name: string, seen: Set<string>): Binding | null {
    const source = this.exports.get(name);
    if (typeof source === 'number') return this.variables[source] as Binding;
    const key = `${this.host.filename}\n${name}`;
    if (seen.has(key)) return null;
    seen.add(key);
    if (source !== undefined) return this.follow(source, seen);
    if (name === 'default') return null;
    for (const module of this.starSources())
      if (module instanceof EsModule && module.exports.has(name)) return module.bindingOf(name, seen);
    return null;
  }

  private lateBindingOf(name: string): Binding | null {
    const foreign = this.starSources()
      .filter((module) => module instanceof ForeignModule)
      .filter((module) => module.has(name));
    if (foreign.length === 0 || name === 'default') return null;
    const get = (): unknown =>
      foreign.map((module) => module.read(name)).find((value) => value !== undefined);
    return this.lateBindings.getOrInsertComputed(name, () => new Binding(get));
  }

  /** Returns the modules that `export *` reaches, directly or not. */
  private starSources(): readonly (EsModule | ForeignModule)[] {
    if (this.stars !== undefined) return this.stars;
    const found = new Set<EsModule | ForeignModule>();
    const visit = (module: EsModule): void => {
      for (const each of module.record.stars.map((request) => module.dependencies[request]))
        if (each !== undefined && !found.has(each) && found.add(each) && each instanceof EsModule)
          visit(each);
    };
    visit(this);
    return (this.stars = [...found]);
  }

  private fillNamespace(namespace: Namespace): Namespace {
    const inherited = this.starSources().flatMap((each) =>
      each instanceof EsModule ? [...each.exports.keys()] : each.names,
    );
    const bindings = new Map<string, Binding>();
    for (const name of [...this.exports.keys(), ...inherited.filter((each) => each !== 'default')]) {
      const binding = this.bindingOf(name, new Set()) ?? this.lateBindingOf(name);
      if (binding !== null) bindings.set(name, binding);
    }
    defineExports(namespace, bindings.keys(), (name) => {
      const binding = bindings.get(name) as Binding;
      return () => binding.get();
    });
    return this.state === 'finished' ? Object.preventExtensions(namespace) : namespace;
  }

  /** Returns a Promise if the module waits for a top-level await. In a cycle, it returns at once. */
  evaluate(): Promise<void> | undefined {
    if (this.failure !== null) throw this.failure.error;
    if (this.state !== 'linked') return this.pending;
    this.state = 'started';
    const fail = (error: unknown): never => {
      this.failure = { error };
      throw error;
    };
    const waits: Promise<void>[] = [];
    try {
      for (const module of this.dependencies) {
        const wait = module.evaluate();
        if (wait !== undefined) waits.push(wait);
      }
      return (this.pending = (
        waits.length === 0 ? this.run() : Promise.all(waits).then(() => this.run())
      )?.catch(fail));
    } catch (error) {
      // The earlier dependencies keep running. If one fails too, only its other importers get that error.
      for (const wait of waits) wait.catch(() => undefined);
      return fail(error);
    }
  }

  private run(): Promise<void> | undefined {
    const { addOns, filename } = this.host;
    let step;
    addOns.evaluating.push(filename);
    try {
      step = this.body?.next();
    } finally {
      addOns.evaluating.pop();
      // oxlint-disable-next-line no-unsafe-finally -- The second evaluation replaces the error.
      if (step === undefined && addOns.retries(filename)) return this.runAgain();
    }
    if (step instanceof Promise) return step.then(() => this.finish());
    this.finish();
    return undefined;
  }

  /** Evaluates a new body, behind the bindings that the importers already hold. */
  private runAgain(): Promise<void> | undefined {
    const { variables } = this;
    this.body = null;
    this.instantiate();
    for (const [at, binding] of variables.entries()) binding.get = (this.variables[at] as Binding).get;
    this.variables = variables;
    this.connect(this.resolveImports());
    return this.run();
  }

  private finish(): void {
    this.state = 'finished';
    this.pending = undefined;
    for (const binding of [...this.variables, ...this.lateBindings.values()]) binding.publish();
    if (this.object !== null && this.record.stars.length > 0) this.fillNamespace(this.object);
    else if (this.object !== null) Object.preventExtensions(this.object);
  }
}
