/**
 * Draws an MVCC store as keys against revisions. Each revision is a column, and shows what a read at that
 * revision sees. A record is a filled cell, and its value continues to the right until the key's next record:
 *
 *     revision   2   3   4   5   6
 *     x         [1]  1  [2]  2  [3]
 *     y             [1]  1  [†]
 */
import { h } from '../drawing/dom.ts';
import type { MemberStep, RevisionView } from '../model/member_recording.ts';
import { t } from '../model/text.ts';
import '../style/revision_grid.css';

/** The records of a store, by ascending revision. */
export interface RevisionHistory {
  /** Every record that was written. */
  readonly written: readonly RevisionView[];
  /** The records that the store still has. */
  readonly kept: readonly RevisionView[];
  /** The revision of the last compaction, or -1. */
  readonly compacted: number;
}

interface GridOptions {
  /** The last column. Columns after the newest record are empty. */
  readonly lastRevision: number;
  /** The revision to highlight (default: none). */
  readonly focus?: number;
  /** The revisions at which a read succeeds. If given, a last row shows them. */
  readonly readable?: readonly number[];
  /** A client that keeps reading at one revision. If given, a last row points at that revision. */
  readonly reader?: { readonly client: string; readonly revision: number } | undefined;
}

/** Returns the history at a step of a recording, whose first step must show all records of the database. */
export function historyAt(steps: readonly MemberStep[], index: number): RevisionHistory {
  const { keys = [], compacted = -1 } = steps[index]?.state.memory ?? {};
  const written = [
    ...(steps[0]?.state.database.leaves.flatMap(({ records }) => records) ?? []),
    // A transaction stores several records under one revision.
    ...steps
      .slice(0, index + 1)
      .flatMap(({ change, state }) =>
        change.kind === 'store'
          ? (state.memory?.batch.filter(({ revision }) => revision === change.record.revision) ?? [])
          : [],
      ),
  ];
  // The key index lists only the newest revisions of a key, and counts the others.
  const kept = keys.flatMap(({ key, revisions, omitted }) =>
    written.filter((record) => record.key === key).slice(-(omitted + revisions.length)),
  );
  return { written, kept: written.filter((record) => kept.includes(record)), compacted };
}

/** Returns one grid, or, if the store was compacted, one for before and one for after the compaction. */
export function revisionGrids(history: RevisionHistory, options: GridOptions): HTMLElement[] {
  const { written, kept, compacted } = history;
  if (compacted < 0) return [grid(t`Keys by revision`, history, options)];
  const before = { written, kept: written, compacted: -1 };
  return [
    grid(t`Before the compaction: ${written.length} records`, before, { lastRevision: options.lastRevision }),
    grid(t`After the compaction at ${compacted}: ${kept.length} left`, history, options),
  ];
}

function grid(
  title: string,
  history: RevisionHistory,
  { lastRevision, focus, readable, reader }: GridOptions,
): HTMLElement {
  const { written, compacted } = history;
  const first = written[0]?.revision ?? lastRevision;
  const newest = written.at(-1)?.revision ?? 0;
  const revisions = Array.from({ length: lastRevision - first + 1 }, (_, at) => first + at);
  const classOf = (revision: number): string =>
    [
      revision < compacted ? 'is-compacted' : '',
      revision === compacted ? 'is-first' : '',
      revision === focus ? 'is-marked' : '',
    ].join(' ');
  const row = (name: string, cell: (revision: number) => HTMLElement | null): HTMLElement =>
    h(
      'tr',
      {},
      h('th', { scope: 'row' }, name),
      ...revisions.map((each) => h('td', { class: classOf(each) }, each > newest ? null : cell(each))),
    );
  const head = revisions.map((each) =>
    each > newest ? h('td') : h('th', { scope: 'col', class: classOf(each) }, String(each)),
  );
  const keys = [...new Set(written.map(({ key }) => key))];
  const read = (revision: number): HTMLElement =>
    readable?.includes(revision) === true
      ? h('b', { class: 'is-good', role: 'img', 'aria-label': t`succeeds` }, '\u2713')
      : h('b', { class: 'is-bad', role: 'img', 'aria-label': t`fails` }, '\u2717');
  const pointer = (revision: number): HTMLElement | null =>
    revision === reader?.revision ? h('b', {}, t`\u2191 reads here`) : null;
  return h(
    'table',
    { class: 'revision-grid' },
    h('caption', {}, title),
    h('thead', {}, h('tr', {}, h('th', { scope: 'row', title: t`revision` }, t`rev`), ...head)),
    h('tbody', {}, ...keys.map((key) => row(key, (revision) => cellOf(history, key, revision)))),
    readable === undefined ? null : h('tfoot', {}, row('get', read)),
    reader === undefined ? null : h('tfoot', {}, row(reader.client, pointer)),
  );
}

function cellOf(
  { written, kept, compacted }: RevisionHistory,
  key: string,
  revision: number,
): HTMLElement | null {
  const record = written.findLast((each) => each.key === key && each.revision <= revision);
  if (record === undefined) return null;
  const { value } = record;
  if (record.revision < revision)
    return value === null || revision < compacted ? null : h('span', { class: 'is-carried' }, value);
  if (!kept.some((each) => each.key === key && each.revision === revision))
    return h('del', {}, value ?? '\u2020');
  return h('b', { class: value === null ? 'is-record is-deleted' : 'is-record' }, value ?? '\u2020');
}
