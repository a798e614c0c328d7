/** `npm start` and the build on demand, in one fresh clone. Each test continues where the last one ended. */
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { TestBrowser } from '../e2e/browser/browser.ts';
import { missingBrowser } from '../e2e/browser/chromium.ts';
import { hasOracle } from '../support/oracle.ts';
import { type Command, followBlocks } from '../e2e/package/documents.ts';
import { Job, sh } from '../e2e/package/installed.ts';
import { copyClone } from './fresh_clone.ts';

const hasBrowser = hasOracle('Chromium', missingBrowser === null, 'install it to have the report opened');

let clone: string;
beforeAll(() => copyClone((clone = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-clone-'))))));
afterAll(() => rmSync(clone, { recursive: true }));

/** Returns the progress lines and verdicts in a command's output, which has stdout and stderr in order. */
async function stepsOf(command: string): Promise<string[]> {
  const { code, output } = await sh(`${command} 2>&1`, clone);
  expect(code, output).toBe(0);
  return output.match(/^(?:installing \w+|building .*(?= \.\.\.)|PASSED)/gm) ?? [];
}

const report = (): string => join(clone, 'runs/leader-failover-1/report.html');

it('prints the verdict before it builds the viewer, and builds nothing else', async () => {
  expect(await stepsOf('NODE_ENV=production npm start')).toEqual([
    'installing dependencies',
    'building detcd',
    'PASSED',
    "building the report's viewer",
  ]);
  const built = readdirSync(join(clone, 'dist'), { recursive: true, encoding: 'utf8' });
  expect(built.filter((path) => /\.(?:map|d\.ts)$|^viz.assets/.test(path))).toEqual([]);
  expect(existsSync(report())).toBe(true);
});

it.runIf(hasBrowser)('writes a report that opens', async () => {
  const browser = await TestBrowser.launch();
  onTestFinished(() => browser.close());
  const { page, errors } = await browser.open(pathToFileURL(report()).href);
  await page.getByText(/\d+ checks passed/).click();
  await page.getByText('history/linearizability').waitFor();
  expect(errors).toEqual([]);
});

it("then runs the README's scenario, which prints what the README shows", async () => {
  const lineOf = ({ line }: Command): string | null => (line.includes('chaos.mjs') ? line : null);
  expect(await followBlocks('README.md', clone, [], lineOf)).toContain('chaos.mjs');
  expect(existsSync(join(clone, 'runs/chaos-1/report.html'))).toBe(true);
});

it('rebuilds nothing the second time, and only what an edit affects', async () => {
  expect(await stepsOf('npm start')).toEqual(['PASSED']);
  appendFileSync(join(clone, 'viz/page/app.ts'), '\n');
  expect(await stepsOf('npm start')).toEqual(['PASSED', "building the report's viewer"]);
  appendFileSync(join(clone, 'cli/main.ts'), '\n');
  expect(await stepsOf('npm start')).toEqual(['building detcd', 'PASSED']);
});

it('names the file of a syntax error, and recovers once it is fixed', async () => {
  const path = join(clone, 'cli/main.ts');
  const text = readFileSync(path, 'utf8');
  writeFileSync(path, `${text}const = 1;\n`);
  expect(await sh('npm start', clone)).toEqual({ code: 2, output: expect.stringContaining('cli/main.ts') });
  writeFileSync(path, text);
  expect(await stepsOf('npx detcd run leader-failover')).toEqual(['building detcd', 'PASSED']);
});

it('fails, and removes the old report, if the viewer does not build', async () => {
  const path = join(clone, 'viz/page/app.ts');
  const text = readFileSync(path, 'utf8');
  writeFileSync(path, `${text}const = 1;\n`);
  expect(await sh('npm start', clone)).toEqual({
    code: 2,
    output: expect.stringContaining("can't build the report"),
  });
  expect(existsSync(report())).toBe(false);
  writeFileSync(path, text);
  expect(await stepsOf('npm start')).toEqual(['PASSED', "building the report's viewer"]);
});

it('builds again what was deleted', async () => {
  for (const name of ['program', 'viz']) rmSync(join(clone, 'dist', name), { recursive: true });
  expect(await stepsOf('npx detcd run leader-failover')).toEqual([
    'building detcd',
    'PASSED',
    "building the report's viewer",
  ]);
});

it('builds once if two commands start together, even after a build was killed', async () => {
  rmSync(join(clone, 'dist/program'), { recursive: true });
  // No system has a process with this id.
  writeFileSync(join(clone, 'dist/stamps/lock'), String(2 ** 31 - 1));
  const steps = await Promise.all([1, 2].map((seed) => stepsOf(`npm start -- --seed ${seed}`)));
  expect(steps.flat().sort()).toEqual(['PASSED', 'PASSED', 'building detcd']);
});

it('builds the whole viewer and the fleet when a command needs them', async () => {
  const viewer = new Job('npx detcd view --no-open', clone);
  onTestFinished(() => viewer.stop());
  await viewer.prints(/http:\S+\n/);
  expect(await (await fetch(/http:\S+/.exec(viewer.output)?.[0] ?? '')).text()).toContain('./assets/');
  expect(await stepsOf('npx detcd fleet --help')).toEqual(['building the fleet']);
});
