/**
 * Compiles a module's source to a function. ES modules are rewritten first (esm_transform.ts), and TypeScript
 * and JSX go through SWC before that.
 *
 * A compiled function has no state, so all processes and runs share it, along with V8's optimized code. The
 * output of the two transforms is also cached on disk.
 */
import { createRequire, SourceMap, type SourceMapPayload } from 'node:module';
import { dirname } from 'node:path';
import { compileFunction } from 'node:vm';
import type * as Swc from '@swc/wasm';
import type { TsConfigJson, TsConfigResult } from 'get-tsconfig';
import { BoundedMap } from '../../../base/bounded_map.ts';
import { cachedOnDisk } from '../../../host/disk_cache.ts';
import { cacheEntriesMax, HostCache } from '../../../host/inputs.ts';
import { findTsconfig } from '../tsconfig.ts';
import { globalsMentionedIn, outsideProcesses } from '../isolation.ts';
import { type Callback, sendHeartbeat } from '../process.ts';
import { babelParser, parserDirectory } from '../babel_parser.ts';
import { type ConditionHook, conditionHookName } from '../instrument_conditions.ts';
import { EsmTransform, type ModuleRecord } from './esm_transform.ts';

/** A module's text and what determines its meaning. */
export interface Source {
  /** The simulated path. */
  readonly filename: string;
  /** The file's place in the real project, or null if it has none. */
  readonly realPath: string | null;
  readonly text: string;
  /** The `type` of the nearest package.json. */
  readonly packageType: unknown;
  /** Whether Node has replaced its types with spaces, so that it is JavaScript whatever its name. */
  readonly isStripped?: boolean;
  /** Set if an experiment has rewritten the conditions in `text`, which then call this. */
  readonly conditionHook?: ConditionHook;
}

/** A module that is ready to run. */
export interface CompiledModule {
  /** Takes `commonJsParameters`. An ES module takes `$detcd`, and then those only if `isTypeScript`. */
  readonly run: Callback;
  /** Present for an ES module. */
  readonly record?: ModuleRecord;
  /** Whether SWC compiled it, which also applies to JSX. */
  readonly isTypeScript: boolean;
  /** Whether it has decorator metadata, which names imported types as if they were values. */
  readonly importsTypes: boolean;
  /** The global variables that its text names. */
  readonly globals: readonly string[];
  /** SWC's output, if it compiled the module. */
  readonly translation?: string;
  /** Maps the compiled code to the source, if their lines differ. */
  readonly sourceMap?: () => SourceMap;
}

type Translation = Pick<Swc.Output, 'code' | 'map'> & { readonly record?: ModuleRecord };

/** One compilation of a file. `options` stands for those of its tsconfig.json. */
interface Version {
  readonly source: Source;
  readonly options: string;
  readonly module: CompiledModule;
}

const requireReal = createRequire(import.meta.url);
const commonJsParameters = ['exports', 'require', 'module', '__filename', '__dirname'];
const compiled = new BoundedMap<string, readonly Version[]>(cacheEntriesMax);
/** Limits the memory for a file that programs keep rewriting. */
const versionsMax = 16;
const tsconfigs = new HostCache<{ readonly found: TsConfigResult | null; readonly key: string }>();
/** A debugger finds a script by its real path. */
const isDebugging = Boolean(process.env['DETCD_INSPECT']);

/** Whether a file is TypeScript or JSX. */
export function needsSwc(filename: string): boolean {
  return /\.(?:[cm]?ts|[tj]sx)$/.test(filename);
}

/** Returns the tsconfig.json that applies to a real file. */
export function tsconfigOf(realPath: string): TsConfigResult | null {
  return lookUpTsconfig(realPath).found;
}

function lookUpTsconfig(realPath: string) {
  return tsconfigs.get(dirname(realPath), () =>
    outsideProcesses(() => {
      const found = findTsconfig(realPath);
      return { found, key: JSON.stringify(found?.config.compilerOptions) };
    }),
  );
}

/** Returns the name under which V8 knows a module's code. */
export function scriptNameOf({ filename, realPath }: Pick<Source, 'filename' | 'realPath'>): string {
  return isDebugging ? (realPath ?? filename) : filename;
}

/** Compiles a module, or returns it from the cache. Throws a SyntaxError that names the file and the line. */
export function compileModule(source: Source): CompiledModule {
  const { filename, realPath, text, packageType } = source;
  const usesSwc = needsSwc(filename) && source.isStripped !== true;
  const options = realPath !== null && usesSwc ? lookUpTsconfig(realPath).key : '';
  const versions = compiled.get(realPath ?? filename) ?? [];
  const known = versions.find(
    (each) =>
      each.source.text === text &&
      each.source.filename === filename &&
      each.source.realPath === realPath &&
      each.source.packageType === packageType &&
      each.source.isStripped === source.isStripped &&
      each.options === options,
  );
  if (known !== undefined) return known.module;
  // Compiling can be slow, and must not count as blocking the event loop.
  sendHeartbeat(true);
  try {
    const module = usesSwc ? compileTypeScript(source) : compileJavaScript(source);
    compiled.set(realPath ?? filename, [{ source, options, module }, ...versions].slice(0, versionsMax));
    return module;
  } finally {
    sendHeartbeat();
  }
}

function compileJavaScript(source: Source): CompiledModule {
  const { filename, text, packageType } = source;
  const traits = { isTypeScript: false, importsTypes: false, globals: globalsMentionedIn(text) };
  const asModule = (): CompiledModule => {
    const record = outsideProcesses(() =>
      cachedOnDisk([...transformInputs(), text], () => transformEsm(filename, text)),
    );
    return { ...traits, record, run: toFunction(source, record.code, ['$detcd'], record.headerLength) };
  };
  const isCjs = /\.c[jt]s$/.test(filename);
  if (/\.(?:m[jt]s|wasm)$/.test(filename) || (packageType === 'module' && !isCjs)) return asModule();
  try {
    return { ...traits, run: toFunction(source, text, commonJsParameters) };
  } catch (error) {
    // Like Node, detect the syntax of a file whose package has no `type`.
    if (isCjs || packageType === 'commonjs') throw error;
    try {
      return asModule();
    } catch (moduleError) {
      // It is invalid in both formats, so report the error of the one that it seems to have.
      throw /import|export|await|declared/.test(String(error)) ? moduleError : error;
    }
  }
}

function compileTypeScript(source: Source): CompiledModule {
  const { filename, realPath, text, packageType } = source;
  const [options, { code, map = '', record }] = outsideProcesses(() => {
    const found = (realPath === null ? null : tsconfigOf(realPath))?.config.compilerOptions ?? {};
    const inputs = [...transformInputs(), filename, packageType, found, text];
    return [found, cachedOnDisk(inputs, () => translate(source, found))] as const;
  });
  const payload = (): SourceMapPayload => ({
    ...JSON.parse(map),
    sources: [scriptNameOf(source)],
    sourcesContent: [text],
  });
  const comment = isDebugging
    ? `\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(JSON.stringify(payload())).toString('base64')}`
    : '';
  let sourceMap: SourceMap | undefined;
  return {
    run: record
      ? toFunction(source, record.code + comment, ['$detcd', ...commonJsParameters], record.headerLength)
      : toFunction(source, code + comment, commonJsParameters),
    ...(record && { record }),
    isTypeScript: true,
    importsTypes: options.emitDecoratorMetadata === true,
    globals: globalsMentionedIn(text),
    translation: code,
    sourceMap: () => (sourceMap ??= new SourceMap(payload())),
  };
}

/** A TypeScript file is CommonJS if `tsc` would emit that. Otherwise its syntax decides. */
function translate(source: Source, options: TsConfigJson.CompilerOptions): Translation {
  const { filename, packageType } = source;
  const asCommonJs = (): Translation => {
    const output = runSwc(source, options, { type: 'commonjs', ignoreDynamic: true });
    if (options.esModuleInterop === true) return output;
    // Without that option, `import * as request from 'supertest'` can be called. SWC uses the same helper
    // for `import express, { Router }`, which needs `default`.
    const callable = 'new globalThis.Proxy($1, { get: (f, key) => (key === "default" ? f : f[key]) })';
    const helper = /^function _interop_require_wildcard\((\w+).*\{$/m;
    return {
      ...output,
      code: output.code.replace(
        helper,
        `$& if (typeof $1 === "function" && !$1.__esModule) return ${callable};`,
      ),
    };
  };
  const mayBeCommonJs = filename.endsWith('.cts') || (!filename.endsWith('.mts') && packageType !== 'module');
  let asModule;
  try {
    asModule = runSwc(source, options, { type: 'es6' });
  } catch (error) {
    // Only CommonJS has `import x = require()` and `export =`. A syntax error is thrown again.
    if (mayBeCommonJs) return asCommonJs();
    throw error;
  }
  const record = transformEsm(filename, asModule.code);
  const isPlain = record.requests.length === 0 && record.exports.length === 0;
  const prefersCommonJs = mayBeCommonJs && (isPlain || /^(?:commonjs|node)/i.test(options.module ?? ''));
  const isCommonJs = filename.endsWith('.cts') || record.assignsModuleExports || prefersCommonJs;
  if (!isCommonJs || record.hasTopLevelAwait || record.usesImportMeta) return { ...asModule, record };
  return asCommonJs();
}

function runSwc({ filename, text }: Source, options: TsConfigJson.CompilerOptions, module: Swc.ModuleConfig) {
  const isLegacy = options.experimentalDecorators === true;
  const hasOldTarget = /^es(?:[356]|201\d|202[01])$/i.test(options.target ?? '');
  const decoratorMetadata = isLegacy && options.emitDecoratorMetadata === true;
  const { jsxFactory: pragma, jsxFragmentFactory: pragmaFrag, jsxImportSource: importSource } = options;
  const transform = {
    ...(isLegacy ? { legacyDecorator: true, decoratorMetadata } : { decoratorVersion: '2023-11' }),
    useDefineForClassFields:
      options.useDefineForClassFields ??
      !(hasOldTarget || (decoratorMetadata && options.target === undefined)),
    react:
      options.jsx === 'react'
        ? { runtime: 'classic', pragma, pragmaFrag }
        : { runtime: 'automatic', importSource },
  };
  try {
    const { code, map = '' } = (requireReal('@swc/wasm') as typeof Swc).transformSync(text, {
      filename,
      swcrc: false,
      sourceMaps: true,
      inputSourceMap: false,
      inlineSourcesContent: false,
      module,
      // The package's type definitions lag behind its options.
      jsc: {
        target: 'esnext',
        parser: { syntax: 'typescript', decorators: true, tsx: filename.endsWith('x') },
        transform,
        keepClassNames: true,
        experimental: { keepImportAttributes: true },
      } as unknown as Swc.JscConfig,
    });
    return { code, map };
  } catch (error) {
    // SWC throws a drawing of the source with the problem above it.
    const [, problem = String(error), line = '1'] = /x (.*)\n.*:(\d+):\d+\]/.exec(String(error)) ?? [];
    throw syntaxError(filename, Number(line), problem);
  }
}

function transformEsm(filename: string, text: string): ModuleRecord {
  const { parse } = babelParser(requireReal);
  try {
    const { program } = parse(text, {
      sourceType: 'module',
      attachComment: false,
      createParenthesizedExpressions: true,
      plugins: ['sourcePhaseImports'],
    });
    return new EsmTransform(text).run(program);
  } catch (error) {
    const { loc, message } = error as Error & { readonly loc?: { readonly line: number } };
    throw loc === undefined ? error : syntaxError(filename, loc.line, message.replace(/ \(\d+:\d+\)$/, ''));
  }
}

let knownInputs: readonly unknown[] | undefined;

/** Returns what identifies the transforms in a cache key. */
function transformInputs(): readonly unknown[] {
  return (knownInputs ??= [
    ...['@swc/wasm', parserDirectory].map((name) => requireReal(`${name}/package.json`).version),
    ...[EsmTransform, translate, runSwc, transformEsm].map(String),
  ]);
}

/** Creates an error whose stack starts with its location, like those of V8's parser. */
export function syntaxError(filename: string, line: number, problem: string): SyntaxError {
  const error = new SyntaxError(problem);
  error.stack = `${filename}:${line}\n\n${error.stack}`;
  return error;
}

function toFunction(source: Source, code: string, parameters: string[], headerLength = 0): Callback {
  const options = { filename: scriptNameOf(source), columnOffset: 0 - headerLength };
  const { conditionHook } = source;
  if (conditionHook === undefined) return compileFunction(code, parameters, options) as Callback;
  const run = compileFunction(code, [...parameters, conditionHookName], options) as Callback;
  return function (this: unknown, ...args) {
    return run.call(this, ...parameters.map((_, at) => args[at]), conditionHook);
  };
}
