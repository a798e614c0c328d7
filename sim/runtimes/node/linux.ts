/**
 * Makes Node's own JavaScript behave as on Linux, whatever the host is. Otherwise a program on Windows would
 * get `\app\data` from `path.join`, and one on macOS would log other error numbers, which changes the digest.
 *
 * The runtime reads the real disk with the thread's own `fs`, `path` and `url`, so those stay the host's.
 * Only programs and the private instances of Node's modules (`instantiateBuiltin`) get the substitutes.
 */
import { posix } from 'node:path';
import thread from 'node:process';
import url from 'node:url';
import { builtinOf, defineBuiltin, overrideBuiltin } from './builtins.ts';
import { instantiateBuiltin, internalBinding, requireInternal, substitutes } from './internals.ts';
import { errnos, fileConstants, signals } from '../javascript/linux_constants.ts';

/** Returns the path on a machine for a `file:` URL. */
export function simulatedPathOfUrl(given: string | URL, options?: url.FileUrlToPathOptions): string {
  return url.fileURLToPath(given, { windows: false, ...options });
}

/** Returns the `file:` URL for a path on a machine. */
export function urlOfSimulatedPath(path: string, options?: url.PathToFileUrlOptions): URL {
  return url.pathToFileURL(path, { windows: false, ...options });
}

/** Linux on ARM has other flags for `open`. */
const isLikeMachines = thread.platform === 'linux' && thread.arch === 'x64';
const linuxThread = Object.create(thread, { platform: { value: 'linux' } }) as object;

function substituteModule(id: string, members: object): void {
  const descriptors = Object.getOwnPropertyDescriptors(members);
  substitutes.modules.set(id, Object.create(requireInternal(id) as object, descriptors) as object);
}

function substituteErrors(): void {
  const uv = internalBinding('uv') as { getErrorMap(): Map<number, [code: string, message: string]> };
  const hostErrors = [...uv.getErrorMap()];
  // libuv's own errors, such as EOF, have the same number everywhere.
  const errors = hostErrors.map(([number, error]) => {
    const linux = Reflect.get(errnos, error[0]) as number | undefined;
    return [linux === undefined ? number : -linux, error] as const;
  });
  const known = errors.filter(([number, [code]]) => code in errnos || number <= -3000);
  // Node looks up `errmap` whenever it creates an error, also one of the real disk.
  const errmap = new Map([...hostErrors, ...known]);
  Object.assign(uv, {
    errmap,
    getErrorMap: () => new Map(known),
    getErrorMessage: (number: number) => errmap.get(number)?.[1] ?? `Unknown system error ${number}`,
  });
  const numbers = Object.fromEntries(known.map(([number, [code]]) => [`UV_${code}`, number]));
  substitutes.bindings.set('uv', { ...uv, ...numbers });
}

function substituteConstants(): void {
  const host = internalBinding('constants') as { readonly os: object };
  const os = { ...host.os, errno: errnos, signals };
  substitutes.bindings.set('constants', { ...host, os, fs: fileConstants });
  const { convertToValidSignal } = instantiateBuiltin('internal/util') as Record<string, unknown>;
  substituteModule('internal/util', { convertToValidSignal, isWindows: false, isMacOS: false });
  overrideBuiltin('os', () => ({ constants: os, EOL: '\n', devNull: '/dev/null' }));
  defineBuiltin('constants', () => instantiateBuiltin('constants') as object);
}

function substitutePaths(): void {
  const conversions = { fileURLToPath: simulatedPathOfUrl, pathToFileURL: urlOfSimulatedPath };
  const { isURL } = requireInternal('internal/url') as { readonly isURL: (value: unknown) => value is URL };
  const toPathIfFileURL = (path: unknown): unknown => (isURL(path) ? simulatedPathOfUrl(path) : path);
  substitutes.modules.set('path', posix);
  substituteModule('internal/url', { ...conversions, toPathIfFileURL });
  defineBuiltin('path', (process) => builtinOf(process, 'path/posix'));
  overrideBuiltin('url', () => conversions);
}

/** Installs the substitutes. Call it before any private instance of `fs` or `net` is created. */
export function installLinux(): void {
  if (isLikeMachines) return;
  substituteErrors();
  substituteConstants();
  substitutePaths();
}

/**
 * Loads the thread's instance of a module, such as `net`, with the substitutes. The thread must not have
 * loaded it yet, and must not use it for the host.
 */
export function loadAsOnLinux(id: string): void {
  if (isLikeMachines) return;
  const { loadBuiltinModule } = requireInternal('internal/modules/helpers') as {
    readonly loadBuiltinModule: (id: string) => object;
  };
  // Only an instance leads to the class that has the table of Node's modules.
  const table = Reflect.get(loadBuiltinModule('path').constructor, 'map') as Map<string, object>;
  const module = Object.assign(table.get(id) as { exports: object }, { loaded: true });
  instantiateBuiltin(id, { module, process: linuxThread });
}
