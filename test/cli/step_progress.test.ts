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
