// The pages of the reference that list the rows of a table in the code.
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { type KnownIssue, knownIssues, triggers } from '../../sim/services/etcd/upstream/known_issues.ts';
import { replicationFaults } from '../../sim/services/postgres/faults.ts';

const table = (columns: string[], rows: string[][]): string =>
  [columns, columns.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

/** Returns a row for each reason, with the faults, operations and settings to which it applies. */
function notDrawnRows(): string[][] {
  const entries = [...builtInFaults.all, ...replicationFaults(false)].flatMap(({ kind, whyNotDrawn }) =>
    Object.entries(typeof whyNotDrawn === 'string' ? { [kind]: whyNotDrawn } : (whyNotDrawn ?? {})),
  );
  return [...Map.groupBy(entries, ([, reason]) => reason)].map(([reason, own]) => [
    own.map(([name]) => `\`${name}\``).join(', '),
    reason,
  ]);
}

function faultKindsPage(): string {
  const rows = builtInFaults.all.map(({ kind, does = '', nemesisMethods }) => {
    const methods = Object.keys(nemesisMethods ?? {});
    const method = methods.length === 0 || methods.includes(kind) ? '' : ` (\`${methods[0]}()\`)`;
    return [`\`${kind}\`${method}`, does];
  });
  return [
    '# Kinds of fault in a schedule',
    "A fault schedule stores each [fault](../reference/faults.md) as JSON, with one of these kinds. The rows from `crash` to `goal` apply to every machine, and the others only to etcd. A script injects them with [the nemesis's methods](nemesis.md). If a kind's own method has another name, that follows in parentheses.",
    table(['Kind', 'What it does'], rows),
    '## Not drawn by default',
    table(['Not drawn', 'Why'], notDrawnRows()),
  ].join('\n\n');
}

function describeReleases({ releases }: KnownIssue): string {
  return Object.entries(releases)
    .map(([minor, [first, fixed]]) => {
      if (fixed === Infinity) return first === 0 ? `3.${minor}` : `3.${minor}.${first} and later`;
      return fixed === first + 1 ? `3.${minor}.${first}` : `3.${minor}.${first} to 3.${minor}.${fixed - 1}`;
    })
    .join(', ');
}

function knownIssuesPage(): string {
  const rows = knownIssues
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .map((issue) => [
      `\`${issue.id}\``,
      issue.title,
      describeReleases(issue),
      issue.trigger === undefined ? 'nothing' : triggers[issue.trigger],
      issue.matches === undefined ? 'no' : 'yes',
    ]);
  return [
    '# Known issues of upstream etcd',
    'A run [avoids or tolerates](../how-to/test-upstream-etcd.md#known-issues) these issues, unless you pass the id as `--bug`. The releases are those that we take to be affected. A _recognized_ issue is told by its cause. The others can only be avoided, and a failure that they cause does not name them. [The findings](../reference/upstream-findings.md) list those that a script confirms.',
    table(['Id', 'Issue', 'Releases', 'A run leaves out', 'Recognized'], rows),
  ].join('\n\n');
}

/** Returns the Markdown of the pages, by their names. */
export const tablePages = () => ({ 'fault-kinds': faultKindsPage(), 'known-issues': knownIssuesPage() });
