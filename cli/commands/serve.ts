/**
 * The commands of the real machine. `detcd serve`: the flags, signals and exit codes of a member, which itself is in core/serve/serve.ts.
 * `detcd ctl`: asks and commands members in etcdctl's words; all of it is in cli/ctl.
 */
import { ConfigError } from '../../core/serve/config/errors.ts';
import { flagGroups, type FlagSpec, readFlags } from '../../core/serve/config/flags.ts';
import { serveConfigOf } from '../../core/serve/config/serve_config.ts';
import { printError } from '../../core/serve/host/printing.ts';
import type { CliCommand } from '../shared/command.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

const name = 'serve';

function flagLine({ name: flag, standard, help }: FlagSpec): string {
  const shown = standard === '' ? '' : ` (${standard})`;
  return `  --${flag.padEnd(38)}${help}${shown}`;
}

const flagHelp = flagGroups
  .map(({ title, flags }) => `${title}:\n${flags.map(flagLine).join('\n')}`)
  .join('\n\n');

/** Defines `detcd serve`. */
export function defineServe(command: CliCommand): void {
  command
    .explain(
      `Runs one member of an etcd cluster on a real clock, network and disk. Flags are etcd's; each may
      also come from the environment, as ETCD_ and its name in capitals (ETCD_DATA_DIR). SIGTERM and
      SIGINT stop it cleanly. The log goes to stderr; the line "ready to serve client requests" says that
      it serves.`,
    )
    .usage('[flags]')
    .addHelpText('after', `\n${flagHelp}`)
    .exitCodes(
      `0 a clean stop, 1 the member could not go on, 2 a mistake in the flags, the environment or what they
      name`,
    )
    .runsUnparsed(serve);
}

async function serve(args: readonly string[]): Promise<number> {
  try {
    return await serveUntilStopped(args);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new UsageError(`detcd ${name}: ${error.message}`);
  }
}

async function serveUntilStopped(args: readonly string[]): Promise<number> {
  const { values, warnings } = readFlags(args, process.env);
  const config = serveConfigOf(values);
  const writeLog = printError;
  for (const warning of warnings) writeLog(`detcd ${name}: warning: ${warning}\n`);
  let end: (code: number) => void = () => undefined;
  const ended = new Promise<number>((resolve) => (end = resolve));
  // Loaded only now: gRPC takes longer to load than the other commands to run.
  const { serve: startServing, isStrangers, placedReason } = await import('../../core/serve/serve.ts');
  process.on('uncaughtException', (error) => {
    if (isStrangers(error)) return;
    writeLog(`detcd ${name}: ended by an error of its own: ${placedReason(error)}\n`);
    process.exit(exitCodes.violation);
  });
  const served = await startServing(config, {
    writeLog,
    onFailed: (reason) => {
      writeLog(`detcd ${name}: ${reason}\n`);
      end(exitCodes.violation);
    },
  });
  const onSignal = (signal: NodeJS.Signals): void => {
    served.host.log.line('info', `received ${signal}, shutting down...`);
    end(exitCodes.passed);
  };
  process.once('SIGTERM', onSignal);
  process.once('SIGINT', onSignal);
  const code = await ended;
  await served.stop();
  return code;
}

async function control(args: readonly string[]): Promise<number> {
  // Loaded only now: gRPC takes longer to load than the other commands to run.
  const { runCtl } = await import('../ctl/run_ctl.ts');
  const { processIo } = await import('../ctl/process_io.ts');
  const { silenceGrpc } = await import('../ctl/connection.ts');
  if (!args.includes('--debug')) silenceGrpc();
  return runCtl(args, processIo());
}

/** Defines `detcd ctl`, which has its own help. */
export function defineCtl(command: CliCommand): void {
  command
    .description('`detcd ctl help` lists the commands and flags.')
    .helpOption(false)
    .runsUnparsed(control);
}
