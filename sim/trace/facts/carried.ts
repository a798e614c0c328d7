/** Reads which operations a Raft message or an append to a member's log carries. */
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import type { Lane, LaneId } from '../../base/lane.ts';
import { argument, Kind } from '../kinds.ts';
import { type EventSource, positionAt, selectEvents } from './events.ts';
import { termAt } from './log_shape.ts';
import type { ProgressPoint } from './progress.ts';

/**
 * Returns the ids of the operations that a `send` or an `append` carries, in the order of their entries.
 * `progress` is that of the event's member.
 */
export function readCarried(
  trace: EventSource,
  lanes: readonly Lane[],
  progress: readonly ProgressPoint[],
  event: number,
): number[] {
  const operationOf = (link: number): number => trace.arg(link, 0);
  const inEntries = (first: number, count: number, hasTerm: (index: number, term: number) => boolean) => {
    const groupAt = (at: number): string | undefined => lanes[trace.lanes[at] as LaneId]?.group;
    // A restore or a lying disk can use an index and a term twice. The later entry replaces the earlier one.
    const links = new Map<number, number>();
    for (const link of selectEvents(trace, 'operationEntry')) {
      if ((trace.timesNs[link] as number) > (trace.timesNs[event] as number)) break;
      const [index, term] = [trace.arg(link, 1), trace.arg(link, 2)];
      const isInside = index >= first && index < first + count && groupAt(link) === groupAt(event);
      if (isInside && hasTerm(index, term)) links.set(index, link);
    }
    return [...links].sort(([a], [b]) => a - b).map(([, link]) => operationOf(link));
  };
  if (trace.kinds[event] === Kind.append)
    return inEntries(trace.arg(event, 0), trace.arg(event, 1), (_, term) => term === trace.arg(event, 2));
  if (trace.kinds[event] !== Kind.send) return [];
  const field = (name: string): number => trace.arg(event, argument('send', name));
  if (messageTypeNames[field('type')] === 'MsgApp') {
    const log = progress[positionAt(progress, event)]?.log;
    // A leader sends an entry of its own term before its log has recorded it.
    return inEntries(
      field('index') + 1,
      field('entries'),
      (index, term) => term === field('term') || (log ? termAt(log, index) === term : false),
    );
  }
  const linksOf = (kind: 'operationMessage' | 'readMessage'): number[] =>
    selectEvents(trace, kind).filter((link) => trace.causes[link] === event);
  const rounds = new Set(linksOf('readMessage').map((link) => trace.arg(link, 0)));
  const reads = selectEvents(trace, 'readWait').filter((wait) => rounds.has(trace.arg(wait, 1)));
  return [...linksOf('operationMessage'), ...reads].map(operationOf);
}
