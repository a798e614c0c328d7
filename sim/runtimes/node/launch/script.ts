/**
 * Translates a project's way of starting a program into the Node commands that the simulator runs. Nothing is
 * executed here. Each wrapper on the line is taken off in turn, and changes the scope of what remains:
 *
 *     "start": "tsc && npm run migrate && cross-env A=1 dotenv -e .env -- tsx watch src/main.ts"
 *
 *     tsc                            a build step, skipped
 *     npm run migrate                the commands of `premigrate`, `migrate` and `postmigrate`
 *     cross-env, dotenv, tsx watch   node src/main.ts, with A and the variables of .env
 *
 * A part that cannot be simulated becomes a `ScriptProblem`, and the other parts are still translated.
 */
import { isBuiltin } from 'node:module';
import { join, posix, relative, resolve, sep } from 'node:path';
import { parseEnv } from 'node:util';
import dotenv from 'dotenv';
import { hintFor } from '../../../base/near_name.ts';
import { Mounts, packageOf } from '../../../host/mounts.ts';
import { type Flag, hasFlag, splitFlags, valuesOf } from '../../flags.ts';
import { placeOfPackage } from './workspace.ts';
import { hostFiles, isDirectory, isFile } from '../../../host/inputs.ts';
import { readText } from '../../../host/text_file.ts';
import { hostNameMark, type Launch } from './executable.ts';
import {
  envFileFlags,
  evalName,
  evalSourceOf,
  isTypeScriptHook,
  moduleFlags,
  nodeFlagsOf,
  nodeValueFlags,
} from './flags.ts';
import { findFlagProblem } from './flag_check.ts';
import {
  binsOf,
  packageVariables,
  shebangFlagsOf,
  targetOf,
  findInstalled,
  findModule,
  readJson,
  stringsOf,
} from './project.ts';
import {
  assign,
  nameTheProgram,
  needsShell,
  Rejection,
  type Scope,
  type ScriptPart,
  type ScriptProblem,
  setOptions,
  type Shell,
  useProcesses,
} from './scope.ts';
import { expandText, expandWords, formatWords, splitLine, type Variables } from './shell.ts';
import * as tools from './tools.ts';
import { runWrapper, type Translator } from './wrappers.ts';

/** Parses an env file. Node's parser and dotenv's differ, for example in escapes. */
type EnvParser = (text: string) => NodeJS.Dict<string>;

export type { ScriptPart, ScriptProblem };

/** The options of `node` that affect its commands. Paths on the host must be absolute. */
export interface ScriptOptions {
  readonly script?: string | undefined;
  readonly args?: readonly string[] | undefined;
  readonly nodeArgs?: readonly string[] | undefined;
  readonly env?: Variables | undefined;
  readonly envFile?: readonly string[] | undefined;
  readonly files?: Variables | undefined;
  readonly replace?: Variables | undefined;
}

/** One Node process to run. */
export interface NodeCommand extends ScriptPart {
  /** The real path of the entry module. */
  readonly program: string;
  readonly args: readonly string[];
  /** All of its variables, including those from env files, which may be secrets. */
  readonly env: Variables;
  readonly launch: Launch;
  /** The index of the command that follows if this one fails. Undefined if the whole script then fails. */
  onFailure?: number;
}

/** The translation of a script. It can run if it has no problems, and then it has a command. */
export interface ScriptPlan {
  /** The commands, which run one after another. */
  readonly commands: readonly NodeCommand[];
  /** The build steps, which do not run. */
  readonly skipped: readonly ScriptPart[];
  readonly problems: readonly ScriptProblem[];
  /** The variables of each env file that was read, whether or not a command gets them. */
  readonly envFiles: readonly Variables[];
}

/**
 * Translates the start of a module, or of a directory: its `script`, or else `start`, `main` or `bin`. `path`
 * is a real path that exists. It reports all that is wrong with the project as problems, and does not throw.
 */
export function planScript(path: string, options: ScriptOptions = {}): ScriptPlan {
  const planner = new Planner(packageOf(isDirectory(path) ? join(path, 'package.json') : path), options);
  planner.start(path);
  const { commands, skipped, problems, envFiles } = planner;
  return { commands, skipped, problems, envFiles };
}

const outputDirectory = /(?:^|\/)(?:dist|build|out|lib|\.output|\.next)(?:\/|$)/;

class Planner implements Translator {
  readonly commands: NodeCommand[] = [];
  readonly skipped: ScriptPart[] = [];
  readonly problems: ScriptProblem[] = [];
  readonly envFiles: Variables[] = [];
  /** The commands whose failure only a pipe hides. */
  private readonly piped = new Set<NodeCommand>();
  private readonly root: string;
  private readonly options: ScriptOptions;
  private readonly mounts = new Mounts();
  private readonly fromEnvFiles: Record<string, string> = {};
  private readonly givenFlags: readonly Flag[];

  constructor(root: string, options: ScriptOptions) {
    this.root = root;
    this.options = options;
    this.mounts.add('/app', placeOfPackage(root).root);
    this.givenFlags = splitFlags(options.nodeArgs ?? [], nodeValueFlags).flags.map((flag) => {
      const isOnHost = [...envFileFlags, ...moduleFlags].includes(flag.name);
      if (!isOnHost || flag.value === undefined || resolve(flag.value) !== flag.value) return flag;
      const value = this.mounts.simulatedPathOf(flag.value);
      return { name: flag.name, value, words: [flag.name, value] };
    });
  }

  start(path: string): void {
    const { script, args = [], env, envFile = [] } = this.options;
    const scope: Scope = {
      script,
      part: '',
      cwd: this.root,
      assigned: {},
      loaded: {},
      flags: [],
      callers: [],
    };
    this.attempt(scope, () => {
      for (const file of envFile) {
        if (!isFile(file)) throw new Rejection(`The env file ${file} does not exist.`);
        Object.assign(this.fromEnvFiles, this.parse(readText(file)));
      }
      // A bare `$` may be part of a password.
      for (const [name, value] of Object.entries(this.fromEnvFiles))
        this.fromEnvFiles[name] = value.replace(/\$\{(\w+)(:?-[^}]*)?\}/g, (all, other: string, fallback) => {
          const known = { ...this.fromEnvFiles, [name]: '', ...env };
          return other in known || fallback !== undefined ? expandText(all, known) : all;
        });
      if (!isDirectory(path)) return this.addCommand(scope, path, [], args);
      const manifest = readJson(join(path, 'package.json'));
      const scripts = stringsOf(manifest?.['scripts']);
      const inPackage = { ...scope, cwd: path, assigned: { INIT_CWD: this.simulatedFolder(path) } };
      if (script?.includes(' ') === true && !(script in scripts)) this.runLine(inPackage, script, args);
      else if (script !== undefined || 'start' in scripts) this.runScript(inPackage, script ?? 'start', args);
      else this.runNode(scope, [], [this.defaultEntryOf(path), ...args]);
    });
    // The last pipeline runs the service, whose crash must be reported.
    for (const each of this.piped) if (each.onFailure === this.commands.length) delete each.onFailure;
    if (this.commands.length > 0 || this.problems.length > 0) return;
    const message = `It starts no Node program. Name the script that starts the service in \`script\`.`;
    this.problems.push({ script: script ?? 'start', part: '', message });
  }

  /** Returns the module of a directory that has no script to start it, relative to the root. */
  private defaultEntryOf(folder: string): string {
    const manifest = readJson(join(folder, 'package.json')) ?? {};
    const declared = [stringsOf(manifest)['main'] ?? [], Object.values(binsOf(manifest))].flat();
    const entry =
      [...declared, 'server.js', 'index'].find((each) => findModule(join(folder, each))) ?? declared[0];
    if (entry !== undefined) return relative(this.root, join(folder, entry)).replaceAll(sep, '/');
    const scripts = Object.keys(stringsOf(manifest['scripts']));
    throw new Rejection(
      `${folder} has no package.json with a \`start\` script, \`main\` or \`bin\`. ` +
        (scripts.length > 0 ? `Set \`script\` to one of: ${scripts.join(', ')}.` : nameTheProgram),
    );
  }

  /** Returns undefined if `work` has a problem, which is recorded. */
  private attempt<Result>({ script, part }: ScriptPart, work: () => Result): Result | undefined {
    try {
      return work();
    } catch (error) {
      // A SyntaxError is from a malformed package.json.
      if (!(error instanceof Rejection || error instanceof SyntaxError)) throw error;
      this.problems.push({ script, part, message: error.message });
      return undefined;
    }
  }

  // --- Paths and variables

  private simulatedFolder(folder: string): string {
    return posix.dirname(this.mounts.simulatedPathOf(join(folder, 'package.json')));
  }

  /** Returns the real path for one in a script. An absolute path is one of the machine, as from `$PWD`. */
  realPath({ cwd }: Scope, path: string): string {
    return posix.isAbsolute(path)
      ? (this.mounts.realPathOf(posix.normalize(path)) ?? path)
      : resolve(cwd, path);
  }

  /** Returns the text that the `files` option gives a real path. */
  private givenText(path: string): string | undefined {
    const { home } = placeOfPackage(this.root);
    const isAt = (name: string): boolean => this.mounts.realPathOf(posix.resolve(home, name)) === path;
    return Object.entries(this.options.files ?? {}).find(([name]) => isAt(name))?.[1];
  }

  variablesOf({ loaded, assigned }: Scope): Variables {
    return { ...loaded, ...this.fromEnvFiles, ...assigned, ...this.options.env };
  }

  /** Returns the variables of an env file that the script names. `parser` is dotenv's by default. */
  readEnvFile(scope: Scope, name: string, isRequired: boolean, parser?: EnvParser): Variables {
    const path = this.realPath(scope, name);
    const text = this.givenText(path) ?? (isFile(path) ? readText(path) : undefined);
    // A checkout usually has only the example, which `envFile` then supplies.
    if (text === undefined && isRequired && (this.options.envFile ?? []).length === 0)
      throw new Rejection(
        `The env file ${path} does not exist. Create it, or name one to use instead, as in \`envFile: '.env.example'\`.`,
      );
    return this.parse(text ?? '', parser);
  }

  private parse(text: string, parser: EnvParser = dotenv.parse): Variables {
    const variables = parser(text) as Variables;
    this.envFiles.push(variables);
    return variables;
  }

  changeDirectory(scope: Scope, to: string): Scope {
    const path = this.realPath(scope, to);
    if (!isDirectory(path)) throw this.missing(scope, path, `The directory ${path} does not exist.`);
    const cwd = hostFiles.realPath(path);
    return { ...scope, cwd, assigned: { ...scope.assigned, PWD: this.simulatedFolder(cwd) } };
  }

  /** Describes a missing path, and the script that builds it. */
  private missing({ cwd }: Scope, path: string, problem: string): Rejection {
    const folder = packageOf(join(cwd, 'package.json'));
    const scripts = Object.entries(stringsOf(readJson(join(folder, 'package.json'))?.['scripts']));
    const [name] =
      scripts.find(([each]) => each === 'build') ??
      scripts.find(([each]) => /^(?:build|compile|bundle)\b/.test(each)) ??
      scripts.find(([, line]) => /^(?:tsc|tsup|swc|babel|esbuild|webpack|rollup)\b[^&]*$/.test(line)) ??
      [];
    const step = this.skipped.at(-1)?.part;
    const command = name === undefined ? step && `npx ${step}` : `npm run ${name}`;
    const shown = relative(folder, path).replaceAll(sep, '/');
    const isOutput =
      step !== undefined || outputDirectory.test(shown) || isFile(join(folder, 'tsconfig.json'));
    return command !== undefined && isOutput && !/\.[cm]?tsx?$/.test(path)
      ? new Rejection(`${problem} Run \`${command}\` in ${folder} first: detcd does not build.`)
      : new Rejection(`${problem} Correct the path, or create it.`);
  }

  // --- Scripts and lines

  /** `npm run NAME -- ARGS`. */
  runScript(outer: Scope, name: string, args: readonly string[], withHooks = true): void {
    const cwd = packageOf(join(outer.cwd, 'package.json'));
    const file = join(cwd, 'package.json');
    const manifest = readJson(file);
    if (manifest === undefined) throw new Rejection(`${file} does not exist. ${nameTheProgram}`);
    const scripts = stringsOf(manifest['scripts']);
    const names = Object.keys(scripts);
    if (!names.includes(name)) {
      const others = names.length > 0 ? `Its scripts are: ${names.join(', ')}.` : nameTheProgram;
      throw new Rejection(`${file} has no script "${name}". ${hintFor(name, names, others)}`);
    }
    const callers = [...outer.callers, join(cwd, name)];
    if (outer.callers.includes(join(cwd, name)))
      throw new Rejection(`The script "${name}" runs itself. ${nameTheProgram}`);
    const folder = this.simulatedFolder(cwd);
    for (const script of withHooks ? [`pre${name}`, name, `post${name}`] : [name]) {
      const line = scripts[script];
      if (line === undefined) continue;
      const assigned = {
        PATH: `${folder}/node_modules/.bin:/usr/local/bin:/usr/bin:/bin`,
        ...outer.assigned,
        ...packageVariables(manifest),
        npm_package_json: `${folder}/package.json`,
        npm_lifecycle_event: script,
        npm_lifecycle_script: line,
        npm_node_execpath: '/usr/bin/node',
        NODE: '/usr/bin/node',
        PWD: folder,
      };
      const scope = { ...outer, script, part: line, cwd, assigned, callers };
      this.attempt(scope, () => this.runLine(scope, line, script === name ? args : []));
    }
  }

  /** Runs a line in a shell of its own. `args` are appended to it. */
  runLine(outer: Scope, line: string, args: readonly string[] = []): void {
    const commands = splitLine(line);
    if ('unsupported' in commands) throw needsShell(commands.unsupported);
    const shell: Shell = { options: new Set(), locals: {} };
    // The indexes of the first Node commands of the current `&&` list, and of its latest part.
    let [scope, first, latest] = [outer, this.commands.length, this.commands.length];
    const ignoreFailures = (end = this.commands.length): void => {
      this.continueAfter(this.commands.slice(first, end));
      first = this.commands.length;
    };
    // The commands whose failure ends this shell with success.
    const exiting: NodeCommand[] = [];
    const last = commands.findLast(({ operator }) => operator === '&&' || operator === ';');
    for (const command of commands) {
      const { operator, words } = command;
      const part = formatWords(words);
      const here = { ...scope, part };
      const run = (): Scope | void => {
        if (operator === '&') throw new Rejection(`\`&\` starts several programs at once. ${useProcesses}`);
        if (operator === '|' && tools.logFormatter.test(part))
          return shell.options.has('pipefail') ? undefined : this.pipe(this.commands.slice(latest));
        if (operator === '||' && /^exit(?: 0| [1-9]\d*)?$/.test(part)) {
          if (part === 'exit 0') exiting.push(...this.commands.slice(first));
          return void (first = this.commands.length);
        }
        if (operator === '||' && tools.idleCommand.test(part)) return ignoreFailures();
        if (operator === '|' || operator === '||') throw needsShell(operator);
        // `set -e` applies only to the last part of an `&&` list.
        if (operator === ';') ignoreFailures(shell.options.has('e') ? latest : undefined);
        latest = this.commands.length;
        const variables = {
          HOME: '/home',
          HOSTNAME: hostNameMark,
          ...shell.locals,
          ...this.variablesOf(here),
        };
        const expanded = expandWords(words, variables, shell.options.has('u'));
        if (expanded === undefined) throw needsShell(part);
        return this.runInShell(here, shell, command === last ? [...expanded, ...args] : expanded);
      };
      scope = this.attempt(here, run) ?? scope;
    }
    this.continueAfter(exiting);
  }

  /** Makes a failure of these commands continue with the next command that is added. */
  private continueAfter(commands: readonly NodeCommand[]): void {
    for (const each of commands) {
      each.onFailure ??= this.commands.length;
      this.piped.delete(each);
    }
  }

  /** A pipeline has the status of its last program, which formats the output and succeeds. */
  private pipe(commands: readonly NodeCommand[]): void {
    for (const each of commands.filter(({ onFailure }) => onFailure === undefined)) {
      each.onFailure = this.commands.length;
      this.piped.add(each);
    }
  }

  /** Returns the new scope if the command changes the shell itself. */
  private runInShell(scope: Scope, shell: Shell, words: readonly string[]): Scope | void {
    const [name, operand = ''] = words;
    if (name === 'cd') return this.changeDirectory(scope, operand);
    if (name === 'set') return setOptions(shell, words.slice(1));
    if (name === 'export')
      return words.slice(1).reduce((each, word) => {
        const local = shell.locals[word];
        return assign(each, [local === undefined || word in each.assigned ? word : `${word}=${local}`])[0];
      }, scope);
    if ((name === 'source' || name === '.') && /\benv\b(?!.*\.sh$)/.test(operand))
      return { ...scope, loaded: { ...scope.loaded, ...this.readEnvFile(scope, operand, true) } };
    const [{ assigned }, rest] = assign({ ...scope, assigned: {} }, words);
    if (rest.length > 0) return this.run(scope, words);
    // Without a command, an assignment reaches programs only if its variable is exported.
    Object.assign(shell.locals, assigned);
    const exported = Object.entries(assigned).filter(
      ([key]) => shell.options.has('a') || key in this.variablesOf(scope),
    );
    return { ...scope, assigned: { ...scope.assigned, ...Object.fromEntries(exported) } };
  }

  // --- Commands

  run(outer: Scope, all: readonly string[]): void {
    const [scope, [path, ...args]] = assign(outer, all);
    if (path === undefined) return;
    const name = path.replace(/^(?:.*\/node_modules\/\.bin|node_modules\/\.bin|(?:\/usr)?\/bin)\//, '');
    const text = [name, ...args].join(' ');
    if (tools.idleCommand.test(text)) return;
    if (runWrapper(this, scope, name, args)) return;
    if (tools.buildCommand.test(text)) return this.skip(scope);
    if (tools.processManager.test(text))
      throw new Rejection(`${name} starts and supervises other programs. ${useProcesses}`);
    if (tools.developmentServer.test(text))
      throw new Rejection(
        'A development server compiles with native code. Build the project, and name the script that serves the build in `script`.',
      );
    const migration = tools.nativeMigrations.find(({ pattern }) => pattern.test(text));
    if (migration !== undefined)
      throw new Rejection(
        `${name} needs a native program. Give the SQL files of the migrations to the database instead, as in postgres({ setup: '${migration.directory}' }).`,
      );
    this.runExecutable(scope, name, args);
  }

  skip({ script, part }: ScriptPart): void {
    this.skipped.push({ script, part });
  }

  /** Runs a file, or the `bin` of a package. */
  private runExecutable(scope: Scope, name: string, args: readonly string[]): void {
    const isPath = name.includes('/');
    const path = isPath ? this.realPath(scope, name) : findInstalled(scope.cwd, `.bin/${name}`);
    if (isPath && !isFile(path ?? '')) throw this.missing(scope, path ?? '', `${path} does not exist.`);
    if (path === undefined) {
      const folder = packageOf(join(scope.cwd, 'package.json'));
      const { dependencies, devDependencies } = readJson(join(folder, 'package.json')) ?? {};
      const packages = Object.keys({ ...stringsOf(dependencies), ...stringsOf(devDependencies) });
      if (packages.some((each) => each.split(/[@/]|-cli$/).includes(name) && name !== 'bun'))
        throw new Rejection(`${name} is not installed. Run \`npm install\` in ${folder}.`);
      const advice = name.startsWith('docker')
        ? 'List the containers in `machines` instead, such as postgres() and redis().'
        : 'If a package provides it, install that package.';
      throw new Rejection(
        `${name} is not in node_modules/.bin, and only Node programs are simulated. ${advice} ${nameTheProgram}`,
      );
    }
    const file = targetOf(path);
    const flags = shebangFlagsOf(file);
    if (flags === undefined)
      throw new Rejection(`${name} is not a Node program, so it is not simulated. ${nameTheProgram}`);
    if (name === 'next' && args[0] === 'start' && args.length === 1) this.checkNextBuild(scope);
    this.addCommand(scope, file, splitFlags(flags, nodeValueFlags).flags, args);
  }

  private checkNextBuild(scope: Scope): void {
    const output = join(scope.cwd, '.next');
    const configs = ['js', 'mjs', 'ts'].map((each) => join(scope.cwd, `next.config.${each}`)).filter(isFile);
    if (isFile(join(output, 'BUILD_ID')) || configs.some((each) => hostFiles.text(each).includes('distDir')))
      return;
    throw this.missing(scope, output, `${output} has no production build.`);
  }

  /** `node FLAGS REST`. Code that stands in for a shell command is not the user's, and gets no preloads. */
  runNode(scope: Scope, flags: readonly Flag[], rest: readonly string[], isUsers = true): void {
    const [script] = valuesOf(flags, '--run');
    if (script !== undefined)
      return tools.buildScript.test(script) ? this.skip(scope) : this.runScript(scope, script, rest, false);
    const source = evalSourceOf(flags);
    if (source !== undefined) {
      const others = flags.filter((flag) => evalSourceOf([flag]) === undefined);
      return this.addCommand(scope, join(scope.cwd, evalName(source, flags)), others, rest, {
        source,
        isUsers,
      });
    }
    const [entry, ...args] = rest;
    if (entry === undefined || hasFlag(flags, '--test', '--check', '-c'))
      throw new Rejection(`It does not run a module. ${nameTheProgram}`);
    // `node node_modules/.bin/tsx` is a way to give Node flags.
    if (/(?:^|\/)node_modules\/\.bin\//.test(entry))
      return this.run({ ...scope, flags: [...scope.flags, ...flags] }, rest);
    const path = this.realPath(scope, entry);
    const program = findModule(path);
    if (program === undefined) throw this.missing(scope, path, `${path} does not exist.`);
    this.addCommand(scope, program, flags, args);
  }

  private addCommand(
    scope: Scope,
    program: string,
    own: readonly Flag[],
    args: readonly string[],
    { source, isUsers = true }: { readonly source?: string; readonly isUsers?: boolean } = {},
  ): void {
    // Node's watcher does not pass its flags on to the program either.
    const flags = [...scope.flags, ...own, ...this.givenFlags].filter(
      ({ name }) => isUsers && !name.startsWith('--watch'),
    );
    const fromFlags = flags
      .filter(({ name }) => envFileFlags.includes(name))
      .map(({ name, value = '' }) => this.readEnvFile(scope, value, name === '--env-file', parseEnv));
    const env = isUsers ? (Object.assign({}, ...fromFlags, this.variablesOf(scope)) as Variables) : {};
    const execArgv = flags.flatMap(({ words }) => words);
    const problem = findFlagProblem(env['NODE_OPTIONS'], execArgv);
    if (problem !== undefined) throw new Rejection(problem);
    for (const specifier of valuesOf(nodeFlagsOf(env, execArgv), '--import', '--require'))
      this.checkPreload(scope, specifier, env);
    const [cwd, entry] = [this.simulatedFolder(scope.cwd), this.mounts.simulatedPathOf(program)];
    const launch = {
      entry,
      cwd,
      execArgv,
      mounts: this.mounts.entries(),
      ...(source !== undefined && { source }),
      ...(scope.isPlainNode !== undefined && { isPlainNode: scope.isPlainNode }),
    };
    this.commands.push({ script: scope.script, part: scope.part, program, args, env, launch });
  }

  private checkPreload(scope: Scope, specifier: string, env: Variables): void {
    if (/^\.{0,2}\//.test(specifier)) {
      const path = this.realPath(scope, specifier);
      if (this.givenText(path) === undefined && findModule(path) === undefined)
        throw this.missing(scope, path, `The preloaded module ${path} does not exist.`);
      return;
    }
    // The program loads this file itself, but reports must know its secrets.
    if (specifier === 'dotenv/config') this.readEnvFile(scope, env['DOTENV_CONFIG_PATH'] ?? '.env', false);
    const [name] = /^(?:@[^/]+\/)?[\w.-]+(?=\/|$)/.exec(specifier) ?? [];
    if (name === undefined || isTypeScriptHook(specifier) || isBuiltin(specifier)) return;
    const folder = packageOf(join(scope.cwd, 'package.json'));
    const isOwn = readJson(join(folder, 'package.json'))?.['name'] === name;
    if (isOwn || 'NODE_PATH' in env || name in (this.options.replace ?? {})) return;
    if (findInstalled(scope.cwd, name) === undefined)
      throw new Rejection(
        `The preloaded package ${name} is not installed. Run \`npm install\` in ${folder}.`,
      );
  }
}
