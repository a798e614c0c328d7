import { expect, it, onTestFinished, vi } from 'vitest';
import { withHeartbeat } from '../../../core/host/heartbeat.ts';

it('nested work shares one printing thread, and later work gets another', async () => {
  const onWorker = vi.fn<() => void>();
  process.on('worker', onWorker);
  onTestFinished(() => void process.off('worker', onWorker));
  expect(withHeartbeat('outer', () => withHeartbeat('inner', () => 1))).toBe(1);
  expect(withHeartbeat('later', () => 2)).toBe(2);
  await new Promise(setImmediate);
  expect(onWorker).toHaveBeenCalledTimes(2);
});
