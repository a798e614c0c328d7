import type { Changes } from '../../../../../../sim/services/etcd/checkers/store/changes.ts';
import type { WatchGuarantee } from '../../../../../../sim/services/etcd/checkers/watches.ts';
import { runs } from '../../../../../support/runs.ts';
import { changed, describeSensitivity, type Mutant, without } from '../../../../checkers/mutants.ts';
import {
  checkStore,
  checkWatches,
  type EtcdHistory,
  type WatchEvent,
  type WatchRecord,
  type WatchResponse,
} from '../plain_history.ts';
import { watchedHistory } from './real_watches.ts';

/** One watch, and the store's changes. */
interface Watched {
  readonly operations: EtcdHistory['operations'];
  readonly changes: Changes | null;
  readonly watch: WatchRecord;
}

const eventsIn = ({ events }: WatchResponse): readonly WatchEvent[] => events ?? [];

/** Picks the watch with the most events from a generated history. */
function watched(_size: number, seed: number): Watched {
  const { operations, watches } = watchedHistory(1 + seed, 120, 3);
  const count = ({ responses }: WatchRecord): number => responses.flatMap(eventsIn).length;
  const [watch] = watches.toSorted((a, b) => count(b) - count(a) || a.id - b.id);
  const store = checkStore({ operations, watches: [] }, { stepsMax: 10_000 });
  return { operations, changes: store.changes(), watch: watch as WatchRecord };
}

function check({ operations, changes, watch }: Watched): WatchGuarantee[] {
  return checkWatches({ operations, watches: [watch] }, changes).violations.map(({ guarantee }) => guarantee);
}

/** Mutates the responses. `change` returns null if it does not apply. */
function mutateResponses(
  change: (responses: readonly WatchResponse[], pick: number) => readonly WatchResponse[] | null,
): Mutant<Watched> {
  return (history, pick) => {
    const responses = change(history.watch.responses, pick);
    return responses === null ? null : { ...history, watch: { ...history.watch, responses } };
  };
}

/** Mutates the events of a response that has a suitable event. `n` is that event's index. */
function among(
  suits: (event: WatchEvent, n: number, all: readonly WatchEvent[]) => boolean,
  change: (all: readonly WatchEvent[], n: number) => readonly WatchEvent[],
): Mutant<Watched> {
  return mutateResponses((responses, pick) => {
    const places = responses.flatMap((response, at) =>
      eventsIn(response).flatMap((event, n, all) => (suits(event, n, all) ? [[at, n] as const] : [])),
    );
    const place = places[pick % Math.max(1, places.length)];
    if (place === undefined) return null;
    const [at, n] = place;
    return changed(responses, at, (each) => ({ ...each, events: change(eventsIn(each), n) }));
  });
}

function detail(
  suits: (event: WatchEvent) => boolean,
  change: (event: WatchEvent) => WatchEvent,
): Mutant<Watched> {
  return among(suits, (all, n) => changed(all, n, change));
}

const any = (): boolean => true;
const isPut = ({ type }: WatchEvent): boolean => type === 'put';
/** Whether the event is the only one of its revision in the response. */
const isAlone = ({ modRevision }: WatchEvent, _n: number, all: readonly WatchEvent[]): boolean =>
  all.filter((each) => each.modRevision === modRevision).length === 1;

const progress = (revision: number): WatchResponse => ({ kind: 'progress', revision, ns: 1, sequence: 0 });

describeSensitivity<Watched, WatchGuarantee>('the history of a watch', {
  numRuns: runs(6, 400),
  truth: watched,
  check,
  mutants: {
    filter: [
      detail(any, (each) => ({ ...each, key: 'zzz' })),
      ({ watch, ...rest }) => ({
        ...rest,
        watch: { ...watch, request: { ...watch.request, noPut: true } },
      }),
    ],
    notBefore: [
      ({ watch, ...rest }) => {
        const [first] = watch.responses.flatMap(eventsIn);
        if (first === undefined) return null;
        const request = { ...watch.request, startRevision: first.modRevision + 1 };
        return { ...rest, watch: { ...watch, request } };
      },
    ],
    ordered: [
      // An older event is delivered again.
      among(
        (each, _n, all) => each.modRevision < (all.at(-1)?.modRevision ?? 0),
        (all, n) => [...all, all[n] as WatchEvent],
      ),
    ],
    unique: [among(any, (all, n) => all.toSpliced(n, 0, all[n] as WatchEvent))],
    atomic: [
      mutateResponses((responses, pick) => {
        const places = responses.flatMap((response, at) =>
          eventsIn(response).flatMap(({ modRevision }, n, all) =>
            n > 0 && all[n - 1]?.modRevision === modRevision ? [[at, n] as const] : [],
          ),
        );
        const place = places[pick % Math.max(1, places.length)];
        if (place === undefined) return null;
        const [at, n] = place;
        const response = responses[at] as WatchResponse;
        const parts = [eventsIn(response).slice(0, n), eventsIn(response).slice(n)];
        return responses.toSpliced(at, 1, ...parts.map((part) => ({ ...response, events: part })));
      }),
    ],
    bookmarkable: [
      // A progress notification reports a revision whose events have not been delivered yet, or a revision
      // lower than an earlier one.
      mutateResponses((responses) => {
        const received = responses.flatMap(eventsIn).at(-1);
        return received === undefined ? null : responses.toSpliced(1, 0, progress(received.modRevision));
      }),
      mutateResponses((responses) => [...responses, progress((responses.at(-1)?.revision ?? 0) - 1)]),
    ],
    resumable: [
      mutateResponses((responses) => {
        const at = responses.findIndex((response) => eventsIn(response).length > 0);
        const all = responses[at]?.events ?? [];
        const rest = all.filter(({ modRevision }) => modRevision > (all[0]?.modRevision ?? 0));
        if (rest.length === 0) return null;
        return changed(responses, at, (each) => ({ ...each, events: rest }));
      }),
    ],
    reliable: [
      // An event after the first is lost, one is changed, or all are lost.
      (history, pick) => {
        const [first] = history.watch.responses.flatMap(eventsIn);
        const behind = (each: WatchEvent): boolean => each.modRevision > (first?.modRevision ?? 0);
        return among((each, n, all) => behind(each) && isAlone(each, n, all), without)(history, pick);
      },
      detail(isPut, (each) => ({ ...each, value: 'other' })),
      detail(
        (each) => !isPut(each),
        (each) => ({ ...each, type: 'put', value: 'other' }),
      ),
      mutateResponses((responses) => {
        const last = responses.at(-1)?.revision ?? 0;
        return responses.flatMap(eventsIn).length === 0 ? null : [...responses.slice(0, 1), progress(last)];
      }),
    ],
    isCreate: [detail(isPut, (each) => ({ ...each, isCreate: each.isCreate !== true }))],
    prevKv: [
      detail(any, (each) => ({ ...each, prevKv: { key: each.key, value: 'other', modRevision: 1 } })),
      detail(
        ({ prevKv }) => (prevKv ?? null) !== null,
        (each) => ({ ...each, prevKv: null }),
      ),
    ],
  },
});
