/** The pages that `detcd check --html` writes. */
import { basename } from 'node:path';
import { pictureSvg } from '../../sim/checkers/transactions/levels.ts';
import { compress } from '../../sim/files/compress.ts';
import { reportPage } from '../../sim/files/run_files.ts';
import { escapeHtml } from '../../sim/report/format.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { writeOutput } from '../shared/flags.ts';
import { historyTimeline } from '../shared/history_timeline.ts';
import {
  type CheckedFile,
  type CheckedHistory,
  describeAssumptions,
  describeLike,
  describeModel,
  describeTotal,
  distinctViolations,
  type InvalidFile,
} from './checked_file.ts';

/**
 * Writes a history's timeline next to the HTML summary (`verdicts.html` gets `verdicts.1.html`), and returns
 * the timeline's file name. Returns null if the history has no operations to draw, or if the viewer has not
 * been built.
 */
export function writeTimeline(
  page: string,
  number: number,
  { file, recorded, result }: CheckedHistory,
): string | null {
  const run = historyTimeline(basename(file), recorded, result);
  const html = run === null ? null : reportPage(compress(encodeRunFile(run)));
  if (html === null) return null;
  const path = page.replace(/(?:\.html)?$/, `.${number}.html`);
  writeOutput('--html', path, html);
  return basename(path);
}

function paragraphs(sentences: readonly string[]): string {
  return sentences.map((each) => `<p>${escapeHtml(each)}</p>`).join('');
}

/** Writes a self-contained HTML page: a table of verdicts, followed by each file's checks and violations. */
export function writePage(
  page: string,
  checked: readonly CheckedFile[],
  refused: readonly InvalidFile[],
): void {
  const rows = checked.map(
    ({ file, result }) =>
      `<tr class="${result.verdict}"><td>${escapeHtml(file)}</td><td>${result.verdict}</td><td>${result.operations}</td><td>${escapeHtml(result.form)}</td><td>${describeModel(result)}</td></tr>`,
  );
  const unchecked = refused.map(
    ({ file, error }) =>
      `<tr class="unknown"><td>${escapeHtml(file)}</td><td>not checked</td><td colspan="3">${escapeHtml(error)}</td></tr>`,
  );
  const details = checked.map(({ file, result, timeline }) => {
    const checks = result.checks.map(
      ({ id, guarantee, status, detail }) =>
        `<tr class="${status}"><td>${escapeHtml(id)}</td><td>${status}</td><td>${escapeHtml(guarantee)} <small>${escapeHtml(detail.message)}</small></td></tr>`,
    );
    const violations = distinctViolations(result).map((violation) => {
      const { id, message, details: lines, picture } = violation;
      return `<h3>${escapeHtml(id)}</h3>${paragraphs([message, ...describeLike(violation)])}${picture === undefined ? '' : pictureSvg(picture)}<pre>${escapeHtml(lines.map((line) => line.message).join('\n'))}</pre>`;
    });
    const summary = paragraphs([...describeTotal(result), ...describeAssumptions(result)]);
    const link = timeline === null ? '' : `<p><a href="${encodeURI(timeline)}">Timeline</a></p>`;
    return `<section><h2>${escapeHtml(file)}</h2>${summary}${link}<table>${checks.join('\n')}</table>${violations.join('\n')}</section>`;
  });
  const html = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>detcd check</title>
<style>
body { font: 15px/1.5 system-ui, sans-serif; max-width: 70rem; margin: 2rem auto; padding: 0 1rem; color: #222; }
table { border-collapse: collapse; width: 100%; }
td, th { text-align: left; padding: 0.25rem 0.75rem; border-bottom: 1px solid #ddd; vertical-align: top; }
.passed td:nth-child(2) { color: #1a7f37; }
.failed td:nth-child(2), .violated td:nth-child(2) { color: #c62828; font-weight: 600; }
.inconclusive td:nth-child(2), .unknown td:nth-child(2) { color: #9a6700; }
pre { background: #f6f8fa; padding: 0.75rem; overflow-x: auto; }
</style></head><body>
<h1>detcd check</h1>
<table><tr><th>file</th><th>verdict</th><th>operations</th><th>format</th><th>model</th></tr>
${[...rows, ...unchecked].join('\n')}
</table>
${details.join('\n')}
</body></html>
`;
  writeOutput('--html', page, html);
}
