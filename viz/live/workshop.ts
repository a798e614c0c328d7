/**
 * The runs that a person has made of one another, and the live run under way. They outlive the page of any one of them.
 *
 *     the run                      as it was loaded
 *       crash n2 n3   from 2.1 s   a fork: the run until then, and another list of what is done
 *         without     from 3.4 s   a fork of the fork
 */
import { durationText } from '../../sim/faults/fault.ts';
import type { ScheduledFault, FaultAction } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { leaderOf } from '../model/members.ts';
import { readRunFile } from '../model/read_run_file.ts';
import type { RunModel } from '../model/run_model.ts';
import { ask, liveScenarios, runLive } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { CatalogueEntry, ForkPoint, ForkRest, WorkerMessage } from '../model/worker_protocol.ts';
import type { LiveRun } from './live_run.ts';
import { liveDurationMs, type LiveStart } from './live_start.ts';
import { linkMismatch, runWords, specOf, whyNotRunnable } from './run_link.ts';
import { MessageError } from '../../sim/base/message.ts';

/** A run of which there is a file. */
export interface LoadedRun {
  readonly model: RunModel;
  readonly bytes: Uint8Array;
}

/** The page around the run that is shown. */
interface WorkshopHost {
  /** Shows another run in the place of the one that is shown. */
  display(model: RunModel): void;
  /** The address is now this link. */
  moveTo(words: URLSearchParams): void;
}

export interface ForkChoice {
  readonly name: string;
  readonly rest: ForkRest;
  /** Goes on live from there, or to the end at once. */
  readonly how: 'live' | 'end';
}

/** What a live run will be when it is finished: a run of its own, or a fork. */
interface Underway {
  readonly live: LiveRun;
  readonly name: string;
  readonly atNs: number;
  readonly parent: number;
}

/** Whether something can be left out of a run that broke a guarantee. */
export function hasNearest({ verdict, faultSchedule, options }: RunInfo): boolean {
  return !verdict.passed && faultSchedule.length + options.bugs.length > 0;
}

/** Nobody waits longer than this for the first leader. */
const electionNsMax = 4_000_000_000;

/** What keeps a run alive is fetched with the first one. */
const openLive: typeof LiveRun.open = async (...what) =>
  (await import('./live_run.ts')).LiveRun.open(...what);

export class Workshop {
  branches: Branches<LoadedRun> | null = null;
  underway: Underway | null = null;
  /** What is wrong with the link that brought the run that is shown; null for nothing. */
  mismatch: string | null = null;
  /** The run came from a file of the person's, and the address says nothing of it. */
  isDropped = false;
  private readonly host: WorkshopHost;
  /** How often the page has left what it showed. */
  private left = 0;
  private entries: readonly CatalogueEntry[] | null = null;

  constructor(host: WorkshopHost) {
    this.host = host;
  }

  /** The scenarios that the page can run; none if it has no simulator. */
  async catalogue(): Promise<readonly CatalogueEntry[]> {
    if (this.entries === null) {
      const { scenarios, unlisted } = await liveScenarios();
      this.entries = [...scenarios, ...unlisted];
    }
    return this.entries;
  }

  /** A run was loaded: what was made of another is gone. */
  adopt(run: LoadedRun, address: URL): void {
    this.leave();
    this.branches = new Branches(t`the run`, run);
    this.mismatch = linkMismatch(address, run.model.info);
  }

  /** Nothing is shown any more. */
  leave(): void {
    this.left++;
    this.isDropped = false;
    this.underway?.live.close();
    this.underway = null;
    this.branches = null;
    this.mismatch = null;
  }

  /** Starts a live run of its own. Throws an Error whose message is for people. */
  async start({ spec, toNs, toLeader }: LiveStart): Promise<RunModel> {
    this.leave();
    const { left } = this;
    const live = await openLive(spec, null, toNs);
    // Another system than etcd may never have a leader.
    if (toLeader && live.model.members.length > 0)
      await live.until((model) => leaderOf(model) !== null, electionNsMax);
    // Meanwhile the person may have gone elsewhere.
    if (left !== this.left) live.close();
    this.underway = { live, name: t`the live run`, atNs: 0, parent: -1 };
    return live.model;
  }

  /** Why what is shown can't be changed, in a sentence; null if it can. */
  async whyNot(): Promise<string | null> {
    const names = (await this.catalogue()).map(({ name }) => name);
    const { branches } = this;
    if (this.underway !== null) return null;
    if (branches === null)
      return t`A lesson has its runs to itself: go on from its end, live, and change what you like there.`;
    return whyNotRunnable(branches.shown.run.model.info, names);
  }

  /** The run that is shown goes on otherwise from a time on. Throws an Error whose message is for people. */
  async fork(
    shown: RunModel,
    atNs: number,
    actions: readonly FaultAction[],
    { name, rest, how }: ForkChoice,
  ): Promise<void> {
    const { faultSchedule, ...spec } = specOf(shown.info);
    const endNs = (spec.options.durationMs ?? 0) * 1e6;
    if (atNs >= endNs)
      throw new Error(t`a fork must be before the end of the load, at ${durationText(endNs)}`);
    await this.keepLive();
    const durationMs = how === 'live' ? liveDurationMs : spec.options.durationMs;
    const point: ForkPoint = { atNs: Math.max(1, Math.round(atNs)), rest, recorded: faultSchedule };
    const options = { ...spec.options, ...(durationMs === undefined ? {} : { durationMs }) };
    const live = await openLive({ ...spec, options }, point, 0);
    this.underway = { live, name, atNs: point.atNs, parent: this.branches?.shown.id ?? -1 };
    if (actions.length > 0) await live.act(actions);
    if (how === 'live') {
      this.mismatch = null;
      this.host.display(live.model);
    } else {
      await live.toEnd();
      await this.finish();
    }
  }

  /** A live run that another is forked off stays, as far as it came. */
  private async keepLive(): Promise<void> {
    const { underway } = this;
    if (underway === null) return;
    underway.live.pause();
    const run = await loaded(await underway.live.finish());
    underway.live.close();
    this.underway = null;
    this.keep(run, underway);
  }

  private keep(run: LoadedRun, { name, atNs, parent }: Omit<Underway, 'live'>): void {
    if (this.branches === null) this.branches = new Branches(name, run);
    else this.branches.add(name, atNs, run, parent);
  }

  /** Ends the live run where it is; it is judged, and shown like every other. */
  async finish(): Promise<void> {
    await this.keepLive();
    if (this.branches !== null) await this.present(this.branches.shown.run);
  }

  private async present({ model }: LoadedRun): Promise<void> {
    this.mismatch = null;
    this.host.moveTo(await runWords(specOf(model.info), model.info));
    this.host.display(model);
  }

  async show(branch: Branch<LoadedRun>): Promise<void> {
    if (this.branches === null) return;
    this.underway?.live.close();
    this.underway = null;
    await this.present(this.branches.show(branch.id).run);
  }

  /** The run that is shown without one of its interventions, as a fork at its time. */
  async leaveOut(at: number, name: string): Promise<void> {
    const { branches } = this;
    if (branches === null) return;
    const spec = specOf(branches.shown.run.model.info);
    const { faultSchedule, atNs } = without(spec.faultSchedule, at);
    const bytes = await runLive({ ...spec, faultSchedule }, () => undefined);
    const run = await loaded(bytes);
    branches.add(name, atNs, run);
    await this.present(run);
  }

  /** The nearest run that passes (see viz/worker/requests.ts), added but not shown. Throws if there is none, and when it is stopped. */
  async nearestPassing(
    nameOf: (without: number) => string,
    progress: (runs: number, of: number) => void,
    stop: AbortSignal,
  ): Promise<Branch<LoadedRun>> {
    const { branches } = this;
    if (branches === null) throw new Error(t`There is no run.`);
    const { shown } = branches;
    const { info } = shown.run.model;
    const spec = specOf(info);
    const brokenNs = Math.min(...info.verdict.violations.map((violation) => violation.atNs));
    const hear = (message: WorkerMessage): void => {
      if (message.type === 'progress') progress(message.virtualMs, message.durationMs);
    };
    const answer = await ask({ type: 'nearest', spec, brokenNs }, hear, stop);
    if (answer.type === 'error') throw new MessageError(answer.error);
    if (answer.type !== 'nearest') throw new Error(`the worker answered nearest with ${answer.type}`);
    const atNs = spec.faultSchedule[answer.without]?.atNs ?? 0;
    const added = branches.add(nameOf(answer.without), atNs, await loaded(answer.bytes), shown.id);
    branches.show(shown.id);
    return added;
  }

  /** The words of a link to what is shown; null if it has to be the address as it is. */
  async linkWords(): Promise<URLSearchParams | null> {
    if ((await this.whyNot()) !== null) return null;
    const { info } = (await this.file()).model;
    return runWords(specOf(info), info);
  }

  /** The file of what is shown: of a live run, as far as it is. */
  async file(): Promise<LoadedRun> {
    if (this.underway !== null) return loaded(await this.underway.live.finish());
    if (this.branches === null) throw new Error(t`There is no run.`);
    return this.branches.shown.run;
  }
}

async function loaded(bytes: Uint8Array): Promise<LoadedRun> {
  return { bytes, model: await readRunFile(bytes, () => undefined) };
}

/** A run of the page's, and which other it left when. */
export interface Branch<Run> {
  readonly id: number;
  /** Unlike that of any other. */
  readonly name: string;
  /** Id of the run that it left; -1 for the one that was loaded. */
  readonly parent: number;
  /** When it left; 0 for the one that was loaded. */
  readonly atNs: number;
  readonly run: Run;
}

/** The runs that a person has made of one. */
export class Branches<Run> {
  private readonly all: Branch<Run>[] = [];
  private shownId = 0;

  constructor(name: string, run: Run) {
    this.all.push({ id: 0, name, parent: -1, atNs: 0, run });
  }

  get list(): readonly Branch<Run>[] {
    return this.all;
  }

  get shown(): Branch<Run> {
    return this.all[this.shownId] as Branch<Run>;
  }

  /** Adds a fork of the run that is shown, or of another, and shows it. A name that is taken gets a number. */
  add(name: string, atNs: number, run: Run, parent = this.shownId): Branch<Run> {
    const branch = { id: this.all.length, name: this.freeName(name), parent, atNs, run };
    this.all.push(branch);
    this.shownId = branch.id;
    return branch;
  }

  show(id: number): Branch<Run> {
    const branch = this.all[id];
    if (branch === undefined) throw new RangeError(t`there is no run ${id}`);
    this.shownId = id;
    return branch;
  }

  parentOf({ parent }: Branch<Run>): Branch<Run> | null {
    return this.all[parent] ?? null;
  }

  /** How many runs lie between a run and the one that was loaded. */
  depthOf(branch: Branch<Run>): number {
    const parent = this.parentOf(branch);
    return parent === null ? 0 : 1 + this.depthOf(parent);
  }

  /** Each run followed by its own forks, in the order in which they were made. */
  get inTree(): readonly Branch<Run>[] {
    const under = (id: number): Branch<Run>[] =>
      this.all.filter(({ parent }) => parent === id).flatMap((each) => [each, ...under(each.id)]);
    return under(-1);
  }

  private freeName(wanted: string): string {
    const name = wanted.trim() === '' ? 'fork' : wanted.trim();
    const taken = (text: string): boolean => this.all.some((each) => each.name === text);
    if (!taken(name)) return name;
    let number = 2;
    while (taken(`${name} (${number})`)) number++;
    return `${name} (${number})`;
  }
}

/** A list without one entry, and when the run without it begins to differ. */
export function without(
  list: readonly ScheduledFault[],
  at: number,
): { readonly faultSchedule: readonly ScheduledFault[]; readonly atNs: number } {
  const left = list[at];
  if (left === undefined) throw new RangeError(t`there is no intervention ${at}`);
  return { faultSchedule: list.toSpliced(at, 1), atNs: left.atNs };
}
