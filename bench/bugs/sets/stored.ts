/**
 * The stored failures of the buggy programs. These cases do what a user does: run a test until it fails, and
 * then edit the program or export the failure. One run of a case is one run of a test file.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { baseSeedOf, singleFaultOf } from '../../../sim/base/seed.ts';
import { failuresPathOf, hasSteps, readFailures } from '../../../sim/testing/failures_file.ts';
import { caseNames, sets } from '../programs/cases.ts';
import { edits } from '../programs/edits.ts';
import { pathIn } from '../../speed/verdict/checkouts.ts';
import { install, root } from '../../../tools/setup.ts';
import { measure, newPath } from '../../speed/verdict/measure.ts';
import {
  type Bug,
  type BugCase,
  type BugSet,
  type CaseContext,
  type PlannedRun,
  type RunOutcome,
  shared,
} from '../case.ts';

/** Returns the source files of a case, relative to bench/bugs/programs. Some cases share theirs. */
function programFiles(name: string): string[] {
  const folder = name.replace(/^systems\/.*/, 'systems').replace('kill-in-async-write', 'kill-in-write');
  return readdirSync(join(root, 'bench/bugs/programs', folder))
    .filter((file) => /(?<!buggy|fixed|real)\.[cm]js$/.test(file))
    .map((file) => `${folder}/${file}`);
}

/** A user's project, with a copy of the programs and one test. The test runs the twin if FIXED is 1. */
class Project {
  readonly folder = newPath();

  constructor(checkout: string, name: string, options: object, needsSettings = false) {
    const programs = pathIn(checkout, 'bench/bugs/programs');
    install(programs);
    // An older commit has shared.mjs.
    const helpers = readdirSync(programs).filter((file) => file.startsWith('shared.'));
    for (const each of [...sets, ...helpers])
      cpSync(join(programs, each), join(this.folder, each), { recursive: true });
    symlinkSync(join(programs, 'node_modules'), join(this.folder, 'node_modules'), 'junction');
    mkdirSync(join(this.folder, 'testdata'));
    this.write('package.json', '{ "private": true }');
    this.write(
      'bug.test.mjs',
      `import { httpStub, simTest } from 'detcd';
import { variant } from './${name}/buggy.mjs';

const scenario = { ...variant(process.env.FIXED === '1') };
if (${needsSettings} && scenario.workload === undefined) {
  scenario.primary ??= Object.keys(scenario.machines)[0];
  scenario.machines = { settings: httpStub({ handle: () => ({ body: {} }) }), ...scenario.machines };
}
simTest('bug', { ...scenario, ...${JSON.stringify(options)} });
`,
    );
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  node(args: string[], env = {}) {
    // The tests run under node:test, even if vitest has started the benchmark.
    return measure(this.folder, args, { DETCD_JOBS: '1', VITEST: undefined, ...env });
  }

  /** Returns the first failure that a test file has stored, if it was shrunk to steps. */
  failureOf(test: string) {
    const [entry] = [...readFailures(failuresPathOf(join(this.folder, test))).values()].flat();
    return entry !== undefined && hasSteps(entry) ? entry : undefined;
  }

  async runTwin(test: string): Promise<RunOutcome> {
    const { code, cpuSeconds, output } = await this.node([test], { FIXED: '1' });
    return { cpuSeconds, failures: code === 0 ? [] : [{ id: 'test/passes', message: output }] };
  }
}

function runIdOf(seed: string): PlannedRun {
  const singleFault = singleFaultOf(seed);
  return { seed: Number(baseSeedOf(seed)), ...(singleFault > 0 && { singleFault }) };
}

/** `violation` is the id of the stored failure. */
type VariantsOf = (context: CaseContext, violation?: string) => Pick<Bug, 'buggy' | 'fixed'>;

/** Returns a case for each edit that applies to a program, and one for its exported test. */
function casesOf(name: string): BugCase[] {
  const store = shared(async ({ checkout, from }) => {
    const project = new Project(checkout, name, { seeds: 200, from });
    const { code, output } = await project.node(['bug.test.mjs']);
    if (code !== 0 && !existsSync(join(project.folder, 'testdata/bug.seeds.json'))) throw new Error(output);
    return { project, entry: project.failureOf('bug.test.mjs') };
  });
  const replaying = async (context: CaseContext, options = {}, needsSettings = false): Promise<Project> => {
    const project = new Project(
      context.checkout,
      name,
      { seeds: 0, shrinkAttempts: 0, ...options },
      needsSettings,
    );
    project.write('testdata/bug.seeds.json', JSON.stringify({ bug: [(await store(context)).entry] }));
    return project;
  };
  const replayOnTwin = shared(async (context) => (await replaying(context)).runTwin('bug.test.mjs'));
  const outcomeOf = (id: string | undefined, cpuSeconds: number): RunOutcome => ({
    cpuSeconds,
    failures: id === undefined ? [] : [{ id, message: 'the test found this violation' }],
  });

  const edited =
    (kind: string, edit: (typeof edits)[string]): VariantsOf =>
    (context, finds) => ({
      async buggy() {
        const project = await replaying(context, { finds }, kind === 'request');
        for (const file of programFiles(name))
          project.write(file, edit(readFileSync(join(project.folder, file), 'utf8'), file));
        const { code, cpuSeconds } = await project.node(['bug.test.mjs']);
        return outcomeOf(code === 0 ? finds : undefined, cpuSeconds);
      },
      fixed: () => replayOnTwin(context),
    });

  const exported: VariantsOf = (context) => {
    // Each variant gets a test of its own, because a test stores its failure.
    const exportTo = async (test: string): Promise<Project> => {
      const { project } = await store(context);
      const manifest = readFileSync(join(context.checkout, 'package.json'), 'utf8');
      const detcd = join(context.checkout, (JSON.parse(manifest) as { bin: { detcd: string } }).bin.detcd);
      // The checkout may be an earlier commit, in which this command had another name.
      const { output: help } = await project.node([detcd, '--help']);
      const command = help.includes('export-test') ? 'export-test' : 'export';
      const { output } = await project.node([detcd, command, 'bug.test.mjs', '--out', test]);
      if (!existsSync(join(project.folder, test))) throw new Error(output);
      return project;
    };
    return {
      async buggy() {
        const project = await exportTo('buggy.test.mjs');
        const { cpuSeconds } = await project.node(['buggy.test.mjs']);
        return outcomeOf(project.failureOf('buggy.test.mjs')?.violation, cpuSeconds);
      },
      fixed: async () => (await exportTo('fixed.test.mjs')).runTwin('fixed.test.mjs'),
    };
  };

  const caseOf = (kind: string, variantsOf: VariantsOf): BugCase => ({
    name: `${name}/${kind}`,
    async prepare(context) {
      const { entry } = await store(context);
      return {
        ...variantsOf(context, entry?.violation),
        isExpected: ({ id }) => id === entry?.violation,
        plan: (index) => (entry !== undefined && index === 0 ? runIdOf(entry.seed) : undefined),
        explainMiss: () => (entry === undefined ? 'not stored' : 'missed'),
      };
    },
  });

  const sources = programFiles(name).map(
    (file) => [readFileSync(join(root, 'bench/bugs/programs', file), 'utf8'), file] as const,
  );
  const applicable = Object.entries(edits).filter(([, edit]) =>
    sources.some(([source, file]) => edit(source, file) !== source),
  );
  return [
    ...applicable.map(([kind, edit]) => caseOf(kind, edited(kind, edit))),
    caseOf('exported', exported),
  ];
}

export const stored: BugSet = {
  description: "each program's stored failure, after harmless edits and as an exported test",
  seeds: 1,
  cases: () => caseNames.flatMap(casesOf),
};
