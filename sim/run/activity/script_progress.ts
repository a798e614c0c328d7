/**
 * Follows a user's fault script, and puts what it leaves undone on the run's list of open items:
 *
 * - Each wait without a timeout, by its place and its filter (script_calls.ts), until it matches.
 * - A wait that has always timed out, until the script injects a fault.
 * - Each call that injects a fault, by its line, until one of its faults has something to act on.
 * - The first call that makes a disk lie, until such a disk loses power. Nothing else reveals the lie.
 * - Each request that a service may refuse (refused_steps.ts).
 * - The rest of the script, if the fault phase ends before one of its faults, or in a loop that only waits.
 *
 * A script that is cut off need not have anything left to do. Only its code can tell, so after the run's
 * checks it is resumed once in a dry run, in which each wait returns at once and no fault is applied. A
 * script at a wait that never matched is not resumed. Here `|` is `durationMs`:
 *
 *     isolate(1);  sleep(9000) | heal()                 nothing is left, because the recovery phase heals
 *     isolate(1);  sleep(9000) | crash(2)               the crash is left
 *     for (;;) { sleep(500) | crash(2) ... }            nothing is left, if the loop has got here before
 *     for (3 times) { sleep(500) | ... }  crash(2)      the crash is left
 *
 * A fault is left if its line has never run, and it comes before the first line that has, or after the last
 * one. In between, it is in a branch of a loop that the run happened not to take.
 *
 * A dry run that goes on for long skips time, and so gets past `while (nowNs < endNs) yield* sleep(100)`. It
 * cannot get past a loop that polls anything else. The script is stuck there, unless it has injected a fault
 * since it first entered that loop.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { makesDiskLie } from '../../faults/disk.ts';
import type { AnyAction } from '../../faults/fault.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Activity } from '../../trace/activity.ts';
import { selectEvents } from '../../trace/facts/events.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import type { Boundary } from '../../world/boundaries.ts';
import {
  isBoundaryWait,
  isUntil,
  observeScript,
  type Script,
  type ScriptCall,
  ScriptError,
  type ScriptObserver,
  type ScriptWait,
  watchUnstarted,
} from '../../world/script.ts';
import { withConsole } from '../scenario/console.ts';
import { type CallSite, lineOf, readSourceLines } from '../world/location.ts';
import type { StartedItem } from '../world/open_items.ts';
import type { World } from '../world/world.ts';
import { RefusedSteps } from './refused_steps.ts';
import { callSiteOf, placeOf, type WaitKeys, WaitNames } from './script_calls.ts';

/** The key of the item that ends if the script has no fault left. */
export const wholeScriptKey = 'nemesis script';
/** The key of the item that ends if the script injects a fault. */
export const anyFaultKey = 'nemesis script injects';

/** After a dry run has started this many scripts, each further one skips a day. */
const dryStartsBeforeSkips = 100;
const dayNs = 24 * 3600 * 1000 * nsPerMs;
/** A dry run that starts more scripts than this is taken to be in an endless loop. */
const dryStartsMax = 120;
/** Ends a dry run that loops without a wait, because it expects one of its faults to have an effect. */
const dryCallsMax = 10_000;
/** The steps that still have machines to visit if they are cut off. */
const rollouts: ReadonlySet<string> = new Set(['rollingRestart', 'rollingUpgrade']);
const textLengthMax = 80;
/** An endless loop whose whole body is one wait, and which therefore leaves nothing undone. */
const idleLoop =
  /(?:for\s*\(;;\)|while\s*\(true\))\s*(?:yield\s*\*|\{\s*yield\s*\*\s*[\w.]+\([^;()]*\);?\s*\})/;

/** A call that has started a script, which has not returned. */
interface OpenCall extends ScriptCall {
  readonly startNs: number;
  wait?: ScriptWait;
}

/** The calls that a script has made in its dry run. */
interface DryRun {
  readonly calls: ScriptCall[];
  starts: number;
  callCount: number;
  /** The script has returned, thrown or reached a limit of the dry run. */
  end: 'return' | 'error' | 'limit';
}

/** Whether a run has played a user's fault script, and was not cut off in a wait that never matched. */
export function hasFollowedScript({ open = [], ended = [] }: Activity): boolean {
  return ended.includes(wholeScriptKey) || open.some(({ key }) => key === wholeScriptKey);
}

/** The progress of one run's fault script. */
export class ScriptProgress implements ScriptObserver {
  /** The script to play. */
  readonly script: Script;
  private readonly world: World;
  private readonly nemesis: Nemesis;
  /** The calls that have injected a fault, or whose script has returned, in that order. */
  private readonly done: ScriptCall[] = [];
  /** By line: the names and columns of the calls that have left `done`. Finding a line is expensive. */
  private readonly doneLines = new Map<string, Set<string>>();
  /** Outermost first. */
  private readonly open: OpenCall[] = [];
  /** By name: the last result of a script. The dry run gets it again. */
  private readonly results = new Map<string, unknown>();
  private faultCount = 0;
  /** For each fault that `addFaults` has not yet taken: whether it had something to act on. */
  private readonly effects: boolean[] = [];
  /** The first fault that has made a disk lie. `addFaults` adds its call. */
  private lie: { readonly startNs: number; site?: CallSite | undefined } | undefined;
  private dryRun: DryRun | null = null;
  private readonly steps = new RefusedSteps();
  private readonly waitNames = new WaitNames();
  /** The keys of the waits without a timeout that have matched. */
  private readonly matchedKeys = new Set<string>();
  /** By filter key, until the first fault: a wait's first timeout, or null once it has matched. */
  private readonly timeouts = new Map<string, OpenCall | null>();

  /** `isFault` tells the faults from repairs and notes. */
  constructor(
    world: World,
    isFault: (action: AnyAction) => boolean,
    nemesis: Nemesis,
    start: (nemesis: Nemesis) => Script,
  ) {
    this.world = world;
    this.nemesis = nemesis;
    nemesis.intercept = (action: AnyAction, apply) => {
      const isHarmful = isFault(action);
      if (isHarmful) this.faultCount++;
      if (this.dryRun !== null) return true;
      const hasActed = apply();
      // Inside `ifPossible`, the origin is another one, and the user has allowed a fault to be skipped.
      if (isHarmful && nemesis.origin === 'named') this.effects.push(hasActed);
      if (hasActed && nemesis.origin === 'named' && makesDiskLie(action))
        this.lie ??= { startNs: world.scheduler.nowNs };
      return hasActed;
    };
    observeScript(nemesis, this);
    this.script = start(nemesis);
  }

  call(name: string, invoke: () => unknown): unknown {
    const { dryRun, faultCount } = this;
    if (dryRun !== null && ++dryRun.callCount > dryCallsMax) throw new ScriptError('the dry run is over');
    const effectsBefore = this.effects.length;
    const result = invoke();
    if (this.faultCount === faultCount) return result;
    const call = { name, site: new Error() };
    (dryRun?.calls ?? this.done).push(call);
    this.addFaults(call, effectsBefore);
    return result;
  }

  *start(started: ScriptCall, created: Script<unknown>): Script<unknown> {
    if (this.dryRun !== null) {
      this.dryRun.calls.push(started);
      // Nothing resumes a dry run that waits.
      if (++this.dryRun.starts > dryStartsMax) yield { kind: 'sleep', ns: 0 };
      if (this.dryRun.starts > dryStartsBeforeSkips) this.nemesis.skippedNs += dayNs;
      return this.assumedResultOf(started);
    }
    const call: OpenCall = { ...started, startNs: this.world.scheduler.nowNs };
    const { open } = this;
    open.push(call);
    const advance = (resume: () => IteratorResult<ScriptWait>): IteratorResult<ScriptWait> => {
      const effectsBefore = this.effects.length;
      const step = resume();
      this.addFaults(started, effectsBefore);
      return step;
    };
    try {
      let step = advance(() => created.next());
      while (step.done !== true) {
        const isInnermost = open.at(-1) === call;
        call.wait = step.value;
        let result: unknown;
        try {
          result = yield step.value;
        } catch (error) {
          step = advance(() => created.throw(error));
          continue;
        }
        if (this.dryRun !== null && isInnermost) return this.assumedResultOf(call);
        if (isInnermost) this.onResumed(call, step.value, result);
        step = advance(() => created.next(result));
      }
      if (this.dryRun === null) {
        this.done.push(started);
        this.results.set(call.name, step.value);
        const isOptional = open.some(({ name }) => name === 'ifPossible');
        this.steps.record(this.nemesis, call, step.value, isOptional);
      }
      return step.value;
    } finally {
      open.pop();
    }
  }

  /** Call it after the run's checks. Throws UsageError if the script has forgotten a `yield*`. */
  close(): void {
    this.addTimeout();
    this.addLie();
    this.steps.close(this.world);
    const rejectUnstarted = watchUnstarted(this.nemesis);
    const cut = this.open.at(-1);
    // The code after a wait that never matched must not run. It may record that the event has occurred.
    const dryRun = cut && !this.isAtUnmatchedWait(cut) ? this.makeDryRun() : undefined;
    rejectUnstarted();
    // A wait that is open in this run already says why the script has not gone on.
    if (cut && this.addOpenWait(cut, dryRun)) return;
    const isStuck = cut !== undefined && dryRun !== undefined && this.isStuckInLoop(cut, dryRun);
    const left = isStuck ? cut : cut && dryRun && this.findLeftWork(cut, dryRun);
    const { openItems, faultsEndNs } = this.world;
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: wholeScriptKey,
      startNs: faultsEndNs,
      describe: () =>
        isStuck ? describeLoop(cut) : this.describeLeftWork(cut as OpenCall, left as ScriptCall),
    };
    openItems.add(item);
    if (left === undefined) openItems.end(item);
  }

  // --- Faults with nothing to act on

  /** Takes the effects from position `from` on, which are those of this call. */
  private addFaults({ name, site }: ScriptCall, from: number): void {
    const effects = this.effects.splice(from);
    if (effects.length === 0) return;
    const { openItems, scheduler } = this.world;
    const [callSite, startNs] = [callSiteOf(site), scheduler.nowNs];
    if (this.lie !== undefined) this.lie.site ??= callSite;
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: `${name} acts ${placeOf(site).lines}`,
      startNs,
      describe: () =>
        at(
          callSite,
          msg(
            'script/never-acted',
            '`{name}` never had anything to act on, as at {startNs}. Choose another target or time, or wrap the call in `nemesis.ifPossible` if it need not act',
            { name, startNs },
          ),
        ),
    };
    openItems.add(item);
    if (effects.includes(true)) openItems.end(item);
  }

  private addLie(): void {
    const { lie } = this;
    if (lie === undefined) return;
    const { trace, openItems } = this.world;
    const key = 'lying disk loses power';
    const liars = new Set<unknown>();
    for (const event of selectEvents(trace, 'fault', 'crash')) {
      if (trace.kinds[event] === Kind.fault) {
        const action = JSON.parse(trace.text(event, argument('fault', 'text'))) as AnyAction;
        if (makesDiskLie(action)) liars.add(Reflect.get(action, 'member'));
      } else if (liars.has(trace.lanes[event])) return openItems.endKey(key);
    }
    const { startNs, site } = lie;
    const reason = msg(
      'script/lie-without-crash',
      'a disk lied about fsync from {startNs} on, but never lost power, so the lie had no effect. Follow it with `crash` on that machine: `kill` and `stop` keep the page cache',
      { startNs },
    );
    openItems.add({ mustEnd: 'in some run', key, startNs, describe: () => at(site, reason) });
  }

  // --- Waits that never match

  /** `result` is that of the call's wait, which is null or false after a timeout. */
  private onResumed(call: OpenCall, wait: ScriptWait, result: unknown): void {
    if (hasNoTimeout(wait)) {
      for (const key of Object.values(this.waitNames.keysOf(call)) as string[]) {
        this.matchedKeys.add(key);
        this.world.openItems.endKey(key);
      }
    } else if (call.name.startsWith('until') && !this.hasInjected) {
      const { filter } = this.waitNames.keysOf(call);
      if (result !== null && result !== false) this.timeouts.set(filter, null);
      else if (!this.timeouts.has(filter)) this.timeouts.set(filter, call);
    }
  }

  /** The default nemesis has a `Nemesis` of its own, so `faultCount` lacks its faults. */
  private get hasInjected(): boolean {
    return this.faultCount > 0 || this.world.hasHadFault;
  }

  /** Adds the first wait that has always timed out, if the script has injected nothing. */
  private addTimeout(): void {
    if (this.world.hasHadFault) this.world.openItems.endKey(anyFaultKey);
    if (this.hasInjected) return;
    const call = [...this.timeouts.values()].find((each) => each !== null);
    if (call === undefined) return;
    const { name, site, wait, startNs } = call;
    const describe = (): ReturnType<StartedItem['describe']> =>
      at(
        callSiteOf(site),
        msg(
          'script/timed-out',
          'the nemesis script injected no fault, and `{name}` never matched: it waited from {startNs} until its timeout. {nearest}',
          {
            name,
            startNs,
            nearest: this.describeNearest(
              wait,
              msg('script/never-held-in-time', 'Correct the condition, or increase the timeout'),
            ),
          },
        ),
      );
    this.world.openItems.add({ mustEnd: 'in some run', key: anyFaultKey, startNs, describe });
  }

  /** Whether the call is a wait without a timeout, at a place where none has matched in this run. */
  private isAtUnmatchedWait(cut: OpenCall): boolean {
    const { wait } = cut;
    return wait !== undefined && hasNoTimeout(wait) && !this.matchedKeys.has(this.waitNames.keysOf(cut).site);
  }

  /** Adds the wait that was cut off, if it has no timeout and has never matched. Returns whether it did. */
  private addOpenWait(cut: OpenCall, dryRun: DryRun | undefined): boolean {
    const { name, site, wait, startNs } = cut;
    if (wait === undefined || !hasNoTimeout(wait)) return false;
    const keys = this.waitNames.keysOf(cut);
    if (this.matchedKeys.has(keys.filter)) return false;
    const key = dryRun === undefined || this.mayHaveEndlessFilters(keys, dryRun) ? keys.site : keys.filter;
    if (this.matchedKeys.has(key)) return false;
    const describe = (): ReturnType<StartedItem['describe']> =>
      at(
        callSiteOf(site),
        msg(
          'script/never-matched',
          '`{name}` never matched, so the script never got past it. It waited from {startNs} until the faults ended. {nearest}',
          {
            name,
            startNs,
            nearest: this.describeNearest(
              wait,
              msg('script/never-held', 'Correct the condition, or increase `durationMs`'),
            ),
          },
        ),
      );
    this.world.openItems.add({ mustEnd: 'in some run', key, startNs, describe });
    return true;
  }

  /**
   * Whether a wait may be in an endless loop that computes its filters, whose last one has to stay open. A
   * loop over a list either ends in the dry run, or comes back to this filter after another one.
   */
  private mayHaveEndlessFilters({ site, filter }: WaitKeys, { calls, end }: DryRun): boolean {
    if (end !== 'limit') return end === 'error';
    const keys = calls.map((call) => this.waitNames.keysOf(call));
    const isRepeatedToEnd = keys.findLastIndex((each) => each.site === site) >= keys.length / 2;
    const filters = keys.filter((each) => each.site === site).map((each) => each.filter);
    const other = filters.findIndex((each) => each !== filter);
    return isRepeatedToEnd && (other < 0 || !filters.includes(filter, other));
  }

  /** `advice` is for a wait on a condition, which has no events. */
  private describeNearest(wait: ScriptWait | undefined, advice: StructuredMessage): StructuredMessage {
    if (wait === undefined || !isBoundaryWait(wait)) return advice;
    const events = (wait.nearest?.() ?? []).map((each) => this.formatBoundary(each));
    return events.length === 0
      ? msg('script/no-events', 'No process did any I/O in that time')
      : msg('script/nearest-events', 'The nearest events in that time were {events}', { events });
  }

  /** Writes a boundary as the filter that would have matched it. */
  private formatBoundary({ machine, kind, target, text }: Boundary): string {
    const fields = Object.entries({ machine: this.world.nameOf(machine), kind, target, text })
      .filter(([, value]) => value !== '')
      .map(([field, value]) => `${field}: ${JSON.stringify(value.slice(0, textLengthMax))}`);
    return `{ ${fields.join(', ')} }`;
  }

  // --- The rest of a script that was cut off

  private makeDryRun(): DryRun {
    const dryRun: DryRun = { calls: [], starts: 0, callCount: 0, end: 'limit' };
    this.dryRun = dryRun;
    try {
      if (withConsole(undefined, () => this.script.next().done === true)) dryRun.end = 'return';
    } catch (error) {
      if (dryRun.callCount > dryCallsMax) return dryRun;
      dryRun.end = 'error';
      // The code needs a true result of a wait, so it is not known to be harmless.
      if (error instanceof Error) dryRun.calls.push({ name: '', site: error });
    }
    return dryRun;
  }

  /**
   * Whether the script was cut off in a loop that has only waited. Call it before `hasRun` empties `done`.
   */
  private isStuckInLoop(cut: OpenCall, { calls, end }: DryRun): boolean {
    if (end !== 'limit' || isWork(cut) || calls.some(isWork)) return false;
    const placeKeyOf = ({ site }: ScriptCall): string => JSON.stringify(placeOf(site));
    const loop = new Set(calls.slice(calls.length / 2).map(placeKeyOf));
    if (!loop.has(placeKeyOf(cut)) || isIdling(cut)) return false;
    const beforeLastWork = this.done.slice(0, this.done.findLastIndex(isWork) + 1);
    return !beforeLastWork.some((call) => !isWork(call) && loop.has(placeKeyOf(call)));
  }

  /** Returns the first call with a fault that is left. */
  private findLeftWork(cut: OpenCall, { calls, end }: DryRun): ScriptCall | undefined {
    if (!this.hasRun(cut)) {
      if (rollouts.has(cut.name)) return cut;
      const first = calls.find((call) => isWork(call) || this.hasRun(call));
      if (first !== undefined && !this.hasRun(first)) return first;
    }
    return end === 'return'
      ? calls.slice(calls.findLastIndex((call) => this.hasRun(call)) + 1).find(isWork)
      : undefined;
  }

  /** A wait that has never returned is assumed to succeed. */
  private assumedResultOf({ name }: ScriptCall): unknown {
    if (this.results.has(name)) return this.results.get(name);
    return name === 'untilLeader' ? this.nemesis.members[0] : true;
  }

  /** Whether the run has completed a call with this name and place. No name means any call on its line. */
  private hasRun({ name, site }: ScriptCall): boolean {
    const { done, doneLines } = this;
    const { lines, columns } = placeOf(site);
    while (name === '' ? !doneLines.has(lines) : doneLines.get(lines)?.has(`${name} ${columns}`) !== true) {
      const latest = done.pop();
      if (latest === undefined) return false;
      const place = placeOf(latest.site);
      doneLines.getOrInsertComputed(place.lines, () => new Set()).add(`${latest.name} ${place.columns}`);
    }
    return true;
  }

  private describeLeftWork(cut: OpenCall, left: ScriptCall): ReturnType<StartedItem['describe']> {
    const [waiting, endNs] = [callSiteOf(cut.site), this.world.faultsEndNs];
    const fields = { name: cut.name, endNs };
    const next = left === cut ? undefined : callSiteOf(left.site);
    const reason =
      next === undefined
        ? msg(
            'script/unfinished',
            'the nemesis script never finished: the faults ended at {endNs}, during `{name}`',
            fields,
          )
        : msg(
            'script/never-reached',
            'the nemesis script never reached {place}: the faults ended at {endNs}, during `{name}`',
            { ...fields, place: `${next.file}:${next.line}` },
          );
    const { wait } = cut;
    const hasNearest =
      wait !== undefined && isBoundaryWait(wait) && wait.nearest !== undefined && !this.hasRun(cut);
    const lengthen = msg('script/increase-duration', 'Increase `durationMs`, or shorten the script');
    const advice = this.describeNearest(hasNearest ? wait : undefined, lengthen);
    return at(waiting, msg('script/with-advice', '{reason}. {advice}', { reason, advice }));
  }
}

function isIdling(cut: ScriptCall): boolean {
  const site = callSiteOf(cut.site);
  if (site === undefined) return false;
  const lines = readSourceLines(site) ?? [];
  const [before = '', own = '', after = ''] = [-2, -1, 0].map((offset) => lines[site.line + offset]);
  // Of the next line, only a brace that closes the loop counts.
  return idleLoop.test(`${before} ${own} ${after.trim().charAt(0)}`);
}

function describeLoop({ name, site }: ScriptCall): ReturnType<StartedItem['describe']> {
  return at(
    callSiteOf(site),
    msg(
      'script/stuck-in-loop',
      'the nemesis script never left the loop around `{name}`, and injected no fault in it. Correct its condition, or increase `durationMs`',
      { name },
    ),
  );
}

function hasNoTimeout(wait: ScriptWait): boolean {
  return (isUntil(wait) || isBoundaryWait(wait)) && wait.timeoutNs === Infinity;
}

/** Whether a call does more than wait. */
function isWork({ name }: ScriptCall): boolean {
  return !name.startsWith('sleep') && !name.startsWith('until');
}

function at(site: CallSite | undefined, message: StructuredMessage): ReturnType<StartedItem['describe']> {
  return site === undefined ? message : { ...message, location: lineOf(site) };
}
