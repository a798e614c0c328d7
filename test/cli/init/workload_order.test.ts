/** The boots that `detcd init` spends on choosing a workload. Each can take many seconds. */
import { expect, it } from 'vitest';
import { findApplication } from '../../../cli/init/application.ts';
import type { Boot } from '../../../cli/init/boot.ts';
import { planTest, type TestPlan } from '../../../cli/init/plan.ts';
import { chooseWorkload } from '../../../cli/init/workloads.ts';
import { directoryWith, service } from './projects.ts';

/** Only api.test.js calls the service, and it writes only to a seeded database. */
const bootOf = ({ tests = [], seedScript }: TestPlan): Boot =>
  ({
    stage: 'listening',
    output: '',
    serverOutput: '',
    listeners: [],
    statuses: [200],
    obstacles: [],
    skips: [],
    violations: [],
    exercised: { written: seedScript === undefined ? [] : ['users'] },
    testFiles: tests.map((file) => ({
      file,
      tests: [{ passed: 1, failed: 0 }],
      services: file === 'api.test.js' ? ['api'] : [],
    })),
  }) as unknown as Boot;

it.each([
  ['once if all files are kept', {}, [1, 1]],
  ['again without a file that is left out', { 'unit.test.js': "it('b')" }, [2, 1, 2, 1]],
])('the tests get the seed script before any document is tried, and boot %s', (_, more, expected) => {
  const files = {
    '.env.example': 'DATABASE_URL=postgres://localhost/shop',
    'prisma/seed.js': '',
    'openapi.json': { openapi: '3.0.0' },
    'api.test.js': "it('a')",
    ...more,
  };
  const plan = planTest(findApplication(directoryWith(service(files))));
  const fileCounts: (number | undefined)[] = [];
  const boot = (each: TestPlan): Boot => {
    fileCounts.push(each.tests?.length);
    return bootOf(each);
  };
  const chosen = chooseWorkload(
    { plan, boot: bootOf(plan), corrections: [] },
    { boot, findServedDocument: () => undefined },
  );
  expect(chosen.plan).toMatchObject({ tests: ['api.test.js'], seedScript: 'node prisma/seed.js' });
  expect(fileCounts).toEqual(expected);
});
