/** Connects the consensus checks of one group of machines to their run. */
import { consensusGuarantees } from '../../checkers/consensus/guarantees.ts';
import {
  ConsensusChecker,
  type PublishedState,
  type StateChange,
} from '../../checkers/consensus/published_state.ts';
import type { StructuredMessage } from '../../base/message.ts';
import type { Trace } from '../../trace/trace.ts';
import type { Property, Violation, ViolationContext } from '../../trace/violation.ts';
import type { Moment } from './snapshot.ts';

/** The parts of the world that the checks use. */
interface ReportingWorld {
  readonly trace: Trace;
  readonly recorder: object | null;
  readonly violations: readonly Violation[];
  nameOf(endpoint: number): string;
  declare(property: Property): void;
  report(property: Property, message: StructuredMessage, context: ViolationContext): void;
  isNew(violation: Violation): boolean;
  endFaultsEarly(): void;
}

/** The checks of one group. */
export class GroupConsensus {
  readonly checker: ConsensusChecker;
  /** The changes of its members, in a run that has a recorder. */
  readonly changes: (StateChange & Moment)[] = [];
  /** Its violations, each with the member that was publishing and the number of `changes` until then. */
  readonly violations = new Map<Violation, { readonly member: number; readonly changeCount: number }>();
  /** The publication that is being checked. */
  private current = { member: 0, cause: -1 };

  constructor(
    world: ReportingWorld,
    members: readonly number[],
    hasFixedQuorum: boolean,
    rejectEntry: (entry: unknown) => never,
  ) {
    this.checker = new ConsensusChecker(members, hasFixedQuorum, {
      nameOf: (member) => world.nameOf(member),
      declare: (property) => world.declare(consensusGuarantees[property]),
      rejectEntry,
      onChange: (change) => {
        if (world.recorder === null) return;
        const { length, nowNs: atNs } = world.trace;
        this.changes.push({ ...change, atNs, order: length - 0.5, cause: this.current.cause });
      },
      report: (property, description, rule) => {
        const { member, cause } = this.current;
        const count = world.violations.length;
        world.report(consensusGuarantees[property], description, {
          details: [{ ...rule, role: 'rule' }],
          evidence: cause < 0 ? [] : [cause],
        });
        const violation = world.violations[count];
        if (violation === undefined) return;
        this.violations.set(violation, { member, changeCount: this.changes.length });
        if (world.isNew(violation)) world.endFaultsEarly();
      },
    });
  }

  /** Checks a member's state, which follows from the trace event `cause`. */
  publish(member: number, state: PublishedState, cause: number): void {
    this.current = { member, cause };
    this.checker.publish(member, state);
  }
}
