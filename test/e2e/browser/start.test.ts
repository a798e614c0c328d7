import { expect, it } from 'vitest';
import { subjects } from '../../../scenarios/listing/subjects.ts';
import { lessons } from '../../viz/lessons/course.ts';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';

const machine = (lane: number): string => `.home-cluster [data-lane="${lane}"]`;

describePage('the start page', (stage) => {
  it.each([
    [1366, 768, 'light'],
    [390, 844, 'dark'],
  ])(
    'has the cluster and both entry points on its first screen, at %i x %i, %s',
    async (width, height, theme) => {
      const { page, errors } = await stage.browser.open(`${stage.home}?theme=${theme}`, {
        reducedMotion: 'reduce',
      });
      await page.setViewportSize({ width, height });
      await page.waitForSelector(machine(1));
      const wanted = page.locator('.home-actions a, .home-cluster [data-lane], .home-bar a[href^="docs/"]');
      expect(await wanted.count()).toBe(8);
      const boxes = await Promise.all((await wanted.all()).map((each) => each.boundingBox()));
      expect(boxes.filter((box) => box === null || box.y + box.height > height)).toEqual([]);
      expect(await page.evaluate('document.documentElement.scrollHeight')).toBeLessThan(4 * height);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
      expect(await accessProblems(page)).toEqual([]);
      expect(await axeViolations(page)).toEqual([]);
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('draws a fault of the visitor on the timeline of its cluster', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.locator(machine(1)).click({ force: true });
    await page.locator('.home-timeline [data-lane="1"]', { hasText: 'down' }).waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });

  it('explains a failing test, down to the source of a step', async () => {
    const { page } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.locator('.home-report .step', { hasText: 'get charged' }).first().click();
    expect(await page.locator('.home-report .step-details').innerText()).toContain("etcd.get('charged')");
    await page.close();
  });

  it('has a key to the cluster, and keeps the button for the animation apart from the faults', async () => {
    const { page } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    expect(await page.locator('.home-key').innerText()).toMatch(/x = 1\s+stored[^]*no x[^]*time until/);
    const [faults, picture, button] = await Promise.all(
      ['.home-tools', '.home-cluster svg', '.home-playback button'].map(
        async (each) => (await page.locator(each).boundingBox())?.y ?? Number.NaN,
      ),
    );
    expect(faults).toBeLessThan(picture as number);
    expect(button).toBeGreaterThan(picture as number);
    await page.close();
  });

  it('leads to the scenarios, whose filter survives a visit to a run', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.getByRole('link', { name: 'Scenarios', exact: true }).click();
    await page.waitForSelector('.try a');
    const headings = page.locator('.catalogue-groups h2');
    expect((await headings.allInnerTexts()).slice(0, -1)).toEqual(Object.values(subjects));
    await page.getByRole('button', { name: subjects.clocks }).click();
    expect(await page.locator('.try a').allInnerTexts()).toEqual(['clock-drift', 'clock-steps']);
    await page.locator('.find').fill('Freeze jumps');
    await page.locator('.try a').click();
    await page.waitForURL(/scenario=clock-steps/);
    await page.goBack();
    await page.getByText(/^1 of \d+ scenarios/).waitFor();
    expect(await headings.allInnerTexts()).toEqual([subjects.clocks]);
    await page.locator('.find').fill('no such word');
    await page.getByText('No scenario matches').waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });

  it('leads to the lessons, which have thumbnails and precede the features for teachers', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.locator('.entry-card').first().click();
    await page.waitForSelector('.lesson-cards + .for-teachers');
    expect(await page.locator('.lesson-card').count()).toBe(lessons.length);
    // Firefox loads a lazy image only when it is nearly in view.
    await page.locator('.lesson-card img').first().scrollIntoViewIfNeeded();
    await page.waitForFunction(`document.querySelector('.lesson-card img').naturalWidth === 480`);
    expect(await accessProblems(page)).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('does not start its animation if the user leaves before the simulator loads', async () => {
    stage.files.trace('next.detcd', { events: 2000 });
    const { page, errors, requests } = await stage.browser.open('about:blank');
    const left = page.waitForSelector('.run');
    await page.route('**/run_worker*', async (route) => {
      await left;
      // The worker may have been terminated by now.
      await route.continue().catch(() => undefined);
    });
    await page.goto(stage.home);
    await page.waitForSelector('.entry-card');
    const simulators = (): string[] => requests.filter((address) => address.includes('run_worker'));
    await expect.poll(simulators).toHaveLength(1);
    await page.evaluate(`location.hash = 'trace=traces/next.detcd'`);
    await left;
    await page.waitForTimeout(3000);
    expect(simulators()).toHaveLength(1);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('stores values while a majority works, whichever faults the visitor injects', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    /** Clicks a machine, and returns the highest value that any machine then has. */
    const choose = async (lane: number, working: number): Promise<number> => {
      await page.locator(machine(lane)).click({ force: true });
      await page.locator('.home-health', { hasText: `${working} of 5` }).waitFor();
      const labels = await page
        .locator('.home-cluster [data-lane]')
        .evaluateAll((all) => all.map(({ ariaLabel }) => ariaLabel));
      return Math.max(...[...labels.join(' ').matchAll(/x = (\d+)/g)].map(([, value]) => Number(value)));
    };
    const first = await choose(1, 4);
    await page.getByRole('radio', { name: 'Disconnect' }).check();
    const second = await choose(2, 3);
    expect(second).toBeGreaterThan(first);
    await page.getByRole('radio', { name: 'Pause' }).check();
    // A put may have been committed just before the third fault.
    const third = await choose(3, 2);
    expect(third).toBeLessThanOrEqual(second + 1);
    await choose(2, 3);
    expect(await choose(1, 4)).toBeGreaterThan(third);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('animates only on request under reduced motion, and stops its simulator on navigation', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.waitForSelector('.home-cluster [aria-label*="decides"]');
    await page.getByRole('button', { name: 'Play animation' }).click();
    // The next put replaces this value. `waitForFunction` looks in every frame, so it cannot miss it.
    await page.waitForFunction(`document.querySelector('.home-cluster [aria-label*="x = 1"]') !== null`);
    await page.getByRole('button', { name: 'Stop animation' }).click();
    await page.getByRole('link', { name: 'Start the lessons' }).click();
    await page.getByRole('heading', { name: 'Why agree at all?' }).waitFor();
    await expect
      .poll(() => page.workers().filter((each) => each.url().includes('run_worker')))
      .toHaveLength(0);
    expect(errors).toEqual([]);
    await page.close();
  });
});
