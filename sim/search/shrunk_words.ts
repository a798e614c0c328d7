/** What is left of a shrunk run, in words: a line for each fault and each call, in the order of time. */
import { nsPerMs } from '../../core/limits.ts';
import { timesText } from '../checkers/linearizability/report.ts';
import { isAnnotation, shortMoment } from '../faults/schedule.ts';
import { finalKey } from '../run/partial_workload.ts';
import type { RunFile } from '../trace/codec.ts';
import { argument, type KindName } from '../trace/kinds.ts';
import { eventsOfKind } from '../trace/trace.ts';
import { knobText } from '../base/moment_text.ts';
import type { ShrinkCase } from './candidates.ts';
import { FaultRegistry } from '../faults/registry.ts';

/** Of more than this, only what each client does how often is told. */
const callsShownMax = 12;

export function leftInWords(file: RunFile, { faultSchedule, knobs }: ShrinkCase): string[] {
  const registry = new FaultRegistry();
  const faults = faultSchedule
    .filter((each) => !isAnnotation(each))
    .map((each) => ({ atNs: each.atNs, line: registry.describeTimed(each, file.info).message }));
  const calls = [...loadCalls(file), ...watchesOpened(file)];
  const isLittle = calls.length <= callsShownMax;
  const shown = isLittle ? calls.map((call) => ({ ...call, line: callLine(call) })) : [];
  const timed = [...faults, ...shown].sort((a, b) => a.atNs - b.atNs).map(({ line }) => line);
  const turned = knobText(knobs);
  const lines = turned === '' ? timed : [`all the time  ${turned}`, ...timed];
  return isLittle ? lines : [...lines, ...countedByClient(calls)];
}

interface LoadCall {
  readonly atNs: number;
  readonly client: string;
  readonly kind: string;
  readonly words: string;
}

function callLine({ atNs, client, words }: LoadCall): string {
  return `at ${shortMoment(atNs)}  ${client}: ${words}`;
}

/** What an invocation is counted as. One without a `kind` has no arguments, so its description is its name. */
function kindOf(json: string): string {
  const { kind, words = '' } = JSON.parse(json) as { readonly kind?: string; readonly words?: string };
  if (kind !== 'other') return kind ?? words;
  // For `client.ask`, this field holds the serialized request, which may name its own kind.
  try {
    const request = Object(JSON.parse(words)) as Readonly<Record<string, unknown>>;
    return (
      ['f', 'op', 'type', 'kind'].map((name) => request[name]).find((value) => typeof value === 'string') ??
      'asks'
    );
  } catch {
    // It has a value that JSON lacks, such as a Set.
    return 'asks';
  }
}

/** `c2, all the time: put 20 times, watch 3 times`. */
function countedByClient(calls: readonly LoadCall[]): string[] {
  const byClient = new Map<string, Map<string, number>>();
  for (const { client, kind } of calls) {
    const counts = byClient.get(client) ?? new Map<string, number>();
    byClient.set(client, counts.set(kind, (counts.get(kind) ?? 0) + 1));
  }
  return [...byClient]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([client, counts]) => {
      const each = [...counts]
        .sort(([, a], [, b]) => b - a)
        .map(([what, count]) => `${what} ${timesText(count)}`);
      return `all the time  ${client}: ${each.join(', ')}`;
    });
}

/** The calls that clients made under load: until the end of the run writes a key of its own to see whether the cluster works. */
export function loadCalls(file: RunFile): readonly LoadCall[] {
  const calls: LoadCall[] = [];
  for (const call of clientEvents(file, 'invoke')) {
    if (call.json.includes(`"${finalKey}"`)) break;
    calls.push({
      atNs: call.atNs,
      client: call.client,
      kind: kindOf(call.json),
      words: callWords(call.json),
    });
  }
  return calls;
}

function watchesOpened(file: RunFile): readonly LoadCall[] {
  const endNs = file.info.options.durationMs * nsPerMs;
  const watches: LoadCall[] = [];
  for (const { atNs, client, json } of clientEvents(file, 'watched')) {
    const { kind, key, rangeEnd, startRevision } = JSON.parse(json) as WatchText;
    if (kind !== 'opened' || atNs > endNs) continue;
    const range = rangeEnd === undefined ? '' : `..${rangeEnd}`;
    const from = startRevision === undefined ? '' : ` from revision ${startRevision} on`;
    watches.push({ atNs, client, kind: 'watch', words: `watch ${key ?? ''}${range}${from}` });
  }
  return watches;
}

interface WatchText {
  readonly kind?: string;
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly startRevision?: number;
}

function* clientEvents(
  { trace, info }: RunFile,
  kind: Extract<KindName, 'invoke' | 'watched'>,
): Generator<{ readonly atNs: number; readonly client: string; readonly json: string }> {
  const text = argument(kind, 'text');
  for (const index of eventsOfKind(trace, kind)) {
    const lane = info.lanes[trace.lanes[index] as number];
    // A program's own requests are not part of the workload, so the shrinker cannot remove them.
    if (lane?.kind !== 'client') continue;
    const client = lane.name;
    yield { atNs: trace.timesNs[index] as number, client, json: trace.text(index, text) };
  }
}

/** An invocation's text is JSON: with words of its own, or the parts of a call on one key. */
function callWords(json: string): string {
  const { words, kind, key, value, expected } = JSON.parse(json) as {
    readonly words?: string;
    readonly kind?: string;
    readonly key?: string;
    readonly value?: string;
    readonly expected?: string | null;
  };
  if (words !== undefined) return words;
  const what = value === undefined ? '' : ` = ${value}`;
  return `${kind} ${key}${what}${expected === undefined ? '' : `, if it is ${expected ?? 'absent'}`}`;
}
