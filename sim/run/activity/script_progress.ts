/**
 * Follows a user's fault script, and puts what it leaves undone on the run's list of open items:
 *
 * - Each wait without a timeout, by its line, until it matches.
 * - Each call that injects a fault, by its line, until one of its faults has something to act on.
 * - The rest of the script, if the fault phase ends before one of its faults.
 *
 * A script that is cut off need not have anything left to do. Only its code can tell, so after the run's
 * checks it is resumed once in a dry run, in which each wait returns at once and no fault is applied.
 * Here `|` is `durationMs`:
 *
 *     isolate(1);  sleep(9000) | heal()                 nothing is left, because the recovery phase heals
 *     isolate(1);  sleep(9000) | crash(2)               the crash is left
 *     for (;;) { sleep(500) | crash(2) ... }            nothing is left, if the loop has got here before
 *     for (3 times) { sleep(500) | ... }  crash(2)      the crash is left
 *
 * A fault is left if its line has never run, and it comes before the first line that has, or after the last
 * one. In between, it is in a branch of a loop that the run happened not to take.
 *
 * A dry run cannot get past `while (!isReady) yield* sleep(100)`, because the condition stays false. Such a
 * loop is a wait without a timeout, so the script is unfinished if the fault phase ends in it.
 */
import { getOrInsert } from '../../../core/base/maps.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { AnyAction } from '../../faults/fault.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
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
import { type CallSite, lineOf, parseCallSite } from '../world/location.ts';
import type { StartedItem } from '../world/open_items.ts';
import type { World } from '../world/world.ts';

/** The key of the item that ends if the script has no fault left. */
export const wholeScriptKey = 'nemesis script';

/** A dry run that starts more scripts than this is taken to be in an endless loop. */
const dryStartsMax = 100;
/** Ends a dry run that loops without a wait, because it expects one of its faults to have an effect. */
const dryCallsMax = 10_000;
/** The steps that still have machines to visit if they are cut off. */
const rollouts: ReadonlySet<string> = new Set(['rollingRestart', 'rollingUpgrade']);
const textLengthMax = 80;
/** Matches a `while` loop that has a condition, and whose body only sleeps. */
const pollingLoop =
  /\bwhile\s*\((?!\s*(?:true|1|!0)\s*\)).*\)\s*(?:yield\s*\*[^;]*sleep[^;]*;|\{\s*yield\s*\*[^;\n]*sleep[^;\n]*;?\s*\})/;

/** A call that has started a script, which has not returned. */
interface OpenCall extends ScriptCall {
  wait?: ScriptWait;
}

/** The calls that a script has made in its dry run. */
interface DryRun {
  readonly calls: ScriptCall[];
  starts: number;
  callCount: number;
}

/** The progress of one run's fault script. */
export class ScriptProgress implements ScriptObserver {
  /** The script to play. */
  readonly script: Script;
  private readonly world: World;
  private readonly nemesis: Nemesis;
  /** The calls that have injected a fault, or whose script has returned, in that order. */
  private readonly done: ScriptCall[] = [];
  /** By line: the names of the calls that have left `done`. Finding a line is expensive, so it is put off. */
  private readonly doneLines = new Map<string, Set<string>>();
  /** Outermost first. */
  private readonly open: OpenCall[] = [];
  /** By name: the last result of a script. The dry run gets it again. */
  private readonly results = new Map<string, unknown>();
  private faultCount = 0;
  /** For each fault that `addFaults` has not yet taken: whether it had something to act on. */
  private readonly effects: boolean[] = [];
  private dryRun: DryRun | null = null;
  private hasPollingLoop = false;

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
      return hasActed;
    };
    observeScript(nemesis, this);
    this.script = start(nemesis);
  }

  begin(script: (...args: never[]) => unknown): void {
    this.hasPollingLoop = pollingLoop.test(Function.prototype.toString.call(script));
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
      return this.assumedResultOf(started);
    }
    const call: OpenCall = { ...started };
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
        const item = isInnermost && hasNoTimeout(step.value) ? this.addWait(call) : undefined;
        let result: unknown;
        try {
          result = yield step.value;
        } catch (error) {
          step = advance(() => created.throw(error));
          continue;
        }
        if (this.dryRun !== null && isInnermost) return this.assumedResultOf(call);
        if (item !== undefined) this.world.openItems.end(item);
        step = advance(() => created.next(result));
      }
      if (this.dryRun === null) {
        this.done.push(started);
        this.results.set(call.name, step.value);
      }
      return step.value;
    } finally {
      open.pop();
    }
  }

  /** Call it after the run's checks. Throws UsageError if the script has forgotten a `yield*`. */
  close(): void {
    const rejectUnstarted = watchUnstarted(this.nemesis);
    const cut = this.open.at(-1);
    const left = cut && this.findLeftWork(cut);
    rejectUnstarted();
    const { openItems, faultsEndNs } = this.world;
    // A wait that is open in this run already says why the script has not gone on.
    if (cut?.wait !== undefined && hasNoTimeout(cut.wait) && !this.hasRun(cut)) return;
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: wholeScriptKey,
      startNs: faultsEndNs,
      describe: () => this.describeLeftWork(cut as OpenCall, left as ScriptCall),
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
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: `${name} acts ${keyOf(callSite)}`,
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

  // --- Waits without a timeout

  private addWait({ name, site, wait }: OpenCall): StartedItem {
    const { nowNs: startNs } = this.world.scheduler;
    const callSite = callSiteOf(site);
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: `${name} ${keyOf(callSite)}`,
      startNs,
      describe: () => {
        const fields = { name, startNs, nearest: this.describeNearest(wait) };
        return at(
          callSite,
          msg(
            'script/never-matched',
            '`{name}` never matched, so the script never got past it. It waited from {startNs} until the faults ended. {nearest}',
            fields,
          ),
        );
      },
    };
    this.world.openItems.add(item);
    return item;
  }

  private describeNearest(wait: ScriptWait | undefined): StructuredMessage {
    if (wait === undefined || !isBoundaryWait(wait))
      return msg('script/never-held', 'Correct the condition, or increase `durationMs`');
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

  /** Makes the dry run, and returns the first call with a fault that is left. */
  private findLeftWork(cut: OpenCall): ScriptCall | undefined {
    const dryRun: DryRun = { calls: [], starts: 0, callCount: 0 };
    this.dryRun = dryRun;
    let hasEnded = false;
    try {
      hasEnded = withConsole(undefined, () => this.script.next().done === true);
    } catch (error) {
      // The code needs a true result of a wait, so it is not known to be harmless.
      if (error instanceof Error && dryRun.callCount <= dryCallsMax)
        dryRun.calls.push({ name: '', site: error });
    }
    const { calls } = dryRun;
    if (dryRun.starts > dryStartsMax && this.isPolling(cut, calls)) return cut;
    if (!this.hasRun(cut)) {
      if (rollouts.has(cut.name)) return cut;
      const first = calls.find((call) => isWork(call) || this.hasRun(call));
      if (first !== undefined && !this.hasRun(first)) return first;
    }
    return hasEnded
      ? calls.slice(calls.findLastIndex((call) => this.hasRun(call)) + 1).find(isWork)
      : undefined;
  }

  /** Whether the dry run has only repeated the sleep that was cut off, in a script with a polling loop. */
  private isPolling(cut: OpenCall, calls: readonly ScriptCall[]): boolean {
    if (!this.hasPollingLoop || isWork(cut)) return false;
    const line = keyOf(callSiteOf(cut.site));
    return calls.every(({ site }) => keyOf(callSiteOf(site)) === line);
  }

  /** A wait that has never returned is assumed to succeed. */
  private assumedResultOf({ name }: ScriptCall): unknown {
    if (this.results.has(name)) return this.results.get(name);
    return name === 'untilLeader' ? this.nemesis.members[0] : true;
  }

  /** Whether a call of this name from the same line was completed during the run. No name means any. */
  private hasRun({ name, site }: ScriptCall): boolean {
    const { done, doneLines } = this;
    const line = keyOf(callSiteOf(site));
    while (name === '' ? !doneLines.has(line) : doneLines.get(line)?.has(name) !== true) {
      const latest = done.pop();
      if (latest === undefined) return false;
      getOrInsert(doneLines, keyOf(callSiteOf(latest.site)), () => new Set()).add(latest.name);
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
    const advice = hasNearest
      ? this.describeNearest(wait)
      : left === cut && !isWork(cut)
        ? this.describeNearest(undefined)
        : msg('script/increase-duration', 'Increase `durationMs`, or shorten the script');
    return at(waiting, msg('script/with-advice', '{reason}. {advice}', { reason, advice }));
  }
}

function hasNoTimeout(wait: ScriptWait): boolean {
  return (isUntil(wait) || isBoundaryWait(wait)) && wait.timeoutNs === Infinity;
}

/** Whether a call does more than wait. */
function isWork({ name }: ScriptCall): boolean {
  return !name.startsWith('sleep') && !name.startsWith('until');
}

function callSiteOf({ stack = '' }: Error): CallSite | undefined {
  return parseCallSite(stack);
}

/** Includes the callers, because a helper that is called from two lines makes two different waits. */
function keyOf(site: CallSite | undefined): string {
  const frames = site === undefined ? [] : (site.stack ?? [site]);
  return [...new Set(frames.map(({ file, line }) => `${file}:${line}`))].join(' ');
}

function at(site: CallSite | undefined, message: StructuredMessage): ReturnType<StartedItem['describe']> {
  return site === undefined ? message : { ...message, location: lineOf(site) };
}
