/**
 * The planted bugs as people see them: in the order of their codes, each with what the last hunt needed to find it. `detcd bugs`, the page's
 * gallery and docs/reference/known-bugs.md show the same.
 */
import { type Finding, type Hunted, medianRuns } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import type { PlantedBug } from '../../scenarios/bugs/planted_bug.ts';
import { missingBugs, plantedBugs } from '../../scenarios/bugs/registry.ts';
import { grouped } from './format.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { durationText } from './command_lines.ts';

/** A planted bug, and what the last hunt found. */
export interface Exhibit {
  readonly bug: PlantedBug;
  readonly finding: Finding | undefined;
}

/** In the order of the list of known bugs; those that are only planted come last. */
export function gallery(from: Hunted = hunted): readonly Exhibit[] {
  return plantedBugs
    .map((bug) => ({
      bug,
      finding: from.findings.find((finding) => finding.bug === bug.id),
    }))
    .sort((a, b) => compareCodes(a.bug.code, b.bug.code));
}

/** B1 before B2 before B10, and B before W, L, A, R, D, J as in the list. */
function compareCodes(a: string | null, b: string | null): number {
  return rank(a) - rank(b);
}

const families = 'BWLARDJ';

function rank(code: string | null): number {
  if (code === null) return families.length * 1000;
  return families.indexOf(code.charAt(0)) * 1000 + Number(/\d+/.exec(code)?.[0] ?? 0);
}

/** `3 runs (crash-storm, seed 2)`, `not in 2,000 runs`, or `not hunted`. */
export function findingText(finding: Finding | undefined): StructuredMessage {
  if (finding === undefined) return msg('gallery/not-searched', 'not hunted');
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

/** One sentence over all of them. */
export function galleryTotals(exhibits: readonly Exhibit[]): StructuredMessage {
  const listed = exhibits.filter(({ bug }) => bug.code !== null).length;
  const findings = exhibits.flatMap(({ finding }) => finding ?? []);
  const found = findings.filter((finding) => finding.found !== null);
  const hunt =
    findings.length === 0
      ? msg('gallery/none-searched', 'none was hunted yet')
      : msg('gallery/search-totals', 'chance found {found} of {searched}, half of them within {runs}', {
          found: found.length,
          searched: findings.length,
          runs: runCount(medianRuns(findings)),
        });
  const missing =
    missingBugs.length === 0
      ? ''
      : msg('gallery/not-injectable', "; {count} more can't be planted", { count: missingBugs.length });
  return msg('gallery/totals', '{count} planted bugs, {listed} of them real ones; {hunt}{missing}.', {
    count: exhibits.length,
    listed,
    hunt,
    missing,
  });
}

/** docs/reference/known-bugs.md, as it must be for the registry, the scripts and the last hunt. */
export function bugsDocument(): string {
  const exhibits = gallery();
  return `${[intro(exhibits), table(exhibits), ...exhibits.map(chapter), notPlanted()].filter((part) => part !== '').join('\n\n')}\n`;
}

function intro(exhibits: readonly Exhibit[]): string {
  const when = hunted.date === '' ? '' : ` Last hunt: ${hunted.date}, \`${hunted.command}\`.`;
  return `# The bugs that really happened

Bugs of etcd, raft and bbolt, each behind a switch that puts one condition of the right code the wrong way round. A script shows each
with the fewest interventions; a hunt tells how many runs chance needs without it. No checker knows the switches. This file is made from their
records and scripts (\`scenarios/bugs/\`) and the last hunt: \`DETCD_UPDATE=1 npx vitest run test/bugs/document.test.ts\`.
Versions are those that changelogs and reports name; where these are silent they are approximate.

\`\`\`sh
npx detcd bugs                       # the list
npx detcd bugs run W2                # shows one: what was promised, what happened, its timeline
npx detcd bugs hunt B2 --seeds 200   # how many runs does chance need?
\`\`\`

${galleryTotals(exhibits).message}${when}`;
}

function table(exhibits: readonly Exhibit[]): string {
  const rows = exhibits.map(({ bug, finding }) => {
    return `| ${bug.code ?? ''} | [${bug.id}](#${bug.id}) | ${bug.source} | ${bug.check} | ${findingText(finding).message} |`;
  });
  return [
    '| | bug | where it happened | caught by | found by chance in |',
    '|---|---|---|---|---|',
    ...rows,
  ].join('\n');
}

function chapter({ bug, finding }: Exhibit): string {
  const head = `## ${bug.id}

${bug.code === null ? '' : `**${bug.code}** `}**${bug.title}.** ${bug.source}; versions: ${bug.versions}.

${bug.cause}

- Broken: ${bug.guarantee}
- Caught by: **${bug.check}**. ${bug.missed}
- Lesson: ${bug.lesson}
- Chance: ${findingText(finding).message}.`;
  const { script } = bug;
  if (script === null) return head;
  const { machines, durationMs, name } = script.scenario;
  const { members } = machines.etcd;
  return `${head}

${script.schedule.map((sentence, index) => `${index + 1}. ${sentence}`).join('\n')}

\`npx detcd bugs run ${bug.id}\`: ${name}, seed ${script.seed}: ${members === 1 ? 'one member' : `${members} members`}, ${durationText(durationMs)}`;
}

function notPlanted(): string {
  if (missingBugs.length === 0) return '';
  const rows = missingBugs.map(
    ({ code, source, title, why }) => `- **${code}** ${title} (${source}): ${why}`,
  );
  return `## Not planted\n\n${rows.join('\n')}`;
}
