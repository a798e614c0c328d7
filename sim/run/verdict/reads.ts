/**
 * Records what a scenario's properties read. `unique(logs('chargd'))` holds for any program, so a property
 * that only ever saw empty data has checked nothing. Each property gets a view of the run's state that notes
 * whether each log topic, file and collection was empty.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { nearName } from '../../base/near_name.ts';
import type { NearMatch, PropertyRead } from '../../trace/activity.ts';
import { isEmptyData, isPlainObject, isReport, watchAssertions } from './findings.ts';
import { findNearMatch } from './near_matches.ts';
import type { CompleteScenario, RunState } from '../scenario/scenario.ts';
import type { World } from '../world/world.ts';

/** The id of the scenario's `check`. */
export const checkId = 'scenario/check';

/** The source of a property that reads nothing from the run's state, but passes a list to `unique`. */
const ownList = 'the list given to unique()';

const topicsShown = 5;
const excerptMax = 60;

/** The reads of all properties of one run. */
export class Reads {
  private readonly properties: PropertyReads[] = [];
  private readonly appendOnly = new Map<string, readonly string[]>();

  /** See `ServiceInstance.appendOnly`. */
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

  /** Lists the reads so far. If a property found no data at all, its reads of log topics come with hints. */
  list(world: World): PropertyRead[] {
    return this.properties.flatMap(({ id: property, sources, hasData }) =>
      [...sources].map(([source, { isEmpty, topic, hint }]) => ({
        property,
        source,
        isEmpty,
        ...(hint && { hint }),
        ...(topic !== undefined && hasClientLines(world, topic) && { hasClientLines: true }),
        ...(!hasData && topic !== undefined && explainEmptyTopic(world, topic)),
      })),
    );
  }

  /** Lists the lines that resemble a topic which a property passed to `none`. */
  listNearMatches(world: World, firstFaultNs: number): NearMatch[] {
    return this.properties.flatMap(({ id: property, absentTopics }) =>
      [...absentTopics].flatMap((topic) => {
        const match = findNearMatch(world, topic, firstFaultNs);
        return match === undefined ? [] : { property, topic, ...match };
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
  readonly isMixed?: boolean;
}

interface Source {
  readonly isEmpty: boolean;
  readonly topic?: string | undefined;
  readonly hint?: StructuredMessage | undefined;
}

class PropertyReads {
  readonly id: string;
  readonly sources = new Map<string, Source>();
  /** The empty topics that it passed to `none`. */
  readonly absentTopics = new Set<string>();
  hasData = false;
  private readonly role: Role;
  private readonly appendOnly: ReadonlyMap<string, readonly string[]>;
  /**
   * The reads of the current call. They are counted after the call, when it is known which values it passed
   * to `none`.
   */
  private readonly pending: Read[] = [];
  private view: RunState | undefined;

  constructor(id: string, role: Role, appendOnly: ReadonlyMap<string, readonly string[]>) {
    this.id = id;
    this.appendOnly = appendOnly;
    this.role = role;
  }

  watch<Result>(property: (state: RunState) => Result): (state: RunState) => Result {
    return (state) => {
      // Stop recording once the property has seen data. That saves time, because an invariant runs after
      // every event.
      if (this.hasData) return property(state);
      this.pending.length = 0;
      const { expectedEmpty, uniqueLengths } = watchAssertions();
      const result = property((this.view ??= this.viewOf(state)));
      // A property that returns checker reports may select its violations from the whole log, so an empty
      // log is normal.
      const hasReports = [result].flat().some(isReport);
      // The argument of `unique` shows whether a selection, such as a filter of `logs()`, found anything.
      const isOnlyUnique = uniqueLengths.length > 0 && expectedEmpty.length === 0 && !hasReports;
      const comparedNothing = isOnlyUnique && uniqueLengths.every((length) => length === 0);
      if (isOnlyUnique && this.pending.length === 0)
        this.count(ownList, { isEmpty: comparedNothing, hint: comparedNothing ? noStateRead : undefined });
      const selectedNothing =
        comparedNothing &&
        this.pending.every(({ value, isMixed }) => isMixed === true || partsOf(value).every(isEmptyData));
      for (const { source, value, topic } of this.pending) {
        const parts = partsOf(value);
        const isEmpty = parts.every(isEmptyData);
        const isExpected = [value, ...parts].some((each) => expectedEmpty.includes(each));
        if (isEmpty && isExpected && topic) this.absentTopics.add(topic);
        if (isEmpty && (isExpected || (hasReports && topic === ''))) continue;
        if (selectedNothing && !isEmpty) this.count(source, { isEmpty: true, hint: nothingSelected(source) });
        else this.count(source, { isEmpty, topic });
      }
      return result;
    };
  }

  private count(source: string, read: Source): void {
    this.hasData ||= !read.isEmpty;
    if (this.sources.get(source)?.isEmpty !== false) this.sources.set(source, read);
  }

  private record<Value>(source: string, value: Value, more?: Pick<Read, 'topic' | 'isMixed'>): Value {
    this.pending.push({ source, value, ...more });
    return value;
  }

  private viewOf(state: RunState): RunState {
    const services = viewOf(state.services, (name, service) => this.serviceView(name, service));
    const replaced: Partial<RunState> = {
      services,
      logs: (topic) =>
        this.record(callText('logs', [topic]), state.logs(topic), { topic: topic ?? '', isMixed: !topic }),
      file: (...args) => {
        const text = state.file(...args);
        this.record(callText('file', args), text ?? '');
        return text;
      },
    };
    // Reading `input`, `summary`, or a number or flag such as `nowMs`, is not recorded. Those describe the
    // run, and not what the system did.
    return viewOf(
      state,
      (key, value) =>
        Reflect.get(replaced, key) ??
        (typeof value === 'object' && key !== 'input' && key !== 'summary' ? this.record(key, value) : value),
    );
  }

  /** Looks one level into a service's state: `services.store.keys('/jobs/')` is a source of its own. */
  private serviceView(name: string, service: unknown): unknown {
    const source = `services.${name}`;
    const appendOnly = this.appendOnly.get(name);
    // For a liveness property, any read of a service counts as data. It is first polled after the faults, and
    // an empty state, such as a drained queue, is often its goal. The exception is a list that never drains.
    if (this.role === 'eventually' && appendOnly !== undefined && isPlainObject(service))
      return viewOf(service, (key, value) => {
        this.record(`${source}.${key}`, appendOnly.includes(key) ? value : true);
        return value;
      });
    if (this.role === 'eventually') this.record(source, true);
    if (this.role === 'eventually' || service === undefined) return service;
    if (!isPlainObject(service)) return this.record(source, service, { isMixed: true });
    return viewOf(service, (key, value) =>
      typeof value === 'function'
        ? (...args: unknown[]): unknown =>
            this.record(callText(`${source}.${key}`, args), value.apply(service, args))
        : this.record(`${source}.${key}`, value),
    );
  }
}

function hasClientLines({ lanes, logs }: World, topic: string): boolean {
  const clients = new Set(lanes.filter(({ kind }) => kind === 'client').map(({ name }) => name));
  // Not by the records, because a logged field named `machine` replaces theirs.
  const events = new Set(logs.eventsOf(topic));
  return logs.lines.some(({ event, machine }) => events.has(event) && clients.has(machine));
}

/** A state such as `{ orders: [] }` is empty if its fields are. Any other value is its own only part. */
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

function callText(name: string, args: readonly unknown[]): string {
  const shown = args.filter((each) => each !== undefined);
  return `${name}(${shown.map((each) => (typeof each === 'string' ? `'${each}'` : '...')).join(', ')})`;
}

// --- Hints that explain why a source was empty

const noStateRead = msg(
  'reads/no-state',
  "it read no logs, files or services. A property cannot see a program's module variables, because each machine has its own",
);

function nothingSelected(source: string): StructuredMessage {
  return msg('reads/nothing-selected', '`{source}` had items, but the list given to unique() was empty', {
    source,
  });
}

function explainEmptyTopic(world: World, topic: string): Pick<PropertyRead, 'hint' | 'isSuspect'> {
  const messages = world.logs.messages();
  const wordCount = topic.split(' ').length;
  const topics = mostCommonFirst(
    messages.flatMap((message) => (/^\w[\w.-]*/.test(message) ? [firstWords(message, wordCount)] : [])),
  );
  const containing = messages.filter((message) => message.toLowerCase().includes(topic.toLowerCase()));
  const near = nearName(topic, [...topics.keys()]);
  if (near !== undefined) {
    const fields = { topic, near, lines: topics.get(near) ?? 0 };
    const hint = msg(
      'reads/near-topic',
      'no log has the topic `{topic}`; {lines} lines have `{near}`',
      fields,
    );
    return { hint, isSuspect: true };
  }
  if (containing[0] !== undefined) {
    const hint = msg(
      'reads/topic-inside',
      'no log starts with the topic `{topic}`; {lines} lines contain it, such as `{example}`',
      { topic, lines: containing.length, example: excerpt(containing[0], topic) },
    );
    return { hint, isSuspect: true };
  }
  const exit = explainFailedExit(world);
  // A process that still fails after the faults are healed probably fails in every seed.
  const isLooping = world.exits.some(({ code, atMs }) => code !== 0 && atMs * nsPerMs > world.healedNs);
  if (exit !== undefined) return { hint: exit, isSuspect: isLooping };
  if (messages.length === 0) {
    const [first] = world.exits;
    const hint =
      first === undefined
        ? msg('reads/no-logs', 'no process logged anything')
        : msg(
            'reads/silent-exit',
            '{machine} exited with code {code} at {atNs}, and no process logged anything',
            {
              machine: first.machine,
              code: first.code,
              atNs: Math.round(first.atMs * nsPerMs),
            },
          );
    return { hint, isSuspect: true };
  }
  const hint = msg(
    'reads/other-topics',
    'no log has the topic `{topic}`; the most common lines are {lines}',
    {
      topic,
      lines: [...mostCommonFirst(messages.map((each) => `\`${excerpt(each, '')}\``)).keys()].slice(
        0,
        topicsShown,
      ),
    },
  );
  return { hint };
}

/**
 * Describes the last exit with a non-zero code, if any. `mayFail` hides a crash loop from the verdict, and a
 * crash loop is the likeliest reason for missing logs.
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

function firstWords(message: string, count: number): string {
  return message.split(/\s+/, count).join(' ').replace(/\W+$/, '');
}

/** Returns the start of the message, or the part of it that ends with the topic. */
function excerpt(message: string, topic: string): string {
  const line = message.split('\n', 1)[0] ?? '';
  const end = Math.max(excerptMax, line.toLowerCase().indexOf(topic.toLowerCase()) + topic.length);
  return `${end > excerptMax ? '...' : ''}${line.slice(end - excerptMax, end)}${end < line.length ? '...' : ''}`;
}

function mostCommonFirst(items: readonly string[]): Map<string, number> {
  const counts = [...groupBy(items, (item) => item)].map(([item, { length }]) => [item, length] as const);
  return new Map(counts.sort(([, a], [, b]) => b - a));
}
