/** Executes test files on the clients of one run, one step at a time. */
import { nsPerMs } from '../../../core/limits.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { WorkloadPhase } from '../../run/workload/clients.ts';
import type { TestRunner, TestSuite } from '../../run/workload/test_runner.ts';
import type { TestWork } from '../../run/workload/test_work.ts';
import type { ProgramClient, WorkloadContext } from '../../run/workload/workload_program.ts';
import { Execution, type Step } from './execution.ts';
import { forwardLocalhost } from './traffic.ts';

/** A sequence of steps. `yield step` returns its finished executions, one for each client that took part. */
export type Plan<Result = void> = Generator<Step, Result, readonly [Execution, ...Execution[]]>;

const pollNs = 100 * nsPerMs;
/** The most steps during a long outage, which would otherwise boot hundreds of processes. */
const stepsPerSlowdown = 8;

/** Follows a plan, once all clients have started. */
export class Executor {
  /** All that have started. */
  readonly executions: Execution[] = [];
  private readonly running = new Set<Execution>();
  private readonly context: WorkloadContext;
  private readonly runner: TestRunner;
  private readonly plan: Plan;
  /** By number. A client that a fault has restarted replaces its entry. */
  private readonly clients = new Map<
    number,
    { readonly host: ProcessHost; readonly client: ProgramClient }
  >();
  private state: 'waiting' | 'running' | 'done' = 'waiting';

  constructor(context: WorkloadContext, suite: TestSuite, plan: Plan) {
    this.context = context;
    this.runner = suite.createRunner(context);
    this.plan = plan;
    context.world.observe(() => this.running.forEach((each) => each.checkBudget()));
  }

  run(host: ProcessHost, phase: WorkloadPhase, client: ProgramClient): () => void {
    const { world } = this.context;
    if (phase === 'workload') this.clients.set(client.number, { host, client });
    else client.finish();
    if (this.state === 'waiting' && this.clients.size === world.sizes.clients) {
      this.state = 'running';
      world.after(0, () => this.advance(this.plan.next()));
    }
    return () => undefined;
  }

  /** Runs the world until the plan has ended. */
  finish(): void {
    if (this.state !== 'done') this.context.world.run(Infinity, () => this.state === 'done');
  }

  work(): readonly TestWork[] {
    return this.runner.work?.() ?? [];
  }

  report(): void {
    this.runner.report();
  }

  dispose(): void {
    this.runner.dispose();
  }

  private advance(next: IteratorResult<Step, void>): void {
    const { world } = this.context;
    if (next.done === true) {
      this.state = 'done';
      for (const { host, client } of this.clients.values()) host.post(() => client.finish());
      return;
    }
    const { nowNs } = world.scheduler;
    const { startNs, endNs } = world.slowdown ?? { startNs: 0, endNs: 0 };
    const slowNs = Math.min(
      Math.ceil((endNs - startNs) / stepsPerSlowdown),
      Math.min(endNs, world.faultsEndNs) - nowNs,
    );
    world.after(Math.max(slowNs, (next.value.delayMs ?? 1) * nsPerMs), () => this.execute(next.value));
  }

  private execute(step: Step): void {
    const { world } = this.context;
    const isRepetition =
      step.finished === undefined && this.executions.some((each) => each.step.file === step.file);
    const [first, ...others] = [...this.clients.values()]
      .filter(({ host }) => !host.hasEnded)
      .sort((a, b) => a.client.number - b.client.number)
      .slice(0, step.isSideBySide === true ? undefined : 1)
      .map(({ host, client }) => new Execution(host, client, step, isRepetition));
    // A script may have crashed every client.
    if (first === undefined) return world.after(pollNs, () => this.execute(step));
    // `isServing` needs it, but a process cannot compute it.
    if (this.context.settings.injectsFaults) this.context.baseline();
    for (const execution of [first, ...others]) {
      this.running.add(execution);
      forwardLocalhost(execution.host, this.executions.length);
      this.executions.push(execution);
      const onEnd = (): void => {
        this.running.delete(execution);
        if (this.running.size === 0) this.advance(this.plan.next([first, ...others]));
      };
      execution.start(this.runner, this.context.isServing, onEnd);
    }
  }
}
