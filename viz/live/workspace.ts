/**
 * Holds the loaded run, its forks, and the live run that is being simulated in the browser, if any. All of
 * them are kept when the user switches between runs, or leaves them and returns with Back or Forward.
 *
 *     the run                      as loaded
 *       crash n2 n3   from 2.1 s   a fork: identical until 2.1 s, then a different fault schedule
 *         without     from 3.4 s   a fork of the fork
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import {
  type FaultAction,
  faultsEndNsOf,
  type ScheduledFault,
  withoutRecovery,
} from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { fetchTrace } from '../model/fetch_trace.ts';
import { leaderOf } from '../model/members.ts';
import { readRunFile } from '../model/read_run_file.ts';
import type { RunModel } from '../model/run_model.ts';
import { explainRerun, ReplayClient } from '../model/replay_client.ts';
import type { RerunRequest } from '../../sim/trace/queries/replay_requests.ts';
import { callWorker, linkParams, liveScenarios, runLive, specOf, workerClass } from '../model/run_source.ts';
import { t, translatedMessage } from '../model/text.ts';
import type {
  CatalogueEntry,
  ExportedFile,
  ExportRequest,
  ForkPoint,
  RunProgress,
} from '../model/worker_protocol.ts';
import { forkCommand } from './fork_command.ts';
import type { LiveRun } from './live_run.ts';
import { linkedInjections, linkedNowNs, packInjections, resumeAddress } from './live_address.ts';
import { liveDurationMs, type LiveStart } from './live_start.ts';
import { linkMismatch, needsHost, runParams, specOfLink, whyNotRunnable } from '../model/run_link.ts';
import type { ForkContinuation } from '../../sim/trace/fork.ts';

/** A finished run and the bytes of its trace file. */
export interface LoadedRun {
  readonly model: RunModel;
  readonly bytes: Uint8Array;
  /** As in `ReplayClient`. */
  readonly address?: string | null;
  /** For a fork that was run to its end: the command line that makes it. */
  readonly command?: string | undefined;
}

/** The application that displays the runs. */
interface WorkspaceHost {
  /** Replaces the displayed run. */
  display(model: RunModel): void;
  /** Moves to the URL with these parameters. Back returns to the run before. */
  moveTo(params: URLSearchParams): void;
  /** Opens the run that the URL names. */
  reopen(): void;
}

export interface ForkChoice {
  readonly name: string;
  readonly rest: ForkContinuation;
  /** Whether the fork continues live or runs to the end immediately. */
  readonly how: 'live' | 'end';
}

/** The active live run, and its place in the fork tree once it finishes. */
interface ActiveLiveRun {
  readonly live: LiveRun;
  readonly name: string;
  readonly atNs: number;
  readonly parent: number;
  readonly command?: string | undefined;
  /** The branch that it replaces, if the user has left this fork before. */
  readonly id?: number;
}

/** A tree of forks that the user has left, and can return to. */
interface KeptTree {
  readonly branches: Branches<LoadedRun>;
  /** The ids of the forks that were still live, by `forkKey`. */
  readonly liveForks: Map<string, number>;
}

/** Each tree holds whole traces, so only the latest ones are kept. */
const keptTreesMax = 4;

/** Identifies a live fork by its run and by the action that started it. */
function forkKey({ spec: { scenario, seed }, injections: [first] }: LiveRun): string {
  const actions = first?.actions.map((action) => Object.entries(action).sort(([a], [b]) => (a < b ? -1 : 1)));
  return JSON.stringify([scenario, seed, first?.atNs, actions]);
}

/**
 * Whether the viewer can search for the nearest passing run. That requires a failed run with a fault or an
 * injected bug to remove.
 */
export function hasNearest({ verdict, faultSchedule, options }: RunInfo): boolean {
  return !verdict.passed && withoutRecovery(faultSchedule).length + options.bugs.length > 0;
}

/** With any of these parameters, an address names another run than its scenario and seed alone. */
const ownRunNames = ['iv', 'live', 'members', 'clients', 'durationMs', 'knobs'];

/** The longest virtual time to wait for the first leader. */
const electionNsMax = 4_000_000_000;

/** Loads the live run module on first use. */
const openLive: typeof LiveRun.open = async (...what) =>
  (await import('./live_run.ts')).LiveRun.open(...what);

export class Workspace {
  branches: Branches<LoadedRun> | null = null;
  underway: ActiveLiveRun | null = null;
  /** A warning that a shared link did not reproduce the original run, or null. */
  mismatch: string | null = null;
  /** Whether the run came from a local file, so that the URL does not identify it. */
  isDropped = false;
  /** The URL parameters of the finished live run from which the displayed run descends, or null. */
  liveParams: URLSearchParams | null = null;
  /** The number of injections that the last `start` took over, and how many of them applied. */
  repeated = { count: 0, applied: 0 };
  /** Resolves once the live fork that the user has left is in its tree. */
  shelving: Promise<void> = Promise.resolve();
  readonly host: WorkspaceHost;
  private keptTrees: KeptTree[] = [];
  /** Cancels the `start` that is in progress, if any. */
  private starting: AbortController | null = null;
  private entries: readonly CatalogueEntry[] | null = null;

  constructor(host: WorkspaceHost) {
    this.host = host;
  }

  /** Returns the scenarios that the viewer can run, or none if it has no simulator. */
  async catalogue(): Promise<readonly CatalogueEntry[]> {
    if (this.entries === null) {
      const { scenarios, unlisted } = await liveScenarios();
      this.entries = [...scenarios, ...unlisted];
    }
    return this.entries;
  }

  /** Shows a newly loaded run. If it is part of a tree of forks that the user has left, that tree returns. */
  adopt(run: LoadedRun, address: URL): void {
    this.leave();
    this.liveParams = null;
    const isSame = (each: Branch<LoadedRun>): boolean => each.run.model.info.digest === run.model.info.digest;
    const { branches } = this.keptTrees.findLast((tree) => tree.branches.list.some(isSame)) ?? {};
    const known = branches?.list.find(isSame);
    if (known !== undefined) branches?.replace(known.id, { ...run, command: known.run.command });
    this.branches = branches ?? new Branches(t`the run`, run);
    this.mismatch = linkMismatch(address, run.model.info);
  }

  /** Closes the live run, and puts the forks aside. */
  leave(): void {
    this.starting?.abort();
    this.starting = null;
    this.isDropped = false;
    this.shelve();
    this.branches = null;
    this.mismatch = null;
  }

  /**
   * Keeps the tree if it has forks, and closes the live run. A live fork joins the tree as far as it has
   * come.
   */
  private shelve(): void {
    const { branches, underway } = this;
    this.underway = null;
    if (branches === null) return underway?.live.close();
    if (underway === null && branches.list.length === 1) return;
    const tree = this.keptTrees.find((each) => each.branches === branches) ?? {
      branches,
      liveForks: new Map(),
    };
    this.keptTrees = [...this.keptTrees.filter((each) => each !== tree), tree].slice(-keptTreesMax);
    if (underway === null) return;
    const { live } = underway;
    live.pause();
    this.shelving = live
      .finish()
      .then(loaded)
      .then((run) => {
        const { shown } = branches;
        tree.liveForks.set(forkKey(live), placeFork(branches, run, underway).id);
        branches.show(shown.id);
      })
      // A run that has failed has no trace to list. Its address still opens it.
      .catch(() => undefined)
      .finally(() => live.close());
  }

  /** Makes a live run the active one, in its tree if it is a fork that the user has left. */
  private resume(live: LiveRun): void {
    const key = forkKey(live);
    const tree = this.keptTrees.findLast(({ liveForks }) => liveForks.has(key));
    const fork = tree?.branches.list[tree.liveForks.get(key) ?? -1];
    const { name = t`the live run`, atNs = 0, parent = -1 } = fork ?? {};
    this.branches = tree?.branches ?? null;
    this.underway = { live, name, atNs, parent, ...(fork && { id: fork.id }) };
  }

  /**
   * Starts the live run that `params` request, and repeats the actions that they hold. Throws an Error with a
   * user-facing message.
   */
  async start(start: LiveStart, params: URLSearchParams): Promise<RunModel> {
    this.leave();
    const stop = (this.starting = new AbortController());
    this.repeated = { count: 0, applied: 0 };
    try {
      await resumeAddress(params);
      const [injections, nowNs] = [await linkedInjections(params), linkedNowNs(params)];
      // A fork that continues live has the fault schedule of its parent.
      const linked = params.has('iv')
        ? await specOfLink(new URL(`#${params.toString()}`, location.href))
        : null;
      const spec =
        linked === null ? start.spec : { ...linked, options: { ...start.spec.options, ...linked.options } };
      const [toNs, hasActed] = [nowNs ?? start.toNs, injections.length > 0];
      const live = await openLive({ spec, toNs: hasActed ? 0 : toNs }, stop.signal);
      const applied = hasActed ? await live.repeat(injections, toNs) : 0;
      // Wait for a leader only if the run has etcd members. Other systems may never have one.
      if (start.toLeader && !hasActed && nowNs === null && live.model.members.length > 0)
        await live.until((model) => leaderOf(model) !== null, electionNsMax);
      await this.shelving;
      // The user may have navigated away in the meantime.
      stop.signal.throwIfAborted();
      this.repeated = { count: injections.length, applied };
      if (applied < injections.length)
        this.mismatch = t`Actions in the address that do not apply to this run: ${injections.length - applied} of ${injections.length}.`;
      this.resume(live);
      return live.model;
    } finally {
      if (this.starting === stop) this.starting = null;
    }
  }

  /** Whether `start` is waiting for the worker. */
  get isStarting(): boolean {
    return this.starting !== null;
  }

  /** Call it when the user's scenario has changed. */
  forgetCatalogue(): void {
    this.entries = null;
  }

  /** The replays of the displayed run by `detcd view`. Null for a live run or a lesson's. */
  get replays(): ReplayClient | null {
    if (this.branches === null || this.underway !== null) return null;
    const { model, address } = this.branches.shown.run;
    return new ReplayClient(model.info, address);
  }

  /** Like `replays`, but null if the browser simulates the displayed run itself. */
  get hostReplays(): ReplayClient | null {
    const info = this.branches?.shown.run.model.info;
    return info !== undefined && (needsHost(info) || workerClass() === undefined) ? this.replays : null;
  }

  /** Has `detcd view` run the displayed run with other faults, and shows the result as a fork at `atNs`. */
  private async rerun(
    replays: ReplayClient,
    request: RerunRequest,
    { name, atNs, command }: Omit<ActiveLiveRun, 'live' | 'parent'>,
    stop: AbortSignal,
  ): Promise<void> {
    const { address, skipped } = await replays.send(request, stop);
    if (skipped.length === request.fork?.faultSchedule.length)
      throw new Error(t`Nothing happened: ${name} does not apply now`);
    await explainRerun(address, stop);
    const run = { ...(await loaded(await fetchTrace(address))), address, command };
    stop.throwIfAborted();
    this.branches?.add(name, atNs, run);
    await this.present(run);
  }

  /** Returns the reason why the browser cannot simulate the displayed run, or null if it can. */
  async whyNot(): Promise<string | null> {
    const names = (await this.catalogue()).map(({ name }) => name);
    const { branches } = this;
    if (this.underway !== null || branches === null) return this.whyFixed;
    return whyNotRunnable(branches.shown.run.model.info, names);
  }

  /** The reason why the displayed run takes no action, if it is a lesson's or no server replays it. */
  get whyFixed(): string | null {
    if (this.underway === null && this.branches === null)
      return t`A lesson's runs cannot be changed. Continue live from the end of the lesson instead.`;
    const { hostReplays } = this;
    return hostReplays === null || hostReplays.canReplay ? null : hostReplays.whyNot;
  }

  /** Forks the displayed run at `atNs` and injects `actions`. Throws an Error with a user-facing message. */
  async fork(
    shown: RunModel,
    atNs: number,
    actions: readonly FaultAction[],
    { name, rest, how }: ForkChoice,
    stop: AbortSignal,
  ): Promise<void> {
    const { faultSchedule, ...spec } = specOf(shown.info);
    const { bootMs = 0 } = shown.info;
    const endNs = faultsEndNsOf(bootMs + shown.info.options.durationMs, shown.info.faultSchedule);
    if (atNs >= endNs)
      throw new Error(t`a fork must start before the workload ends, at ${formatShortDuration(endNs)}`);
    const forkNs = Math.max(1, Math.round(atNs));
    const params = linkParams(new URL(location.href));
    const isOfScenario = params.has('scenario') && !ownRunNames.some((each) => params.has(each));
    const command =
      how === 'end' ? forkCommand(shown.info, isOfScenario, { atNs: forkNs, actions, rest }) : undefined;
    const { hostReplays } = this;
    if (hostReplays !== null) {
      const fork = {
        atNs: forkNs,
        rest,
        faultSchedule: actions.map((action) => ({ ...action, atNs: forkNs })),
      };
      return this.rerun(hostReplays, { kind: 'rerun', faultSchedule, fork }, { name, atNs, command }, stop);
    }
    await this.keepLive();
    const durationMs = how === 'live' ? liveDurationMs : Math.ceil(endNs / 1e6) - bootMs;
    const point: ForkPoint = { atNs: forkNs, rest, recorded: faultSchedule };
    const options = { ...spec.options, durationMs };
    const live = await openLive({
      spec: { ...spec, options },
      fork: point,
      toNs: 0,
      endsAtViolation: how === 'end',
    });
    const { done, refusal } = actions.length > 0 ? await live.act(actions, forkNs - 1) : {};
    if (refusal !== undefined || done === 0) {
      live.close();
      throw new Error(refusal ? translatedMessage(refusal) : t`Nothing happened: ${name} does not apply now`);
    }
    this.underway = { live, name, atNs: point.atNs, parent: this.branches?.shown.id ?? -1, command };
    if (how === 'live') {
      this.mismatch = null;
      this.host.moveTo(await paramsOfFork(live));
      this.host.display(live.model);
    } else {
      await live.toEnd();
      await this.finish();
    }
  }

  /** Finishes the live run, if any, at its current time and adds it to the fork tree. */
  private async keepLive(): Promise<void> {
    const { underway } = this;
    if (underway === null) return;
    underway.live.pause();
    if (this.branches === null) this.liveParams = linkParams(new URL(location.href));
    const run = await loaded(await underway.live.finish());
    underway.live.close();
    this.underway = null;
    if (this.branches === null) this.branches = new Branches(underway.name, run);
    else placeFork(this.branches, run, underway);
  }

  /** Ends the live run, checks it and shows it as a recorded run. */
  async finish(): Promise<void> {
    await this.keepLive();
    if (this.branches !== null) await this.present(this.branches.shown.run);
  }

  private async present({ model, address }: LoadedRun): Promise<void> {
    this.mismatch = null;
    this.host.moveTo(
      address && needsHost(model.info)
        ? new URLSearchParams({ trace: address, from: '0' })
        : await runParams(specOf(model.info), model.info),
    );
    this.host.display(model);
  }

  async show(branch: Branch<LoadedRun>): Promise<void> {
    if (this.branches === null) return;
    this.shelve();
    await this.present(this.branches.show(branch.id).run);
  }

  /** Forks the displayed run without the fault at index `at` of its fault schedule, and shows the fork. */
  async leaveOut(at: number, name: string, stop: AbortSignal): Promise<void> {
    const { branches } = this;
    if (branches === null) return;
    const spec = specOf(branches.shown.run.model.info);
    const { faultSchedule, atNs } = without(spec.faultSchedule, at);
    const { hostReplays } = this;
    if (hostReplays !== null)
      return this.rerun(hostReplays, { kind: 'rerun', faultSchedule }, { name, atNs }, stop);
    const bytes = await runLive({ ...spec, faultSchedule }, () => undefined);
    const run = await loaded(bytes);
    branches.add(name, atNs, run);
    await this.present(run);
  }

  /**
   * Finds the most similar passing run, by removing faults or injected bugs from the displayed run (see
   * viz/worker/requests.ts). Adds that run to the fork tree without displaying it. Throws if no such run
   * exists or `stop` is aborted.
   */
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
    const onProgress = ({ virtualMs, durationMs }: RunProgress): void => progress(virtualMs, durationMs);
    const response = await callWorker({ type: 'nearest', spec, brokenNs }, onProgress, stop);
    const atNs = spec.faultSchedule[response.without]?.atNs ?? 0;
    const added = branches.add(nameOf(response.without), atNs, await loaded(response.bytes), shown.id);
    branches.show(shown.id);
    return added;
  }

  /** Returns the URL parameters for the displayed run, or null if the viewer cannot reproduce it. */
  async linkParams(): Promise<URLSearchParams | null> {
    if ((await this.whyNot()) !== null) return null;
    const { info } = (await this.file()).model;
    return runParams(specOf(info), info);
  }

  /** Returns the displayed run with its trace file. For a live run, that covers the events so far. */
  async file(): Promise<LoadedRun> {
    if (this.underway !== null) return loaded(await this.underway.live.finish());
    if (this.branches === null) throw new Error(t`There is no run.`);
    return this.branches.shown.run;
  }

  /** Writes a run as source code. Throws an Error with a user-facing message. */
  async export(info: RunInfo, form: ExportRequest['form']): Promise<ExportedFile> {
    const names = (await this.catalogue()).map(({ name }) => name);
    const why = whyNotRunnable(info, names);
    if (why !== null) throw new Error(why);
    return callWorker({ type: 'export', spec: specOf(info), form });
  }
}

/** Puts a fork that has ended into its tree, and selects it. */
function placeFork(
  branches: Branches<LoadedRun>,
  run: LoadedRun,
  { id, name, atNs, parent, command }: ActiveLiveRun,
): Branch<LoadedRun> {
  return id === undefined ? branches.add(name, atNs, { ...run, command }, parent) : branches.replace(id, run);
}

/** Returns the address of a fork that continues live. It stays on the stage or on the lanes. */
async function paramsOfFork({ spec, injections, nowNs }: LiveRun): Promise<URLSearchParams> {
  const [params, acts] = await Promise.all([runParams(spec), packInjections(injections)]);
  params.set('live', 'on');
  if (acts !== null) params.set('acts', acts);
  params.set('now', String(nowNs));
  if (document.querySelector('.on-stage') === null) params.set('lanes', 'clients');
  return params;
}

async function loaded(bytes: Uint8Array): Promise<LoadedRun> {
  return { bytes, model: await readRunFile(bytes, () => undefined) };
}

/** A node of the fork tree. */
export interface Branch<Run> {
  readonly id: number;
  /** The run's display name. It is unique within the tree. */
  readonly name: string;
  /** The parent's id, or -1 for the root. */
  readonly parent: number;
  /** The virtual time at which this run was forked from its parent, or 0 for the root. */
  readonly atNs: number;
  readonly run: Run;
}

/** The tree of a run and its forks. */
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

  /**
   * Adds a fork of `parent` (default: the displayed run) and selects it. A duplicate name gets a numeric
   * suffix.
   */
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

  /** Gives a branch another run, and selects it. */
  replace(id: number, run: Run): Branch<Run> {
    return (this.all[id] = { ...this.show(id), run });
  }

  parentOf({ parent }: Branch<Run>): Branch<Run> | null {
    return this.all[parent] ?? null;
  }

  /** Returns a run's depth in the tree. The root has depth 0. */
  depthOf(branch: Branch<Run>): number {
    const parent = this.parentOf(branch);
    return parent === null ? 0 : 1 + this.depthOf(parent);
  }

  /** All runs in depth-first order, with siblings in order of creation. */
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

/** Returns the schedule without the fault at index `at`, and that fault's time. */
export function without(
  list: readonly ScheduledFault[],
  at: number,
): { readonly faultSchedule: readonly ScheduledFault[]; readonly atNs: number } {
  const left = list[at];
  if (left === undefined) throw new RangeError(t`the schedule has no fault ${at}`);
  return { faultSchedule: list.toSpliced(at, 1), atNs: left.atNs };
}
