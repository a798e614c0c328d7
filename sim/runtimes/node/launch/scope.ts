/** The state in which a part of a script is translated (script.ts), and the problems that it can have. */
import type { Flag } from '../../flags.ts';
import type { Variables } from './shell.ts';

/** A command in a script. */
export interface ScriptPart {
  /** The name of the innermost script. Undefined if the program is started without one. */
  readonly script: string | undefined;
  /** The command, as the script has it. */
  readonly part: string;
}

/** The reason why a part of a script cannot run. */
export interface ScriptProblem extends ScriptPart {
  /** The problem and its fix, in whole sentences. */
  readonly message: string;
}

/** The state of the shell at one command. */
export interface Scope extends ScriptPart {
  /** The real working directory. */
  readonly cwd: string;
  /** The variables that npm and the script have set. */
  readonly assigned: Variables;
  /** The variables from the env files that the script names. */
  readonly loaded: Variables;
  /** The flags of a `node` that runs a package's bin. */
  readonly flags: readonly Flag[];
  /** See `Launch.isPlainNode`. */
  readonly isPlainNode?: boolean | undefined;
  /** The scripts that are running, each as its directory and name. */
  readonly callers: readonly string[];
}

/** The state of one line's shell that its commands do not inherit. */
export interface Shell {
  /** The options that `set` has turned on, each by its letter if it has one. */
  readonly options: Set<string>;
  /** The variables that were assigned without a command. */
  readonly locals: Record<string, string>;
}

/** Ends the translation of one part. Its message is that of the `ScriptProblem`. */
export class Rejection extends Error {}

export const nameTheProgram = "Name the Node program itself, as in node('./server.js', { env, args }).";
export const useProcesses =
  "Give each program a node() of its own, as in processes({ api: node('.', { script: 'api' }), worker: node('./worker.js') }).";
const assignment = /^([A-Za-z_]\w*)=(.*)$/s;

export function needsShell(text: string): Rejection {
  return new Rejection(`\`${text}\` needs a shell, which is not simulated. ${nameTheProgram}`);
}

/** Applies the assignments at the start of a command. Returns the new scope and the remaining words. */
export function assign(scope: Scope, words: readonly string[]): [Scope, string[]] {
  const assigned = { ...scope.assigned };
  const rest = [...words];
  for (let match; (match = assignment.exec(rest[0] ?? '')) !== null; rest.shift())
    assigned[match[1] as string] = match[2] as string;
  return [{ ...scope, assigned }, rest];
}

const optionLetters: Variables = { errexit: 'e', nounset: 'u', allexport: 'a', xtrace: 'x', verbose: 'v' };

/** Applies the arguments of `set`. */
export function setOptions({ options }: Shell, args: readonly string[]): void {
  const rest = [...args];
  for (let word; (word = rest.shift()) !== undefined;) {
    if (!/^[-+][aefouvx]+$/.test(word)) throw needsShell(['set', ...args].join(' '));
    for (const letter of word.slice(1)) {
      const name = letter === 'o' ? (rest.shift() ?? '') : letter;
      if (word.startsWith('-')) options.add(optionLetters[name] ?? name);
      else options.delete(optionLetters[name] ?? name);
    }
  }
}
