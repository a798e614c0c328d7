import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

/** Counts the pixels of the lanes that have the colour of a CSS variable, as has the one `height` below. */
function pixelsOf(page: Page, variable: string, height: number): Promise<number> {
  return page.evaluate(`(() => {
    const color = parseInt(getComputedStyle(document.body).getPropertyValue('${variable}').slice(1), 16);
    const canvas = document.querySelector('canvas.lanes');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    const matches = (at) => ((data[at] << 16) | (data[at + 1] << 8) | data[at + 2]) === color;
    let count = 0;
    for (let at = 0; at < data.length; at += 4) if (matches(at) && matches(at + 4 * canvas.width * ${height})) count++;
    return count;
  })()`);
}

describePage('the timeline’s colours', (stage) => {
  it.each(['light', 'dark'])(
    'are the report’s for a fault, and one for a leader at every zoom: %s',
    async (theme) => {
      const link = `${stage.home}?theme=${theme}#scenario=leader-failover&seed=1`;
      const { page, errors } = await stage.browser.open(link);
      await page.waitForSelector('.legend .leader-band');
      expect(await pixelsOf(page, '--cause', 10)).toBeGreaterThan(0);
      const fillOf = (name: string) =>
        page.evaluate(`getComputedStyle(document.querySelector('.legend .${name}')).fill`);
      expect(await fillOf('partitioned')).not.toBe(await fillOf('active-fault'));
      expect(await axeViolations(page, ['color-contrast'])).toEqual([]);
      const leaderPixels = async (window: string): Promise<number> => {
        if (window !== '') await page.goto(link + window);
        await drawn(page);
        // Arrows can have the same colour, but they are thin.
        return pixelsOf(page, '--accent', 8);
      };
      expect(await leaderPixels('')).toBeGreaterThan(1000);
      expect(await leaderPixels('&from=2e9&to=6e9')).toBeGreaterThan(1000);
      expect(await leaderPixels('&from=2e9&to=2.1e9')).toBeGreaterThan(1000);
      expect(errors).toEqual([]);
      await page.close();
    },
  );
});
