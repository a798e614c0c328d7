/** The shell commands that reproduce a run. */
import { shellWord } from '../../core/serve/host/printing.ts';
import type { RunInfo } from '../trace/run_info.ts';

/** What a line for the shell needs beside the trace's head, as a person named it. */
export interface Named {
  /** The directories that it ran on, if it ran on any. */
  readonly imported?: readonly string[];
  /** The scenario: a file has no other name. */
  readonly scenario?: string;
}

/** The command that does this run again. */
export function reproducingLine(
  info: Pick<RunInfo, 'scenario' | 'seed' | 'options'>,
  named: Named = {},
): string {
  const { seed, options } = info;
  const scenario = shellWord(named.scenario ?? info.scenario);
  const bug = options.bugs.length > 0 ? ` --bug ${options.bugs.join(',')}` : '';
  const clients = options.clients > 0 ? `--clients ${options.clients} ` : '';
  const sizes = `${clients}--duration ${durationText(options.durationMs)}${bug}`;
  if (options.imported === undefined)
    return `npx detcd run ${scenario} --seed ${seed} --members ${options.members} ${sizes}`;
  return `npx detcd import ${(named.imported ?? []).map(shellWord).join(' ')} --scenario ${scenario} --seed ${seed} ${sizes}`;
}

/** The command that does a trace's run again, also one that was shrunk, forked or guided: a scenario and a seed do not name its faults. */
export function replayingLine(
  trace: string,
  { options }: Pick<RunInfo, 'options'>,
  named: Named = {},
): string {
  const line = `npx detcd replay ${shellWord(trace)}`;
  // A trace says the name of a scenario's file, not where it is.
  const scenario =
    options.source === undefined ? '' : ` --scenario ${shellWord(named.scenario ?? options.source.file)}`;
  if (options.imported === undefined) return line + scenario;
  const directories = named.imported?.map(shellWord) ?? ['DIR...'];
  return `${line}${scenario} --import ${directories.join(' ')}`;
}

export function durationText(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}
