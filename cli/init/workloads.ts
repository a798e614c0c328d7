/**
 * Chooses the workload from what the project states: its own tests, or else its OpenAPI document. Names only
 * suggest the candidates. A run without faults decides which of them work.
 */
import { posix } from 'node:path';
import type { Application } from './application.ts';
import { type Boot, usableTestsOf } from './boot.ts';
import { type Attempt, improve, isWorking } from './corrections.ts';
import { connect } from './databases.ts';
import { findDocumentFiles } from './documents.ts';
import { findSeedScript } from './migrations.ts';
import type { TestPlan } from './plan.ts';
import { findMentions, roleOf } from './variables.ts';

/** The ways to observe a plan. */
export interface Trials {
  readonly boot: (plan: TestPlan) => Boot;
  readonly findServedDocument: (attempt: Attempt) => string | undefined;
}

/** Each file runs several times, and each Go package needs a build. */
const candidatesMax = { node: 20, go: 4 };
const testFile = {
  node: /(?:[._-](?:test|spec|e2e)|(?:^|\/)(?:_*tests?_*|e2e)\/.*)\.[cm]?[jt]s$/,
  go: /_test\.go$/,
};
const declaresTest = /\b(?:it|test|describe)(?:\.\w+)?\(\s*["'`[]|^func Test/m;
const signsOfIntegration = [
  /e2e|integration/i,
  /supertest|fetch\(|inject\(|request\(|http/,
  /database|postgres|prisma|redis|\bdb\b/i,
];

const hasWritten = ({ boot }: Attempt): boolean => (boot.exercised?.written.length ?? 0) > 0;

/** Returns the first workload that writes data, or else the first that works, or else `booted`. */
export function chooseWorkload(booted: Attempt, trials: Trials): Attempt {
  const plain = new WorkloadChoice(booted, trials);
  const choices = [plain];
  const seedScript = findSeedScript(booted.plan.application);
  // A registration may need rows, such as roles, and a test may log in as a seeded user.
  if (seedScript !== undefined && booted.plan.databases.some(({ kind }) => kind === 'postgres'))
    choices.push(new WorkloadChoice({ ...booted, plan: { ...booted.plan, seedScript } }, trials));
  let first: Attempt | undefined;
  for (const method of ['tryTests', 'tryDocuments'] as const)
    for (const choice of choices)
      for (const attempt of choice[method]()) {
        if (hasWritten(attempt)) return { ...attempt, unused: choice.unused };
        if (choice === plain) first ??= attempt;
      }
  return { ...(first ?? booted), unused: plain.unused };
}

class WorkloadChoice {
  readonly unused: string[] = [];
  private readonly booted: Attempt;
  private readonly trials: Trials;

  constructor(booted: Attempt, trials: Trials) {
    this.booted = booted;
    this.trials = trials;
  }

  *tryDocuments(): Generator<Attempt> {
    const { booted } = this;
    if (booted.boot.stage !== 'listening' || booted.plan.requests === undefined) return;
    for (const file of findDocumentFiles(booted.plan.application.directory))
      yield* this.tryDocument(booted, file);
    const url = this.trials.findServedDocument(booted);
    if (url !== undefined) yield* this.tryDocument(booted, url);
  }

  private *tryDocument({ plan, corrections }: Attempt, openApi: string): Generator<Attempt> {
    const attempt = improve({ ...plan, requests: { openApi } }, this.trials.boot, corrections);
    const { stage, output, statuses } = attempt.boot;
    if (stage === 'rejected') this.unused.push(output);
    else if (statuses.length > 0 && statuses.every((status) => status === 404))
      this.unused.push(`${openApi}: each of its operations has the status 404.`);
    else yield attempt;
  }

  *tryTests(): Generator<Attempt> {
    const { booted, trials, unused } = this;
    const { application, machine, databases } = booted.plan;
    const sources = readTests(application);
    const files = [...sources.keys()];
    const paths =
      application.runtime === 'go' ? [...new Set(files.map((each) => posix.dirname(each)))] : files;
    const untried = paths.splice(candidatesMax[application.runtime]);
    // Tests that start the application by themselves may work although its start script does not.
    const startsService = booted.boot.stage === 'listening' || isWorking(booted);
    if (paths.length === 0 || (!startsService && databases.length === 0)) return;
    if (untried.length > 0)
      unused.push(`${untried.length} more, such as ${untried[0]}, were not tried. tests() can take them.`);
    const env = { ...databaseUrlsIn(sources, booted.plan), ...booted.plan.env };
    const buildTag = /^\/\/go:build (\w*(?:integration|e2e|test)\w*)/m.exec(
      [...sources.values()].join('\n'),
    )?.[1];
    const plan = { ...booted.plan, env, startsService, buildTag };
    // One Go package that does not build would reject the others too.
    const groups = application.runtime === 'go' ? paths.map((path) => [path]) : [paths];
    const boots = groups.map((tests) => trials.boot({ ...plan, tests }));
    const useful = boots.flatMap((boot) => this.usefulFilesOf(boot));
    if (useful.length === 0) return;
    const tests = useful.map(({ file }) => file);
    // The faults of a service that no test calls would be wasted. But it may be the one that migrates.
    if (!useful.some(({ services }) => services.includes(machine))) {
      const alone = improve({ ...plan, tests, startsService: false }, trials.boot, booted.corrections);
      if (usableTestsOf(alone.boot.testFiles) >= usableTestsOf(useful)) return yield alone;
    }
    // A boot with tests is slow, and that of all files has already shown what to correct.
    const trial = boots.length === 1 ? boots[0] : undefined;
    const chosen = improve({ ...plan, tests }, trials.boot, booted.corrections, trial);
    const isUntried = chosen.boot === trial && tests.length < paths.length;
    yield isUntried ? improve(chosen.plan, trials.boot, booted.corrections) : chosen;
  }

  /** Returns the files whose tests work and reach a machine, and notes the reason for each of the others. */
  private usefulFilesOf({ stage, output, testFiles, skips }: Boot): Boot['testFiles'] {
    if (stage === 'rejected') this.unused.push(output);
    const working = testFiles.filter((each) => usableTestsOf([each]) > 0);
    this.unused.push(...skips);
    for (const { file, tests } of testFiles) {
      const { name, failure } = tests.find(({ failed }) => failed > 0) ?? {};
      if (failure !== undefined)
        this.unused.push(`${file}${name ? ` "${name}"` : ''}: it fails without faults: ${failure}`);
    }
    const isolated = working.filter(({ services }) => services.length === 0).map(({ file }) => file);
    if (isolated.length > 0) this.unused.push(`${isolated.join(', ')}: no usable test reaches a server.`);
    return working.filter(({ services }) => services.length > 0);
  }
}

/** Returns the text of each test file, the likeliest integration tests first. */
function readTests({ directory, runtime }: Application): Map<string, string> {
  const rankOf = ([file, text]: readonly [string, string]): number =>
    signsOfIntegration.filter((sign) => sign.test(file + text)).length;
  // A nested package, such as a front end, has its own runner and dependencies.
  const nested = directory.files().flatMap((file) => /^.+\/(?=(?:package\.json|go\.mod)$)/.exec(file) ?? []);
  const skipped = ['dist/', 'build/', 'out/', ...nested];
  return new Map(
    directory
      .files()
      .filter((file) => testFile[runtime].test(file) && !skipped.some((folder) => file.startsWith(folder)))
      .map((file) => [file, directory.text(file) ?? ''] as const)
      .filter(([, text]) => declaresTest.test(text) && !/from ["']detcd\b/.test(text))
      .sort((a, b) => rankOf(b) - rankOf(a)),
  );
}

/** Tests often have a variable of their own, such as `TEST_DATABASE_URL`, and are skipped without it. */
function databaseUrlsIn(
  sources: ReadonlyMap<string, string>,
  { databases, variables, application }: TestPlan,
): TestPlan['env'] {
  const urls = [...findMentions(sources), ...variables.filter(({ name }) => name.includes('TEST'))]
    .filter((each) => roleOf(each) === 'url')
    .map((each) => ({ ...each, value: '' }));
  const { env } = connect(databases, urls, application.runtime);
  return Object.fromEntries(Object.entries(env).filter(([name]) => urls.some((each) => each.name === name)));
}
