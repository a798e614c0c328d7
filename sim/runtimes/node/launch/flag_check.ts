/**
 * Asks the real Node whether it accepts a program's flags. Only Node knows V8's hundreds of flags, the valid
 * values of each, and which flags exclude each other. It checks them all before it prints its version.
 */
import { spawnSync } from 'node:child_process';
import thread from 'node:process';
import { asDetcd } from '../../../host/host_calls.ts';
import { type Flag, splitFlags } from '../../flags.ts';
import { joinNodeOptions, mainNameOf, nodeValueFlags, splitNodeOptions } from './flags.ts';

/** Node would act on these before it prints its version, or read their files from the host. */
const actingFlag =
  /^--(?:env-file.*|config-file|icu-data-dir|openssl-.*|.*-fips|run|snapshot-blob|vfs-load|help|v8-options|completion-bash|prof-process)$/;

const problems = new Map<string, string | undefined>();

const isActing = ({ name }: Flag): boolean => actingFlag.test(mainNameOf(name));

/** Returns the reason why Node would refuse to start with these flags, with its fix. */
export function findFlagProblem(
  nodeOptions: string | undefined,
  execArgv: readonly string[],
): string | undefined {
  const [inherited = [], own = []] = [splitNodeOptions(nodeOptions), execArgv].map(
    (words) => splitFlags(words, nodeValueFlags).flags,
  );
  const banned = inherited.find(
    (flag) => isActing(flag) && !thread.allowedNodeEnvironmentFlags.has(flag.name),
  );
  if (banned !== undefined) return formatProblem(`${banned.name} is not allowed in NODE_OPTIONS`);
  const [options = [], args = []] = [inherited, own].map((flags) => flags.filter((flag) => !isActing(flag)));
  if ([...options, ...args].every(isCommon)) return undefined;
  const NODE_OPTIONS = joinNodeOptions(options);
  const words = args.flatMap((flag) => flag.words);
  return problems.getOrInsertComputed(JSON.stringify([NODE_OPTIONS, words]), () => {
    const { status, stderr } = asDetcd(() =>
      spawnSync(thread.execPath, ['--version', ...words], { env: { NODE_OPTIONS }, encoding: 'utf8' }),
    );
    // If Node could not be asked, a flag that flag_support.ts lacks still makes the run inconclusive.
    if (status === 0 || status === null) return undefined;
    return formatProblem(stderr.trim().split('\n', 1)[0]?.replace(`${thread.execPath}: `, '') ?? '');
  });
}

/** Most scripts have only such flags, and so save the start of a process. */
function isCommon({ name, value }: Flag): boolean {
  if (name === '--max-old-space-size') return /^\d+$/.test(value ?? '');
  if (['--import', '--require', '--conditions'].includes(mainNameOf(name))) return /^[^-]/.test(value ?? '');
  return ['--no-warnings', '--enable-source-maps', '--expose-gc'].includes(name);
}

function formatProblem(problem: string): string {
  return `Node ${Number.parseInt(thread.versions.node, 10)} would not start: ${problem}. Correct the flag, or remove it.`;
}
