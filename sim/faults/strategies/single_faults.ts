/**
 * Lists the single faults of a seed: each of the default nemesis's faults, alone, at each I/O boundary of the
 * seed's run without faults. A run is deterministic, so it equals that run up to its fault.
 *
 *     no fault    write | rename | log |  write | rename | log |  write | rename | log |
 *     first                                                     X       X        X
 *     then               X       X     X                                                  X ...
 *
 * The list starts with one pass of each site (see `siteOf`), and the faults alternate. So a short prefix of
 * it is a varied sample, and the whole list is an exhaustive search of crash points. The restart of
 * each program (graceful_restarts.ts) is run in the same way, but has a list and names of its own.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { isRestartSeed, singleFaultOf } from '../../base/seed.ts';
import type { PassedBoundary } from '../../world/boundaries.ts';
import { type Script, untilBoundary } from '../../world/script.ts';
import { BoundaryCounts } from './boundary_counts.ts';
import { allowedFaults, type NemesisOptions } from './default_nemesis.ts';
import { type DisruptionRules, nameOf, peerAt } from './disruptor.ts';
import { type GracefulRestart, playRestart, RestartSurvey } from './graceful_restarts.ts';
import type { Nemesis } from '../nemesis.ts';
import { atFiles, attractionOf } from './trigger_picker.ts';

/** Describes what is left out of a run whose number is beyond the list. */
export const noSuchSingleFault = msg('fault/no-single-fault', 'the single fault, because the seed has fewer');

/** The only fault of a run. */
export type SingleFault = BoundaryFault | GracefulRestart;

/** One fault at one boundary. */
interface BoundaryFault {
  /** Its index in `allowedFaults`. */
  readonly fault: number;
  /** The boundary is the one of this site (see `siteOf`) that follows `skip` others. */
  readonly site: string;
  readonly skip: number;
  /** When the fault is over, in the run without faults. */
  readonly endMs: number;
}

/**
 * The stage of a run at a boundary. A workload often connects before its first operation, and expects that to
 * succeed. So until then a program is only restarted while it writes its first files.
 */
export type Stage = 'no faults' | 'early' | 'at work';

type Pass = Pick<BoundaryFault, 'site' | 'skip'> & { readonly atMs: number; readonly isEarly: boolean };

interface FaultSummary {
  readonly weight: number;
  readonly lengthMs: number;
  readonly endsProcess: boolean;
}

/** A place in a program. The machines of a group share it, and each step of a protocol has its own. */
interface Site {
  readonly kind: string;
  /** Whether it belongs to a ready-made server, which is seldom the code under test. */
  readonly isServer: boolean;
  readonly passes: Pass[];
  /** The indexes of the faults that can land there. */
  faults: readonly number[];
}

/** Harm is likeliest just after an effect that cannot be taken back. */
const kindOrder = ['log', 'rename', 'truncate', 'write', 'create', 'remove', 'send', 'receive', 'boot'];

/** A restart comes before the peers have moved on. Other faults outlast the usual short timeouts. */
function lengthMsOf({ isInstant, endsProcess, needsTime }: DisruptionRules): number {
  return isInstant === true ? 1 : endsProcess && !needsTime ? 50 : 3000;
}

/** The sites of a run without faults. */
export class SiteSurvey {
  readonly restarts: RestartSurvey;
  /** The boundaries that pass while the programs are at work. */
  readonly counts = new BoundaryCounts();
  private readonly sites = new Map<string, Site>();
  private readonly passCounts = new Map<string, number>();
  /** Not the rules themselves, which would keep the whole run in memory. */
  private readonly faults: readonly FaultSummary[];
  /** The faults that need no particular boundary, and have a target. */
  private readonly unplaced = new Set<number>();
  private list: BoundaryFault[] | undefined;

  /** `watch` gets the function to call at each boundary. It must not retain that beyond the run. */
  constructor(
    nemesis: Nemesis,
    options: NemesisOptions,
    watch: (count: (boundary: PassedBoundary, stage: Stage) => void) => void,
  ) {
    const all = allowedFaults(nemesis, options);
    this.restarts = new RestartSurvey(nemesis, options);
    const [{ tcp }, servers] = [nemesis.internals, nemesis.internals.servers()];
    const { clientMachines } = nemesis;
    this.faults = all.map((rules) => ({
      weight: rules.weight ?? 1,
      lengthMs: lengthMsOf(rules),
      endsProcess: rules.endsProcess === true,
    }));
    const distinct = [...all.entries()].filter(([at, one]) => all.findIndex(isLike(one)) === at);
    watch((boundary, stage) => {
      const { machine, kind, site: own } = boundary;
      if (stage !== 'no faults') this.restarts.onBoundary(boundary, nemesis.nowNs / nsPerMs);
      const { group = 'client', kind: laneKind } = nemesis.lane(machine);
      // The boundaries of etcd's members are not exact. Its own scenarios have failpoints instead.
      if (laneKind === 'member' && servers.includes(machine)) return;
      if (laneKind === 'client' && !clientMachines.includes(machine)) return;
      if (stage === 'at work') this.counts.add(nemesis, boundary);
      const skip = this.passCounts.get(own) ?? 0;
      this.passCounts.set(own, skip + 1);
      const isEarly = stage === 'early';
      if (stage === 'no faults' || (isEarly && attractionOf({ kind }, atFiles) === 0)) return;
      const name = `${group}${own.slice(own.indexOf(' '))} ${tcp.atBoundary?.step.name ?? ''}`;
      const isServer = servers.includes(machine);
      const site = this.sites.getOrInsertComputed(name, (): Site => ({
        kind,
        isServer,
        passes: [],
        faults: [],
      }));
      if (site.passes.push({ site: own, skip, atMs: nemesis.nowNs / nsPerMs, isEarly }) > 2) return;
      const hasConnection = [...tcp.live].some(
        (each) => each.local.machine === machine && each.isEstablished,
      );
      site.faults = distinct.flatMap(([at, rules]) => {
        if (rules.family === 'connection' && !hasConnection) return [];
        const [affinity, targets] = [rules.affinity ?? rules.startsAt, rules.targets()];
        if (affinity === undefined && targets.length > 0) this.unplaced.add(at);
        return affinity && attractionOf({ kind }, affinity) > 0 && targets.includes(machine) ? at : [];
      });
    });
  }

  /** Whether a program of the user's writes to a file more often than it would at its start alone. */
  get writesFiles(): boolean {
    return [...this.sites.values()].some(
      ({ kind, isServer, passes }) => kind === 'write' && !isServer && passes.length > 5,
    );
  }

  /** The single faults, in order. Read it only after the run. */
  get singleFaults(): readonly BoundaryFault[] {
    return (this.list ??= this.listFaults());
  }

  /** Returns the fault that a seed names, such as `1f7` or `1r2`, if there are that many. */
  faultOf(seed: string): SingleFault | undefined {
    return (isRestartSeed(seed) ? this.restarts.list() : this.singleFaults)[singleFaultOf(seed) - 1];
  }

  private listFaults(): BoundaryFault[] {
    const summaryOf = (fault: number): FaultSummary => this.faults[fault] as FaultSummary;
    const faultsAt = (faults: readonly number[], { site, skip, atMs, isEarly }: Pass): BoundaryFault[] =>
      faults
        .filter((fault) => !isEarly || summaryOf(fault).endsProcess)
        .map((fault) => ({ fault, site, skip, endMs: Math.ceil(atMs) + summaryOf(fault).lengthMs }));
    const rankOf = ({ kind, isServer, passes }: Site): number =>
      (isServer ? 200 : 0) +
      (passes.length > 1 || kind === 'boot' ? 0 : 100) +
      ((kindOrder.indexOf(kind) + 99) % 99);
    const sites = [...this.sites.values()].sort((a, b) => rankOf(a) - rankOf(b));
    // The second pass has earlier state to damage.
    const typicalOf = ({ passes }: Site): Pass =>
      (passes.find((each, at) => at > 0 && !each.isEarly) ?? passes.at(-1)) as Pass;
    const sample = [
      ...sites.flatMap((site) => faultsAt(site.faults, typicalOf(site))),
      ...sites.slice(0, 1).flatMap((site) => faultsAt([...this.unplaced], typicalOf(site))),
    ];
    // Each fault goes through its sites in order, and a heavy fault comes up more often.
    const counts: number[] = [];
    const interleaved = sample
      .map((each) => {
        const count = (counts[each.fault] = (counts[each.fault] ?? 0) + 1);
        // A fault without a site of its own seldom does harm alone.
        const weight = this.unplaced.has(each.fault) ? 1 : summaryOf(each.fault).weight;
        return { each, rank: count / weight };
      })
      .sort((a, b) => a.rank - b.rank || a.each.fault - b.each.fault);
    const rest = sites.flatMap((site) =>
      site.passes.filter((pass) => pass !== typicalOf(site)).flatMap((pass) => faultsAt(site.faults, pass)),
    );
    return [...interleaved.map(({ each }) => each), ...rest.sort((a, b) => a.endMs - b.endMs)];
  }
}

const isLike = (one: DisruptionRules) => (other: DisruptionRules) => nameOf(one) === nameOf(other);

/** Injects a single fault and heals it. `options` are those of its survey. */
export function* playSingleFault(nemesis: Nemesis, options: NemesisOptions, single: SingleFault): Script {
  if ('machines' in single) return yield* playRestart(nemesis, single);
  const rules = allowedFaults(nemesis, options)[single.fault] as DisruptionRules;
  let { skip } = single;
  const boundary = yield* untilBoundary(({ site }) => site === single.site && skip-- === 0, Infinity);
  const targets = rules.targets();
  if (boundary === null || targets.length === 0) return;
  const victim = targets.includes(boundary.machine) ? boundary.machine : nemesis.random.pick(targets);
  const heal = rules.start(nemesis, victim, targets, peerAt(nemesis, boundary));
  yield* nemesis.sleep(lengthMsOf(rules));
  heal();
}
