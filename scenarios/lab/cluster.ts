/** The service of a lab's stage: a solution's `callback` machines, with the stage's own checks. */
import { nsPerMs } from '../../core/limits.ts';
import { linearizabilityGuarantee } from '../../sim/checkers/linearizability/check.ts';
import type { CheckReport } from '../../sim/run/scenario/service.ts';
import {
  callback,
  type CallbackService,
  type Machine,
  type NodeState,
  type Program,
} from '../../sim/runtimes/callback/callback.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { CompactionCheck } from './compaction.ts';
import { helpFor, labProperties, linearizabilityRule } from './properties.ts';
import { RecoveryChecks } from './recovery.ts';
import { type Attempt, CommittedRequests, findRepeatedWrite } from './responses.ts';
import { includesStage, type StageName } from './stages.ts';

/** The time in which the last snapshots reach the disks. */
const settleMs = 1000;

/** Returns the machines that run `program` in a stage. */
export function labCluster(stage: StageName, program: (machine: Machine) => Program): CallbackService {
  const service = callback(program, { count: 3, countMin: 3, namePrefix: 'n', eventsPerSecondMax: 1000 });
  const { responses, exactlyOnce } = labProperties;
  // A retry may be refused although an earlier attempt is committed, and a read need not be in the log.
  const ofHistory = includesStage(stage, 'clients') ? exactlyOnce : stage === 'elections' ? null : responses;
  return {
    ...service,
    create(context) {
      const { world } = context;
      const instance = service.create(context);
      const readMembers = (): readonly NodeState[] => instance.state ?? [];
      const recovery = new RecoveryChecks(context, stage, readMembers);
      const committed = ofHistory === responses ? new CommittedRequests() : null;
      const compaction = includesStage(stage, 'snapshots') ? new CompactionCheck(context) : null;
      let hasRecovered = false;
      for (const property of Object.values(labProperties))
        if (includesStage(stage, property.stage) && property !== responses && property !== exactlyOnce)
          world.declare(property);
      if (committed !== null)
        world.observe(() => committed.update(world.consensus.get(context.name)?.checker.replicas ?? []));
      if (compaction !== null) world.observe(() => compaction.update(readMembers()));
      return {
        get state() {
          return readMembers();
        },
        afterHealing: () => recovery.afterHealing(),
        finalReads() {
          hasRecovered = recovery.afterRequests();
          if (!hasRecovered || compaction === null) return;
          world.run(world.scheduler.nowNs + settleMs * nsPerMs);
          compaction.finish(readMembers());
        },
        checkHistory(): CheckReport {
          // The log is final only once the cluster has recovered.
          if (ofHistory === null || (committed !== null && !hasRecovered))
            return { checks: [], violations: [] };
          const history = context.history() as readonly Attempt[];
          const found = committed === null ? findRepeatedWrite(history) : committed.check(history);
          const { id, guarantee } = ofHistory;
          return found === undefined
            ? { checks: [{ id, guarantee, status: 'passed' }], violations: [] }
            : { checks: [{ id, guarantee, status: 'violated' }], violations: [found] };
        },
        identify: withHelp,
      };
    },
  };
}

/** Adds the paper's rule to the violations of detcd's generic checks. The consensus checks have their own. */
function withHelp(violation: Violation): Violation {
  const { progress } = labProperties;
  const help =
    violation.id === linearizabilityGuarantee.id
      ? helpFor(linearizabilityRule, 'clients')
      : ['workload/progress', 'workload/final-reads'].includes(violation.id)
        ? helpFor(progress.rule, progress.stage)
        : null;
  return help === null ? violation : { ...violation, details: [...violation.details, ...help] };
}
