import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { beforeAll, expect, it } from 'vitest';
import { encodeRunFile } from '../../../sim/trace/codec.ts';
import { type MessageTypeName, messageTypeNames } from '../../../core/raft/message_names.ts';
import { argument, Kind } from '../../../sim/trace/kinds.ts';
import { syntheticRun } from '../../viz/synthetic_trace.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';
import { differs } from './picture.ts';

const folder = new URL('./scenes/', import.meta.url);
const size = { width: 480, height: 300 };

/** Fonts differ between machines, so this script hides text. It also fixes the picture's size. */
const noLetters = `addEventListener('DOMContentLoaded', () => document.head.append(Object.assign(document.createElement('style'), { textContent: \`
  .ring-view { contain: none !important; }
  .ring-pictures { position: fixed; inset: 0 auto auto 0; z-index: 100; width: ${size.width}px; height: ${size.height}px; background: var(--bg); }
  figcaption { display: none; }
  svg text { visibility: hidden; }\` })));`;

/** Synthetic runs, so that changes to the simulator do not affect the baselines. */
const runs = {
  five: syntheticRun({ events: 20_000, seed: 7, members: 5, clients: 2 }),
  many: syntheticRun({ events: 20_000, seed: 7, members: 15, clients: 3 }),
};

/** Returns a link to `ms` after the first event of a kind and, optionally, a message type. */
function after(kind: number, ms: number, type?: MessageTypeName, run: keyof typeof runs = 'five'): string {
  const { trace } = runs[run];
  const isMeant = (event: number): boolean =>
    trace.kinds[event] === kind &&
    (type === undefined || trace.arg(event, argument('send', 'type')) === messageTypeNames.indexOf(type));
  let event = 0;
  while (event < trace.length && !isMeant(event)) event++;
  if (event === trace.length) throw new Error(`the run has no event of kind ${kind}`);
  return `trace=traces/${run}.detcd&stage&t=${Math.round((trace.timesNs[event] as number) + ms * 1e6)}`;
}

const scenes = [
  { name: 'timers', theme: 'light', link: after(Kind.send, -100) },
  { name: 'votes', theme: 'light', link: after(Kind.send, 0.3, 'MsgVote') },
  { name: 'answers', theme: 'dark', link: after(Kind.send, 0.3, 'MsgVoteResp') },
  { name: 'appends', theme: 'light', link: after(Kind.send, 0.3, 'MsgApp') },
  { name: 'call', theme: 'dark', link: after(Kind.return, -0.3) },
  { name: 'crash', theme: 'light', link: after(Kind.crash, 300) },
  { name: 'lost', theme: 'dark', link: after(Kind.drop, -0.1) },
  { name: 'many', theme: 'dark', link: after(Kind.send, 0.3, 'MsgApp', 'many') },
  { name: 'beginner', theme: 'light', link: 'lesson=majority&step=2&shown' },
  { name: 'pair', theme: 'dark', link: 'lesson=prevote&shown' },
];

describePage('screenshots of the stage', (stage) => {
  beforeAll(async () => {
    await stage.browser.runFirst(noLetters);
    for (const [name, run] of Object.entries(runs))
      stage.files.write(`${name}.detcd`, gzipSync(encodeRunFile(run)));
  });

  it.each(['light', 'dark'])('match their baselines, five in the %s theme', async (theme) => {
    const { page } = await stage.browser.open(`${stage.home}?theme=${theme}#lessons`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 900, height: 500 });
    await page.waitForSelector('.lesson-card');
    const themed = scenes.filter((scene) => scene.theme === theme);
    expect(themed).toHaveLength(5);
    for (const { name, link } of themed) {
      await page.evaluate(
        `document.querySelector('.ring-view')?.remove(); location.hash = ${JSON.stringify(link)}`,
      );
      await page.waitForSelector('.ring-view:not([aria-busy]) .ring-machines circle');
      await drawn(page);
      const shot = await page.screenshot({ clip: { x: 0, y: 0, ...size }, animations: 'disabled' });
      expect.soft(differs(fileURLToPath(new URL(`stage-${name}.png`, folder)), shot), name).toBeNull();
    }
    await page.close();
  });
});
