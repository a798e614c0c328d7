/** The runs that a command makes besides its main one show progress too. */
import { afterEach, expect, it, vi } from 'vitest';
import { StepProgress } from '../../cli/shared/step_progress.ts';
import { detcdHere } from './run_here.ts';

afterEach(() => void vi.restoreAllMocks());

it.each([
  { args: ['run'], lines: ['check  looking for leaks'] },
  { args: ['replay', '--at', '500ms'], lines: ['fork  repeating the original', 'fork  running the fork'] },
])('detcd $args names its slow steps', { tags: 'slow' }, ({ args, lines }) => {
  let elapsedMs = 0;
  vi.spyOn(StepProgress.prototype, 'elapsedMs', 'get').mockImplementation(() => (elapsedMs += 5000));
  const { err } = detcdHere(...args, 'split-vote', '--duration', '1s', '--no-out');
  for (const line of lines) expect(err).toContain(line);
});

it('prints one line of a phase into a pipe, and then a rare sign of life', () => {
  let elapsedMs = 0;
  vi.spyOn(StepProgress.prototype, 'elapsedMs', 'get').mockImplementation(() => elapsedMs);
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const progress = new StepProgress('explain');
  for (; elapsedMs < 60_000; elapsedMs += 1000) progress.show(`replay ${elapsedMs / 1000}`);
  progress.clear();
  expect(write.mock.calls).toEqual([['explain  replay 3\n'], ['explain  replay 33\n']]);
});
