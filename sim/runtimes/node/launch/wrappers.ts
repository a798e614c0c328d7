/**
 * The tools that only prepare and start another command: package managers, loaders of env files, TypeScript
 * runners and watchers. Each is replaced by its effect on that command, so none has to be installed.
 */
import { join, posix, relative, resolve } from 'node:path';
import { isDirectory } from '../../../host/inputs.ts';
import { packageOf } from '../../../host/mounts.ts';
import { type Flag, hasFlag, splitFlags, valuesOf } from '../../flags.ts';
import { supportOf } from './flag_support.ts';
import { mainNameOf, nodeValueFlags } from './flags.ts';
import { findInstalled, type Manifest, readJson, stringsOf } from './project.ts';
import { assign, nameTheProgram, Rejection, type Scope, useProcesses } from './scope.ts';
import { expandText, type Variables } from './shell.ts';
import * as tools from './tools.ts';

/** The steps of script.ts that a wrapper continues with. */
export interface Translator {
  run(scope: Scope, words: readonly string[]): void;
  runLine(scope: Scope, line: string, args?: readonly string[]): void;
  runScript(scope: Scope, name: string, args: readonly string[], withHooks: boolean): void;
  runNode(scope: Scope, flags: readonly Flag[], rest: readonly string[], isUsers?: boolean): void;
  skip(scope: Scope): void;
  changeDirectory(scope: Scope, to: string): Scope;
  realPath(scope: Scope, path: string): string;
  readEnvFile(scope: Scope, name: string, isRequired: boolean): Variables;
  variablesOf(scope: Scope): Variables;
}

const flagWith = (name: string, value: string): Flag => ({ name, value, words: [name, value] });
const list = (text: string): string[] => text.split(/\s+/);
const directoryFlags = list('--prefix -C --dir --cwd');
const workspaceFlags = list('--workspace -w --filter -F');
const watcherValueFlags = list(`-w --watch -e --ext -i --ignore -x --exec -d --delay -s --signal --config
  -P --polling-interval --cwd`);
const watcherFlags =
  list(`-L --legacy-watch -q --quiet -V --verbose -I --no-stdin -C --on-change-only --exitcrash
  --no-colors --no-update-notifier --spawn`);
const runnerValueFlags = list(`--tsconfig --ignore --include --exclude -P --project -O --compiler-options
  --compilerOptions --compiler -D --ignore-diagnostics --ignore-watch --watch --debounce --interval`);

/** Whether a TypeScript runner passes a flag on to Node. `tsx` does so with all but its own. */
function isNodeFlag(runner: string, name: string): boolean {
  if (!name.startsWith('--')) return ['-r', '-C', '-e'].includes(name);
  if (runner === 'tsx' || runner === 'esno') return name !== '--no-cache' && name !== '--clear-screen';
  return name !== '--debug' && supportOf(mainNameOf(name)) !== undefined;
}

/** Runs a command whose effect is known. Returns false for any other. */
export function runWrapper(shell: Translator, scope: Scope, name: string, args: readonly string[]): boolean {
  const evaluate = (source: string): void => shell.runNode(scope, [flagWith('-e', source)], [], false);
  switch (name) {
    case 'node': {
      const { flags, rest } = splitFlags(args, nodeValueFlags);
      shell.runNode({ ...scope, isPlainNode: scope.isPlainNode ?? true }, flags, rest);
      break;
    }
    case 'exec':
    case 'env':
    case 'cross-env':
    case 'nohup':
    case 'time':
      shell.run(scope, splitFlags(args, []).rest);
      break;
    case 'cross-env-shell': {
      const [inner, rest] = assign(scope, args);
      shell.runLine(inner, rest.join(' '));
      break;
    }
    case 'sh':
    case 'bash':
      if (args[0] !== '-c') return false;
      shell.runLine(scope, args[1] ?? '');
      break;
    case 'sleep': {
      const [time = '0'] = args;
      const unitMs = { m: 60_000, h: 3_600_000, d: 86_400_000 }[time.slice(-1)] ?? 1000;
      evaluate(`setTimeout(() => {}, ${unitMs * Number.parseFloat(time)})`);
      break;
    }
    case 'mkdir':
    case 'mkdirp':
      evaluate(
        `for (const path of ${JSON.stringify(splitFlags(args, ['-m']).rest)}) require('node:fs').mkdirSync(path, { recursive: true })`,
      );
      break;
    case 'dotenv':
    case 'dotenvx':
    case 'env-cmd':
      runWithEnvFiles(shell, scope, name, args);
      break;
    case 'npm':
    case 'pnpm':
    case 'yarn':
      runPackageManager(shell, scope, name, args);
      break;
    case 'npx':
    case 'pnpx': {
      const [bin = '', ...rest] = splitFlags(args, ['-p', '--package']).rest;
      shell.run(scope, [bin.replace(/(?<=.)@.*/, '').replace(/^@.*\//, ''), ...rest]);
      break;
    }
    case 'run-s':
    case 'npm-run-all':
      runInSeries(shell, scope, args);
      break;
    case 'tsx':
    case 'esno':
    case 'ts-node':
    case 'ts-node-esm':
    case 'ts-node-transpile-only':
    case 'ts-node-dev':
    case 'tsnd':
    case 'swc-node':
    case 'jiti':
    case 'tsm':
    case 'node-dev': {
      // `--watch` has a value only in ts-node-dev.
      const own = runnerValueFlags.filter((each) => each !== '--watch' || /-dev$|^tsnd$/.test(name));
      const before = splitFlags(args, [...nodeValueFlags, ...own]);
      const after =
        before.rest[0] === 'watch'
          ? splitFlags(before.rest.slice(1), [...nodeValueFlags, ...own])
          : undefined;
      const flags = [...before.flags, ...(after?.flags ?? [])].filter(
        (flag) => isNodeFlag(name, flag.name) && !own.includes(flag.name),
      );
      shell.runNode({ ...scope, isPlainNode: false }, flags, (after ?? before).rest);
      break;
    }
    case 'typeorm-ts-node-commonjs':
    case 'typeorm-ts-node-esm':
      shell.run({ ...scope, isPlainNode: false }, ['typeorm', ...args]);
      break;
    case 'nodemon':
      runNodemon(shell, scope, args);
      break;
    case 'tsc-watch':
      shell.skip(scope);
      shell.runLine(scope, args.find((_, at) => args[at - 1] === '--onSuccess') ?? '');
      break;
    case 'nest':
      if (args[0] !== 'start') return false;
      runNest(shell, scope, args.slice(1));
      break;
    default:
      return false;
  }
  return true;
}

function runWithEnvFiles(shell: Translator, scope: Scope, tool: string, args: readonly string[]): void {
  const words = [...(args[0] === 'run' ? args.slice(1) : args)];
  // dotenv's `-c` has an optional value, and dotenvx's `-f` may have several.
  const cascade = words.indexOf('-c');
  if (cascade >= 0 && cascade < words.indexOf('--') && words[cascade + 1]?.startsWith('-') === true)
    words[cascade] = '-c=';
  if (tool === 'dotenvx')
    for (let at = 2; at < words.indexOf('--'); at++)
      if (words[at - 2] === '-f' && words[at]?.startsWith('-') === false) words.splice(at, 0, '-f');
  const { flags, rest } = splitFlags(
    words,
    list('-e -f -v -c -r --file --env-file --env --environments --rc-file --convention --log-level'),
  );
  if (tool === 'env-cmd' && hasFlag(flags, '-e', '--environments'))
    throw new Rejection(
      `The environments of an .env-cmdrc are not read. Put the variables in \`env\` or \`envFile\`. ${nameTheProgram}`,
    );
  const named = tool === 'dotenv' ? valuesOf(flags, '-e') : valuesOf(flags, '-f', '--file', '--env-file');
  const [mode] = valuesOf(flags, '-c');
  const suffixes =
    mode === undefined ? [''] : mode === '' ? ['.local', ''] : [`.${mode}.local`, '.local', `.${mode}`, ''];
  const names = (named.length > 0 ? named : ['.env']).flatMap((each) =>
    suffixes.map((suffix) => each + suffix),
  );
  const isRequired = tool === 'env-cmd' && !hasFlag(flags, '--silent', '--fallback');
  const overrides =
    tool === 'env-cmd' ? !hasFlag(flags, '--no-override') : hasFlag(flags, '-o', '--override', '--overload');
  let { loaded } = scope;
  const expands = tool !== 'env-cmd' && !hasFlag(flags, '--no-expand');
  for (const variables of names.map((name) => shell.readEnvFile(scope, name, isRequired)))
    for (const [key, value] of Object.entries(variables)) {
      if (!overrides && key in loaded) continue;
      const known = { ...variables, ...shell.variablesOf({ ...scope, loaded }) };
      loaded = { ...loaded, [key]: expands ? expandText(value, known) : value };
    }
  const assignments = valuesOf(flags, ...(tool === 'dotenv' ? ['-v'] : ['-e', '--env']));
  shell.run({ ...scope, loaded }, [...assignments, ...rest]);
}

function runPackageManager(shell: Translator, outer: Scope, manager: string, args: readonly string[]): void {
  const valueFlags = [...directoryFlags, ...workspaceFlags, '--loglevel'];
  const flags: Flag[] = [];
  let operands: string[] = [];
  // npm takes its flags from anywhere before `--`. The others pass on all that follows the script's name.
  for (let left = args; left.length > 0;) {
    const split = splitFlags(left, valueFlags);
    const hasEnded = left[left.length - split.rest.length - 1] === '--';
    const [word, ...rest] = split.rest;
    flags.push(...split.flags);
    if (word === undefined) break;
    operands.push(word);
    left = rest;
    if (!hasEnded && (manager === 'npm' || word === 'run')) continue;
    operands.push(...(rest[0] === '--' ? rest.slice(1) : rest));
    break;
  }
  let [workspace] = valuesOf(flags, ...workspaceFlags);
  if (manager === 'yarn' && operands[0] === 'workspace') [, workspace, ...operands] = operands;
  const isRun = ['run', 'run-script'].includes(operands[0] ?? '');
  const [name = 'install', ...rest] = isRun ? operands.slice(1) : operands;
  if (tools.buildScript.test(name) || (!isRun && ['install', 'i', 'ci'].includes(name)))
    return shell.skip(outer);
  if (hasFlag(flags, '--workspaces', '-ws', '-r', '--recursive', '--parallel') || name === 'workspaces')
    throw new Rejection(`It runs in several packages. ${useProcesses}`);
  let scope = valuesOf(flags, ...directoryFlags).reduce((each, to) => shell.changeDirectory(each, to), outer);
  if (workspace !== undefined) {
    const folder = [resolve(scope.cwd, workspace), findInstalled(scope.cwd, workspace) ?? ''].find(
      isDirectory,
    );
    if (folder === undefined)
      throw new Rejection(
        `The workspace ${workspace} was not found. Name its directory, as in node('./packages/api', { script: '${name}' }).`,
      );
    scope = shell.changeDirectory(scope, relative(scope.cwd, folder));
  }
  if (!isRun && ['exec', 'x', 'dlx'].includes(name)) return shell.run(scope, ['npx', ...rest]);
  if (!(name in scriptsOf(scope))) {
    if (hasFlag(flags, '--if-present')) return;
    if (manager === 'yarn' || (manager === 'pnpm' && !isRun)) return shell.run(scope, [name, ...rest]);
  }
  shell.runScript(scope, name, rest, !hasFlag(flags, '--ignore-scripts'));
}

function scriptsOf({ cwd }: Scope): Record<string, string> {
  return stringsOf(readJson(join(packageOf(join(cwd, 'package.json')), 'package.json'))?.['scripts']);
}

/** `run-s migrate 'seed:*' 'serve -- --port 80'`. */
function runInSeries(shell: Translator, scope: Scope, args: readonly string[]): void {
  if (args.includes('-p') || args.includes('--parallel'))
    throw new Rejection(`It starts several programs at once. ${useProcesses}`);
  for (const [pattern = '', ...rest] of args.filter((each) => !each.startsWith('-')).map(list)) {
    const prefix = pattern.replace(/\*+$/, '');
    const matches = Object.keys(scriptsOf(scope)).filter((name) => name.startsWith(prefix));
    for (const name of prefix === pattern ? [pattern] : matches)
      shell.run(scope, ['npm', 'run', name, ...rest]);
  }
}

function runNodemon(shell: Translator, outer: Scope, args: readonly string[]): void {
  const own: Flag[] = [];
  const words: string[] = [];
  // Its own flags may also follow the module.
  for (let at = 0; at < args.length; at++) {
    if (args[at] === '--') {
      words.push(...args.slice(at + 1));
      break;
    }
    const [flag] = splitFlags(args.slice(at, at + 2), watcherValueFlags).flags;
    if (flag !== undefined && [...watcherValueFlags, ...watcherFlags].includes(flag.name)) {
      own.push(flag);
      at += flag.words.length - 1;
    } else words.push(args[at] as string);
  }
  const [file = 'nodemon.json'] = valuesOf(own, '--config');
  const config =
    readJson(shell.realPath(outer, file)) ??
    (Object(readJson(join(outer.cwd, 'package.json'))?.['nodemonConfig']) as Manifest);
  const assigned = { ...outer.assigned, ...stringsOf(config['env']) };
  const scope = valuesOf(own, '--cwd').reduce((each, to) => shell.changeDirectory(each, to), {
    ...outer,
    assigned,
  });
  const { exec: configured, script = '.' } = stringsOf(config);
  const [exec = configured] = valuesOf(own, '-x', '--exec');
  const [module] = splitFlags(words, nodeValueFlags).rest;
  if (exec === undefined && module === undefined) words.push(script);
  const byExtension = stringsOf(config['execMap'])[posix.extname(module ?? script).slice(1)];
  const byDefault = /\.[cm]?ts$/.test(module ?? script) ? 'ts-node' : 'node';
  shell.runLine(scope, exec ?? byExtension ?? byDefault, words);
}

/** `nest start` compiles the entry module and runs it, which the simulated loader does itself. */
function runNest(shell: Translator, scope: Scope, args: readonly string[]): void {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const own = args.slice(0, end).flatMap((word) => word.split('='));
  const valuesAfter = (name: string): string[] => own.filter((_, at) => own[at - 1] === name);
  const config = readJson(join(scope.cwd, 'nest-cli.json')) ?? {};
  const application = Object.entries(Object(config['projects']) as object).find(([name]) =>
    own.includes(name),
  );
  const { sourceRoot = 'src', entryFile = 'main' } = {
    ...stringsOf(config),
    ...stringsOf(application?.[1]),
  };
  const flags = valuesAfter('--env-file').map((file) => flagWith('--env-file', file));
  const entry = posix.join(sourceRoot, `${valuesAfter('--entryFile')[0] ?? entryFile}.ts`);
  shell.runNode({ ...scope, isPlainNode: false }, flags, [entry, ...args.slice(end + 1)]);
}
