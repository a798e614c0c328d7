import { expect, it } from 'vitest';
import { programWith, viewProject } from '../../cli/viewed_project.ts';
import { describePage } from './viewer_fixture.ts';

describePage("a user's protocol on the stage", (stage) => {
  it('follows each save, keeps the faults injected by hand, and survives errors', async () => {
    const { address, save } = await viewProject();
    const { page, errors } = await stage.browser.open(`${address}&members=5&seed=3`, {
      reducedMotion: 'reduce',
    });
    const shows = (selector: string, hasText: string | RegExp): Promise<void> =>
      page.locator(selector, { hasText }).first().waitFor();
    const machine = (label: string) => page.locator(`.ring-machines [aria-label^="${label}"]`);

    await machine('n1: leader term 1').waitFor();
    expect(await page.locator('.ring-view text', { hasText: 'first 1' }).count()).toBe(5);
    await machine('n5:').click();
    await page
      .getByRole('menuitem', { name: /power loss/ })
      .first()
      .click();
    await machine('n5: down').waitFor();

    save('program.ts', programWith('second', 'const = 1;'));
    await shows('.file-notice', 'program.ts:4');
    await shows('.ring-view', 'first 1');

    save('program.ts', programWith('second', 'for (;;);'));
    await shows('.file-notice', 'endless loop');

    save(
      'program.ts',
      programWith('third', 'if (machine.number === 2) machine.after(900, () => log[5].term);'),
    );
    await shows('.ring-view', 'third 1');
    await shows('.live-status', /n2 threw TypeError.*\(program\.ts:4\)/);
    await shows('.file-notice', '1 of 1');
    await machine('n5: down').waitFor();
    expect(page.url()).toContain('members=5&seed=3');

    // A finished run gets its views from a replay, and a save does not discard it.
    await page.getByRole('button', { name: 'Finish and check' }).click();
    await page.locator('.to-stage:visible').click();
    await page.locator('.ring-bar input').fill('500');
    await shows('.ring-view', 'third 1');
    const usurper =
      "if (machine.number === 2) machine.after(900, () => machine.show({ role: 'leader', term: 1 }));";
    save('program.ts', programWith('fourth', usurper));
    await page.getByRole('button', { name: 'Close it and run the new version' }).click();
    await shows('.ring-view', 'fourth 1');
    await shows('.live-status', /n1 and n2 were both leader in term 1\s+Raft paper 5\.2/);
    await page.getByRole('button', { name: 'Start again without them' }).click();
    await machine('n5: follower').waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });
});
