/**
 * Records how each machine's `MachineView` changes during a run, for the viewer's stage. After every event it
 * inspects the machines that the event touched. A machine's own view is merged over the one that follows from
 * its published consensus state. Like `Recorder`, it is passive: the run keeps its digest.
 */
import * as z from 'zod';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput } from '../../base/input.ts';
import type { LaneId } from '../../base/lane.ts';
import { Kind } from '../../trace/kinds.ts';
import { type MachineView, viewedMachinesMax, type ViewSample } from '../../trace/machine_view.ts';
import { ConsensusViews } from './consensus_views.ts';
import { copyData } from './datagrams.ts';
import { VirtualMachine } from './machine.ts';
import type { World } from '../world/world.ts';

/** Samples the machines of one world, from its creation on. */
export class ViewRecorder {
  private readonly world: World;
  private readonly latest = new Map<number, ViewSample>();
  /** By group. */
  private readonly derived = new Map<string, ConsensusViews>();
  private samples: ViewSample[] = [];
  private events = 0;

  constructor(world: World) {
    this.world = world;
    if (world.sizes.machines <= viewedMachinesMax) world.observe(() => this.onEvent());
  }

  /** Returns the samples since the previous call, in time order. */
  take(): ViewSample[] {
    const { samples } = this;
    this.samples = [];
    return samples;
  }

  private onEvent(): void {
    const { scheduler, trace, sizes, consensus } = this.world;
    // A fault or a client's script can change a machine that is not the event's target.
    const touched = new Set([scheduler.target]);
    for (const [group, { checker }] of consensus) {
      const views = this.derived.getOrInsertComputed(group, () => new ConsensusViews(this.world, checker));
      views.update(this.events);
      for (const candidate of views.candidates) touched.add(candidate);
    }
    for (; this.events < trace.length; this.events++) {
      touched.add(trace.lanes[this.events] as number);
      // A client's watch may have opened a stream to any machine.
      if (trace.kinds[this.events] === Kind.watched)
        for (let machine = 1; machine <= sizes.machines; machine++) touched.add(machine);
    }
    for (const lane of touched) this.sample(lane);
  }

  private sample(lane: LaneId): void {
    const machine = this.world.endpoints[lane];
    if (!(machine instanceof VirtualMachine)) return;
    // A machine that is down keeps its last view.
    const own = machine.inspect?.() ?? null;
    const derived = machine.isUp ? this.derived.get(this.world.lanes[lane]?.group ?? '') : undefined;
    const view = derived === undefined ? own : { ...derived.viewOf(lane), ...definedFields(own) };
    if (view === null) return;
    const [atNs, clockMs] = [this.world.scheduler.nowNs, machine.clock.nowNs() / nsPerMs];
    const before = this.latest.get(lane);
    const skewMs = before === undefined ? 0 : clockMs - before.clockMs - (atNs - before.atNs) / nsPerMs;
    if (isEqual(before?.view, view) && Math.abs(skewMs) < 1) return;
    const sample = { lane, atNs, clockMs, view };
    this.latest.set(lane, sample);
    this.samples.push(sample);
  }
}

function definedFields(view: MachineView | null): MachineView {
  return Object.fromEntries(Object.entries(view ?? {}).filter(([, value]) => value !== undefined));
}

function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  const keys = Object.keys(a);
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => isEqual(Reflect.get(a, key), Reflect.get(b, key)))
  );
}

const [text, number, flag] = [z.string(), z.number(), z.boolean()];
const count = z.int().min(0).max(1000);
const timer = z.strictObject({ startMs: number, endMs: number }).optional();

const viewSchema = z
  .strictObject({
    role: text,
    data: z.strictObject({ version: number, values: z.record(text, text) }),
    timer,
    votes: z.strictObject({
      granted: count,
      cast: count.optional(),
      rejected: count.optional(),
      isPreVote: flag.optional(),
    }),
    voters: count,
    log: z.strictObject({
      entries: z.array(
        z.strictObject({ index: z.int(), term: z.int().min(0), command: text, isInternal: flag.optional() }),
      ),
      commitIndex: z.int(),
      durableIndex: z.int().nullish(),
      compactedIndex: z.int().optional(),
    }),
    leases: z.array(z.strictObject({ name: text, keys: z.array(text), timer })),
    watches: z.array(z.strictObject({ client: z.int(), revision: number.optional() })),
    history: z.strictObject({ first: number, last: number }),
    quota: z.strictObject({
      sizeBytes: number,
      inUseBytes: number.optional(),
      limitBytes: number.positive(),
      alarm: text.optional(),
    }),
    ranges: z.array(
      z.strictObject({ start: text, end: text.nullable(), isLeader: flag, locks: z.array(text).optional() }),
    ),
    suspicions: z.array(z.strictObject({ member: z.int(), state: z.enum(['suspect', 'dead']), timer })),
    monitor: text,
  })
  .partial();

/** Validates what a process's `inspect` returned, and copies it. Throws UsageError. */
export function checkView(view: unknown, machine: string): MachineView {
  checkInput(viewSchema, view, `${machine}: inspect()`);
  return copyData(view) as MachineView;
}
