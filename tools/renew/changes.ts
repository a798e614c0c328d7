// Finds the files that a part of `npm run renew` has changed, and restores those in which a verdict has changed.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lostVerdict } from './verdicts.ts';

/** The content of each file, by its path from the root. */
type Snapshot = Map<string, Buffer>;

/** Reads the files of a repository that git does not ignore. */
export function takeSnapshot(root: string): Snapshot {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const paths = execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0').slice(0, -1);
  return new Map(
    paths
      .filter((path) => existsSync(join(root, path)))
      .map((path) => [path, readFileSync(join(root, path))]),
  );
}

/** Describes a change: a few short lines in full, and otherwise by their number. */
function describeChange(before: string, after: string) {
  const [old, lines] = [before.split('\n'), after.split('\n')];
  const changed = lines.flatMap((line, at) => (line === old[at] ? [] : at));
  if (old.length !== lines.length) return [`${old.length} lines became ${lines.length}`];
  if (changed.length > 12 || changed.some((at) => `${lines[at]}`.length > 160))
    return [`${changed.length} of ${lines.length} lines`];
  return changed.map((at) => {
    const id = lines
      .slice(0, at)
      .findLast((line) => line.startsWith('  id: ') || line.startsWith('    id: '));
    return `${id?.split("'")[1] ?? `line ${at + 1}`}: ${old[at]?.trim()}  ->  ${lines[at]?.trim()}`;
  });
}

/**
 * Compares a repository with a snapshot. Returns the description of each change, and of each file that it
 * restored. With `keepsVerdicts`, it restores a file that has lost a verdict.
 */
export function reviewChanges(root: string, before: Snapshot, { keepsVerdicts }: { keepsVerdicts: boolean }) {
  const after = takeSnapshot(root);
  const changes: string[] = [];
  const problems: string[] = [];
  for (const path of new Set([...before.keys(), ...after.keys()])) {
    const [old, content] = [before.get(path), after.get(path)];
    if (old === undefined || content === undefined) changes.push(`${old ? 'removed' : 'added'} ${path}`);
    else if (!old.equals(content)) {
      const lost = keepsVerdicts ? lostVerdict(String(old), String(content)) : null;
      if (lost === null)
        changes.push([`renewed ${path}`, ...describeChange(String(old), String(content))].join('\n    '));
      else {
        writeFileSync(join(root, path), old);
        problems.push(
          `${path} would lose the verdict \`${lost}\`, so it is unchanged. If that is intended, run its test with DETCD_UPDATE=1.`,
        );
      }
    }
  }
  return { changes, problems };
}
