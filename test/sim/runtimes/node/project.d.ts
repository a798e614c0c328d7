import type { LogRecord } from '../../../../sim/run/world/logs.ts';
import { type RunRequest } from '../../../../sim/run/run.ts';
import type { CompleteScenario, RunState, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
/** Creates a temporary user project with these files. It is removed after the test. */
export declare function project(files: Readonly<Record<string, string>>): string;
/**
 * A scenario's fields, or a function that returns them. The function receives a version of `node()` that
 * resolves file names in the temporary project.
 */
export type Fields = Scenario | ((program: typeof node) => Scenario);
/**
 * Builds a scenario from the given program files. By default each file runs on a machine named after it, and
 * there are no faults.
 */
export declare function scenarioOf(files: Readonly<Record<string, string>>, fields?: Fields): CompleteScenario;
/** Runs the scenario that `scenarioOf` builds. In the result, `lines` has the text of each logged line. */
export declare function simulated(files: Readonly<Record<string, string>>, fields?: Fields, request?: Partial<RunRequest>): {
    logs: LogRecord[];
    exits: RunState['exits'];
    info: import("../../../../sim/trace/run_info.ts").RunInfo;
    trace: import("../../../../sim/trace/trace.ts").Trace;
    lines: string[];
    violations: readonly import("../../../../sim/trace/violation.ts").Violation[];
};
//# sourceMappingURL=project.d.ts.map