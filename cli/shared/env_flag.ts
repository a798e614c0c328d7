/** `--env`, which gives a variable to a scenario's programs. */
import { Option } from 'commander';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type GivenVariable, recordedEnvOf } from '../../sim/load/variables.ts';
import { variableNamePattern } from '../../sim/trace/recorded_env.ts';

/** Defines the flag. */
export function envOption(): Option {
  return new Option(
    '--env <NAME=VALUE>',
    "set a variable in your Node and Go programs (repeatable); NAME alone passes your shell's value, which is never saved",
  ).argParser(addVariable);
}

function addVariable(text: string, earlier: readonly GivenVariable[] = []): readonly GivenVariable[] {
  return [...earlier, parseVariable(text)];
}

function parseVariable(text: string): GivenVariable {
  const [name = ''] = text.split('=', 1);
  if (!variableNamePattern.test(name))
    throw new UsageError(`expected NAME=VALUE or NAME, such as VERBOSE=1, but "${name}" is no name.`);
  if (name !== text) return { name, value: text.slice(name.length + 1) };
  const value = Object.hasOwn(process.env, name) ? process.env[name] : undefined;
  if (value !== undefined) return { name, value, isInherited: true };
  throw new UsageError(`${name} is not set in your shell. Export it, or write --env ${name}=VALUE.`);
}

/** Converts the variables back into arguments, for a process that inherits this one's environment. */
export function envArguments(given: readonly GivenVariable[] = []): string[] {
  return given.flatMap(({ name, value, isInherited }) => ['--env', isInherited ? name : `${name}=${value}`]);
}

/** Throws UsageError if the arguments for these variables have a value that must not be saved. */
export function checkEnvCanBeStored(given: readonly GivenVariable[] = []): void {
  const { name } = given.find((each) => !each.isInherited && recordedEnvOf([each])[each.name] === null) ?? {};
  if (name !== undefined)
    throw new UsageError(
      `--env ${name}: its value would be stored, but it looks like a credential or has control characters. Export it here and on each worker, and write --env ${name}.`,
    );
}
