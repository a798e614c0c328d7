/**
 * Records what a scenario's properties read. `unique(logs('chargd'))` holds for any program, so a property
 * that only ever saw empty data has checked nothing. Each property gets a view of the run's state that notes
 * whether each log topic, file and collection was empty. Such a thing is a source, and is named as the user
 * wrote it: `logs('paid')`.
 *
 * Properties assert with `unique(list)`, which rejects duplicates, and `none(list)`, which rejects any item.
 * They may also return a checker's report: the id and the violations of a property that the checker defines.
 * A read `isUnfiltered` if it returns a whole log or service, from which the property must still select its
 * data.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { nearName } from '../../base/near_name.ts';
import type { NearMatch, PropertyRead } from '../../trace/activity.ts';
import { type Assertions, isEmptyData, isPlainObject, isReport, watchAssertions } from './findings.ts';
import { Filters, historyCallText, topicsLike } from './filters.ts';
import type { History } from './history.ts';
import type { CompleteScenario, RunState } from '../scenario/scenario.ts';
import type { World } from '../world/world.ts';

/** The id of the scenario's `check`. */
export const checkId = 'scenario/check';

/** The source of a property that reads nothing from the run's state, but passes a list to `unique`. */
const ownList = 'the list given to unique()';

/** The topic of `logs()` without an argument. */
const wholeLog = '';

const topicsShown = 5;
const excerptMax = 60;

/** The reads of all properties of one run. */
export class Reads {
  private readonly properties: PropertyReads[] = [];
  private readonly appendOnly = new Map<string, readonly string[]>();

  /** Declares the fields of a service's state that are lists which only grow. */
  setAppendOnly(service: string, fields: readonly string[]): void {
    this.appendOnly.set(service, fields);
  }

  /** Returns the scenario with properties that record their reads here. */
  watch(scenario: CompleteScenario): CompleteScenario {
    const { check, always = {}, eventually = {} } = scenario;
    const invariants = Object.entries(always).map(([name, holds]) => [
      name,
      this.add(`always/${name}`, 'always').watch(holds),
    ]);
    const liveness = Object.entries(eventually).map(([name, given]) => {
      const reads = this.add(`eventually/${name}`, 'eventually');
      return [
        name,
        typeof given === 'function' ? reads.watch(given) : { ...given, holds: reads.watch(given.holds) },
      ];
    });
    return {
      ...scenario,
      ...(check && { check: this.add(checkId, 'check').watch(check) }),
      always: Object.fromEntries(invariants),
      eventually: Object.fromEntries(liveness),
    };
  }

  /** Adds an open item for each filter that has selected nothing. Call it after the run's checks. */
  closeFilters(world: World, history: History, isWhole: boolean): void {
    for (const { filters, hasData } of this.properties) filters.close(world, history, { hasData, isWhole });
  }

  /** Lists each source that each property has read. `describeHistory` explains an empty selection of it. */
  list(world: World, describeHistory: () => StructuredMessage): PropertyRead[] {
    return this.properties.flatMap((property) =>
      [...property.sources].map(([name, source]) => {
        const needsHint = source.isHistory === true && !property.hasData && source.hint === undefined;
        return describeSource(
          world,
          property,
          name,
          needsHint ? { ...source, hint: describeHistory() } : source,
        );
      }),
    );
  }

  /**
   * Lists the lines that resemble a topic which a property passed to `none`. A misspelt one always passes.
   */
  listNearMatches({ logs }: World): NearMatch[] {
    return this.properties.flatMap(({ id: property, topicsGivenToNone }) =>
      [...topicsGivenToNone].flatMap((topic) => {
        const hint = logs.find(topic).length > 0 ? undefined : explainSimilarLines(logs.messages(), topic);
        return hint === undefined ? [] : { property, topic, hint };
      }),
    );
  }

  private add(id: string, role: Role): PropertyReads {
    const reads = new PropertyReads(id, role, this.appendOnly);
    this.properties.push(reads);
    return reads;
  }
}

type Role = 'check' | 'always' | 'eventually';

interface Read {
  readonly source: string;
  readonly value: unknown;
  /** Set for `logs`. */
  readonly topic?: string;
  /** Whether a property selects its data from the value, which says little about whether it found any. */
  readonly isUnfiltered?: boolean;
  readonly isHistory?: boolean;
}

interface Source {
  readonly isEmpty: boolean;
  readonly topic?: string | undefined;
  readonly hint?: StructuredMessage | undefined;
  readonly isHistory?: boolean | undefined;
}

/** The reads of one property, by source, such as `logs('paid')`. */
class PropertyReads {
  readonly id: string;
  readonly sources = new Map<string, Source>();
  /** The empty topics that it passed to `none`. */
  readonly topicsGivenToNone = new Set<string>();
  readonly filters: Filters;
  hasData = false;
  private readonly role: Role;
  private readonly appendOnly: ReadonlyMap<string, readonly string[]>;
  /**
   * The reads of the current call. They are counted after the call, when it is known which values it passed
   * to `none`.
   */
  private readonly pendingReads: Read[] = [];
  /** The state that records only the filters, and the view of it that records every read. */
  private filtered: RunState | undefined;
  private view: RunState | undefined;

  constructor(id: string, role: Role, appendOnly: ReadonlyMap<string, readonly string[]>) {
    this.id = id;
    this.appendOnly = appendOnly;
    this.role = role;
    this.filters = new Filters(role === 'check');
  }

  /** Wraps the property's function, so that each call records what it has read. */
  watch<Result>(property: (state: RunState) => Result): (state: RunState) => Result {
    return (state) => {
      // All calls get the same `state`, so one view is enough.
      if (this.filtered === undefined) {
        const watched = this.filters.watch(state);
        this.filtered = viewOf(state, (key, value) => Reflect.get(watched, key) ?? value);
      }
      // This replaces the previous call's record of `none` and `unique`.
      const assertions = watchAssertions();
      // Other reads are not recorded once the property has seen data. That saves time, because an invariant
      // runs after every event.
      try {
        return this.hasData ? property(this.filtered) : this.record(property, this.filtered, assertions);
      } finally {
        this.filters.endCall(assertions.expectedEmpty);
      }
    };
  }

  private record<Result>(
    property: (state: RunState) => Result,
    state: RunState,
    assertions: Assertions,
  ): Result {
    this.pendingReads.length = 0;
    // The view adds each read to `pendingReads`.
    const result = property((this.view ??= this.stateView(state)));
    // A checker's report may rest on data of its own, so a call that returns one needs no reads.
    const hasReports = Array.isArray(result) ? result.some(isReport) : isReport(result);
    if (this.pendingReads.length > 0) this.classifyPendingReads(assertions, hasReports);
    else if (!hasReports) this.noteCallWithoutReads(assertions);
    return result;
  }

  /** Notes a call such as `unique(ids)` that read nothing from the run. Its list is then its only source. */
  private noteCallWithoutReads(assertions: Assertions): void {
    // Any other call may check data that is not visible here, so it must not count as empty.
    if (!calledOnlyUnique(assertions)) return;
    const isEmpty = uniqueComparedNothing(assertions);
    this.updateSource(ownList, { isEmpty, hint: isEmpty ? noStateRead : undefined });
  }

  /**
   * Notes for each read of a finished call whether it gave the property any data to check. `hasReports` is
   * set if the call returned the report of a checker, such as one for a consensus protocol.
   */
  private classifyPendingReads(assertions: Assertions, hasReports: boolean): void {
    // In `unique(logs().filter(isPaid), 'id')`, the filter may drop every line. The read then counts as
    // empty, unless a checker may have used it too.
    const filterFoundNothing = !hasReports && didFilterFindNothing(assertions, this.pendingReads);
    for (const read of this.pendingReads) {
      // Checkers select their violations from the whole log, so for them an empty log is normal.
      const isCheckerLog = hasReports && read.topic === wholeLog;
      if (!isEmptyState(read.value)) this.noteReadWithItems(read, filterFoundNothing);
      else if (!isCheckerLog) this.noteEmptyRead(read, assertions.expectedEmpty);
    }
  }

  /** Notes that a source gave the property data, unless the property's own filter dropped all its items. */
  private noteReadWithItems({ source, topic }: Read, filterFoundNothing: boolean): void {
    if (filterFoundNothing)
      this.updateSource(source, { isEmpty: true, hint: describeEmptySelection(source) });
    else this.updateSource(source, { isEmpty: false, topic });
  }

  /** Notes a source as empty, unless the property has asserted just that by passing it to `none`. */
  private noteEmptyRead({ source, value, topic, isHistory }: Read, expectedEmpty: readonly unknown[]): void {
    // `none` may have been given the value itself, or one of its fields.
    const isExpected = [value, ...partsOf(value)].some((each) => expectedEmpty.includes(each));
    if (!isExpected) this.updateSource(source, { isEmpty: true, topic, isHistory });
    // Remember the topic, so that the log can be searched for other spellings of it.
    if (isExpected && topic) this.topicsGivenToNone.add(topic);
  }

  /** Stores the latest read of a source, unless an earlier read has found data in it. */
  private updateSource(source: string, read: Source): void {
    this.hasData ||= !read.isEmpty;
    const earlier = this.sources.get(source);
    if (earlier === undefined || earlier.isEmpty) this.sources.set(source, read);
  }

  /** Adds a read to those of the current call, and returns its value. */
  private recordAndReturn<Value>(
    source: string,
    value: Value,
    more?: Pick<Read, 'topic' | 'isUnfiltered' | 'isHistory'>,
  ): Value {
    this.pendingReads.push({ source, value, ...more });
    return value;
  }

  /** Adds a read that counts as data whatever it returned. Its value is a placeholder that is not empty. */
  private recordAsNonEmpty(source: string): void {
    this.recordAndReturn(source, true);
  }

  /** Returns a view of the run's state that records each read of logs, files, services and collections. */
  private stateView(state: RunState): RunState {
    // For `eventually`, an empty state such as a drained queue is often the goal, so it counts as data.
    const services = viewOf(state.services, (name, service) =>
      this.role === 'eventually' ? this.livenessServiceView(name, service) : this.serviceView(name, service),
    );
    const replaced: Partial<RunState> = {
      services,
      logs: (topic, options) =>
        this.recordAndReturn(callText('logs', [topic]), state.logs(topic, options), {
          topic: topic ?? wholeLog,
          isUnfiltered: !topic,
        }),
      history: (filter) =>
        this.recordAndReturn(historyCallText(filter), state.history(filter), {
          isHistory: true,
          isUnfiltered: !filter,
        }),
      file: (...args) => {
        const text = state.file(...args);
        // A missing file counts as an empty one.
        this.recordAndReturn(callText('file', args), text ?? '');
        return text;
      },
    };
    return viewOf(state, (key, value) => {
      if (key in replaced) return Reflect.get(replaced, key);
      // `input`, `summary`, `faults`, and numbers such as `nowMs` describe the run, and not what the system
      // did.
      const isSystemData = typeof value === 'object' && !['input', 'summary', 'faults'].includes(key);
      return isSystemData ? this.recordAndReturn(key, value) : value;
    });
  }

  /**
   * Returns a service's state for a liveness property. Any read counts as data, because an empty state, such
   * as a drained queue, is often the goal. The exception is an append-only list, which never drains.
   */
  private livenessServiceView(name: string, service: unknown): unknown {
    const appendOnly = this.appendOnly.get(name);
    if (appendOnly === undefined || !isPlainObject(service)) {
      this.recordAsNonEmpty(`services.${name}`);
      return service;
    }
    return viewOf(service, (key, value) => {
      if (appendOnly.includes(key)) this.recordAndReturn(`services.${name}.${key}`, value);
      else this.recordAsNonEmpty(`services.${name}.${key}`);
      return value;
    });
  }

  /** Returns a service's state, which records each field or call, such as `services.store.keys('/jobs/')`. */
  private serviceView(name: string, service: unknown): unknown {
    const source = `services.${name}`;
    // A service may have no state to read. A state such as a Map has no fields to watch, and is one source.
    if (service === undefined) return service;
    if (!isPlainObject(service)) return this.recordAndReturn(source, service, { isUnfiltered: true });
    return viewOf(service, (key, value) =>
      typeof value === 'function'
        ? (...args: unknown[]): unknown =>
            this.recordAndReturn(callText(`${source}.${key}`, args), value.apply(service, args))
        : this.recordAndReturn(`${source}.${key}`, value),
    );
  }
}

/** Describes a source that a property has read: whether it was always empty, and if possible why. */
function describeSource(world: World, property: PropertyReads, name: string, source: Source): PropertyRead {
  const { isEmpty, topic, hint } = source;
  const read = { property: property.id, source: name, isEmpty };
  // Only a log topic can be investigated further. Any other source keeps the hint that was noted with it.
  if (topic === undefined) return { ...read, ...(hint && { hint }) };
  // The flag marks a topic that the workload's clients have logged, and not only the system under test.
  const topicRead: PropertyRead = hasClientLines(world, topic) ? { ...read, hasClientLines: true } : read;
  // Only a property without any data needs an explanation. All its sources were empty, including this one.
  return property.hasData ? topicRead : { ...topicRead, hint: explainEmptyTopic(world, topic) };
}

/**
 * Whether a call checked nothing, because its own filter left no item for its only assertion, `unique`:
 *
 *     unique(logs().filter(isPaid), 'id')          yes, if no line passed: the filter may be misspelt
 *     unique(logs('paid').filter(isLate), 'id')    no, if the topic has lines: it has found its data by name
 */
function didFilterFindNothing(assertions: Assertions, reads: readonly Read[]): boolean {
  return calledOnlyUnique(assertions) && uniqueComparedNothing(assertions) && !reads.some(hasSpecificData);
}

function calledOnlyUnique({ expectedEmpty: givenToNone, uniqueLengths }: Assertions): boolean {
  return uniqueLengths.length > 0 && givenToNone.length === 0;
}

function uniqueComparedNothing({ uniqueLengths }: Assertions): boolean {
  return uniqueLengths.every((length) => length === 0);
}

/** Whether a client of the workload has logged a line with this topic. */
function hasClientLines({ lanes, logs }: World, topic: string): boolean {
  const clients = new Set(lanes.filter(({ kind }) => kind === 'client').map(({ name }) => name));
  // Use the raw lines, because in a parsed record a logged field named `machine` hides the real one.
  const events = new Set(logs.eventsOf(topic));
  return logs.lines.some(({ event, machine }) => events.has(event) && clients.has(machine));
}

/** Whether a read found data by name, as with a log topic, and not in the whole of a log or a service. */
function hasSpecificData({ value, isUnfiltered }: Read): boolean {
  return isUnfiltered !== true && !isEmptyState(value);
}

/** Whether a value is empty, or is an object such as `{ orders: [] }` whose fields all are. */
function isEmptyState(value: unknown): boolean {
  return partsOf(value).every(isEmptyData);
}

/** Returns the values of a plain object's fields, or else the value itself. */
function partsOf(value: unknown): unknown[] {
  return isPlainObject(value) ? Object.values(value) : [value];
}

/** Returns an object with the same keys, whose values pass through `map` whenever they are read. */
function viewOf<Target extends object>(
  target: Target,
  map: (key: string, value: unknown) => unknown,
): Target {
  const view = {};
  for (const key of Object.keys(target))
    Object.defineProperty(view, key, { enumerable: true, get: () => map(key, Reflect.get(target, key)) });
  return view as Target;
}

/** Formats a call as `logs('paid')`. An argument that is no string becomes `...`. */
function callText(name: string, args: readonly unknown[]): string {
  const shown = args.filter((each) => each !== undefined);
  return `${name}(${shown.map((each) => (typeof each === 'string' ? `'${each}'` : '...')).join(', ')})`;
}

// --- Hints that explain why a source was empty

const noStateRead = msg(
  'reads/no-state',
  "it read no logs, files or services. A property cannot see a program's module variables, because each machine has its own",
);

function describeEmptySelection(source: string): StructuredMessage {
  return msg('reads/nothing-selected', '`{source}` had items, but the list given to unique() was empty', {
    source,
  });
}

/**
 * Returns the likeliest reason why no line has the topic: a misspelling, a failing process or an empty log.
 * Otherwise it quotes the most common lines.
 */
function explainEmptyTopic(world: World, topic: string): StructuredMessage {
  const messages = world.logs.messages();
  const reason = explainSimilarLines(messages, topic) ?? explainFailedExit(world);
  if (reason !== undefined) return reason;
  if (messages.length === 0) return explainEmptyLog(world);
  const quotes = messages.map((each) => `\`${excerpt(each)}\``);
  const fields = { topic, lines: [...countByFrequency(quotes).keys()].slice(0, topicsShown) };
  return msg(
    'reads/other-topics',
    'no log has the topic `{topic}`; the most common lines are {lines}',
    fields,
  );
}

/** Describes the log lines that start with a similar topic, or else those that contain this one, if any. */
function explainSimilarLines(messages: readonly string[], topic: string): StructuredMessage | undefined {
  const topics = countByFrequency(topicsLike(topic, messages));
  const near = nearName(topic, [...topics.keys()]);
  if (near !== undefined) {
    const fields = { topic, near, lines: topics.get(near) ?? 0 };
    return msg('reads/near-topic', 'no log has the topic `{topic}`; {lines} lines have `{near}`', fields);
  }
  const containing = messages.filter((message) => message.toLowerCase().includes(topic.toLowerCase()));
  if (containing[0] === undefined) return undefined;
  return msg(
    'reads/topic-inside',
    'no log starts with the topic `{topic}`; {lines} lines contain it, such as `{example}`',
    { topic, lines: containing.length, example: excerpt(containing[0], topic) },
  );
}

/** Says that nothing was logged, and names the first process that exited, if any. */
function explainEmptyLog({ exits: [first] }: World): StructuredMessage {
  if (first === undefined) return msg('reads/no-logs', 'no process logged anything');
  return msg(
    'reads/silent-exit',
    '{machine} exited with code {code} at {atNs}, and no process logged anything',
    { machine: first.machine, code: first.code, atNs: Math.round(first.atMs * nsPerMs) },
  );
}

/**
 * Describes the last exit with a non-zero code, if any. A program's option `mayFail` allows such exits, so a
 * crash loop may cause no violation. Yet it is the likeliest reason for missing logs.
 */
function explainFailedExit(world: World): StructuredMessage | undefined {
  const failed = world.exits.filter(({ code }) => code !== 0);
  const last = failed.at(-1);
  if (last === undefined) return undefined;
  const { machine, code, atMs } = last;
  return msg('reads/failed-exits', '{machine} exited {exits} times, last with code {code}: {text}', {
    machine,
    code,
    exits: failed.filter((exit) => exit.machine === machine).length,
    text: world.logs.lastLineOf(machine, atMs),
  });
}

/** Shortens a message to the start of its first line. The excerpt moves right if needed to show `topic`. */
function excerpt(message: string, topic = ''): string {
  const line = message.split('\n', 1)[0] ?? '';
  const topicEnd = line.toLowerCase().indexOf(topic.toLowerCase()) + topic.length;
  const end = Math.max(excerptMax, topicEnd);
  const start = end - excerptMax;
  return `${start > 0 ? '...' : ''}${line.slice(start, end)}${end < line.length ? '...' : ''}`;
}

/** Counts each distinct item. The most frequent comes first. */
function countByFrequency(items: readonly string[]): Map<string, number> {
  const counts = [...Map.groupBy(items, (item) => item)].map(([item, { length }]) => [item, length] as const);
  return new Map(counts.sort(([, a], [, b]) => b - a));
}
