import { expect, it } from 'vitest';
import { groupGoroutines } from '../../../../sim/runtimes/go/goroutine_groups.ts';

const own = (line: number, file = 'store.go') => ({
  file: `example.com/a/${file}`,
  line,
  function: 'a.work',
});
const library = { file: 'example.com/ab/pool.go', line: 7, function: 'ab.(*Pool).Get' };

it("lists the tests, the stalled goroutines, the module's groups by size, and then the others", () => {
  const goroutines = [
    ...Array.from({ length: 5 }, () => ({ state: 'select', stack: [library], createdAt: library })),
    { state: 'lock', stack: [own(1)], createdAt: own(9) },
    { state: 'lock', stack: [own(2)], createdAt: own(9) },
    { state: 'lock', stack: [library, own(2)], createdAt: own(9) },
    { state: 'preempted', stack: [own(3)], createdAt: own(9) },
    { state: 'receive', stack: [own(4), own(5, 'store_test.go')] },
    { state: 'runnable', stack: [], createdAt: own(8) },
  ].map((each, id) => ({ ...each, id }));
  expect(groupGoroutines(goroutines, 'example.com/a').map(({ fields }) => fields)).toMatchObject([
    { count: 1, state: 'receive', line: 'a/store.go:4', createdAt: '' },
    { count: 1, state: 'preempted', line: 'a/store.go:3' },
    { count: 2, state: 'lock', line: 'a/store.go:2', function: 'work' },
    { count: 1, state: 'lock', line: 'a/store.go:1' },
    { count: 5, state: 'select', line: 'ab/pool.go:7', function: '(*Pool).Get' },
    { count: 1, state: 'runnable', line: '', createdAt: 'a/store.go:8' },
  ]);
});
