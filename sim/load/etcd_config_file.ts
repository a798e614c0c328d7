/** Turns `EtcdOptions.configFile` into flags, because the etcd service itself reads no files. */
import { isUsageError, UsageError } from '../base/usage_error.ts';
import { findProgram } from '../host/host_paths.ts';
import { parsers } from '../host/parsers.ts';
import { readText } from '../host/text_file.ts';
import type { EtcdOptions } from '../services/etcd/service.ts';
import { flagRules, plainName } from '../services/etcd/state/flag_table.ts';
import { argumentsOf } from '../services/etcd/state/flags.ts';
import { fieldsOf, listOf } from '../workloads/http/document.ts';

/** Returns the options with the file's settings before the `flags`. `stack` locates the calling file. */
export function withConfigFile(options: EtcdOptions, stack: string | undefined): EtcdOptions {
  if (typeof fieldsOf(options)['configFile'] !== 'string') return options;
  const { configFile = '', flags = [], ...others } = options;
  const path = findProgram('etcd', configFile, stack);
  let args: string[];
  try {
    args = argumentsIn(readText(path));
  } catch (error) {
    if (isUsageError(error)) throw error;
    throw new UsageError(`etcd(): cannot read ${configFile}: ${(error as Error).message}`);
  }
  if (args.length === 0)
    throw new UsageError(
      `etcd(): ${configFile} has no settings. Use etcd's YAML file, a pod's manifest or a file of ETCD_ variables.`,
    );
  return { ...others, flags: [...args, ...argumentsOf(flags)] };
}

function argumentsIn(text: string): string[] {
  if (/^[ \t]*(export +)?ETCD_\w+=/m.test(text)) return argumentsOf(text);
  const fields = fieldsOf(parsers().parseYaml(text));
  return fields['kind'] === 'Pod' ? commandOf(fields['spec']) : Object.entries(fields).flatMap(flagOf);
}

function commandOf(pod: unknown): string[] {
  const containers = listOf(fieldsOf(pod)['containers']).map(fieldsOf);
  const { command, args, env } = containers.find(({ name }) => name === 'etcd') ?? containers[0] ?? {};
  const variables = listOf(env)
    .map(fieldsOf)
    .map(({ name, value }) => [name, value].join('='))
    .filter((variable) => variable.startsWith('ETCD_'));
  return argumentsOf([...listOf(command), ...listOf(args), ...variables].map(String));
}

function flagOf([key, value]: [string, unknown]): string[] {
  if (value === null) return [];
  // One key is spelt differently from its flag.
  const name = key.replace('catch-up', 'catchup');
  const isNanoseconds = typeof value === 'number' && flagRules.get(plainName(name))?.kind === 'duration';
  return [
    `--${name}=${typeof value === 'string' ? value : JSON.stringify(value)}${isNanoseconds ? 'ns' : ''}`,
  ];
}
