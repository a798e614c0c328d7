import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasEtcd } from '../../support/etcd_process.ts';
import { sequences } from '../../core/serve/sequences.ts';
import { inAnyOrder, Side } from './sides.ts';
import { moreSequences } from './steps.ts';

describe.runIf(hasEtcd)('detcd etcd ctl and etcdctl print the same output against detcd and etcd', () => {
  let sides: readonly Side[] = [];

  beforeAll(async () => {
    sides = await Side.startAll();
  });

  afterAll(async () => {
    for (const side of sides) await side.end();
  });

  for (const [name, steps] of Object.entries({ ...moreSequences, ...sequences })) {
    it(name, async () => {
      // Ignore the order of member lists. They are sorted by id, and the two servers assign different ids.
      const ordered = (text: string): string => (name === 'members' ? inAnyOrder(text) : text);
      const differences: unknown[] = [];
      for (const step of steps) {
        // Skip `version`, because each program prints its own version number.
        if (step.args[0] === 'version') continue;
        const command = step.args.join(' ');
        const [expected, ...found] = await Promise.all(
          sides.map(async (side) => ({ side: side.name, output: ordered(await side.take(step)) })),
        );
        for (const { side, output } of found)
          if (output !== expected?.output)
            differences.push({ side, command, output, expected: expected?.output });
      }
      expect(differences).toEqual([]);
    });
  }
});
