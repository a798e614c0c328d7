/**
 * What `require` returns for Node's built-in modules. By default that is the worker thread's own instance,
 * which all processes share. `defineBuiltin` gives each process its own exports instead.
 */
import asyncHooks from 'node:async_hooks';
import { webcrypto } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { createRequire } from 'node:module';
import { parseArgs } from 'node:util';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { type Callback, current, currentOrNone, type NodeProcess, notSimulatedStub } from './process.ts';

const requireReal = createRequire(import.meta.url);
const factories = new Map<string, (process: NodeProcess) => object>();
const builtinsOf = () => new Map<string, object>();

/** Makes `require(name)` return what `make` creates, once for each process. `name` has no `node:` prefix. */
export function defineBuiltin(name: string, make: (process: NodeProcess) => object): void {
  factories.set(name, make);
}

/** Returns a built-in module as this process sees it. */
export function builtinOf(process: NodeProcess, specifier: string): object {
  const name = specifier.replace(/^node:/, '');
  const builtins = process.own(builtinsOf);
  if (!builtins.has(name)) builtins.set(name, factories.get(name)?.(process) ?? sharedBuiltin(process, name));
  return builtins.get(name) as object;
}

function sharedBuiltin(process: NodeProcess, name: string): object {
  const real: object = requireReal(`node:${name}`);
  if (typeof real === 'function') return real;
  const members = {
    ...Object.getOwnPropertyDescriptors(real),
    ...Object.getOwnPropertyDescriptors(overridesFor(name, real, process)),
  };
  return Object.create(Object.getPrototypeOf(real), members);
}

const ownMachine = msg('node/advice-own-machine', 'give that program a machine of its own');

/** Returns the exports that replace the real ones in a program's copy of a built-in module. */
function overridesFor(name: string, real: object, process: NodeProcess): object {
  const refused = (instead: StructuredMessage, names = Object.keys(real)): object =>
    Object.fromEntries(names.map((each) => [each, notSimulatedStub(`${name}.${each}`, instead)]));
  switch (name) {
    case 'child_process':
      return refused(ownMachine);
    case 'cluster':
      return refused(ownMachine, ['fork']);
    case 'worker_threads':
      return {
        ...refused(msg('node/advice-main-thread', 'do that work in the main thread'), ['Worker']),
        isMainThread: true,
        threadId: 0,
        parentPort: null,
        workerData: null,
      };
    case 'sqlite':
      return refused(msg('node/advice-real-disk', 'it would write to the real disk'), ['DatabaseSync']);
    case 'tty':
      return { isatty: () => false };
    case 'crypto':
      return { getRandomValues: webcrypto.getRandomValues.bind(webcrypto) };
    case 'util':
      return {
        parseArgs: (config: object) => parseArgs({ args: process.api.argv?.slice(2), ...config }),
      };
    case 'async_hooks':
      return { AsyncLocalStorage: ProcessLocalStorage };
    case 'diagnostics_channel':
      return { subscribe: subscribePerProcess, unsubscribe: unsubscribePerProcess };
    default:
      return {};
  }
}

/** Subscribes to a diagnostics channel for this process only, until the process ends. */
function subscribePerProcess(name: string, listener: Callback): void {
  const process = current();
  const own: Callback = (...args) => currentOrNone() === process && listener(...args);
  subscribe(name, own);
  process.own(subscriptions).push({ name, listener, own });
  process.cleanups.add(() => unsubscribe(name, own));
}

const subscriptions = (): { name: string; listener: Callback; own: Callback }[] => [];

function unsubscribePerProcess(name: string, listener: Callback): boolean {
  return current()
    .own(subscriptions)
    .some((each) => each.name === name && each.listener === listener && unsubscribe(name, each.own));
}

/**
 * An `AsyncLocalStorage` that disables itself when its simulated process ends. Otherwise Node would keep
 * propagating its context to every Promise of later runs.
 */
class ProcessLocalStorage extends asyncHooks.AsyncLocalStorage<unknown> {
  constructor(...args: []) {
    super(...args);
    current().keepsContext = true;
    current().cleanups.add(() => this.disable());
  }
}
