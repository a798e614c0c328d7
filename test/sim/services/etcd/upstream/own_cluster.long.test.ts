/** An operator's own configuration on upstream etcd. */
import { describe, expect, it } from 'vitest';
import { bytes } from '../../../../../core/client/keys.ts';
import {
  database,
  experiment,
  flagsLeftOut,
  pausedLeader,
  timeDefragmentation,
  timeSnapshot,
} from '../own_cluster.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

const version = '3.6';

describe.runIf(hasGo)('upstream etcd', () => {
  it("gets the flags, and only the script's faults", () => {
    const flags = `--name=a --cert-file=/a.crt --election-timeout=5000 --enable-v2 --snapshot-count=10000
      --experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s`;
    const info = experiment({ version, flags }, pausedLeader);
    expect([info.summary.elections, info.verdict.violations]).toEqual([1, []]);
    expect(info.faultSchedule.map(({ kind }) => kind)).toEqual(['pause', 'resume']);
    expect(flagsLeftOut(info)).toEqual(['--name, --cert-file', '--enable-v2']);
  });

  it('is checked against the limits that its flags set', () => {
    const put = (key: string) => ({ kind: 'put', put: { key: bytes(key), value: bytes('v') } }) as const;
    const { verdict, summary } = experiment(
      { version, members: 1, flags: '--max-txn-ops=1 --max-request-bytes=500' },
      {
        *workload(client) {
          yield* client.etcd.call({
            kind: 'txn',
            txn: { compare: [], success: [put('a'), put('b')], failure: [] },
          });
          yield* client.put('a', 'v'.repeat(600));
        },
      },
    );
    expect([verdict.violations, summary.operations.fail]).toEqual([[], 2]);
  });

  it('takes as long to copy a modelled database', () => {
    // Without its id, the run would avoid a known issue, and with it all defragmentation.
    expect(timeDefragmentation({ version, database }, ['etcd-18667'])).toEqual({
      seconds: [2, 1, 0],
      violations: [],
    });
    expect(timeSnapshot({ version, database })).toEqual({ seconds: 12, violations: [] });
  });

  it('reports a value that only its release refuses as a usage error', () => {
    const flags = '--feature-gates=PriorityRequest=true';
    expect(() => experiment({ version, members: 1, flags })).toThrow(/does not start .*PriorityRequest/);
  });
});
