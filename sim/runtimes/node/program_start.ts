/** Connects the options of `node` to the translation of scripts (script.ts). */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { msg } from '../../base/message.ts';
import { UsageError } from '../../base/usage_error.ts';
import type { World } from '../../run/world/world.ts';
import { withoutGuard } from '../../world/guard.ts';
import { type InputLog, inputsOf, recordIn } from '../../host/inputs.ts';
import { packageOf } from '../../host/mounts.ts';
import { placeOfPackage } from './launch/workspace.ts';
import type { ProgramOptions } from './launch/executable.ts';
import { findFlagProblem } from './launch/flag_check.ts';
import { planScript, type ScriptOptions, type ScriptPlan, type ScriptProblem } from './launch/script.ts';
import type { ChainStep } from './launch/chain.ts';
import type { Variables } from './launch/shell.ts';
import { warnIfStale } from './stale_build.ts';

/** The way in which one `node()` service starts. */
export class ProgramStart {
  /** The variables of its commands, for redaction. */
  env: Variables;
  /** The simulated directory of its package. */
  readonly home: string;
  private readonly call: string;
  private readonly path: string;
  private readonly options: ScriptOptions;
  /** Whether it is a module that needs no translation. */
  private readonly isPlain: boolean;

  /** `call` names the service in errors. Throws UsageError if it cannot start. */
  constructor(call: string, path: string, options: ScriptOptions) {
    const { script, envFile = [], nodeArgs = [], env = {} } = options;
    const isModule = !statSync(path).isDirectory();
    if (isModule && script !== undefined)
      throw new UsageError(
        `${call}: \`script\` needs the directory of a package.json, but this is a file. Write node('.', { script: '${script}' }), or remove \`script\`.`,
      );
    [this.call, this.path, this.options, this.env] = [call, path, options, env];
    this.home = placeOfPackage(packageOf(isModule ? path : join(path, 'package.json'))).home;
    this.isPlain = isModule && envFile.length + nodeArgs.length === 0;
    if (this.isPlain) this.checkNodeOptions(env);
    else this.plan(null, env);
  }

  /** Returns the steps for a run, from the project's files as they are now. Throws like the constructor. */
  stepsIn(world: World): (ChainStep & { readonly executable: ProgramOptions })[] {
    const { args = [], replace = {} } = this.options;
    const env = { ...this.options.env, ...world.env };
    if (this.isPlain) {
      this.checkNodeOptions(env);
      warnIfStale(world, this.path);
      return [{ executable: { program: this.path, args, env, replace } }];
    }
    const { commands, skipped } = this.plan(inputsOf(world), env);
    for (const { program } of commands) warnIfStale(world, program, skipped.length > 0);
    for (const { script = '', part } of skipped)
      world.warn(
        msg(
          'node/build-skipped',
          'The script "{script}" has the build step `{part}`, which does not run. The run uses the files as they are, so build before you test.',
          { script, part },
        ),
        { kind: 'leftOut' },
      );
    return commands.map(({ onFailure, script: _script, part: _part, ...command }) => ({
      executable: { ...command, replace },
      onFailure,
    }));
  }

  private checkNodeOptions(env: Variables): void {
    const problem = withoutGuard(() => findFlagProblem(env['NODE_OPTIONS'], []));
    if (problem !== undefined) throw new UsageError(`${this.call}: ${problem}`);
  }

  private plan(log: InputLog | null, variables: Variables): ScriptPlan {
    const options = { ...this.options, env: variables };
    const plan = withoutGuard(() => recordIn(log, () => planScript(this.path, options)));
    if (plan.problems.length > 0)
      throw new UsageError(plan.problems.map((each) => `${this.call}: ${formatProblem(each)}`).join('\n'));
    // One name may have several secret values, so all but those of the last command get a prefix.
    const named = [...plan.envFiles, ...plan.commands.map(({ env }) => env)]
      .toReversed()
      .flatMap((env, at) =>
        Object.entries(env).map(([name, value]) => [at === 0 ? name : `${at}_${name}`, value] as const),
      );
    // Redaction would take the working directory for a password.
    this.env = Object.fromEntries(named.filter(([name]) => !/^(?:\d+_)?PWD$/.test(name)));
    return plan;
  }
}

function formatProblem({ script, part, message }: ScriptProblem): string {
  if (script === undefined) return message;
  return `cannot run ${part === '' ? '' : `\`${part}\` in `}the script "${script}". ${message}`;
}
