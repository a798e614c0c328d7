import { programs } from 'detcd/programs';
import { simTest, unique } from 'detcd/vitest';

const counting = (env: Record<string, string>) =>
  programs({
    etcd: { members: 3 },
    machines: {
      store: { program: './store.ts', env },
      worker: { program: './worker.ts', count: 2, env: { ETCD: 'etcd:2379' }, mayFail: true },
    },
    *story(story) {
      for (;;) {
        yield* story.sleepBetween(500, 2000);
        const worker = story.random.pick(story.machines('worker'));
        story.pause(worker); // a long garbage collection
        yield* story.sleep(5000);
        story.resume(worker);
      }
    },
    check: ({ notes }) => [unique(notes('stored').map((note) => note.value)), notes('stored').length > 10],
  });

simTest('a lock alone loses updates', { ...counting({}), seeds: 4, finds: /came twice/ });
simTest('with fencing none is lost', { ...counting({ FENCING: 'on' }), seeds: 4 });
