/**
 * The names of the nemesis methods' parameters, against which a script's calls are checked. JavaScript would
 * ignore a surplus argument, so that `isolate('n1', 500)` would silently last until the end of the run.
 *
 * The names are written out because the package's bundles shorten those in the code.
 */
import type { CallRules } from '../world/script.ts';

type NamesOf<Args extends readonly unknown[]> = number extends Args['length']
  ? readonly [`...${string}`]
  : { readonly [Index in keyof Args]-?: string };

/** One name for each parameter of each method of `Methods`. A missing method or name does not compile. */
export type ParameterNames<Methods> = {
  readonly [
    Name in keyof Methods as Methods[Name] extends (...args: never) => unknown ? Name : never
  ]: Methods[Name] extends (...args: infer Args extends readonly unknown[]) => unknown
    ? NamesOf<Args>
    : never;
};

/** Stores the names of each method's parameters on that method, and returns `methods`. */
export function withParameters<Methods extends object>(
  methods: Methods,
  names: NoInfer<ParameterNames<Methods>>,
): Methods {
  for (const [name, parameters] of Object.entries(names))
    Object.assign(Reflect.get(methods, name) as object, { parameters });
  return methods;
}

/** Makes `wrapper` check its calls like the `method` that it stands in for, and returns it. */
export function withParametersOf<Method extends object>(method: object, wrapper: Method): Method {
  return Object.assign(wrapper, { parameters: parametersOf(method) });
}

/** Returns undefined for a method of a user's service, which declares no parameters. */
function parametersOf(method: object): readonly string[] | undefined {
  return (method as { readonly parameters?: readonly string[] }).parameters;
}

/** Whether an array passed these arguments to its callback, as in `members.map(nemesis.zoneOf)`. */
function isArrayCallback([item, index, array]: readonly unknown[]): boolean {
  return typeof index === 'number' && Array.isArray(array) && array[index] === item;
}

function findProblem(
  nemesis: object,
  call: string,
  parameters: readonly string[],
  args: readonly unknown[],
): string | null {
  if (parameters.at(-1)?.startsWith('...') === true) return null;
  if (parameters.length <= 1 && isArrayCallback(args)) return null;
  if (args.slice(parameters.length).some((each) => each !== undefined))
    return `too many arguments: write ${call}(${parameters.join(', ')})`;
  const process = args[parameters.indexOf('process')];
  if (process === undefined || typeof process === 'string') return null;
  const [option = ''] = Object.keys(process ?? {});
  const found = option === '' ? `a value of type ${typeof process}` : `the option \`${option}\``;
  const step = option in nemesis ? ` or ${option}(...)` : '';
  return `expected \`process\` to be the name of a process, found ${found}. Leave it out: options and durations need steps of their own, such as sleep(ms)${step}`;
}

/** Returns the rules for a user's calls of this nemesis. Each method then checks its own values. */
export function nemesisRules(nemesis: object): CallRules {
  return {
    checkArguments(call, args) {
      const parameters = parametersOf(Reflect.get(nemesis, call) as object);
      return parameters === undefined ? null : findProblem(nemesis, call, parameters, args);
    },
  };
}
