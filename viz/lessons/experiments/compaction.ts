/** The experiment on MVCC: a compaction at any revision, and the reads that still work. */
import { h } from '../../drawing/dom.ts';
import { revisionGrids } from '../../inside/revision_grid.ts';
import { t, translatable } from '../../model/text.ts';
import { defineExperiment, valuesFrom } from './experiment.ts';

const lastRevision = 12;

export const compaction = defineExperiment('compaction', {
  title: 'Drag the compaction point',
  text: 'c1 has written three keys, and each write has added one record. A column shows what a read at that revision sees. Now c1 compacts, and then tries to read at every revision.',
  tasks: [
    translatable('Why does z = owl outlive the newer record x = dog?'),
    translatable('When does the tombstone of y disappear?'),
    translatable('Can a compaction remove the newest value of a key?'),
  ],
  controls: {
    revision: {
      label: translatable('Compact at revision'),
      values: valuesFrom(2, lastRevision),
      initial: 6,
      format: String,
    },
  },

  describe({ before, after, readable }, { revision }) {
    const older = after
      .filter((record) => record.revision < revision)
      .map(({ key, value }) => `${key} = ${value}`);
    return {
      isAdverse: false,
      headline:
        readable.length === before.length
          ? t`Reads still work at every revision`
          : t`Reads fail before revision ${Math.min(...readable)}`,
      sentences: [
        t`The compaction removes ${before.length - after.length} of ${before.length} records.`,
        ...(older.length === 0
          ? []
          : [
              t`It keeps the older records that a read at revision ${revision} still sees: ${older.join(', ')}.`,
            ]),
      ],
    };
  },

  draw: ({ before, after, readable }, { revision }) =>
    h(
      'div',
      { class: 'experiment-figure' },
      ...revisionGrids({ written: before, kept: after, compacted: revision }, { lastRevision, readable }),
    ),
});
