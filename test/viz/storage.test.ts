import { describe, expect, it } from 'vitest';
import { describeTraceEvent, modelOf } from './page_model.ts';
import { TraceBuilder, headOf } from './trace_builder.ts';
import { flagText } from './lanes.ts';

describe('descriptions of storage, peer and watch events', () => {
  it.each([
    ['snapshotSaved', { index: 51, term: 2 }, 'n1 has a durable snapshot of its state at index 51, term 2'],
    [
      'snapshotInstalled',
      { index: 238, term: 2, revision: 195 },
      'a snapshot from the leader replaces the state of n1: index 238, term 2, revision 195',
    ],
    [
      'recovered',
      { entries: 3, commit: 9, snapshot: 6 },
      'n1 recovered 3 entries from its log after its snapshot at 6, commit 9',
    ],
    ['peerRequest', { to: 2, text: 'version' }, 'n1 calls n2: version'],
    ['peerResponse', { to: 3, text: 'version' }, 'n1 responds to n3: version'],
    ['watched', { watch: 4, revision: 12, count: 2 }, 'n1 receives 2 events on watch 4, up to revision 12'],
  ] as const)('%s', (kind, args, words) => {
    const builder = new TraceBuilder();
    const event = builder.at(1, 1, kind, args);
    expect(describeTraceEvent(modelOf({ info: headOf(), trace: builder.trace }), event)).toBe(words);
  });

  it('failpoints and requests to change the cluster', () => {
    expect(flagText([{ kind: 'failpoint', member: 2, site: 'beforeSync', skip: 3 }]).long).toBe(
      'n2 will lose power at beforeSync after passing it 3 times',
    );
    expect(flagText([{ kind: 'admin', via: 1, request: 'addLearner', member: 4 }]).long).toBe(
      'n1 receives a request: add n4 as a learner',
    );
  });
});
