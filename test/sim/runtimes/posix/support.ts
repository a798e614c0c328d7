/** Runs the programs of an engine as machines of a scenario. */
import { loader } from '../../../../cli/shared/run_selection.ts';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { LogRecord } from '../../../../sim/run/world/logs.ts';
import { type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import type { RunState } from '../../../../sim/run/scenario/scenario.ts';
import type { Service } from '../../../../sim/run/scenario/service.ts';
import { type Engine, type PosixOptions, PosixRuntime } from '../../../../sim/runtimes/posix/runtime.ts';
import type { Script } from '../../../../sim/world/script.ts';

/** Options of `runPrograms`. */
export interface ProgramOptions extends Partial<Omit<PosixOptions, 'engine' | 'command'>> {
  readonly nemesis?: (nemesis: Nemesis) => Script;
  readonly request?: Partial<RunRequest>;
}

function serviceOf(options: PosixOptions): Service {
  return {
    kind: 'posix',
    members: 1,
    create({ spawn }) {
      const runtime = new PosixRuntime(options);
      spawn(runtime, { restart: 'never' });
      return { dispose: () => runtime.dispose() };
    },
  };
}

/** Runs each named program of /bin on a machine with its name. `lines` has the text of each logged line. */
export function runPrograms(engine: Engine, names: readonly string[], options: ProgramOptions = {}) {
  const { nemesis = { faults: [] }, request, ...rest } = options;
  const seen = { logs: [] as LogRecord[], exits: [] as RunState['exits'] };
  const machines = Object.fromEntries(
    names.map((name) => [
      name,
      serviceOf({ ...rest, engine, command: () => ({ program: `/bin/${name}`, cwd: '/tmp' }) }),
    ]),
  );
  const scenario = loader.loadObject(
    {
      machines,
      nemesis,
      durationMs: 10_000,
      check: ({ logs, exits }: RunState) => void Object.assign(seen, { logs: logs(), exits }),
    },
    import.meta.filename,
  );
  const { info, trace } = runScenario({ scenario, seed: '1', ...request });
  return {
    ...seen,
    info,
    trace,
    lines: seen.logs.map(({ text }) => text),
    violations: info.verdict.violations,
  };
}
