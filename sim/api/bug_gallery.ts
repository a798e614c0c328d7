/**
 * The list of injectable bugs, each with the number of runs that random search needed to find it. `detcd
 * bugs`, the viewer's gallery and docs/reference/known-bugs.md all use this module.
 */
import { type HuntResult, type HuntReport, medianRuns } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import type { InjectedBug } from '../../scenarios/bugs/injected_bug.ts';
import { missingBugs, injectedBugs } from '../../scenarios/bugs/registry.ts';
import { grouped } from './format.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { durationText } from './command_lines.ts';

/** An injectable bug, and the result of the last random search for it. */
export interface GalleryEntry {
  readonly bug: InjectedBug;
  readonly finding: HuntResult | undefined;
}

/** Returns all injectable bugs, ordered by code. Synthetic bugs, which have no code, come last. */
export function gallery(from: HuntReport = hunted): readonly GalleryEntry[] {
  return injectedBugs
    .map((bug) => ({
      bug,
      finding: from.findings.find((finding) => finding.bug === bug.id),
    }))
    .sort((a, b) => compareCodes(a.bug.code, b.bug.code));
}

/** Orders codes by family (B, W, L, A, R, D, J) and then numerically: B1, B2, B10. */
function compareCodes(a: string | null, b: string | null): number {
  return rank(a) - rank(b);
}

const families = 'BWLARDJ';

function rank(code: string | null): number {
  if (code === null) return families.length * 1000;
  return families.indexOf(code.charAt(0)) * 1000 + Number(/\d+/.exec(code)?.[0] ?? 0);
}

/** Returns `3 runs (crash-storm, seed 2)`, `not in 2,000 runs` or `not searched`. */
export function describeSearchResult(finding: HuntResult | undefined): StructuredMessage {
  if (finding === undefined) return msg('gallery/not-searched', 'not searched');
  if (finding.found === null)
    return msg('gallery/not-found', 'not in {runs}', { runs: runCount(finding.runs) });
  const { scenario, seed } = finding.found;
  return msg('gallery/found', '{runs} ({scenario}, seed {seed})', {
    runs: runCount(finding.runs),
    scenario,
    seed,
  });
}

function runCount(count: number): StructuredMessage {
  return count === 1
    ? msg('gallery/one-run', '1 run')
    : msg('gallery/runs', '{count} runs', { count: grouped(count) });
}

/** Summarizes the gallery in one sentence. */
export function galleryTotals(entries: readonly GalleryEntry[]): StructuredMessage {
  const listed = entries.filter(({ bug }) => bug.code !== null).length;
  const findings = entries.flatMap(({ finding }) => finding ?? []);
  const found = findings.filter((finding) => finding.found !== null);
  const hunt =
    findings.length === 0
      ? msg('gallery/none-searched', 'no random search has run yet')
      : msg(
          'gallery/search-totals',
          'random search found {found} of {searched}, half of them within {runs}',
          {
            found: found.length,
            searched: findings.length,
            runs: runCount(medianRuns(findings)),
          },
        );
  const missing =
    missingBugs.length === 0
      ? ''
      : msg('gallery/not-injectable', '; {count} more cannot be injected', { count: missingBugs.length });
  return msg('gallery/totals', '{count} injectable bugs, {listed} of them real ones; {hunt}{missing}.', {
    count: entries.length,
    listed,
    hunt,
    missing,
  });
}

/** Generates docs/reference/known-bugs.md from the bug registry, the scripts and the last search results. */
export function bugsDocument(): string {
  const entries = gallery();
  return `${[intro(entries), table(entries), ...entries.map(bugSection), notInjectableSection()].filter((part) => part !== '').join('\n\n')}\n`;
}

function intro(entries: readonly GalleryEntry[]): string {
  const when = hunted.date === '' ? '' : ` Last search: ${hunted.date}, \`${hunted.command}\`.`;
  return `# Known bugs

Real bugs of etcd, raft and bbolt that detcd can inject. Each is a flag that inverts one condition in the correct code. A script reproduces each with minimal faults, and a random search measures how many runs it takes to find the bug without the script. No checker reads the flags. This file is generated from the bugs'
records and scripts (\`scenarios/bugs/\`) and the last search: \`DETCD_UPDATE=1 npx vitest run test/bugs/document.test.ts\`.
Versions come from changelogs and bug reports. Where those name none, they are approximate.

\`\`\`sh
npx detcd bugs                       # the list
npx detcd bugs run W2                # reproduce one: the guarantee, the violation and a timeline
npx detcd bugs hunt B2 --seeds 200   # count the runs that random search needs
\`\`\`

${galleryTotals(entries).message}${when}`;
}

function table(entries: readonly GalleryEntry[]): string {
  const rows = entries.map(({ bug, finding }) => {
    return `| ${bug.code ?? ''} | [${bug.id}](#${bug.id}) | ${bug.source} | ${bug.check} | ${describeSearchResult(finding).message} |`;
  });
  return [
    '| | bug | where it happened | caught by | found by random search in |',
    '|---|---|---|---|---|',
    ...rows,
  ].join('\n');
}

function bugSection({ bug, finding }: GalleryEntry): string {
  const head = `## ${bug.id}

${bug.code === null ? '' : `**${bug.code}** `}**${bug.title}.** Source: ${bug.source}. Affected: ${bug.versions}.

${bug.cause}

- Guarantee broken: ${bug.guarantee}
- Caught by: **${bug.check}**
- Without that check: ${bug.missed}
- Lesson: ${bug.lesson}
- Random search: ${describeSearchResult(finding).message}.`;
  const { script } = bug;
  if (script === null) return head;
  const { machines, durationMs, name } = script.scenario;
  const { members } = machines.etcd;
  return `${head}

${script.schedule.map((step, index) => `${index + 1}. ${step}`).join('\n')}

Reproduce it with \`npx detcd bugs run ${bug.id}\`. This runs the scenario \`${name}\` with seed ${script.seed} on ${members === 1 ? 'one member' : `${members} members`}, for ${durationText(durationMs)} of virtual time.`;
}

function notInjectableSection(): string {
  if (missingBugs.length === 0) return '';
  const rows = missingBugs.map(
    ({ code, source, title, why }) => `- **${code}** ${title} (${source}): ${why}`,
  );
  return `## Not injectable\n\n${rows.join('\n')}`;
}
