/**
 * Walks through every lesson that uses the stage, on a laptop and on a phone, and measures the picture at each
 * question and each answer. To look at the pictures too, set DETCD_PICTURES to a directory.
 */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lessons } from '../../viz/lessons/course.ts';
import { measureLabels } from './stage_labels.ts';
import { describePage } from './viewer_fixture.ts';

const sizes = [
  { width: 1366, height: 768 },
  { width: 390, height: 844 },
];

/**
 * The patterns that some picture of each lesson must match, at both sizes. The labels are joined with `|`.
 */
const subjects: Readonly<Record<string, readonly RegExp[]>> = {
  agree: [/x = 1 · old/, /no reply/],
  'one-dies': [/dead/, /x = 1 · old/],
  leader: [/1 vote\b/, /2 votes/],
  term: [/leader.*leader/, /term 3/],
  majority: [/x = 1.*x = 2|x = 2.*x = 1/, /3 votes/],
  log: [/x = 3/],
  election: [/vote\?/, /2 votes/],
  'split-vote': [/(1 vote\b.*){3}/, /3 votes/],
  prevote: [/1 pre-vote/, /term 5/],
  replication: [/key1 ?= ?v\d/, /ack \d/],
  snapshot: [/only in a snapshot/, /80 – \d+/],
  membership: [/learner/, /quorum 3 of 4/],
  'read-index': [/stale/, /read index\?/],
  watch: [/(\|25\b.*){3}/, /at revision \d/, /\|revision \d/],
  lease: [/\d\.\d s left/, /no lease/, /put lock if/],
  'v2-watch': [/error 401/, /at revision \d/],
  quota: [/of 160 KB/, /alarm NOSPACE/],
  'figure-8': [/committed/],
  redis: [/primary/, /x = 1/, /Sentinel: won the vote/],
  zookeeper: [/no \/x · stale/, /held back/],
  multiraft: [/locked keys/, /c\u2013\u2026/, /a=90/, /b=110/],
  gossip: [/n1 suspect/, /n1 is dead/],
};

const folder = process.env['DETCD_PICTURES'];

describePage('the picture of a lesson', (stage) => {
  const staged = lessons.filter(({ view }) => view === undefined);
  const cases = [
    ...staged.map((lesson) => ({ ...lesson, lang: 'en', theme: 'light' })),
    ...staged
      .filter(({ id }) => /^(?:majority|replication|quota)$/.test(id))
      .map((lesson) => ({ ...lesson, lang: 'zh', theme: 'dark' })),
  ];

  it.for(cases)(
    '$id in $lang shows its subject, and no label overlaps or is clipped',
    async ({ id, steps, lang, theme }) => {
      const { page, errors } = await stage.browser.open(
        `${stage.home}?lang=${lang}&theme=${theme}#lesson=${id}`,
        {
          reducedMotion: 'reduce',
        },
      );
      const seen = sizes.map((): string[] => []);
      for (let turn = 0; turn < 2 * steps.length; turn++) {
        await page.waitForSelector(turn % 2 === 0 ? '.choice:enabled' : '.lesson-answer');
        await page.waitForSelector('.ring-machines circle', { state: 'attached' });
        const text = (await page.locator('.lesson > h3 ~ p').first().textContent()) ?? '';
        // Start with the size that the window already has.
        for (const at of turn % 2 === 0 ? [0, 1] : [1, 0]) {
          const size = sizes[at] as (typeof sizes)[number];
          await page.setViewportSize(size);
          const { problems, texts } = await measureLabels(page);
          const name = `${id}-${lang}-${size.width}-${Math.floor(turn / 2) + 1}${turn % 2 === 0 ? 'q' : 'r'}`;
          // A name such as "c3" has a label of its own. A value such as "c3.103" is part of one.
          const isDrawn = (each: string): boolean =>
            texts.some((label) => (each.includes('.') ? label.includes(each) : label === each));
          const unseen = text.match(/\b[nc]\d(?:\.\d+)?\b/g)?.filter((each) => !isDrawn(each)) ?? [];
          expect.soft([...problems, ...unseen.map((each) => `not drawn: ${each}`)], name).toEqual([]);
          expect
            .soft(
              texts.filter((label) => /[^\u2013]…$/.test(label)),
              `cut off in ${name}`,
            )
            .toEqual([]);
          seen[at]?.push(texts.join('|'));
          if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}.jpg`), quality: 85 });
        }
        await page.keyboard.press('PageDown');
      }
      for (const pattern of lang === 'en' ? (subjects[id] ?? [/add this lesson to `subjects`/]) : [])
        for (const pictures of seen)
          expect
            .soft(
              pictures.some((each) => pattern.test(each)),
              String(pattern),
            )
            .toBe(true);
      expect(errors).toEqual([]);
      await page.close();
    },
  );
});
