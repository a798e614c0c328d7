/** Reports the failing seed of a `simTest` at once, then shrinks and explains it, and writes its report. */
import { relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import type { ExplainOptions } from '../explain/explain.ts';
import type { RunRequest } from '../run/run.ts';
import { Replays } from '../search/replays.ts';
import { shrink, ShrinkError, type ShrinkOptions, type ShrinkResult } from '../search/shrink.ts';
import type { RunFile } from '../trace/codec.ts';
import { showCommand } from './command_lines.ts';
import { describeShrinking, explained, explainedShrunk, redacted } from './explained_run.ts';
import { detailsBesides, formatExplanation } from './explanation_text.ts';
import { printStepsAtOnce, reportAtOnce } from './failure_notice.ts';
import { plural } from './format.ts';
import { redactorOf } from './redaction.ts';
import { furtherViolationLines, headlineLines, injectionLines, shrunkValueLines } from './violation_text.ts';
import { failureObstacleLines } from './warnings.ts';
import { writeRunFiles } from '../files/run_files.ts';

export interface FailureOptions {
  /** The directory for the trace and the report. */
  readonly directory: string;
  /** The command that reproduces the failure. */
  readonly reproduce: string;
  /** The means of shrinking it further, as the subject of a sentence (default: `detcd shrink`). */
  readonly shrinkFurther?: string;
  readonly shrinking: ShrinkOptions;
  readonly explaining: ExplainOptions;
  /** Called with the shrinker's result, unless it has none. */
  readonly onResult?: (shrunk: ShrinkResult) => void;
}

/** Shrinks a failing run and writes its timeline. Returns the report, headline first. */
export function explainFailure(request: RunRequest, file: RunFile, options: FailureOptions): string[] {
  const { directory, reproduce } = options;
  const [violation] = file.info.verdict.violations;
  if (violation === undefined) {
    const shown = redacted(request, file);
    const { checks } = shown.info.verdict;
    const inconclusive = checks.filter(({ status }) => status === 'violated' || status === 'unknown');
    return [
      ...inconclusive.map(({ id, status, detail }) => `${id}: ${status} ${detail?.message ?? ''}`),
      ...failureObstacleLines(shown.info),
      writeTimeline(shown, directory),
    ];
  }
  const isShrunk = options.shrinking.attempts !== 0;
  reportAtOnce(request, file, { directory: () => directory, reproduce: () => reproduce, isShrunk });
  const shrunk = shrinkFailure(request, file, options);
  // The message describes the run that the report shows.
  const { explanation, verdict } = shrunk.file.info;
  const shown = verdict.violations[0] ?? violation;
  const { id, message, location } = shown;
  return [
    ...headlineLines(shown, verdict.violations),
    `${id}${location === undefined ? '' : ` (${location.file}:${location.line})`}: ${message}`,
    ...detailsBesides(shown, explanation),
    // The shrunk run may end before it meets them all.
    ...failureObstacleLines(redacted(request, file).info),
    ...injectionLines(file.info),
    ...shrunkValueLines(redactorOf(request.scenario, file)(violation), shown),
    '',
    ...(explanation === undefined ? [] : formatExplanation(explanation)),
    ...shrunk.lines,
    ...furtherViolationLines(verdict.violations),
    `debug: ${showCommand(relative('.', directory))}`,
    writeTimeline(shrunk.file, directory),
  ];
}

function shrinkFailure(
  request: RunRequest,
  original: RunFile,
  options: FailureOptions,
): { file: RunFile; lines: string[] } {
  const { directory, reproduce, shrinking, explaining } = options;
  const { shrinkFurther = `\`npx detcd shrink ${shellQuote(relative('.', directory))}\`` } = options;
  const { replays = new Replays(request, original) } = shrinking;
  try {
    if (shrinking.attempts !== 0)
      writeRunFiles(
        directory,
        printStepsAtOnce(request, original, { ...explaining, reproduce, earlier: replays }),
      );
    const shrunk = shrink(request, {
      ...shrinking,
      replays,
      isExplained: true,
      onShrunk: (best) => writeRunFiles(directory, redacted(request, best)),
    });
    options.onResult?.(shrunk);
    const file = explainedShrunk(request, shrunk, { ...explaining, reproduce });
    const lines = describeShrinking(file.info, shrunk);
    const mayHaveSimplerInput = !shrunk.exhausted && file.info.input !== undefined;
    if (!shrunk.areFaultsMinimal || mayHaveSimplerInput)
      lines.push(
        `Shrinking stopped after ${plural(shrunk.tried, 'attempt')}. ${shrinkFurther} may shrink it further.`,
      );
    return { file, lines };
  } catch (error) {
    // The violation matters more than what went wrong with a smaller run.
    if (!(error instanceof ShrinkError || error instanceof UsageError)) throw error;
    return {
      file: explained(request, original, { ...explaining, reproduce }),
      lines: [redactorOf(request.scenario, original)(`It could not be shrunk: ${error.message}`)],
    };
  }
}

function writeTimeline(file: RunFile, directory: string): string {
  const { trace, report } = writeRunFiles(directory, file);
  return `report: ${pathToFileURL(report ?? trace).href}`;
}
