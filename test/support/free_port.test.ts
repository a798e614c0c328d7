import { expect, it } from 'vitest';
import { freePort } from './free_port.ts';

it(
  'two allocators never return the same port, even if no server listens on it yet',
  { tags: 'slow' },
  async () => {
    // A second instance of the module stands for another test process.
    const path = './free_port.ts?other';
    const other = (await import(path)) as { freePort: typeof freePort };
    const ours = new Set<number>();
    const theirs = new Set<number>();
    for (let i = 0; i < 300; i++) {
      ours.add(await freePort());
      theirs.add(await other.freePort());
    }
    expect([...ours].filter((port) => theirs.has(port))).toEqual([]);
  },
);
