/** The entry point of a thread that scans segments of a history file (scan_threads.ts). */
import { readSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { chunksBetween, defaultBlockBytes, type ReadAt, scanSegment } from './history_blocks.ts';
import type { ScanTask } from './scan_threads.ts';

const { file, isJson, segmentBytes, lastClaimed, reached, port } = workerData as ScanTask;
const read: ReadAt = (into, position) => readSync(file, into, 0, into.length, position);

for (let number; (number = Atomics.sub(lastClaimed, 0, 1) - 1) >= Atomics.load(reached, 0);) {
  const start = number * segmentBytes;
  const segment = scanSegment(chunksBetween(read, start, start + segmentBytes, defaultBlockBytes), isJson);
  const { events, stamps, values } = segment;
  port.postMessage(
    [number, segment],
    [events.buffer, stamps.buffer, values.rows.buffer, values.bytes.buffer],
  );
}
