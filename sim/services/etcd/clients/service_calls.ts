/** The programs' calls and all watches, as `history()` gets them. The shapes are in workload_history.ts. */
import type { WatchEvent } from '../../../../core/api/watch.ts';
import { toText } from '../../../../core/base/bytes.ts';
import type { ServiceCall } from '../../../run/scenario/service_call.ts';
import { frozenCopy } from '../../../run/world/frozen_copy.ts';
import { commandText } from '../checkers/history/call_format.ts';
import { isCheckedRequest } from '../checkers/history/etcd_history.ts';
import { decoded } from '../workload/text_client.ts';
import {
  type CallHistory,
  firstRevisionOf,
  type OpenedWatch,
  type ProgramCall,
  revisionAfter,
} from './call_history.ts';
import { inputOf, kindsOf, outputOf, setFieldsOf, type WatchOutput } from './workload_history.ts';

/** The part of a watch's responses that has been converted. */
interface WatchProgress {
  readonly events: WatchEvent[];
  responseCount: number;
  nextRevision: number;
}

const pending = { status: 'pending', error: 'no response' } as const;

/** Returns a function for `ServiceInstance.takeChangedCalls`. */
export function changedCallsOf({ changed }: CallHistory): () => ServiceCall[] {
  const watches = new Map<OpenedWatch, WatchProgress>();
  const start = ({ request }: OpenedWatch): WatchProgress => ({
    events: [],
    responseCount: 0,
    nextRevision: request.start_revision ?? 0,
  });
  return () => {
    const calls = [...changed].map((each) =>
      'call' in each ? convertCall(each) : convertWatch(each, watches.getOrInsertComputed(each, start)),
    );
    changed.clear();
    return calls;
  };
}

function convertCall({ call, server, event }: ProgramCall): ServiceCall {
  const { id, client, request, outcome, callNs, returnNs } = call;
  const input = inputOf(request);
  return {
    id,
    caller: client,
    phase: undefined,
    kinds: kindsOf(request, input),
    isStream: false,
    label: isCheckedRequest(request) ? commandText(request) : request.kind.replaceAll('_', ' '),
    server,
    event,
    callNs,
    returnNs: outcome === null ? Infinity : returnNs,
    request: frozenCopy(input),
    result:
      outcome === null
        ? pending
        : outcome.status === 'ok'
          ? { status: 'ok', response: frozenCopy(outputOf(input, outcome.response, false)) }
          : { status: outcome.status, error: outcome.message },
  };
}

function convertWatch(watch: OpenedWatch, progress: WatchProgress): ServiceCall {
  const { id, client, phase, server, event, callNs, responses, refusal } = watch;
  const { key, watch_id: _, ...options } = watch.request;
  return {
    id,
    caller: client,
    phase,
    kinds: ['watch'],
    isStream: true,
    label: `watch ${toText(key)}`,
    server,
    event,
    callNs,
    returnNs: refusal?.atNs ?? responses[0]?.ns ?? Infinity,
    request: frozenCopy(decoded({ kind: 'watch', key, ...setFieldsOf(options) })),
    result:
      refusal !== undefined
        ? { status: 'fail', error: refusal.reason }
        : responses.length === 0
          ? pending
          : { status: 'ok', response: watchOutputOf(watch, progress) },
  };
}

/** Converts each event once, and lists them only on demand, because an invariant reads after each. */
function watchOutputOf(watch: OpenedWatch, progress: WatchProgress): WatchOutput {
  const { responses } = watch;
  for (const { response } of responses.slice(progress.responseCount)) {
    for (const event of response.events ?? []) progress.events.push(frozenCopy(decoded(event as WatchEvent)));
    if (!response.canceled) progress.nextRevision = revisionAfter(progress.nextRevision, response);
  }
  progress.responseCount = responses.length;
  const count = progress.events.length;
  const compactRevision = responses.at(-1)?.response.compact_revision ?? 0;
  let events: readonly WatchEvent[] | undefined;
  return Object.freeze({
    kind: 'watch',
    startRevision: firstRevisionOf(watch),
    revision: progress.nextRevision - 1,
    get events() {
      return (events ??= Object.freeze(progress.events.slice(0, count)));
    },
    ...(compactRevision > 0 && { compactRevision }),
  });
}
