/** False positives of the recovery phase. */
import { nsPerMs } from '../../../../../core/limits.ts';
import { put, text } from '../../../../core/server/requests.ts';
import { testRegressions } from './directed_run.ts';
import { timingOf } from '../../../../../sim/services/etcd/invariants/timing.ts';

const { catchUpMs } = timingOf();
const distant = { delayMinNs: 100 * nsPerMs, delayMeanNs: nsPerMs };

testRegressions([
  {
    condition: 'the final read takes longer than the timeout of the workload’s calls',
    etcd: { knobs: { clientTimeoutMs: 300 } },
    scenario: { links: distant },
    reach(run) {
      run.electFirst();
      run.recover();
      const read = run.cluster.history.calls.findLast(({ request }) => request.kind === 'range');
      return read !== undefined && read.returnNs - read.callNs > 300 * nsPerMs;
    },
  },
  {
    condition: 'a slow sync outlasts the healing of its disk',
    reach(run) {
      run.electFirst();
      run.nemesis.slowDisk(3, { syncMinMs: 2 * catchUpMs, syncMeanMs: 1 });
      run.call(put('a'));
      run.until(() => run.process(3).disk.busyUntilNs / nsPerMs > run.nowMs + catchUpMs);
      return run.recover() > catchUpMs;
    },
  },
  {
    condition: 'a write fails just before its disk is healed, and its sync just after',
    reach(run) {
      run.electFirst();
      run.nemesis.fillDisk(3, 0);
      run.submit(put('a', 'x'.repeat(4096)));
      run.until(() => run.process(3).disk.hasUnreportedError());
      return run.process(3).isUp;
    },
  },
  {
    condition: 'a flood is committed at one entry per round trip',
    etcd: { messageBytesMax: 1, inflightMessagesMax: 1 },
    scenario: { links: distant },
    reach(run) {
      run.electFirst();
      run.nemesis.flood(1, 200);
      return run.recover() > run.cluster.clusterState.timing.progressMs;
    },
  },
  {
    condition: 'a watcher catches up by one revision a second',
    etcd: { members: 1, watchSyncIntervalMs: 1000, watchBatchRevisionsMax: 1 },
    reach(run) {
      run.electFirst();
      for (let i = 0; i < (2 * catchUpMs) / 1000; i++) run.call(put('a', `${i}`));
      run.perform(({ etcd }) => etcd.watch({ key: text('a'), start_revision: 1 }));
      run.until(() => run.state(1).watches.unsyncedCount === 1);
      return run.recover() > catchUpMs;
    },
  },
]);
