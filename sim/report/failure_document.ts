/** Formats an explained failure as a document that stands alone, in plain text or in Markdown. */
import { printable } from '../../core/base/bytes.ts';
import type { Explanation } from '../trace/explanation.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { formatMermaid } from './explanation_text.ts';
import { formatFigure } from './figure_text.ts';
import { formatSummary } from './summary_text.ts';

/** Formats the summary of a run's failure, followed by its figures. */
export function formatText(explanation: Explanation, run: RunInfo): string {
  const { sentence, body } = formatSummary({ ...run, explanation });
  const figures = (explanation.figures ?? []).flatMap(formatFigure).map((line) => `  ${line}`);
  return [sentence, ...body, ...figures].map(printable).join('\n').trimEnd();
}

/** Formats an explanation as a Markdown document for a pull request or an issue. */
export function formatMarkdown(explanation: Explanation, run: RunInfo): string {
  const { test, seed, reproduce } = explanation;
  const blocks = [
    [`### ${code(test)} fails with seed ${code(seed)}`],
    codeBlock(formatText(explanation, run).split('\n'), 'text'),
    ...(reproduce === undefined ? [] : [codeBlock([reproduce], 'sh')]),
    codeBlock(formatMermaid(explanation), 'mermaid'),
  ];
  return blocks.map((lines) => `${lines.join('\n')}\n`).join('\n');
}

/**
 * Puts text into a code span, where Markdown, HTML, links and @mentions have no effect. The fence is longer
 * than any run of backticks in the text.
 */
function code(text: string): string {
  const fence = '`'.repeat(longestBackticks(text) + 1);
  return `${fence} ${printable(text)} ${fence}`;
}

function longestBackticks(text: string): number {
  return Math.max(0, ...(text.match(/`+/g) ?? []).map(({ length }) => length));
}

function codeBlock(lines: readonly string[], language: string): string[] {
  const fence = '`'.repeat(Math.max(3, longestBackticks(lines.join('\n')) + 1));
  return [fence + language, ...lines.map(printable), fence];
}
