import { describe, expect, it } from 'vitest';
import { injectedBugs } from '../../scenarios/bugs/registry.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { linkParams, sourceOf } from '../../viz/model/run_source.ts';
import { translatedMessage } from '../../viz/model/text.ts';
import { exhibitAddress, families, familyOf, translateExhibit } from '../../viz/page/gallery.ts';
import { galleryForPage } from '../../viz/worker/requests.ts';
import { inChinese } from './languages.ts';
import { ignoredTranslations } from './translated.ts';

const { exhibits, totals } = galleryForPage();

describe('the gallery', () => {
  it('lists every injectable bug in a family', () => {
    expect(exhibits.map(({ id }) => id).toSorted()).toEqual(injectedBugs.map(({ id }) => id).toSorted());
    const letters = families.map(([letter]) => letter);
    expect(exhibits.filter((exhibit) => !letters.includes(familyOf(exhibit)))).toEqual([]);
  });

  it('says that its rate is tuned', () => {
    expect(totals.message).toContain('tuned on these bugs');
  });

  it('has a runnable script for each real bug', () => {
    const without = exhibits.filter(({ code, script }) => code !== null && script === null);
    expect(without.map(({ id }) => id)).toEqual([]);
    for (const { script } of exhibits) {
      if (script === null) continue;
      expect(findScenario(script.scenario), script.scenario).toBeDefined();
      expect(script.schedule.length).toBeGreaterThan(0);
    }
  });

  it('uses the Chinese translation of every field, and of the search results', { tags: 'long' }, () => {
    const texts = inChinese(() =>
      exhibits
        .map(translateExhibit)
        .flatMap(({ title, cause, guarantee, missed, lesson, randomSearch: chance, script }) => [
          title,
          cause,
          guarantee,
          missed,
          lesson,
          ...(chance === null ? [] : [translatedMessage(chance)]),
          ...(script?.schedule ?? []),
        ]),
    );
    expect(ignoredTranslations(texts)).toEqual([]);
    const hunted = inChinese(() =>
      exhibits.map((exhibit) => translatedMessage(exhibit.randomSearch ?? undefined)).join(),
    );
    for (const text of [hunted, inChinese(() => translatedMessage(totals))])
      expect(text).toMatch(/\p{Script=Han}/u);
  });

  it('can be sent with postMessage', () => {
    expect(structuredClone(galleryForPage())).toEqual(galleryForPage());
  });

  it("links to a script's run, with its bug injected and described", () => {
    const exhibit = exhibits.find(({ id }) => id === 'local-reads');
    if (exhibit === undefined) throw new Error('no such bug');
    const address = new URL(`http://page/${exhibitAddress(exhibit) ?? ''}`);
    const noTrace = { getElementById: () => null };
    expect(sourceOf(address, noTrace)).toEqual({
      kind: 'live',
      request: {
        scenario: 'bug-local-reads',
        seed: exhibit.script?.seed,
        options: { bugs: ['local-reads'] },
      },
    });
    expect(linkParams(address).get('bug')).toBe('local-reads');
    expect(exhibitAddress({ ...exhibit, script: null })).toBeNull();
  });
});
