/**
 * Saves a failure as soon as it is known, before the slow work of shrinking and explaining it:
 *
 *     seed 11 fails (scenario/check). Ctrl+C keeps it in runs/billing-11
 *
 * That work blocks the thread, so no handler of SIGINT could run. Instead the notice names the directory in
 * advance, and each better run replaces its trace atomically. The notice goes to stderr, like progress, so
 * stdout has only the summary.
 */
import { dirname } from 'node:path';
import { printable } from '../../core/base/bytes.ts';
import { printUnbuffered } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { writeTrace } from '../files/run_files.ts';
import { recordLastFailure } from '../files/run_records.ts';
import type { RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { redacted } from './explained_run.ts';
import { shortPath } from './summary_text.ts';

/**
 * If a run has a violation, writes its redacted trace, records it as the last failure, and prints the notice.
 * `directory` returns null to write no trace, and may throw UsageError. Returns the trace's path, or null.
 */
export function saveAtOnce(
  request: Pick<RunRequest, 'scenario'>,
  file: RunFile,
  directory: () => string | null,
): string | null {
  const [violation] = file.info.verdict.violations;
  if (violation === undefined) return null;
  const trace = tryWriting(directory, redacted(request, file));
  if (trace !== null) recordLastFailure(dirname(trace), request.scenario);
  const kept = trace === null ? '' : `. Ctrl+C keeps it in ${shortPath(dirname(trace))}`;
  printUnbuffered(`${printable(`seed ${file.info.seed} fails (${violation.id})${kept}`)}\n`);
  return trace;
}

/** A directory that cannot be written must not hide the violation. The final write reports that error. */
function tryWriting(directory: () => string | null, file: RunFile): string | null {
  try {
    const path = directory();
    return path === null ? null : writeTrace(path, file);
  } catch (error) {
    if (error instanceof UsageError) return null;
    throw error;
  }
}
