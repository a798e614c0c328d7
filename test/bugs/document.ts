/** Generates docs/reference/known-bugs.md. */
import { hunted } from '../../scenarios/bugs/hunted.ts';
import { missingBugs } from '../../scenarios/bugs/registry.ts';
import { durationText } from '../../sim/base/format_values.ts';
import {
  describeSearchResult,
  gallery,
  type GalleryEntry,
  galleryTotals,
} from '../../scenarios/bugs/gallery.ts';

/** Generates docs/reference/known-bugs.md from the bug registry, the scripts and the last search results. */
export function bugsDocument(): string {
  const entries = gallery();
  return `${[intro(entries), table(entries), ...entries.map(bugSection), notInjectableSection()].filter((part) => part !== '').join('\n\n')}\n`;
}

function intro(entries: readonly GalleryEntry[]): string {
  const when = ` Last search: \`${hunted.command}\` at commit ${hunted.commit}, on ${hunted.date}.`;
  return `# Known bugs

Real bugs of etcd, raft and bbolt that detcd can inject. Each is a flag that inverts one condition in the correct code. A script reproduces each with minimal faults, and a random search measures how many runs it takes to find the bug without the script. No checker reads the flags. This file is generated from the bugs'
records and scripts (\`scenarios/bugs/\`) and the last search: \`DETCD_UPDATE=1 npx vitest run test/bugs/document.test.ts\`.
Versions come from changelogs and bug reports. Where those name none, they are approximate.

\`\`\`sh
npx detcd etcd bugs                       # the list
npx detcd etcd bugs run W2                # reproduce one: the guarantee, the violation and a timeline
npx detcd etcd bugs hunt B2 --seeds 200   # count the runs that random search needs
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

Reproduce it with \`npx detcd etcd bugs run ${bug.id}\`. This runs the scenario \`${name}\` with seed ${script.seed} on ${members === 1 ? 'one member' : `${members} members`}, for ${durationText(durationMs)} of virtual time.`;
}

function notInjectableSection(): string {
  if (missingBugs.length === 0) return '';
  const rows = missingBugs.map(
    ({ code, source, title, why }) => `- **${code}** ${title} (${source}): ${why}`,
  );
  return `## Not injectable\n\n${rows.join('\n')}`;
}
