/** Applies Node's flags and variables to a process, or refuses them. launch/flag_support.ts lists them. */
import type * as Dns from 'node:dns';
import type * as Fs from 'node:fs';
import type * as Net from 'node:net';
import { msg } from '../../base/message.ts';
import { type Flag, hasFlag, valuesOf } from '../flags.ts';
import { builtinOf } from './builtins.ts';
import { supportOf, variableSupport } from './launch/flag_support.ts';
import { isTypeScriptHook } from './launch/flags.ts';
import { type NodeProcess, notSimulatedStub } from './process.ts';

type Variables = Readonly<Record<string, string | undefined>>;

/** Whether these variables name a proxy for HTTP. */
export function namesProxy(env: Variables): boolean {
  return Object.entries(env).some(([name, value]) => /^https?_proxy$/i.test(name) && value);
}

/** Returns the flags and variables that would change the program's behaviour, but are not simulated. */
function findRefused(flags: readonly Flag[], env: Variables): string[] {
  const refused = flags.flatMap(({ name, value = '', words }) => {
    if (name === '--experimental-loader') return isTypeScriptHook(value) ? [] : words.join(' ');
    if (name === '--use-env-proxy') return namesProxy(env) ? name : [];
    return (supportOf(name) ?? 'refused') === 'refused' ? (words[0]?.split('=', 1)[0] ?? name) : [];
  });
  for (const [name, support] of variableSupport) {
    // Node takes only 1 for true.
    const isSet = name.startsWith('NODE_PRESERVE_') ? env[name] === '1' : Boolean(env[name]);
    if (support === 'refused' && isSet) refused.push(name);
  }
  if (env['NODE_USE_ENV_PROXY'] === '1' && namesProxy(env) && !hasFlag(flags, '--no-use-env-proxy'))
    refused.push('NODE_USE_ENV_PROXY');
  return refused;
}

/** Applies the flags that do not concern modules. The process must be the current one. */
export function applyFlags(process: NodeProcess, flags: readonly Flag[]): void {
  const { api, name: machine } = process;
  for (const name of findRefused(flags, api.env ?? {})) {
    const advice = msg('node/advice-without-flag', 'test the program without it');
    const message = msg('node/not-simulated-advice', '{machine}: {api} is not simulated: {advice}', {
      machine,
      api: name,
      advice,
    });
    process.system.send.reportObstacle({ ...message, kind: 'api', name, isBlocking: true });
  }
  for (const { name, value = '' } of flags) applyFlag(process, name, value);
  // Node prefers the lowest minimum and the highest maximum.
  for (const [member, flag, versions] of [
    ['DEFAULT_MIN_VERSION', '--tls-min-v1.', ['0', '1', '2', '3']],
    ['DEFAULT_MAX_VERSION', '--tls-max-v1.', ['3', '2']],
  ] as const) {
    const minor = versions.find((each) => hasFlag(flags, flag + each));
    if (minor !== undefined)
      Reflect.set(builtinOf(process, 'tls'), member, `TLSv1.${minor}`.replace('.0', ''));
  }
  if (!hasFlag(flags, '--experimental-eventsource')) Reflect.set(globalThis, 'EventSource', undefined);
  printWarnings(process, flags);
}

function applyFlag(process: NodeProcess, name: string, value: string): unknown {
  const { api } = process;
  const net = () => builtinOf(process, 'net') as typeof Net;
  const removeGlobals = (...names: string[]): void =>
    names.forEach((each) => Reflect.set(globalThis, each, undefined));
  switch (name) {
    case '--unhandled-rejections':
      return (process.rejectionMode = value);
    case '--max-http-header-size':
      return (process.httpHeaderBytesMax = Number.parseInt(value, 10) || 0);
    case '--zero-fill-buffers':
      return (process.zeroesBuffers = true);
    case '--dns-result-order':
      return (builtinOf(process, 'dns') as typeof Dns).setDefaultResultOrder(value as 'verbatim');
    case '--no-network-family-autoselection':
      return net().setDefaultAutoSelectFamily(false);
    case '--network-family-autoselection-attempt-timeout':
      return net().setDefaultAutoSelectFamilyAttemptTimeout(Number.parseInt(value, 10) || 1);
    case '--tls-cipher-list':
      return Reflect.set(builtinOf(process, 'tls'), 'DEFAULT_CIPHERS', value);
    case '--title':
      return Reflect.set(api, 'title', value);
    case '--enable-source-maps':
      return Reflect.set(api, 'sourceMapsEnabled', true);
    case '--no-deprecation':
      return Reflect.set(api, 'noDeprecation', true);
    case '--no-warnings':
      return Reflect.set(api, 'noProcessWarnings', true);
    case '--trace-deprecation':
      return Reflect.set(api, 'traceDeprecation', true);
    case '--trace-warnings':
      return Reflect.set(api, 'traceProcessWarnings', true);
    case '--stack-trace-limit':
      return (Error.stackTraceLimit = Number.parseInt(value, 10));
    case '--expose-gc':
      return Reflect.set(globalThis, 'gc', () => undefined);
    case '--no-experimental-websocket':
      return removeGlobals('WebSocket', 'CloseEvent');
    case '--no-experimental-webstorage':
      return removeGlobals('Storage', 'localStorage', 'sessionStorage');
    case '--no-experimental-global-navigator':
      return ['navigator', 'Navigator'].map((each) => Reflect.deleteProperty(globalThis, each));
    case '--disable-proto':
      return disableProto(value);
    case '--experimental-vm-modules':
      // Jest wants this flag, but detcd loads the modules of a test itself.
      if ('test' in process.spec.executable) return undefined;
      return ['Module', 'SourceTextModule', 'SyntheticModule'].map((each) =>
        Reflect.set(builtinOf(process, 'vm'), each, notSimulatedStub(`vm.${each} (${name})`)),
      );
    default:
      return undefined;
  }
}

function disableProto(mode: string): void {
  const refuse = (): never => {
    throw Object.assign(new Error('The `Object.prototype.__proto__` accessor has been disabled'), {
      code: 'ERR_PROTO_ACCESS',
    });
  };
  // Defining it lets isolation.ts notice the deletion too.
  // oxlint-disable-next-line eslint/no-extend-native
  Object.defineProperty(Object.prototype, '__proto__', { get: refuse, set: refuse });
  if (mode === 'delete') Reflect.deleteProperty(Object.prototype, '__proto__');
}

/** Adds the listener that prints the process's warnings, unless they are turned off. */
function printWarnings(process: NodeProcess, flags: readonly Flag[]): void {
  const api = process.api as NodeJS.Process;
  if (api.env['NODE_NO_WARNINGS'] === '1' || hasFlag(flags, '--no-warnings')) return;
  const disabled = valuesOf(flags, '--disable-warning');
  const path = valuesOf(flags, '--redirect-warnings').at(-1) ?? api.env['NODE_REDIRECT_WARNINGS'];
  api.on('warning', (warning: unknown) => {
    if (!(warning instanceof Error)) return;
    const { name, code } = warning as NodeJS.ErrnoException;
    if (disabled.some((each) => each === name || each === code)) return;
    const isTraced = api.traceProcessWarnings || (name === 'DeprecationWarning' && api.traceDeprecation);
    const text = (isTraced && warning.stack) || Error.prototype.toString.call(warning);
    const line = `(node:${process.spec.pid}) ${code === undefined ? '' : `[${code}] `}${text}`;
    const print = (): void => process.system.send.log('warning', line);
    if (!path) print();
    else (builtinOf(process, 'fs') as typeof Fs).appendFile(path, `${line}\n`, (error) => error && print());
  });
}
