/**
 * The process that simulates for a `SimulatorProcess`. It loads nothing but the library that its argument
 * names, and uses only the public API, so it can also measure another commit.
 */
import { pathToFileURL } from 'node:url';
import type * as Library from '../../sim/api/library.ts';
import type { ShrunkFailure } from '../records/bug_report.ts';
import type { Inspection, PlannedRun, Simulation } from './case.ts';

export type ChildRequest =
  | { readonly run: PlannedRun & Pick<Simulation, 'file' | 'without'> }
  | { readonly replayOn: string }
  | { readonly inspect: Inspection; readonly twinFile: string | undefined };

export interface ChildResponse {
  /** The CPU time of all threads since the previous response. */
  readonly cpuSeconds: number;
  readonly result?: Pick<Library.Run, 'passed' | 'violations' | 'checks' | 'strategies'>;
  readonly shrunk?: ShrunkFailure;
  readonly error?: { readonly name: string; readonly message: string };
}

const load = (path: string) => import(pathToFileURL(path).href);
let lastRun: Library.Run;
let lastUsage: NodeJS.CpuUsage | undefined;

/** The library keeps a run without faults for each scenario object, so a new copy would repeat that run. */
const reducedScenarios = new Map<Library.Scenario, Library.Scenario>();

/** A process gets the same `strategies` in all of its requests. */
function leaveOut(scenario: Library.Scenario, strategies?: readonly string[]): Library.Scenario {
  const { nemesis } = scenario;
  if (strategies === undefined || typeof nemesis === 'function') return scenario;
  const selection = [...(nemesis?.strategies ?? []), ...strategies.map((name) => `!${name}`)];
  return reducedScenarios.getOrInsert(scenario, {
    ...scenario,
    nemesis: { ...nemesis, strategies: selection },
  });
}

// A search repeats only its first pass, and here each seed gets a new scenario.
process.env['DETCD_REPEAT'] = '0';

async function shrinkLastRun(library: typeof Library, twinFile: string | undefined): Promise<ShrunkFailure> {
  const shrunk = library.shrink(lastRun);
  const explanation = shrunk.explain();
  if (explanation === null) throw new Error('the shrunk run does not replay exactly');
  const twin = twinFile === undefined ? undefined : library.replay(shrunk, (await load(twinFile)).default);
  return {
    steps: shrunk.steps,
    faults: explanation.data.faults.filter(({ inRecovery }) => inRecovery !== true).length,
    ...(twin && { failsOnTwin: twin.violations.length > 0 }),
  };
}

async function handle(request: ChildRequest): Promise<Partial<ChildResponse>> {
  const library: typeof Library = await load(process.argv[2] as string);
  if ('run' in request) {
    const { file, scenario, without, singleFault, seed, ...options } = request.run;
    lastRun = library.run(
      file === undefined ? (scenario as string) : leaveOut((await load(file)).default, without),
      { ...options, seed: singleFault === undefined ? seed : `${seed}f${singleFault}` },
    );
    return { result: lastRun };
  }
  if ('replayOn' in request)
    return { result: library.replay(lastRun, (await load(request.replayOn)).default) };
  const { save, shrink } = request.inspect;
  if (save !== undefined) lastRun.save(save);
  return shrink === true ? { shrunk: await shrinkLastRun(library, request.twinFile) } : {};
}

async function respond(request: ChildRequest): Promise<void> {
  const response = await handle(request).catch(({ name, message }: Error) => ({ error: { name, message } }));
  const { user, system } = process.cpuUsage(lastUsage);
  lastUsage = process.cpuUsage();
  process.send?.({ ...response, cpuSeconds: (user + system) / 1e6 } satisfies ChildResponse);
}

process.on('message', (request: ChildRequest) => void respond(request));
