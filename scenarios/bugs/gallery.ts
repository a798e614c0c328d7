/**
 * The list of injectable bugs, each with the number of runs that random search needed to find it.
 * `detcd etcd bugs` and the viewer's gallery use this module.
 */
import { type HuntResult, type HuntReport, medianRuns } from './hunt.ts';
import { hunted } from './hunted.ts';
import type { InjectedBug } from './injected_bug.ts';
import { missingBugs, injectedBugs } from './registry.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';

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

/** Summarizes the gallery and its search. */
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
  return msg(
    'gallery/totals',
    '{count} injectable bugs, {listed} of them real ones; {hunt}{missing}. {tuned}',
    {
      count: entries.length,
      listed,
      hunt,
      missing,
      tuned: msg('gallery/tuned', 'The search is tuned on these bugs, so expect it to find fewer of others.'),
    },
  );
}
