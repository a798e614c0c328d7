import { join } from 'node:path';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { Kind } from '../../../../sim/trace/kinds.ts';
import { project } from '../node/project.ts';

/**
 * Loads `main.mjs` of a project whose default export takes the parameter `name`, and returns a function that
 * runs it with one value. All values share one bundle.
 */
export function projectRunner(files: Readonly<Record<string, string>>) {
  const folder = project(files);
  return (name: string, seed = '1') => {
    const { info, trace } = runScenario({
      scenario: loader.load(join(folder, `main.mjs?name=${name}`)),
      seed,
    });
    const logs = Array.from({ length: trace.length }, (_, event) => event)
      .filter((event) => trace.kinds[event] === Kind.log)
      .map((event) => trace.text(event, 1));
    return { info, logs, violations: info.verdict.violations, folder };
  };
}
