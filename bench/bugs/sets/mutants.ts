/** Mutation testing of the simulator. Any failure finds a mutant, even a crash or an endless loop. */
import { allScenarios, catalogue } from '../../../scenarios/catalogue.ts';
import { root } from '../../../tools/setup.ts';
import { newPath } from '../../speed/verdict/measure.ts';
import type { MutantRun } from '../../mutants/library.ts';
import {
  buildProgram,
  directedMutants,
  draw,
  mutatedDirectories,
  type SampledMutant,
  withSwitches,
} from '../../mutants/mutants.ts';
import {
  type Bug,
  type BugSet,
  type CaseContext,
  inTurn,
  type PlannedRun,
  shared,
  type Variant,
} from '../case.ts';

const runMsMax = 60_000;
/** The number of runs after which a random mutant is given up, unless it has changed one of them. */
const tries = 10;

function scenarioNames(prefix?: string): string[] {
  const scenarios =
    prefix === undefined ? catalogue : allScenarios.filter(({ name }) => name.startsWith(prefix));
  return scenarios.map(({ name }) => name);
}

const buildUnmutated = shared(({ checkout }) => buildProgram(newPath(), (_, source) => source, { checkout }));

export const mutants: BugSet = {
  description: 'the directed mutants of core and of the models, in a swarm',
  seeds: 300,
  cases: () =>
    directedMutants().map(({ name, file }) => ({
      name: `${file}:${name}`,
      async prepare(context) {
        const { checkout, from, simulate } = context;
        const mutant = directedMutants(checkout).find((each) => each.name === name);
        if (mutant === undefined) throw new Error(`bench/mutants/directed.json has no mutant "${name}".`);
        const mutate = (path: string, source: string): string =>
          path === mutant.file ? source.replace(mutant.original, () => mutant.mutated) : source;
        return {
          buggy: simulate({ library: await buildProgram(newPath(), mutate, { checkout }), runMsMax }),
          fixed: simulate({ library: await buildUnmutated(context) }),
          isExpected: () => true,
          plan: inTurn(scenarioNames(mutant.scenarioPrefix), from),
        };
      },
    })),
};

export const randomMutants: BugSet = {
  description: "random mutants of core, in those of a swarm's first runs that reach each",
  seeds: 150,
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

interface SurveyedRun extends MutantRun {
  readonly run: PlannedRun;
}

/**
 * Builds all mutants into one library, and runs it with none switched on, to learn which runs each would
 * affect. That is also the twin of them all: it throws if a run fails, which would find every mutant.
 */
async function survey(drawn: readonly SampledMutant[], { checkout, from, seeds, simulate }: CaseContext) {
  if (checkout !== root) throw new Error('random mutants are drawn from this checkout, and fit no other.');
  const library = await buildProgram(newPath(), (file, source) => withSwitches(file, source, drawn));
  const [unmutated, plan] = [simulate({ library }), inTurn(scenarioNames(), from)];
  const surveyed: SurveyedRun[] = [];
  while (surveyed.length < (seeds ?? randomMutants.seeds)) {
    const run = plan(surveyed.length);
    const { failures, result } = await unmutated(run);
    if (failures[0] !== undefined)
      throw new Error(`${run.scenario} ${run.seed} fails without any mutant: ${failures[0].id}`);
    surveyed.push({ ...(result as MutantRun), run });
  }
  return { library, surveyed };
}

function bugOf(id: number, surveyed: readonly SurveyedRun[], mutated: Variant): Bug {
  const sure = surveyed.filter(({ surely }) => surely.includes(id));
  const affected = (sure.length > 0 ? sure : surveyed)
    .filter(({ differed }) => id in differed)
    .sort((a, b) => (b.differed[id] ?? 0) - (a.differed[id] ?? 0));
  // Spread the tries evenly, from the runs that reach the mutant most often to those that do so least often.
  const chosen = affected.filter((_, at) => (at * tries) % affected.length < tries);
  // Add one run of every other scenario, since often only one scenario has the relevant check.
  for (const each of affected)
    if (!chosen.some(({ run }) => run.scenario === each.run.scenario)) chosen.push(each);
  let hasDiverged = false;
  return {
    async buggy(run) {
      const outcome = await mutated(run);
      const original = chosen.find((each) => each.run === run);
      hasDiverged ||= (outcome.result as MutantRun | undefined)?.digest !== original?.digest;
      return outcome;
    },
    isExpected: () => true,
    plan: (index) => (index < tries || hasDiverged ? chosen[index]?.run : undefined),
    explainMiss() {
      if (hasDiverged) return 'unseen';
      return surveyed.some(({ reached }) => reached.includes(id)) ? 'no difference' : 'never reached';
    },
  };
}
