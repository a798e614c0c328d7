/**
 * `node:module` for one process. `require` takes the same route as in Node, and each step is looked up when
 * it is needed, because instrumentation and compilers replace them:
 *
 *     Module.prototype.require -> Module._load -> Module._resolveFilename
 *       -> Module.prototype.load -> Module._extensions[extension] -> Module.prototype._compile
 *
 * The steps that stay on the stack are `function`s, as in Node, so that shapes.ts adds no frames for them.
 */
import RealModule from 'node:module';
import { posix } from 'node:path';
import { msg } from '../../../base/message.ts';
import { isBuiltin } from '../builtins.ts';
import { isTypeScriptHook } from '../launch/flags.ts';
import { simulatedPathOfUrl } from '../linux.ts';
import { type Callback, locationOf, type NodeProcess, unavailableError, replaceMembers } from '../process.ts';
import { followLibrary } from '../served_requests.ts';
import { simulatedAddOnOf } from '../add_ons.ts';
import type { AddOnLoader } from './add_on_loader.ts';
import { nodeModulePaths, type Resolver } from './resolve.ts';

/** The object that a program sees as `module`. */
export interface CommonJsModule {
  id: string;
  path: string;
  exports: unknown;
  filename: string | null;
  loaded: boolean;
  children: CommonJsModule[];
  paths?: string[];
  parent?: CommonJsModule | null | undefined;
  require(request: string): unknown;
  load(filename: string): void;
  _compile(text: string, filename: string): unknown;
}

/** The caller of `_load`. Libraries also pass objects of their own. */
type Parent = Partial<CommonJsModule> | null | undefined;

/** The parts of `Module` that the loader calls. */
export interface ModuleClass {
  new (id?: string, parent?: Parent): CommonJsModule;
  _cache: Record<string, CommonJsModule | undefined>;
  _extensions: Record<string, (module: CommonJsModule, filename: string) => void>;
  _load(request: string, parent?: Parent, isMain?: boolean): unknown;
  _resolveFilename(request: string, parent?: Parent, isMain?: boolean, options?: ResolveOptions): string;
  _nodeModulePaths(folder: string): string[];
  /** Creates the `require` function of a module. */
  [makeRequire](module: CommonJsModule): Callback;
}

/** The loader's interface for `Module`. */
export interface CommonJsHost {
  readonly stubOf: ((request: string) => object | undefined) | undefined;
  readonly process: NodeProcess;
  readonly resolver: Resolver;
  readonly addOns: AddOnLoader;
  absolute(path: string): string;
  nodePath(): string[];
  builtinFor(specifier: string, from: string | null | undefined): object;
  runAsRequired(module: CommonJsModule, text: string, filename: string): unknown;
  syncBuiltins(): void;
}

interface ResolveOptions {
  readonly paths?: readonly string[];
}

/** The key of the one member of `ModuleClass` that programs do not see. */
export const makeRequire = Symbol('makeRequire');

const wrapper = ['(function (exports, require, module, __filename, __dirname) { ', '\n});'];

function codedError(Type: ErrorConstructor, code: string, message: string, fields: object = {}): Error {
  return Object.assign(new Type(message), { code }, fields);
}

function checkRequest(name: string, request: unknown): void {
  if (typeof request !== 'string')
    throw codedError(TypeError, 'ERR_INVALID_ARG_TYPE', `The "${name}" argument must be of type string.`);
  if (request === '')
    throw codedError(
      TypeError,
      'ERR_INVALID_ARG_VALUE',
      `The argument '${name}' must be a non-empty string.`,
    );
}

function notFound(request: string, parent: Parent): Error {
  const requireStack: string[] = [];
  for (let each = parent; each; each = each.parent) requireStack.push(each.filename ?? each.id ?? '');
  const stack = requireStack.length === 0 ? '' : `\nRequire stack:\n- ${requireStack.join('\n- ')}`;
  return codedError(Error, 'MODULE_NOT_FOUND', `Cannot find module '${request}'${stack}`, { requireStack });
}

/** Creates a process's `Module`. */
export function createModuleClass(loader: CommonJsHost): ModuleClass {
  const { process } = loader;
  // Libraries call the constructor on objects of their own, so it cannot be a class.
  const Module = function Module(this: CommonJsModule, id = '', parent?: Parent) {
    this.id = id;
    this.path = posix.dirname(id);
    this.exports = {};
    this.filename = null;
    this.loaded = false;
    this.children = [];
    Object.defineProperty(this, 'parent', { value: parent, writable: true, configurable: true });
    parent?.children?.push(this);
  } as unknown as ModuleClass;
  const tolerate = (api: string) => () => {
    const message = msg('node/loader-hooks-ignored', '{api} has no effect: loader hooks do not run', { api });
    process.system.send.warn(message, locationOf());
    // The hooks may be those of a compiler.
    loader.resolver.isPlainNode = false;
    return api === 'module.register' ? undefined : { deregister: () => undefined };
  };
  const { builtinModules, SourceMap } = RealModule;
  replaceMembers(Module.prototype, instanceMethods(loader, Module), RealModule.prototype);
  const statics = {
    ...loadingFunctions(loader, Module),
    _cache: Object.create(null),
    _pathCache: Object.create(null),
    // Each `require` lists its keys, which V8 does slowly for an object from `Object.create(null)`.
    _extensions: Object.setPrototypeOf(
      replaceMembers({}, extensionsOf(loader), Reflect.get(RealModule, '_extensions')),
      null,
    ),
    _nodeModulePaths: (folder: string) => nodeModulePaths(loader.absolute(folder)),
    _initPaths: () => undefined,
    _preloadModules: (requests: string[] = []) => requests.forEach((each) => Module._load(each)),
    globalPaths: [],
    builtinModules: builtinModules.filter((name) => !name.startsWith('internal/')),
    isBuiltin,
    wrapper: [...wrapper],
    wrap: (script: string) => wrapper.join(script),
    runMain: (entry = process.api.argv?.[1] ?? '') => Module._load(entry, null, true),
    syncBuiltinESMExports: () => loader.syncBuiltins(),
    SourceMap,
    findSourceMap: () => undefined,
    register: tolerate('module.register'),
    ...onlyIfInNode({
      registerHooks: tolerate('module.registerHooks'),
      constants: Reflect.get(RealModule, 'constants'),
      findPackageJSON() {
        throw unavailableError(
          'module.findPackageJSON',
          msg('node/advice-require-resolve', 'use require.resolve'),
        );
      },
      // Status 3 is DISABLED.
      enableCompileCache: () => ({ status: 3 }),
      flushCompileCache: () => undefined,
      getCompileCacheDir: () => undefined,
      getSourceMapsSupport: () => ({ enabled: false, nodeModules: false, generatedCode: false }),
      setSourceMapsSupport: () => undefined,
      stripTypeScriptTypes: Reflect.get(RealModule, 'stripTypeScriptTypes'),
    }),
  };
  return replaceMembers(Object.assign(Module, { Module }), statics, RealModule);
}

function onlyIfInNode(members: object): object {
  return Object.fromEntries(Object.entries(members).filter(([name]) => name in RealModule));
}

function loadingFunctions(loader: CommonJsHost, Module: ModuleClass) {
  const { process, resolver, addOns } = loader;
  const lookupPaths = (request: string, parent: Parent): string[] | null => {
    if (isBuiltin(request)) return null;
    if (/^\.\.?(?:\/|$)/.test(request)) return [posix.dirname(parent?.filename ?? './x')];
    return [...(parent?.paths ?? []), ...loader.nodePath()];
  };
  const find = (request: string, from: string, folders?: () => readonly string[]): string | null =>
    resolver.resolve(request, from, 'require', Object.keys(Module._extensions), folders);
  const inFolder = (folder: string): string => posix.join(loader.absolute(folder), '[require]');
  return {
    _resolveLookupPaths: lookupPaths,
    _findPath: (request: string, paths: readonly string[] | null) =>
      (posix.isAbsolute(request) ? ['/'] : (paths ?? []))
        .map((folder) => find(posix.resolve(loader.absolute(folder), request), inFolder(folder)))
        .find((found) => found !== null) ?? false,
    _resolveFilename(request: string, parent?: Parent, _isMain?: boolean, options?: ResolveOptions): string {
      const found =
        options?.paths === undefined
          ? find(request, parent?.filename ?? inFolder('.'), () => lookupPaths(request, parent) ?? [])
          : options.paths.map((folder) => find(request, inFolder(folder))).find((each) => each !== null);
      if (typeof found !== 'string') throw notFound(request, parent);
      return found;
    },
    _load: function (request: string, parent?: Parent, isMain = false): unknown {
      if (request.startsWith('node:')) {
        if (isBuiltin(request)) return loader.builtinFor(request, parent?.filename);
        throw codedError(Error, 'ERR_UNKNOWN_BUILTIN_MODULE', `No such built-in module: ${request}`);
      }
      // A program that loads a compiler, or registers one, does not depend on Node's rules.
      if (resolver.isPlainNode && (isTypeScriptHook(request) || '.ts' in Module._extensions))
        resolver.isPlainNode = false;
      const provided = loader.stubOf?.(request);
      if (provided !== undefined) return provided;
      // The package `bindings` searches for a compiled add-on, which a simulated one need not have.
      const bindings = request === 'bindings' ? simulatedAddOnOf(parent?.filename ?? '') : undefined;
      if (bindings !== undefined) return bindings;
      if (/^[./].*\.node$/.test(request) && parent?.filename && find(request, parent.filename) === null) {
        const stub = addOns.loadUnbuilt(posix.resolve(posix.dirname(parent.filename), request));
        if (stub !== undefined) return stub;
      }
      const filename = Module._resolveFilename(request, parent, isMain);
      const cached = Module._cache[filename];
      if (cached !== undefined) {
        if (parent?.children?.includes(cached) === false) parent.children.push(cached);
        return cached.exports;
      }
      if (isBuiltin(filename)) return loader.builtinFor(filename, parent?.filename);
      const module = (Module._cache[filename] = new Module(filename, parent));
      if (isMain) Object.assign(process.api, { mainModule: Object.assign(module, { id: '.' }) });
      let hasLoaded = false;
      addOns.evaluating.push(filename);
      // Catching and throwing again would move the place at which a debugger stops.
      try {
        module.load(filename);
        hasLoaded = true;
      } finally {
        addOns.evaluating.pop();
        if (!hasLoaded) {
          delete Module._cache[filename];
          if (parent?.children) parent.children = parent.children.filter((each) => each !== module);
          // oxlint-disable-next-line no-unsafe-finally -- The second evaluation replaces the error.
          if (addOns.retries(filename)) return Module._load(request, parent, isMain);
        }
      }
      return module.exports;
    },
    createRequire(from: string | URL): Callback {
      const path = String(from).startsWith('file:') ? simulatedPathOfUrl(String(from)) : String(from);
      if (!posix.isAbsolute(path))
        throw codedError(
          TypeError,
          'ERR_INVALID_ARG_VALUE',
          `The argument 'filename' must be a file URL object, file URL string, or absolute path string. Received '${path}'`,
        );
      const filename = path.endsWith('/') ? `${path}noop.js` : path;
      const paths = Module._nodeModulePaths(posix.dirname(filename));
      return Module[makeRequire](Object.assign(new Module(filename), { filename, paths }));
    },
    [makeRequire](module: CommonJsModule): Callback {
      // These are too many to shape one by one. Old code calls `new require('events').EventEmitter`.
      function resolve(request: string, options?: ResolveOptions): string {
        checkRequest('request', request);
        return Module._resolveFilename(request, module, false, options);
      }
      function require(request: unknown): unknown {
        return module.require(request as string);
      }
      resolve.paths = function paths(request: string) {
        return lookupPaths(request, module);
      };
      require.resolve = resolve;
      require.main = Reflect.get(process.api, 'mainModule') as unknown;
      require.extensions = Module._extensions;
      require.cache = Module._cache;
      return require;
    },
  };
}

function instanceMethods(loader: CommonJsHost, Module: ModuleClass): object & ThisType<CommonJsModule> {
  return {
    isPreloading: false,
    require: function (request: string): unknown {
      checkRequest('id', request);
      return Module._load(request, this, false);
    },
    load: function (filename: string): void {
      this.filename = filename;
      this.paths = Module._nodeModulePaths(posix.dirname(filename));
      Module._extensions[extensionOf(filename, Module._extensions)]?.(this, filename);
      followLibrary(loader.process, filename, this);
      this.loaded = true;
    },
    _compile: function (text: string, filename: string): unknown {
      return loader.runAsRequired(this, text, filename);
    },
  };
}

/** Returns a file's longest registered extension, so `.test.js` before `.js`. The default is `.js`. */
function extensionOf(filename: string, registered: object): string {
  const name = posix.basename(filename);
  for (let dot = name.indexOf('.'); dot !== -1; dot = name.indexOf('.', dot + 1))
    if (name.slice(dot) in registered) return name.slice(dot);
  return '.js';
}

function extensionsOf({ resolver, addOns }: CommonJsHost): ModuleClass['_extensions'] {
  return {
    '.js': function (module, filename) {
      module._compile(resolver.read(filename), filename);
    },
    '.json'(module, filename) {
      const text = resolver.read(filename);
      try {
        module.exports = JSON.parse(text);
      } catch (error) {
        (error as Error).message = `${filename}: ${(error as Error).message}`;
        throw error;
      }
    },
    '.node'(module, filename) {
      module.exports = addOns.load(filename);
    },
  };
}
