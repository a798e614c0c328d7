/**
 * Judges each of a property's filters on its own, so that one with data does not hide one that is misspelt.
 * These are open items, until they select something in any run:
 *
 *     a filter of `history`     unless it is given to `none`
 *     its `kind`                the same, or if an operation's kind is one typo away
 *     a topic of `logs`         if it is not given to `none`, and a logged topic is one typo away
 *
 * A test decides what its clients do, but a correct program may never log a topic. A property that has read
 * no data at all is reported as a whole (reads.ts).
 */
import { literal } from '../../base/literal.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { editDistance } from '../../base/near_name.ts';
import type { OperationFilter } from '../../trace/availability.ts';
import type { RunState } from '../scenario/scenario.ts';
import { type CallSite, lineOf, parseCallSite } from '../world/location.ts';
import type { World } from '../world/world.ts';
import type { History } from './history.ts';

/** Starts the key of a filter that may be empty only because of a seed's random faults. */
export const filterKeyPrefix = 'filter ';

/** The calls of `history` with one filter, or of `logs` with one topic. */
interface Use {
  readonly selector: OperationFilter | string;
  readonly site: CallSite | undefined;
  hasData: boolean;
  /** Whether an empty result was ever used other than as the argument of `none`. */
  needsData: boolean;
}

interface RunFacts {
  readonly hasData: boolean;
  readonly isWhole: boolean;
}

/** The filters of one property in one run. */
export class Filters {
  private readonly uses = new Map<string, Use>();
  private readonly emptyResults: (readonly [Use, unknown])[] = [];
  /** An invariant may compute new times after every event. */
  private readonly comparesTimes: boolean;

  constructor(comparesTimes: boolean) {
    this.comparesTimes = comparesTimes;
  }

  /** Returns the two functions of the state, which record their calls here. */
  watch(state: RunState): Pick<RunState, 'history' | 'logs'> {
    return {
      history: (filter) => {
        const entries = state.history(filter);
        if (filter === undefined) return entries;
        const { fromMs, toMs } = this.comparesTimes ? filter : {};
        return this.record(`${historyCallText(filter)} ${fromMs} ${toMs}`, filter, entries);
      },
      logs: (topic, options) =>
        topic ? this.record(`logs ${topic}`, topic, state.logs(topic, options)) : state.logs(topic, options),
    };
  }

  /** Call it after each call of the property, with the empty values that it has given to `none`. */
  endCall(expectedEmpty: readonly unknown[]): void {
    for (const [use, result] of this.emptyResults) use.needsData ||= !expectedEmpty.includes(result);
    this.emptyResults.length = 0;
  }

  /**
   * Adds the open items of a finished run. `hasData` says whether the property has read any data. A run that
   * is not whole, such as a shrunk one, may lack any operation, so it only ends items.
   */
  close({ openItems, logs }: World, history: History, { hasData, isWhole }: RunFacts): void {
    let kinds: string[] | undefined;
    for (const use of this.uses.values()) {
      const { selector, site } = use;
      const needsData = use.needsData && hasData && !use.hasData;
      const add = (key: string, reason: () => StructuredMessage): void => {
        const describe = () => ({ ...reason(), ...(site && { location: lineOf(site) }) });
        if (isWhole) openItems.add({ mustEnd: 'in some run', key, startNs: 0, describe });
      };
      if (typeof selector === 'string') {
        const key = `topic ${selector}`;
        if (use.hasData) openItems.endKey(key);
        const near = needsData && findTypo(selector, topicsLike(selector, logs.messages()));
        if (near) add(key, () => describeMisspeltTopic(selector, near));
        continue;
      }
      // Machines and clients are validated, and a loop over them may find some without such operations.
      const key = `${filterKeyPrefix}${site?.file}:${site?.line} ${historyCallText(selector, false)}`;
      if (use.hasData) openItems.endKey(key);
      const { kind } = selector;
      const known = (kinds ??= [...new Set([...history.kinds().values()].flat())]);
      if (kind === undefined || use.hasData || known.includes(kind)) {
        if (kind !== undefined) openItems.endKey(`kind ${kind}`);
        if (needsData) add(key, () => describeEmptyFilter(selector, history));
      } else if (use.needsData ? hasData : findTypo(kind, known) !== undefined)
        add(`kind ${kind}`, () => describeUnknownKind(kind, known));
    }
  }

  private record<List extends readonly unknown[]>(id: string, selector: Use['selector'], list: List): List {
    const use = this.uses.getOrInsertComputed(id, () => ({
      selector: typeof selector === 'string' ? selector : { ...selector },
      site: parseCallSite(new Error().stack ?? ''),
      hasData: false,
      needsData: false,
    }));
    use.hasData ||= list.length > 0;
    if (!use.hasData) this.emptyResults.push([use, list]);
    return list;
  }
}

/** Formats a call of `history`. A fault and a time differ between runs, but the text must not. */
export function historyCallText(filter: object | undefined, namesEndpoints = true): string {
  const fields = Object.entries(filter ?? {}).map(([name, value]) => {
    const isShown = name === 'client' || name === 'machine' ? namesEndpoints : typeof value === 'string';
    return `${name}: ${isShown ? literal(value) : '...'}`;
  });
  return fields.length === 0 ? 'history()' : `history({ ${fields.join(', ')} })`;
}

/** Returns the first words of the log lines that can have a topic, as many as `topic` has. */
export function topicsLike(topic: string, messages: readonly string[]): string[] {
  const wordCount = topic.split(' ').length;
  return messages
    .filter((message) => /^\w/.test(message))
    .map((message) => message.split(/\s+/, wordCount).join(' ').replace(/\W+$/, ''));
}

function findTypo(given: string, names: readonly string[]): string | undefined {
  const isNear = (name: string): boolean => editDistance(given.toLowerCase(), name.toLowerCase()) <= 1;
  return names.includes(given) ? undefined : [...new Set(names)].find(isNear);
}

const describeEmptyFilter = (filter: OperationFilter, history: History): StructuredMessage =>
  msg(
    'reads/empty-filter',
    '`{source}` never selected anything. In one run, {hint}. To assert that there is no such operation, pass it to none()',
    { source: historyCallText(filter), hint: history.describeContents() },
  );

const describeUnknownKind = (kind: string, kinds: readonly string[]): StructuredMessage =>
  msg(
    'reads/unknown-kind',
    'a property selects the kind `{kind}`, which no operation had. Use one of [{kinds}], or add it to the workload',
    { kind, kinds },
  );

const describeMisspeltTopic = (topic: string, near: string): StructuredMessage =>
  msg(
    'reads/misspelt-topic',
    'a property reads the topic `{topic}`, which no log had. Did you mean `{near}`? To assert that it is never logged, pass it to none()',
    { topic, near },
  );
