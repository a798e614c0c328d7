#!/usr/bin/env node
/**
 * A member panics if an automatic compaction is due during its initial corruption check.
 *
 * NewServer starts the compactor, but only Start creates the table in which a proposal waits. The check runs
 * in between, and waits up to 7 s for a silent peer. So this needs a retention of a few seconds.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { call, main, print, start } from '../cluster.ts';

const flags = { 'feature-gates': 'InitialCorruptCheck=true', 'auto-compaction-retention': '2s' };

await main('the compactor proposed before the server had started', async (directory) => {
  await using stack = new AsyncDisposableStack();
  const [first, second] = [1, 2, 3].map((member) => stack.use(start(member, 3, directory)));
  await call(1, 'kv/put', { key: 'YQ==' });
  await first?.stop('SIGTERM');
  second?.child.kill('SIGSTOP');
  const lines: string[] = [];
  stack.use(start(1, 3, directory, (line) => lines.push(line), flags));
  await sleep(6000);
  const panic = lines.slice(lines.findIndex((line) => line.startsWith('panic: ')));
  const frame = panic.find((line) => line.includes('v3compactor.'));
  if (frame !== undefined) print(`${panic[0]}, below ${frame}`);
  return frame !== undefined;
});
