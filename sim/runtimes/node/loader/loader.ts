/**
 * One process's module loader. It connects CommonJS (commonjs.ts) and ES modules (esm.ts), so that a file has
 * one instance however it is loaded.
 */
import { posix } from 'node:path';
import { type Flag, hasFlag } from '../../flags.ts';
import { builtinOf, isBuiltin, readOnlyBuiltinOf } from '../builtins.ts';
import { AddOnLoader } from './add_on_loader.ts';
import { withProbedConditions } from './condition_probes.ts';
import { coverageCollector } from './coverage_collector.ts';
import { isWithin, type Mounts } from '../../../host/mounts.ts';
import { reachGlobals, watchGlobals } from '../isolation.ts';
import { isTypeScriptHook } from '../launch/flags.ts';
import { simulatedPathOfUrl, urlOfSimulatedPath } from '../linux.ts';
import type { NodeProcess } from '../process.ts';
import {
  type CommonJsHost,
  type CommonJsModule,
  createModuleClass,
  makeRequire,
  type ModuleClass,
} from './commonjs.ts';
import { type CompiledModule, compileModule, needsSwc, scriptNameOf, type Source } from './compile.ts';
import { EsModule, type ExportNames, ForeignModule } from './esm.ts';
import type { ImportAttributes } from './esm_transform.ts';
import {
  builtinExportsOf,
  checkImport,
  commonJsExportsOf,
  directoryImportError,
  stripTypes,
  warnIfCompilerNeeded,
} from './plain_node.ts';
import { trackForBreakpoint } from './program_breakpoint.ts';
import type { Resolver } from './resolve.ts';
import { namesResponseClass } from './shared_response.ts';
import { compileWasm, wrapperOf } from './wasm.ts';

/** The extensions that an import may omit, as in a bundler. */
export const importExtensions = ['.js', '.json'];

/** Matches a segment that normalizing a path would remove: an empty one, `.` or `..`. */
const redundantSegment = /\/\.{0,2}(?:\/|$)/;

/** Splits an import's specifier into a request for `Resolver` and the query or fragment of its URL. */
export function parseSpecifier(specifier: string): readonly [request: string, suffix: string] {
  if (!/^file:|[?#%]/.test(specifier)) return [specifier, ''];
  const [, path, suffix = ''] = /^((?:\.|\/|file:)[^?#]*)(.*)$/s.exec(specifier) ?? [];
  if (path === undefined) return [specifier, ''];
  return [path.startsWith('file:') ? simulatedPathOfUrl(path) : decodeURIComponent(path), suffix];
}

/** Loads the modules of one process. */
export class Loader implements CommonJsHost {
  readonly process: NodeProcess;
  readonly mounts: Mounts;
  readonly resolver: Resolver;
  readonly addOns: AddOnLoader;
  readonly Module: ModuleClass;
  /** The simulated path of the entry module. */
  main = '';
  /** The simulated directory of the package behind `fetch`, once it is used. It patches no shared object. */
  fetchFolder: string | undefined;
  /** Whether it has loaded undici, or code that names one of its classes. See shared_response.ts. */
  needsOwnResponse = false;
  /** Returns the exports that a test runner provides in place of a package, if any. */
  stubOf: ((request: string) => object | undefined) | undefined;
  /** Whether TypeScript's CommonJS exports behave as with `tsc`. See `looseExports`. */
  hasLooseExports = false;
  /** Whether only the entry module's extension suggests that a compiler starts the program. */
  mayNeedCompiler = false;
  private readonly flags: readonly Flag[];
  /** The compiled WebAssembly files. */
  private readonly wasmModules = new Map<string, object>();
  private readonly esModules = new Map<string, EsModule>();
  private readonly foreignModules = new Map<string, ForeignModule>();

  constructor(process: NodeProcess, mounts: Mounts, resolver: Resolver, flags: readonly Flag[]) {
    this.flags = flags;
    this.process = process;
    this.mounts = mounts;
    this.resolver = resolver;
    this.addOns = new AddOnLoader(process, (filename) => resolver.read(filename));
    this.Module = createModuleClass(this);
  }

  /** Resolves a path against the process's working directory. */
  absolute(path: string): string {
    if (path.startsWith('/') && !redundantSegment.test(path)) return path;
    return posix.resolve(this.process.api.cwd?.() ?? '/app', path);
  }

  /** Returns the directories in the process's NODE_PATH. */
  nodePath(): string[] {
    const { NODE_PATH = '' } = (Reflect.get(this.process.api, 'env') ?? {}) as NodeJS.ProcessEnv;
    return NODE_PATH === '' ? [] : NODE_PATH.split(':').map((folder) => this.absolute(folder));
  }

  /** Compiles a module that is about to run. */
  compile(given: Source): CompiledModule {
    const source = needsSwc(given.filename) ? this.prepareTypeScript(given) : given;
    const isProbed = this.process.spec.probe !== undefined && !this.implementsFetch(source.filename);
    const compiled = compileModule(isProbed ? withProbedConditions(source) : source);
    const { filename, realPath } = source;
    for (const name of [filename, scriptNameOf(source)])
      this.process.scripts.set(name, { filename, realPath, sourceMap: compiled.sourceMap });
    // Stripping types keeps every offset.
    coverageCollector()?.track(compiled, given);
    trackForBreakpoint(this.process, compiled, source);
    if (this.implementsFetch(filename)) watchGlobals(compiled.globals);
    else reachGlobals(this.process, compiled.globals);
    this.needsOwnResponse ||= namesResponseClass(compiled, source.text);
    return compiled;
  }

  /** Returns TypeScript or JSX as it is for SWC, or as plain `node` would run it. */
  private prepareTypeScript(source: Source): Source {
    const { filename } = source;
    // A mock of the `replace` option is for detcd alone.
    if (!this.resolver.isPlainNode || this.resolver.isReplacement(filename)) {
      if (this.mayNeedCompiler) warnIfCompilerNeeded(this.process, source);
      return source;
    }
    return this.stripsTypes && !filename.endsWith('x') ? stripTypes(source) : { ...source, isStripped: true };
  }

  private get stripsTypes(): boolean {
    return !hasFlag(this.flags, '--no-strip-types');
  }

  /** Returns a built-in module that the file `from` requires. */
  builtinFor(specifier: string, from: string | null | undefined): object {
    if (from && this.implementsFetch(from)) return readOnlyBuiltinOf(this.process, specifier);
    return builtinOf(this.process, specifier);
  }

  private implementsFetch(filename: string): boolean {
    return this.fetchFolder !== undefined && isWithin(filename, this.fetchFolder);
  }

  /** `Module.prototype._compile`: runs a module's text, and leaves its exports in `module`. */
  runAsRequired(module: CommonJsModule, text: string, filename: string): unknown {
    const source = this.resolver.sourceOf(this.absolute(filename), text);
    const compiled = this.compile(source);
    if (compiled.record === undefined) {
      const scope = this.scopeOf(module, filename);
      if (compiled.isTypeScript && this.hasLooseExports) scope[0] = looseExports(module.exports as object);
      return compiled.run.apply(module.exports, scope);
    }
    const instance = this.esModules.get(source.filename) ?? this.createEsModule(source, compiled);
    instance.require();
    module.exports = requiredExports(instance.namespace);
    return undefined;
  }

  private scopeOf(module: CommonJsModule, filename: string): unknown[] {
    return [module.exports, this.Module[makeRequire](module), module, filename, posix.dirname(filename)];
  }

  /** `import(specifier)` in the file `from`. */
  async import(specifier: string, from: string, attributes: ImportAttributes = {}): Promise<object> {
    // Let the importer's own code finish first.
    await Promise.resolve();
    const module = this.moduleOf(specifier, from, attributes);
    const pending = { specifier, from };
    // The importer of a path is more likely to start the whole program than to probe for a package.
    if (!specifier.startsWith('.')) this.addOns.imports.add(pending);
    try {
      await (module instanceof EsModule ? module.import() : module.evaluate());
    } finally {
      this.addOns.imports.delete(pending);
    }
    return module.namespace;
  }

  /** `import.source(specifier)` in the file `from`. */
  importSource(specifier: string, from: string): object {
    const filename = this.resolveImport(parseSpecifier(specifier)[0], from);
    if (!filename.endsWith('.wasm'))
      throw Object.assign(
        new SyntaxError(`Source phase import object is not defined for module ${filename}`),
        { code: 'ERR_SOURCE_PHASE_NOT_DEFINED' },
      );
    return this.wasmModules.getOrInsertComputed(filename, () =>
      compileWasm(this.resolver.readBytes(filename)),
    );
  }

  /** Like `import`, for the simulated path of an ES module. */
  importFile(filename: string): Promise<object> {
    return this.import(urlOfSimulatedPath(filename).href, filename);
  }

  /** Makes the next import of each of the project's own modules evaluate it again. */
  forgetOwnModules(): void {
    const { Module, esModules, foreignModules } = this;
    for (const key of [...Object.keys(Module._cache), ...esModules.keys(), ...foreignModules.keys()]) {
      if (!key.startsWith('/') || key.includes('/node_modules/')) continue;
      delete Module._cache[key];
      esModules.delete(key);
      foreignModules.delete(key);
    }
  }

  /** `module.syncBuiltinESMExports`. */
  syncBuiltins(): void {
    for (const [key, module] of this.foreignModules) if (isBuiltin(key)) module.publish();
  }

  /** Returns the ES module for a source that has already been read. */
  createEsModule(source: Source, compiled: CompiledModule, suffix = ''): EsModule {
    const { filename } = source;
    const module = new EsModule({
      filename,
      compiled,
      addOns: this.addOns,
      isPlainNode: this.resolver.isPlainNode,
      dependency: ({ specifier, attributes, isSource }) => {
        if (!isSource) return this.moduleOf(specifier, filename, attributes);
        const compiledWasm = this.importSource(specifier, filename);
        return new ForeignModule(() => compiledWasm, false);
      },
      createMeta: () => this.metaOf(filename, suffix),
      commonJsScope: compiled.isTypeScript ? this.typeScriptScopeOf(filename) : [],
    });
    this.esModules.set(filename + suffix, module);
    return module;
  }

  /** TypeScript is often written to be compiled to CommonJS, so its ES modules also get `require`. */
  private typeScriptScopeOf(filename: string): unknown[] {
    const paths = this.Module._nodeModulePaths(posix.dirname(filename));
    const module = Object.assign(new this.Module(filename), { filename, paths });
    if (filename === this.main) Object.assign(this.process.api, { mainModule: module });
    return this.scopeOf(module, filename);
  }

  private metaOf(filename: string, suffix: string): object {
    const url = filename.startsWith('data:') ? filename : urlOfSimulatedPath(filename).href + suffix;
    const resolve = (specifier: string, given?: string | URL): string => {
      const parent = hasFlag(this.flags, '--experimental-import-meta-resolve') ? given : undefined;
      if (/^(?:\.{0,2}\/|[a-z]+:)/.test(specifier)) return new URL(specifier, parent ?? url).href;
      const found = this.resolveImport(
        specifier,
        parent === undefined ? filename : simulatedPathOfUrl(parent),
      );
      return isBuiltin(found) ? `node:${found.replace(/^node:/, '')}` : urlOfSimulatedPath(found).href;
    };
    const dirname = posix.dirname(filename);
    return Object.assign(Object.create(null), {
      dirname,
      filename,
      main: filename === this.main,
      resolve,
      url,
    });
  }

  private resolveImport(request: string, from: string): string {
    const found = this.resolver.resolve(request, from, 'import', importExtensions);
    if (found !== null) return found;
    if (request.startsWith('node:'))
      throw Object.assign(new Error(`No such built-in module: ${request}`), {
        code: 'ERR_UNKNOWN_BUILTIN_MODULE',
      });
    const path = /^[./]/.test(request) ? posix.resolve(posix.dirname(from), request) : undefined;
    if (path !== undefined && this.resolver.isPlainNode && this.resolver.kindOf(path) === 'directory')
      throw directoryImportError(path, from);
    const what = path === undefined ? `package '${request}'` : `module '${path}'`;
    throw Object.assign(new Error(`Cannot find ${what} imported from ${from}`), {
      code: 'ERR_MODULE_NOT_FOUND',
    });
  }

  private moduleOf(specifier: string, from: string, attributes: ImportAttributes): EsModule | ForeignModule {
    if (specifier.startsWith('data:')) return this.esModules.get(specifier) ?? this.dataModule(specifier);
    const stub = this.stubOf?.(specifier);
    if (stub !== undefined) return this.foreignModule(specifier, false, () => stub);
    const [request, suffix] = parseSpecifier(specifier);
    const filename = this.esModules.has(request) ? request : this.resolveImport(request, from);
    if (isTypeScriptHook(request)) this.resolver.isPlainNode = false;
    // A replacement need not have the form of the package that the program was written for.
    const isChecked =
      this.resolver.isPlainNode && ![filename, from].some((each) => this.resolver.isReplacement(each));
    // The entry module may have any name, and imports itself here.
    if (isChecked && filename !== from) checkImport(filename, attributes, this.stripsTypes);
    if (isBuiltin(filename)) {
      const name = `node:${filename.replace(/^node:/, '')}`;
      const findNames = () => builtinExportsOf(this.process, name);
      return this.foreignModule(
        name,
        false,
        () => builtinOf(this.process, name),
        isChecked ? findNames : undefined,
      );
    }
    const known = this.esModules.get(filename + suffix);
    if (known !== undefined) return known;
    if (filename.endsWith('.wasm')) {
      const url = urlOfSimulatedPath(filename).href;
      const source = {
        filename,
        realPath: null,
        text: wrapperOf(this.importSource(url, from), url),
        packageType: 'module',
      };
      return this.createEsModule(source, this.compile(source), suffix);
    }
    if (!/\.(?:json|node|cjs)$/.test(filename)) {
      const source = this.resolver.sourceOf(filename);
      const compiled = this.compile(source);
      if (compiled.record !== undefined) return this.createEsModule(source, compiled, suffix);
    }
    const findNames = () =>
      filename.endsWith('.json') ? new Set<string>() : commonJsExportsOf(this.resolver, filename);
    return this.foreignModule(
      filename + suffix,
      !this.resolver.isPlainNode && this.isForBundler(from),
      () => this.Module._load(filename),
      isChecked && !filename.endsWith('.node') ? findNames : undefined,
    );
  }

  /** Whether a file is TypeScript that Node would not take for an ES module by its name or its package. */
  private isForBundler(filename: string): boolean {
    return /\.(?:tsx?|jsx)$/.test(filename) && this.resolver.sourceOf(filename, '').packageType !== 'module';
  }

  private foreignModule(
    name: string,
    usesDefaultExport: boolean,
    load: () => unknown,
    findNames?: () => ExportNames | undefined,
  ): ForeignModule {
    const key = usesDefaultExport ? `${name}\ndefault` : name;
    return this.foreignModules.getOrInsertComputed(
      key,
      () => new ForeignModule(load, usesDefaultExport, findNames?.()),
    );
  }

  private dataModule(url: string): EsModule | ForeignModule {
    const [, type = '', body = ''] = /^data:([^,]*),(.*)$/s.exec(url) ?? [];
    const text = type.endsWith(';base64') ? Buffer.from(body, 'base64').toString() : decodeURIComponent(body);
    if (type.startsWith('application/json')) return this.foreignModule(url, false, () => JSON.parse(text));
    const source = { filename: url, realPath: null, text, packageType: 'module' };
    return this.createEsModule(source, this.compile(source));
  }
}

/**
 * SWC defines each export as a fixed getter, whereas `tsc` assigns it. Tests rely on the latter: they spy on
 * exports, and the decorators of an import cycle read a class as undefined before it is declared.
 */
function looseExports(exports: object): object {
  return new Proxy(exports, {
    defineProperty(_, name, descriptor) {
      if (descriptor.get === undefined) return Reflect.defineProperty(exports, name, descriptor);
      const get = (): unknown => {
        try {
          return descriptor.get?.();
        } catch {
          return undefined;
        }
      };
      const set = (value: unknown): boolean =>
        Reflect.defineProperty(exports, name, { value, writable: true });
      return Reflect.defineProperty(exports, name, { configurable: true, set, ...descriptor, get });
    },
  });
}

/** Returns what `require` gives for an ES module. */
function requiredExports(namespace: Readonly<Record<string, unknown>>): unknown {
  if ('module.exports' in namespace) return namespace['module.exports'];
  if (!('default' in namespace) || '__esModule' in namespace) return namespace;
  // Compiled ESM recognizes a default export by this marker.
  const marker = { __esModule: { value: true, enumerable: true } };
  return Object.preventExtensions(
    Object.create(null, { ...marker, ...Object.getOwnPropertyDescriptors(namespace) }),
  );
}
