/**
 * Runs a nemesis script whose wait no longer matches, with other boundaries in that wait's place.
 *
 * A wait that never matches has a typo, or the program has changed since it did match. Only the second kind
 * is moved, so there must be evidence that it has matched before:
 *
 *     the test was exported     detcd wrote its waits from a run that failed
 *     a stored failure has it   the failure's anchor came from that wait, and is gone too
 *
 * A moved wait is still the script's own call. So it ends its open item (sim/run/world/open_items.ts) by
 * matching in one of these runs, and any other wait stays open.
 *
 * An exported script may also wait for longer than the fault phase lasts. If no move gets it to its end, as
 * when the machine has too little I/O left, it runs once more without the waits that have not matched. If
 * it lists stalls that no longer occur, its faults are repeated with stalls at all lines (moved_stalls.ts).
 */
import { baseSeedOf } from '../../base/seed.ts';
import type { BoundaryFilter, Nemesis } from '../../faults/nemesis.ts';
import { type Anchor, hasKindAndText, repeatedTimeoutMs, stemOf, targetsPeer } from '../../faults/steps.ts';
import { wholeScriptKey } from '../../run/activity/script_progress.ts';
import { openRun, type Run, type RunRequest, runScenario } from '../../run/run.ts';
import { originOf } from '../../run/scenario/origin.ts';
import type { CompleteScenario } from '../../run/scenario/scenario.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import type { Boundary } from '../../world/boundaries.ts';
import type { Script } from '../../world/script.ts';
import { type Attempt, findFailing } from './attempts.ts';
import { findMissedStalls, withStallsAnywhere } from './moved_stalls.ts';
import { seedStride } from './neighbourhood.ts';
import { type BoundarySearch, BoundarySurvey, type Candidate, movesOf } from './other_boundaries.ts';
import { SearchBudget } from './search_budget.ts';

/** The evidence that a script's waits have matched before. */
export interface WaitEvidence {
  readonly isExported: boolean;
  /** The anchors of the test's stored failures. */
  readonly anchors: readonly Anchor[];
}

/** The result of `searchScript`. */
export interface ScriptSearch {
  /** The run that failed or threw, as a request with its fault schedule. It is of the last search below. */
  readonly failing?: RunRequest | undefined;
  /** The runs with moved waits, and whether a further one skipped them. Absent if no wait is gone. */
  waits?: { readonly search: BoundarySearch; readonly runs: number; readonly hasSkipped: boolean };
  /** The places at which the script stalls nothing, and the runs with other stalls. Absent if none. */
  stalls?: { readonly missed: readonly string[]; readonly runs: number };
}

/** A wait of the script. Calls that differ only in the machine of a group, as with roles, are one wait. */
interface Wait {
  readonly filter: BoundaryFilter;
  /** The names of the machines that it has watched. */
  readonly machines: Set<string>;
  hasMatched: boolean;
  /** The other boundaries at which it has matched, in runs that did not throw. */
  readonly tried: Set<Candidate>;
}

/** A wait counts as gone if it matches in none of this many seeds. */
const probeSeeds = 3;

/**
 * Runs the seed of `base`, which must pass, with moved waits and then with moved stalls, until `isFailure`
 * accepts a run or the budget is spent.
 */
export function searchScript(
  base: RunRequest,
  evidence: WaitEvidence,
  isFailure: (info: RunInfo) => boolean,
): ScriptSearch {
  const hasEvidence = evidence.isExported || evidence.anchors.length > 0;
  if (typeof base.scenario.nemesis !== 'function' || !hasEvidence) return {};
  const script = new MovedScript(base, evidence);
  const failing = findFailing(script.attempts(), isFailure, script.budget);
  return { ...script.extent, failing };
}

class MovedScript {
  readonly budget = new SearchBudget();
  /** The searches so far. */
  readonly extent: Omit<ScriptSearch, 'failing'> = {};
  private readonly base: RunRequest;
  private readonly evidence: WaitEvidence;
  /** The scenario whose script's waits come through `wait`. */
  private readonly scenario: CompleteScenario;
  private readonly survey = new BoundarySurvey();
  private readonly waits = new Map<string, Wait>();
  /** The boundaries that the waits have in the current run. */
  private choices = new Map<Wait, Candidate | undefined>();
  /** The `choices` that have matched in the current run. */
  private readonly matchedChoices = new Map<Wait, Candidate>();
  private round = 0;
  /** Whether a run has got to the script's end. */
  private hasFinished = false;
  private skipsWaits = false;

  constructor(base: RunRequest, evidence: WaitEvidence) {
    this.base = base;
    this.evidence = evidence;
    this.scenario = this.intercepted(base.scenario);
  }

  *attempts(): Generator<Attempt, void> {
    yield* this.withMovedWaits();
    if (this.evidence.isExported) yield* this.withMovedStalls();
  }

  private *withMovedWaits(): Generator<Attempt, void> {
    this.probe();
    let gone = this.findGone();
    const [first] = gone;
    if (first === undefined) return;
    const note = (runs: number): void => {
      const search = {
        trigger: anchorOfWait(first),
        tried: first.tried.size,
        total: this.candidatesFor(first).length,
      };
      this.extent.waits = { search, runs, hasSkipped: this.skipsWaits };
    };
    const allows = this.budget.startBoundarySearch();
    let moves = movesOf(gone.map((wait) => this.candidatesFor(wait)));
    let runs = 0;
    while (allows()) {
      const { value: move } = moves.next();
      if (move === undefined) break;
      this.choices = new Map(gone.map((wait, index) => [wait, move.choices[index]]));
      this.round = move.round;
      note(++runs);
      yield this.openMoved();
      // The script may now get to a further wait that is gone.
      const further = this.findGone().filter((wait) => !gone.includes(wait));
      if (further.length === 0) continue;
      gone = [...gone, ...further];
      moves = movesOf(gone.map((wait) => this.candidatesFor(wait)));
    }
    this.skipsWaits = this.evidence.isExported && !this.hasFinished;
    note(runs);
    if (this.skipsWaits) yield this.openMoved();
  }

  private *withMovedStalls(): Generator<Attempt, void> {
    const { info } = runScenario(this.base);
    const missed = findMissedStalls(info.faultSchedule, info);
    const allows = this.budget.startBoundarySearch();
    for (let runs = 1; missed.length > 0 && allows(); runs++) {
      this.extent.stalls = { missed, runs };
      const faultSchedule = info.faultSchedule.map((fault) => withStallsAnywhere(fault, runs));
      yield { request: { ...this.base, faultSchedule } };
    }
  }

  /** Runs the unchanged script's fault phase, until each of its waits has matched in some seed. */
  private probe(): void {
    for (let index = 0; index < probeSeeds; index++) {
      const run = this.open(String(BigInt(baseSeedOf(this.base.seed)) + BigInt(index * seedStride)));
      try {
        run.runUntil(Infinity);
        run.dispose();
      } catch {
        // The test's own seeds report the errors of its unchanged script.
      }
      if (this.findGone().length === 0) return;
    }
  }

  private open(seed: string): Run {
    const run = openRun({ ...this.base, scenario: this.scenario, seed });
    // A script starts after the boot. Only the unchanged one is surveyed, so that the candidates stay fixed.
    if (this.choices.size === 0) this.survey.watch(run, () => !run.isBooting);
    return run;
  }

  /** Opens the script's run with the current `choices`. */
  private openMoved(): Attempt {
    this.matchedChoices.clear();
    const onEnd = ({ activity }: RunInfo): void => {
      for (const [wait, choice] of this.matchedChoices) wait.tried.add(choice);
      this.hasFinished ||= activity?.ended?.includes(wholeScriptKey) === true;
    };
    return { request: this.base, run: this.open(this.base.seed), mayThrow: true, onEnd };
  }

  private candidatesFor(wait: Wait) {
    return this.survey.candidatesFor(anchorOfWait(wait), [...wait.machines]);
  }

  /** Returns the waits that have never matched, although they once did. */
  private findGone(): Wait[] {
    const { isExported, anchors } = this.evidence;
    const isGone = (anchor: Anchor, wait: Wait): boolean =>
      resembles(wait, anchor) && !this.candidatesFor(wait).some((each) => occursAs(anchor, each.anchor));
    return [...this.waits.values()].filter(
      (wait) => !wait.hasMatched && (isExported || anchors.some((anchor) => isGone(anchor, wait))),
    );
  }

  /** Returns a copy of a scenario in which `untilBoundary`, and so `untilLog`, calls `wait`. */
  private intercepted(scenario: CompleteScenario): CompleteScenario {
    const start = scenario.nemesis as (nemesis: Nemesis) => Script;
    const copy = {
      ...scenario,
      nemesis: (nemesis: Nemesis): Script => {
        const own = nemesis.untilBoundary.bind(nemesis);
        nemesis.untilBoundary = (filter, timeoutMs?: number) =>
          this.wait(nemesis, filter, timeoutMs ?? Infinity, own);
        return start(nemesis);
      },
    };
    const origin = originOf(scenario);
    if (origin === undefined) return copy;
    // A run may evaluate the scenario's file again.
    const reload = origin.reload?.bind(origin);
    const value: unknown = Object.create(origin, {
      reload: { value: reload && (() => this.intercepted(reload())) },
    });
    return Object.defineProperty(copy, 'origin', { value });
  }

  private *wait(
    nemesis: Nemesis,
    filter: BoundaryFilter,
    timeoutMs: number,
    until: (filter: BoundaryFilter, timeoutMs: number) => Script<Boundary | null>,
  ): Script<Boundary | null> {
    const { machine } = filter;
    const names = nemesis
      .machines(machine === undefined ? undefined : [machine].flat())
      .map((each) => nemesis.lane(each).name);
    const key = JSON.stringify([
      names.map(stemOf),
      filter.kind,
      String(filter.target),
      String(filter.text),
      String(filter.where),
    ]);
    const wait: Wait = this.waits.get(key) ?? {
      filter,
      machines: new Set(),
      hasMatched: false,
      tried: new Set(),
    };
    this.waits.set(key, wait);
    // detcd writes each wait with a timeout, so one without is the user's and must match.
    if (this.skipsWaits && !wait.hasMatched && timeoutMs < Infinity) return yield* until(filter, 0);
    const choice = this.skipsWaits ? undefined : this.choices.get(wait);
    if (choice === undefined) {
      for (const name of names) wait.machines.add(name);
      // A script that does not repeat needs each occurrence that it waits for, so an earlier one is no proof.
      const { durationMs = this.base.scenario.durationMs } = this.base;
      const isLong = timeoutMs < Infinity && timeoutMs > repeatedTimeoutMs(durationMs);
      if (this.evidence.isExported && isLong && this.choices.size === 0) wait.hasMatched = false;
      const boundary = yield* until(filter, timeoutMs);
      wait.hasMatched ||= boundary !== null;
      return boundary;
    }
    const { anchor } = choice;
    let left = 1 + (this.round % choice.count);
    const moved: BoundaryFilter = {
      // The script's role may now have another machine of the group.
      machine: names.includes(anchor.machine) ? anchor.machine : names,
      where: (each) =>
        hasKindAndText(anchor, each) && each.target.startsWith(anchor.target ?? '') && --left === 0,
    };
    const boundary = yield* until(moved, timeoutMs);
    if (boundary !== null) this.matchedChoices.set(wait, choice);
    return boundary;
  }
}

/** Returns a pattern's text without its syntax. */
function textOf(pattern: string | RegExp): string {
  return typeof pattern === 'string' ? pattern : pattern.source.replaceAll(/^\^|\$$|\\d|\\/g, '');
}

/** Describes a wait as an anchor, for messages and for finding similar boundaries. */
function anchorOfWait({ filter: { kind = [], target, text }, machines }: Wait): Anchor {
  return {
    machine: [...machines].join(' or '),
    kind: [kind].flat().join(' or '),
    ...(target !== undefined && { target: textOf(target) }),
    ...(text !== undefined && { text: textOf(text) }),
  };
}

/**
 * Whether a wait may have matched an anchor's boundary. An anchor has only the start of a path, or one word.
 */
function resembles({ filter, machines }: Wait, anchor: Anchor): boolean {
  const fits = (pattern: string | RegExp = '', part = ''): boolean =>
    (typeof pattern === 'string' ? part.includes(pattern) : part.search(pattern) >= 0) ||
    (part !== '' && textOf(pattern).includes(part));
  return (
    [...machines].some((name) => stemOf(name) === stemOf(anchor.machine)) &&
    [filter.kind ?? anchor.kind].flat().includes(anchor.kind) &&
    fits(filter.target, anchor.target) &&
    fits(filter.text, anchor.text)
  );
}

/** Whether a surveyed boundary is the stored one, apart from the numbers of a group's machines. */
function occursAs(stored: Anchor, { kind, target = '', text = '' }: Anchor): boolean {
  const wanted = stored.target ?? '';
  const hasTarget = target.startsWith(targetsPeer(kind) ? stemOf(wanted) : wanted);
  return hasTarget && hasKindAndText(stored, { machine: 0, kind, target, text });
}
