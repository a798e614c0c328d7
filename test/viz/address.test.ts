import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Address, withParams } from '../../viz/model/address.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** Binds a view with one parameter, which reports every change as a real view does. */
function open(fragment: string) {
  const bar = { href: `http://viewer.test/${fragment}`, writes: 0, earlier: [] as string[] };
  const address = new Address({
    get: () => bar.href,
    replace: (href) => void Object.assign(bar, { href, writes: bar.writes + 1 }),
    push: (href) => void Object.assign(bar, { href, earlier: [...bar.earlier, bar.href] }),
  });
  const view = {
    step: null as string | null,
    go(step: string | null) {
      view.step = step;
      address.update();
    },
    read: () => ({ step: view.step }),
    restore: (params: URLSearchParams) => view.go(params.get('step')),
  };
  address.bind(view);
  return { bar, address, view, hash: () => new URL(bar.href).hash };
}

it('restores a view without changing the address, and then follows the view', async () => {
  const { view, hash } = open('#run=a&plain&step=3');
  await vi.runAllTimersAsync();
  expect([view.step, hash()]).toEqual(['3', '#run=a&plain&step=3']);
  view.go('4');
  await Promise.resolve();
  expect(hash()).toBe('#run=a&plain=&step=4');
  view.go(null);
  await Promise.resolve();
  expect(hash()).toBe('#run=a&plain=');
});

it('never writes a change into the entry that the browser has moved to', async () => {
  const { bar, view, hash } = open('#run=a');
  view.go('4');
  bar.href = 'http://viewer.test/#run=b';
  await vi.runAllTimersAsync();
  expect(hash()).toBe('#run=b');
});

it.each([30, 401])('stays below the limit of Safari with a change every %i ms', async (everyMs) => {
  const { bar, view, hash } = open('#run=a');
  for (let atMs = 0; atMs < 30_000; atMs += everyMs) {
    view.go(String(atMs));
    await vi.advanceTimersByTimeAsync(everyMs);
  }
  await vi.runAllTimersAsync();
  expect(bar.writes).toBeLessThan(100);
  expect(hash()).toBe(`#run=a&step=${view.step}`);
});

it('goes to a place in a new entry, which keeps only the language and the theme', () => {
  const { bar, address, view, hash } = open('#run=a&lang=zh&t=5');
  view.go('2');
  address.go({ run: 'a', step: '3' });
  address.go({ run: 'a', step: '3' });
  expect([view.step, hash()]).toEqual(['3', '#run=a&step=3&lang=zh']);
  expect(bar.earlier).toEqual(['http://viewer.test/#run=a&lang=zh&t=5&step=2']);
});

it('removes and reports a refused value and an unknown name, but keeps those of a view', () => {
  const { address, hash } = open('?utm=1#run=a&step=3&size=big&colour=red&theme=dark');
  let refusals: readonly string[] = [];
  address.onRefusals = (messages) => (refusals = messages);
  expect(address.values.whole('size', 1, 9)).toBe(undefined);
  address.refuseOthers(['run']);
  expect(hash()).toBe('#run=a&step=3&theme=dark');
  expect(refusals).toEqual([
    'size=big: expected a whole number from 1 to 9',
    'colour=red: this page has no such parameter',
  ]);
});

it('removes a parameter from the query too', () => {
  const address = new URL('http://viewer.test/?sel=4&trace=a#to=9');
  expect(withParams(address, { sel: null }).href).toBe('http://viewer.test/?trace=a#to=9');
});
