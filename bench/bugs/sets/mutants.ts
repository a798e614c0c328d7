/** Mutation testing of the simulator. Any failure finds a mutant, even a crash or an endless loop. */
import { pathToFileURL } from 'node:url';
import { allScenarios } from '../../../scenarios/catalogue.ts';
import { seedsDefault } from '../../../sim/search/swarm.ts';
import { root } from '../../../tools/setup.ts';
import { newPath } from '../../speed/verdict/measure.ts';
import type * as MutantLibrary from '../../mutants/library.ts';
import type { MutantRun } from '../../mutants/library.ts';
import {
  buildProgram,
  directedMutants,
  draw,
  mutatedDirectories,
  type SampledMutant,
  withSwitches,
} from '../../mutants/mutants.ts';
import { affectedBy, type SurveyedRun, surveyRun } from '../../mutants/survey.ts';
import {
  type Bug,
  type BugSet,
  type CaseContext,
  roundRobin,
  type PlannedRun,
  shared,
  type Variant,
} from '../case.ts';

const runMsMax = 60_000;
/** The number of runs after which a random mutant is given up, unless it has changed one of them. */
const tries = 10;

/** Returns the plan of a library's own default swarm, which differs between commits. */
async function defaultSwarmOf(library: string, from: number): Promise<(index: number) => PlannedRun> {
  const { defaultSwarm }: typeof MutantLibrary = await import(pathToFileURL(library).href);
  return (index) => defaultSwarm(from).drop(index).next().value as PlannedRun;
}

const scenarioNames = (prefix: string): string[] =>
  allScenarios.map(({ name }) => name).filter((name) => name.startsWith(prefix));

const buildUnmutated = shared(({ checkout }) => buildProgram(newPath(), (_, source) => source, { checkout }));

export const mutants: BugSet = {
  description: 'the directed mutants of core and of the models, in a swarm',
  seeds: 4 * seedsDefault,
  cases: () =>
    directedMutants().map(({ name, file }) => ({
      name: `${file}:${name}`,
      async prepare(context) {
        const { checkout, from, simulate } = context;
        const mutant = directedMutants(checkout).find((each) => each.name === name);
        if (mutant === undefined) throw new Error(`bench/mutants/directed.json has no mutant "${name}".`);
        const mutate = (path: string, source: string): string =>
          path === mutant.file ? source.replace(mutant.original, () => mutant.mutated) : source;
        const [unmutated, prefix] = [await buildUnmutated(context), mutant.scenarioPrefix];
        return {
          buggy: simulate({ library: await buildProgram(newPath(), mutate, { checkout }), runMsMax }),
          fixed: simulate({ library: unmutated }),
          isExpected: () => true,
          plan:
            prefix === undefined
              ? await defaultSwarmOf(unmutated, from)
              : roundRobin(scenarioNames(prefix), from),
        };
      },
    })),
};

export const randomMutants: BugSet = {
  description: 'random mutants of core, in those runs of a default swarm that reach each',
  seeds: seedsDefault,
  async cases({ pattern, sample = 150, sampleSeed }) {
    const drawn = await draw(
      mutatedDirectories.filter((each) => pattern.test(each)),
      sample,
      sampleSeed,
    );
    const surveyOnce = shared((context) => survey(drawn, context));
    const short = (code: string): string => code.replaceAll(/\s+/g, ' ').slice(0, 90);
    return drawn.map(({ name, mutated }, mutant) => ({
      name: `${name} ${short(mutated)}`,
      async prepare(context) {
        const { library, surveyed } = await surveyOnce(context);
        return bugOf(mutant, surveyed, context.simulate({ library, mutant, runMsMax }));
      },
    }));
  },
};

/** Builds all mutants into one library, and surveys a swarm's first runs with it. */
async function survey(drawn: readonly SampledMutant[], { checkout, from, seeds, simulate }: CaseContext) {
  if (checkout !== root) throw new Error('random mutants are drawn from this checkout, and fit no other.');
  const library = await buildProgram(newPath(), (file, source) => withSwitches(file, source, drawn));
  const [unmutated, plan] = [simulate({ library }), await defaultSwarmOf(library, from)];
  const surveyed: SurveyedRun[] = [];
  while (surveyed.length < (seeds ?? randomMutants.seeds))
    surveyed.push(await surveyRun(unmutated, plan(surveyed.length)));
  return { library, surveyed };
}

function bugOf(id: number, surveyed: readonly SurveyedRun[], mutated: Variant): Bug {
  const affected = affectedBy(id, surveyed);
  const hitsIn = ({ differed }: SurveyedRun): number => differed[id] ?? 0;
  const mostAffected = affected.toSorted((a, b) => hitsIn(b) - hitsIn(a)).slice(0, tries / 2);
  const chosen: SurveyedRun[] = [];
  let hasDiverged = false;
  /** A mutant that has changed no run is probably harmless, so it gets only the runs that reach it most. */
  const isWorthTrying = (each: SurveyedRun): boolean =>
    !chosen.includes(each) && (hasDiverged || chosen.length < tries / 2 || mostAffected.includes(each));
  return {
    async buggy(run) {
      const outcome = await mutated(run);
      hasDiverged ||= (outcome.result as MutantRun | undefined)?.digest !== chosen.at(-1)?.digest;
      return outcome;
    },
    isExpected: () => true,
    plan(index) {
      const next = index === chosen.length ? affected.find(isWorthTrying) : undefined;
      if (next !== undefined) chosen.push(next);
      return chosen[index]?.run;
    },
    explainMiss() {
      if (hasDiverged) return 'unseen';
      return surveyed.some(({ reached }) => reached.includes(id)) ? 'no difference' : 'never reached';
    },
  };
}
