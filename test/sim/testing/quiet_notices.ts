import { beforeEach, vi } from 'vitest';

/** Drops the notices of the failures that a file's tests provoke, which would look like failing tests. */
export function hideFailureNotices(): void {
  beforeEach(() => {
    const write = process.stderr.write.bind(process.stderr);
    const spy = vi
      .spyOn(process.stderr, 'write')
      .mockImplementation((text) => /^seed \S+ fails /.test(String(text)) || write(text));
    return () => spy.mockRestore();
  });
}
