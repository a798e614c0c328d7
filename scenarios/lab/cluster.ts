/** The service of a lab's stage: a solution's `callback` machines, with the stage's own checks. */
import { waitAtMost } from '../../sim/run/recovery/steps.ts';
import type { CheckReport } from '../../sim/run/scenario/service.ts';
import {
  callback,
  type CallbackService,
  type NodeState,
  type ProgramFunction,
} from '../../sim/runtimes/callback/callback.ts';
import type { Property, Violation } from '../../sim/trace/violation.ts';
import { CompactionCheck } from './compaction.ts';
import { checkLinearizability, findRepetition } from './linearizability.ts';
import { helpFor, labProperties } from './properties.ts';
import { RecoveryChecks } from './recovery.ts';
import { type Attempt, CommittedRequests } from './responses.ts';
import { snapshotStrategies } from './snapshot_faults.ts';
import { SnapshotSuffixCheck } from './snapshot_suffix.ts';
import { includesStage, type StageName } from './stages.ts';

/** The time in which the last snapshots reach the disks. */
const settleMs = 1000;
const noReport: CheckReport = { checks: [], violations: [] };

/** Returns the machines that run `program` in a stage. */
export function labCluster(stage: StageName, program: ProgramFunction): CallbackService {
  const service = callback(program, { count: 3, countMin: 3, namePrefix: 'n', eventsPerSecondMax: 1000 });
  const { responses, exactlyOnce } = labProperties;
  const hasRetries = includesStage(stage, 'clients');
  return {
    ...service,
    hasOwnCheckers: true,
    create(context) {
      const { world } = context;
      const instance = service.create(context);
      const readMembers = (): readonly NodeState[] => instance.state ?? [];
      const readReplicas = () => world.consensus.get(context.name)?.checker.replicas ?? [];
      const recovery = new RecoveryChecks(context, stage, readMembers);
      // A retry may be refused although an earlier attempt is committed, and a read need not be in the log.
      const committed = includesStage(stage, 'replication') && !hasRetries ? new CommittedRequests() : null;
      const compaction = includesStage(stage, 'snapshots') ? new CompactionCheck(context) : null;
      const suffix = includesStage(stage, 'snapshots') ? new SnapshotSuffixCheck(context) : null;
      let hasRecovered = false;
      for (const property of Object.values(labProperties))
        if (includesStage(stage, property.stage) && property !== responses && property !== exactlyOnce)
          world.declare(property);
      if (committed !== null) world.observe(() => committed.update(readReplicas()));
      if (compaction !== null) world.observe(() => compaction.update(readMembers()));
      if (suffix !== null) world.observe(() => suffix.update(readReplicas()));
      return {
        get state() {
          return readMembers();
        },
        strategies: (createNemesis) =>
          suffix === null ? [] : snapshotStrategies(createNemesis('snapshots'), readReplicas),
        *recoveryGoals(step) {
          if (step === 'healed') yield* recovery.withRequests();
          if (step === 'final') hasRecovered = yield* recovery.afterRequests();
          if (!hasRecovered || compaction === null) return;
          yield waitAtMost(settleMs);
          compaction.finish(readMembers());
        },
        checkHistory() {
          const history = context.history() as readonly Attempt[];
          if (hasRetries)
            return reportOf(exactlyOnce, findRepetition(history), checkLinearizability(history));
          // The log is final only once the cluster has recovered.
          return committed !== null && hasRecovered
            ? reportOf(responses, committed.check(history))
            : noReport;
        },
        identify: withHelp,
      };
    },
  };
}

/** Returns the result of a property, followed by that of `others`. */
function reportOf({ id, guarantee }: Property, found: Violation | undefined, others = noReport): CheckReport {
  return {
    ...others,
    checks: [{ id, guarantee, status: found === undefined ? 'passed' : 'violated' }, ...others.checks],
    violations: [...(found === undefined ? [] : [found]), ...others.violations],
  };
}

/** Adds the paper's rule to the violations of the workload's generic checks. */
function withHelp(violation: Violation): Violation {
  if (!['workload/serves-again', 'workload/final-reads'].includes(violation.id)) return violation;
  const { rule, stage } = labProperties.progress;
  return { ...violation, details: [...violation.details, ...helpFor(rule, stage)] };
}
