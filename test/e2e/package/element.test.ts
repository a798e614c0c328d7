/** `detcd/element` in a Vite project that has installed the tarball. FIREFOX_PATH runs it in Firefox. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitMsMax } from '../../support/timeouts.ts';
import { describeInBrowser, TestBrowser } from '../browser/browser.ts';
import { figuresOf, listRefusals, strictPolicy } from '../browser/element_page.ts';
import { blocksOf, commandsOf, runCommand } from './documents.ts';
import { home, Job, sh, tarball, write } from './installed.ts';

const markup = '<img src=x onerror=alert(1)><b>bold</b>';
const guide = blocksOf('docs/how-to/embed-a-run.md');
const [plainPage = '', vitePage = ''] = guide.flatMap(({ language, text }) =>
  language === 'html' ? text : [],
);

const files = {
  'package.json': '{ "type": "module" }',
  'vite.config.js': `export default { build: { rolldownOptions: { input: ['index.html', 'guide.html'] } } };`,
  'app.js': `setInterval(() => console.log('${markup}'), 20);`,
  'markup.mjs': `import { node, none } from 'detcd';
    export default { machines: { app: node('./app.js') }, durationMs: 2000, *nemesis() {},
      check: ({ logs }) => none(logs().slice(0, 1)) };`,
  'public/plain.html': plainPage,
  'public/refusals.js': listRefusals,
  'guide.html': vitePage,
  'index.html': `<!doctype html>${strictPolicy}<link rel="icon" href="/refusals.js">
    <script src="/refusals.js"></script><script type="module" src="/main.js"></script>
    <button>Next</button><output></output>
    <detcd-run src="/markup.detcd" from="1s" to="1.5s"></detcd-run>
    <detcd-run src="/lost-write.detcd" view="stage"></detcd-run>
    <detcd-run src="/markup.detcd" view="steps"></detcd-run>`,
  'main.js': `import 'detcd/element';
    const stage = document.querySelector('[view=stage]');
    stage.addEventListener('timeupdate', () => (document.querySelector('output').value = stage.currentTime));
    document.querySelector('button').addEventListener('click', () => (stage.currentTime = 2.5));`,
};

describeInBrowser('<detcd-run> in a Vite project', () => {
  const project = join(home(), 'post');
  let [server, browser]: [Job?, TestBrowser?] = [];
  const open = (path: string) =>
    (browser as TestBrowser).open(/http:\S+/.exec(server?.output ?? '')?.[0] + path);
  const run = (line: string, code = 0): Promise<void> =>
    runCommand({ line, code, expectedOutput: [] }, project, []);

  beforeAll(async () => {
    write(project, files);
    await run(`npm install --no-audit --no-fund --ignore-scripts vite ${tarball()}`);
    for (const { language, text } of guide)
      for (const { line, code } of language === 'sh' ? commandsOf(language, text) : [])
        await run(line, code ?? 0);
    await run('npx detcd run markup.mjs --out runs/markup', 1);
    await run('cp runs/markup/trace.detcd public/markup.detcd && npx vite build');
    server = new Job('npx vite preview --host 127.0.0.1', project);
    await server.prints(/http:\S+\s/);
    browser = await TestBrowser.launch();
  }, 1_200_000);

  afterAll(() => Promise.all([browser?.close(), server?.stop()]), waitMsMax);

  it('shows three views under a strict policy, follows a script, and keeps markup as text', async () => {
    const { page, errors } = await open('');
    const poll = (read: () => Promise<unknown>) => expect.poll(read, { timeout: waitMsMax });
    expect(await figuresOf(page)).toEqual(['timeline', 'stage', 'steps']);
    const stage = page.locator('[view=stage]');
    const before = await stage.locator('.figure-headline').textContent();
    await page.getByRole('button', { name: 'Next' }).click();
    await poll(() => page.locator('output').textContent()).toBe('2.5');
    expect(await page.locator('.figure-bar b').allTextContents()).toEqual(['1.000 s', '2.500 s']);
    expect(await stage.locator('.figure-headline').textContent()).not.toBe(before);
    await stage.locator('input').press('Home');
    await poll(() => page.locator('output').textContent()).toBe('0');

    expect(await page.locator('.step.is-log').first().textContent()).toContain(markup);
    const { y = 0, height = 0 } = (await page.locator('.lane-label.machine').boundingBox()) ?? {};
    // The log lines are about 60 pixels apart.
    let x = 400;
    const pointAtNext = async (): Promise<string | null> => {
      await page.mouse.move(400 + ((x += 7) % 140), y + height / 4);
      return page.locator('.tooltip').textContent();
    };
    await poll(pointAtNext).toContain(markup);
    expect(await page.locator('img, b:text-is("bold")').count()).toBe(0);
    expect([errors, await page.evaluate('refused')]).toEqual([[], []]);
    await page.close();
  });

  it.for(['guide.html', 'plain.html'])("shows the guide's %s", async (path) => {
    const { page } = await open(path);
    expect(await figuresOf(page)).toEqual(['timeline', 'steps']);
    await page.close();
  });

  it('can be imported in Node, and its script carries its licences', async () => {
    expect(await sh(`node --input-type=module -e "import 'detcd/element'"`, project)).toEqual({
      code: 0,
      output: '',
    });
    expect(readFileSync(join(project, 'public/detcd-run.js'), 'utf8')).toMatch(/## zod .*MIT/);
  });
});
