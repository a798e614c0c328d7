/** The report of a run of Go tests. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { folderWith, hasGo } from '../../sim/runtimes/go/support.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';

describePage('the report of a test run', (stage) => {
  it.runIf(hasGo)('shows the waiting lines of a hang and the tests, and links to the timeline', async () => {
    const cwd = folderWith({
      'go.mod': 'module example.com/a\ngo 1.27\n',
      'a_test.go': `package a
        import "testing"
        func TestFine(t *testing.T) {}
        func TestHang(t *testing.T) {
          jobs := make(chan int)
          for range 3 { go func() { <-jobs }() }
          select { case <-jobs: case <-make(chan int): }
        }`,
    });
    detcdIn(cwd, 'run', '.', '--out', 'saved');
    const { page, errors } = await stage.browser.open(pathToFileURL(join(cwd, 'saved/report.html')).href);
    await page.waitForSelector('.test-run');
    const rows = await page.locator('.test-sections tbody tr').allInnerTexts();
    expect(rows.map((row) => row.replaceAll(/\s+/g, ' ').trim())).toEqual([
      '1 waiting in a select a/a_test.go:7 TestHang',
      '3 receiving from a channel a/a_test.go:6 TestHang.func1 a/a_test.go:6',
      'failed TestHang',
      'passed TestFine',
    ]);
    expect(await axeViolations(page)).toEqual([]);
    await page.locator('.to-timeline').click();
    expect(await page.locator('.summary-lead').innerText()).toBe('1 passed, 1 failed');
    expect(await page.locator('.run').innerText()).not.toMatch(/idle|throughput|latency/);
    await page.keyboard.press('s');
    await page.locator('.live', { hasText: 'no machines' }).waitFor({ state: 'attached' });
    await page.evaluate(`location.hash += '&stage'`);
    await page.locator('.address-notice', { hasText: 'this run has no machines' }).waitFor();
    expect(await page.locator('.ring-view').count()).toBe(0);
    await page.getByRole('button', { name: 'Close', exact: true }).click();
    await page.locator('.to-report').click();
    await page.waitForSelector('.test-run');
    await page.close();
    expect(errors).toEqual([]);
  });
});
