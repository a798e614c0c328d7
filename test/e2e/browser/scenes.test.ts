import { fileURLToPath } from 'node:url';
import { beforeAll, expect, it } from 'vitest';
import { syntheticRun } from '../../viz/synthetic_trace.ts';
import { drawn } from './browser.ts';
import { differs } from './picture.ts';
import { type Scene, scenesOf } from './scenes.ts';
import { describePage } from './viewer_fixture.ts';

const folder = new URL('./scenes/', import.meta.url);
const width = 480;
const run = { events: 20_000, seed: 7, members: 3, clients: 2 };

/**
 * Fonts differ between machines, and label widths affect layout. So this script hides text, fakes its width
 * and fixes the timeline's size.
 */
const noLetters = `
  const proto = CanvasRenderingContext2D.prototype;
  proto.fillText = proto.strokeText = () => {};
  proto.measureText = function (text) { return { width: text.length * 0.55 * parseFloat(/([\\d.]+)px/.exec(this.font)[1]) }; };
  addEventListener('DOMContentLoaded', () => document.head.append(Object.assign(document.createElement('style'), { textContent: \`
    .timeline { position: fixed !important; inset: 0 auto auto 0; z-index: 100; width: ${width}px !important; height: var(--height, 280px) !important; background: var(--bg); }
    .timeline .gutter *, svg text { visibility: hidden !important; }
    .tooltip { display: none !important; }\` })));`;

describePage('screenshots of the lanes', (stage) => {
  beforeAll(async () => {
    await stage.browser.runFirst(noLetters);
    stage.files.trace('small.detcd', run);
    stage.files.trace('big.detcd', { ...run, events: 60_000 });
  });

  async function shoot({ trace, link, keys, height = 280 }: Scene, theme: string): Promise<Buffer> {
    const { page } = await stage.browser.open(
      `${stage.home}?theme=${theme}#trace=traces/${trace}.detcd&${link}`,
    );
    await page.waitForSelector('.facts');
    await page.evaluate(`document.body.style.setProperty('--height', '${height}px')`);
    await drawn(page);
    // oxlint-disable-next-line no-await-in-loop
    for (const key of keys) await page.keyboard.press(key);
    await drawn(page);
    const shot = await page.screenshot({ clip: { x: 0, y: 0, width, height }, animations: 'disabled' });
    await page.close();
    return shot;
  }

  const scenes = scenesOf(syntheticRun(run)).flatMap((scene) =>
    ['light', 'dark'].map((theme) => ({ ...scene, theme })),
  );

  it.each(scenes)('match their baseline: $name, $theme', async (scene) => {
    const baseline = fileURLToPath(new URL(`${scene.name}-${scene.theme}.png`, folder));
    expect(differs(baseline, await shoot(scene, scene.theme))).toBeNull();
  });
});
