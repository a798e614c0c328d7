import { afterOutput, printError } from '../core/host/printing.ts';
import { warnOfUntestedNode } from '../sim/runtimes/node/versions.ts';
import { runCommandLine, reportError } from './command_line.ts';
import { exitCodes } from '../sim/report/exit_codes.ts';
import { runWithCleanStdout } from './shared/json_output.ts';

const args = process.argv.slice(2);
const [command, subcommand = ''] = args;
// `etcd serve` and `etcd ctl` follow etcd's exit codes.
const followsEtcd = command === 'etcd' && ['serve', 'ctl'].includes(subcommand);
const abort = (error: unknown): never => process.exit(reportError(error));

// The reader of a pipe may exit early, as `| head` does. The command goes on, to exit with its verdict.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') abort(error);
  else if (followsEtcd) process.exit();
});
process.stderr.on('error', () => undefined);

/** Keeps an exit that is not the command's own from looking like a verdict. */
function onEarlyExit(code: number): void {
  if (code === exitCodes.usage || code === exitCodes.inconclusive || code === exitCodes.internal) return;
  printError('detcd ended before it had a result. If the scenario calls process.exit(), remove that call.\n');
  process.exitCode = exitCodes.internal;
}

if (!followsEtcd) process.on('uncaughtException', abort);
if (!followsEtcd) process.on('exit', onEarlyExit);
const childCode = followsEtcd ? undefined : await runWithCleanStdout(args);
if (childCode === undefined) warnOfUntestedNode();
process.exitCode = childCode ?? (await runCommandLine(args));
process.off('exit', onEarlyExit);

// A scenario file may import a module that listens or sets an interval, which would keep this process alive.
const exitDelayMs = 1000;
setTimeout(() => afterOutput(() => process.exit()), exitDelayMs).unref();
