/**
 * Runs the clients' phases before and after the workload:
 *
 *     setup          c1       ----|
 *     workload       c1..cN        |------ faults ------|-- recovery --|
 *     final reads    c1..cN                                                 |----
 *
 * Their operations are part of the history. The shrinker never removes them, because the scenario's checks
 * rely on them.
 */
import { durationMsMax, nsPerMs } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { messageOf, msg, type StructuredMessage } from '../../base/message.ts';
import { isServedReturn } from '../../trace/availability.ts';
import { argument, Kind, statusNames } from '../../trace/kinds.ts';
import type { Property, Violation } from '../../trace/violation.ts';
import { type Script, until } from '../../world/script.ts';
import type { ClientPool } from './clients.ts';
import { startScripts } from './start_scripts.ts';
import { noFailure } from '../machines/process.ts';
import { assertionsHold } from '../machines/thrown.ts';
import type { World } from '../world/world.ts';

/** Violated by a setup that fails. The workload and the nemesis then never start. */
export const setupCompletes: Property = {
  id: 'workload/setup',
  kind: 'liveness',
  scope: 'workload',
  guarantee: "The workload's setup completes before any fault is injected.",
};
const finalReadsComplete: Property = {
  id: 'workload/final-reads',
  kind: 'liveness',
  scope: 'workload',
  guarantee: "The workload's final reads complete once the system has recovered (liveness).",
};
const setupMs = 30_000;

/** The scripts of the two phases. */
export interface PhaseScripts {
  readonly setup?: ((client: unknown) => Script) | undefined;
  readonly finalReads?: ((client: unknown) => Script) | undefined;
  /** See `WorkloadRuntime.checksOwnPhases`. */
  readonly checksOwnPhases?: boolean | undefined;
  /** Whether `operationKind` says that the operation with this id need not succeed (default: none). */
  readonly isExempt?: (operation: number) => boolean;
}
type Phase = 'setup' | 'finalReads';

/** A phase that has started. */
interface PhaseRun {
  /** Whether every client has returned, or one has failed. */
  readonly hasEnded: () => boolean;
  /** Reports a violation if the phase failed. Returns whether the phase succeeded. */
  readonly conclude: () => boolean;
}

/** Runs the setup and the final reads on any client pool. */
export class WorkloadPhases {
  /** See `RunInfo.unscriptedOperations`. */
  readonly operations: number[] = [];
  /** The number of `client.log` calls that these phases made. */
  logCount = 0;
  hasSetupFailed = false;
  private readonly world: World;
  private readonly clients: ClientPool<unknown>;
  private readonly scripts: PhaseScripts;

  /** Throws UsageError if there is a script but no client. */
  constructor(world: World, clients: ClientPool<unknown>, scripts: PhaseScripts) {
    this.world = world;
    this.clients = clients;
    this.scripts = scripts;
    if (world.sizes.clients === 0 && (scripts.setup ?? scripts.finalReads) !== undefined)
      throw new UsageError('`clients` is 0, but the setup and the final reads need a client.', ['clients']);
  }

  get hasSetup(): boolean {
    return this.scripts.setup !== undefined;
  }

  /** Runs the setup, as a part of the boot script. */
  *setup(): Script {
    const run = this.start('setup', setupCompletes, setupMs);
    if (run === null) return;
    yield* until(run.hasEnded, this.scripts.checksOwnPhases === true ? durationMsMax : setupMs);
    this.hasSetupFailed = !run.conclude();
  }

  /** Runs the world until the final reads have ended. */
  finalReads(deadlineMs: number): void {
    const { world } = this;
    const run = this.start('finalReads', finalReadsComplete, deadlineMs);
    if (run === null) return;
    if (!run.hasEnded()) world.run(world.scheduler.nowNs + deadlineMs * nsPerMs, run.hasEnded);
    run.conclude();
  }

  private start(phase: Phase, property: Property, deadlineMs: number): PhaseRun | null {
    const { world } = this;
    const script = this.scripts[phase];
    if (script === undefined) return null;
    const before = { events: world.trace.length, logs: world.clientLogCount, found: world.violations.length };
    const running = new Set(Array.from({ length: world.sizes.clients }, (_, i) => i + 1));
    const names = (): string[] => [...running].map((number) => `c${number}`);
    if (this.scripts.checksOwnPhases !== true) world.declare(property);
    startScripts(world, this.clients, phase, function* (client, number) {
      if (phase === 'finalReads' || number === 1) yield* script(client);
      running.delete(number);
    });
    const findFailure = (): Violation | undefined =>
      world.violations
        .slice(before.found)
        .find(
          ({ id, fields }) =>
            [noFailure.id, assertionsHold.id].includes(id) && names().includes(fields['machine'] as string),
        );
    const conclude = (): boolean => {
      const unanswered = this.collectOperations(phase, before.events);
      this.logCount += world.clientLogCount - before.logs;
      const failure = findFailure();
      if (this.scripts.checksOwnPhases === true && failure === undefined)
        return !world.violations.some(({ id }) => id === property.id);
      if (failure !== undefined) {
        const { subject: inner, location, cause, details, evidence } = failure;
        const reason = messageOf(failure);
        world.report(
          property,
          msg('workload/phase-failed', '`{phase}` failed: {reason}', { phase, reason }),
          {
            subject: { kind: 'failedPhase', ...(inner && { inner }) },
            ...(location && { location }),
            ...(cause && { cause }),
            details,
            evidence,
          },
        );
      } else if (running.size > 0) {
        const fields = { phase, clients: names(), seconds: deadlineMs / 1000 };
        world.report(
          property,
          msg('workload/phase-timeout', '`{phase}` did not finish on {clients} within {seconds} s', fields),
          { details: unanswered === null ? [] : [unanswered] },
        );
      } else if (unanswered !== null) world.report(property, unanswered);
      return running.size === 0 && unanswered === null;
    };
    return { hasEnded: () => running.size === 0 || findFailure() !== undefined, conclude };
  }

  /**
   * Adds the operations that the clients invoked from the trace event `first` on to `operations`. Returns a
   * message if there was at least one and none succeeded, and otherwise null. A 404 or a 409 counts as a
   * success here, because a key may be absent, or a table may exist already.
   */
  private collectOperations(phase: Phase, first: number): StructuredMessage | null {
    const { trace, lanes } = this.world;
    const invoked = new Set<number>();
    const answered = new Set<number>();
    let outcome = 'pending';
    for (let event = first; event < trace.length; event++) {
      const kind = trace.kinds[event];
      if (lanes[trace.lanes[event] as number]?.kind !== 'client') continue;
      if (kind === Kind.invoke) invoked.add(trace.arg(event, argument('invoke', 'operation')));
      if (kind !== Kind.return || !invoked.has(trace.arg(event, argument('return', 'operation')))) continue;
      const status = statusNames[trace.arg(event, argument('return', 'status'))] ?? 'unknown';
      const text = trace.text(event, argument('return', 'text'));
      if (status === 'ok' || (this.clients.ended === undefined && isServedReturn(trace, event)))
        answered.add(trace.arg(event, argument('return', 'operation')));
      // The text of an etcd call that got no response is its error.
      if (status !== 'ok' && !text.startsWith('{')) outcome = text;
      else outcome = (JSON.parse(text) as { readonly description?: string } | null)?.description ?? status;
    }
    for (const id of invoked) this.operations.push(id);
    if (invoked.size === 0) return null;
    for (const { id, disposition } of this.clients.ended ?? [])
      if (disposition === 'errored') answered.delete(id);
    if (answered.size > 0 || [...invoked].every((id) => this.scripts.isExempt?.(id) === true)) return null;
    return msg(
      'workload/phase-unanswered',
      'no operation of `{phase}` succeeded; the last outcome was {outcome}. If none need succeed, return null from `operationKind`',
      {
        phase,
        outcome,
      },
    );
  }
}
