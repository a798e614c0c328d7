import * as fc from 'fast-check';
import type { WatchRequest } from '../../../../core/api/watch.ts';
import type { WatchFilter } from '../../../../core/store/watch/messages.ts';
import type { Symbolic } from '../symbolic.ts';
import { anyKey, near, rangeEnd, revision, yes } from './values.ts';

const create = fc
  .record(
    {
      key: anyKey,
      range_end: rangeEnd,
      start_revision: fc.oneof(fc.constant(0), { weight: 2, arbitrary: revision }, near('compacted', 0, 0)),
      filters: fc.constantFrom(['NOPUT'], ['NODELETE'], ['NOPUT', 'NODELETE']) as fc.Arbitrary<WatchFilter[]>,
      prev_kv: yes,
      progress_notify: yes,
      fragment: yes,
      watch_id: fc.integer({ min: 0, max: 4 }),
    },
    { requiredKeys: ['key'] },
  )
  .map((request) => ({ kind: 'create' as const, create: request }));

export const watchRequest: fc.Arbitrary<Symbolic<WatchRequest>> = fc.oneof(
  { weight: 8, arbitrary: create },
  {
    weight: 3,
    arbitrary: fc
      .integer({ min: 0, max: 5 })
      .map((watch_id) => ({ kind: 'cancel' as const, cancel: { watch_id } })),
  },
  { weight: 1, arbitrary: fc.constant({ kind: 'progress' as const, progress: {} }) },
);
