// Samples the allocations of the main thread, for count.ts, which preloads this file. The profile goes to the
// directory of the coverage files.
import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { syncBuiltinESMExports } from 'node:module';
import { GCProfiler, setFlagsFromString } from 'node:v8';
import threads, { isMainThread } from 'node:worker_threads';

if (isMainThread) {
  // detcd turns off Node's coverage in the thread of the simulated programs, but its work there counts too.
  threads.Worker = class extends threads.Worker {
    constructor(...[file, options]: ConstructorParameters<typeof threads.Worker>) {
      const env = typeof options?.env === 'object' ? options.env : process.env;
      super(file, { ...options, env: { ...env, NODE_V8_COVERAGE: process.env['NODE_V8_COVERAGE'] } });
    }
  };
  syncBuiltinESMExports();
  const session = new Session();
  session.connect();
  const collected = { includeObjectsCollectedByMajorGC: true, includeObjectsCollectedByMinorGC: true };
  // At this interval, the sampling error of a file is a seventh of the rise that compare.ts rejects.
  session.post('HeapProfiler.startSampling', { samplingInterval: 4096, ...collected });
  const collections = new GCProfiler();
  collections.start();
  process.on('exit', () => {
    // Only a collection reports the bytes that were allocated since the last one.
    globalThis.gc?.();
    // Writing the profile is not part of the work.
    setFlagsFromString('--no-trace-gc-nvp');
    // Only a collection frees a buffer, so all growth between two of them is allocation.
    let [bufferBytes, keptBytes] = [0, 0];
    for (const { beforeGC, afterGC } of collections.stop().statistics) {
      bufferBytes += Math.max(0, beforeGC.heapStatistics.externalMemory - keptBytes);
      keptBytes = afterGC.heapStatistics.externalMemory;
    }
    session.post('HeapProfiler.stopSampling', (error, result) => {
      if (error !== null) throw error;
      writeFileSync(
        `${process.env['NODE_V8_COVERAGE']}/heap.json`,
        JSON.stringify({ head: result.profile.head, bufferBytes }),
      );
    });
  });
}
