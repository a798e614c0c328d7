import { errors } from '../../core/api/errors.ts';
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { noted } from '../workloads/traffic.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';

const retentionMs = 2000;
/** Once all is well. A member that has just started looks at the revision for a whole period first. */
const dueMs = 5 * retentionMs;

/** It writes twice, and reads the first of the two until that is gone. Nobody else may write for long: then a compaction that is lost is missed. */
function* historian(client: WorkloadClient): Script {
  const { etcd } = client;
  const key = bytes(`c${client.number}`);
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(client.random.between(50, 500));
    const calledNs = yield* etcd.now();
    const first = yield* etcd.put(key, bytes(`${count}a`));
    const second = yield* etcd.put(key, bytes(`${count}b`));
    if (first.status === 'ok' && second.status === 'ok')
      yield* untilCompacted(client, first.response.header.revision, calledNs);
  }
}

function* untilCompacted(client: WorkloadClient, revision: number, calledNs: number): Script {
  const { etcd } = client;
  const pauseMs = 100;
  for (let quietMs = 0; quietMs < dueMs; yield* client.sleep(pauseMs)) {
    const got = yield* etcd.get(bytes(`c${client.number}`), { revision });
    if (client.over) quietMs += pauseMs;
    if (got.status !== 'ok' && got.message === errors.compacted.message) {
      const keptMs = Math.floor(((yield* etcd.now()) - calledNs) / nsPerMs);
      return client.note(keptMs < retentionMs ? 'wrong' : 'compacted', { revision, keptMs });
    }
  }
  client.note('wrong', { revision });
}

interface Retention {
  readonly revision: number;
  /** Absent if it was never compacted. */
  readonly keptMs?: number;
}

function describe({ revision, keptMs }: Retention): StructuredMessage {
  return keptMs === undefined
    ? msg('retention/never-compacted', 'revision {revision} is never compacted', { revision })
    : msg('retention/compacted-early', 'revision {revision} is gone after {keptMs} ms', { revision, keptMs });
}

export const autoCompaction: EtcdScenario = {
  name: 'auto-compaction',
  description:
    'The leader compacts by itself what is older than two seconds, while it is cut off, hands over or crashes: no sooner, and in the end all of it.',
  machines: { etcd: etcd({ members: 3, autoCompaction: { mode: 'periodic', ms: retentionMs } }) },
  clients: 2,
  durationMs: 30_000,
  windDownMs: 3 * dueMs,
  workload: historian,
  *nemesis(story) {
    for (;;) {
      yield* story.sleepBetween(500, 3000);
      const leader = yield* story.untilLeader();
      if (leader === 0) continue;
      const member = story.random.pick(story.members);
      if (story.random.chance(1, 4)) yield* story.bounce(member, story.random.between(50, 1000));
      story.isolate(member);
      // While it waits for one who hears nothing, it drops all that is proposed.
      story.ask('moveLeader', member, leader);
      yield* story.sleepBetween(200, 1500);
      story.heal();
    }
  },
  check: ({ notes }) => [
    {
      id: 'etcd/history-retention',
      guarantee:
        'A revision can be read for as long as history is to be kept, and is compacted when a newer one is that old (etcd: --auto-compaction-retention).',
      detail: msg('retention/checked', '{revisions} revisions', { revisions: notes.length }),
      violations: notes
        .filter(({ topic }) => topic === 'wrong')
        .map(({ data, ns }) => ({ ...describe(data as Retention), atNs: ns })),
    },
  ],
  sometimes: [noted('a revision was compacted unasked', 'compacted')],
};
