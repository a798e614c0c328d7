/**
 * Scans a large history file on further cores. The file's reader goes from the start, and the threads take
 * segments from the end, until they meet:
 *
 *     reader  ------------>           <-- threads
 *     file    | 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 |
 *
 * The reader never waits. It scans a segment itself if that has not arrived, so a thread that is slow or
 * fails only costs time. checkers/history/scanned_ahead.ts explains why the result is that of one thread.
 */
import { availableParallelism } from 'node:os';
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startThread } from '../../core/host/threads.ts';
import type { ScannedSegment } from '../checkers/history/scanned_ahead.ts';

const segmentBytes = 1 << 21;
/**
 * A thread must start, compile the scanner again and hand over its events. For a third of this size, that was
 * measured to cost the reader as much time as it saves.
 */
const bytesPerThread = 384 << 20;
/** The reader adopts every event itself, so more threads would gain little. */
const threadsMax = 3;

/** The data of scan_thread.ts. */
export interface ScanTask {
  /** The file's descriptor. */
  readonly file: number;
  readonly isJson: boolean;
  readonly segmentBytes: number;
  /**
   * Shared cells with numbers of segments: the last that a thread took, and the one that the reader is in.
   */
  readonly lastClaimed: Int32Array;
  readonly reached: Int32Array;
  /** It gets the number of each scanned segment, and its result. */
  readonly port: MessagePort;
}

/** A source of segments that have been scanned ahead. */
export interface Segments {
  /** Returns the segment that has a position, if it has arrived. It drops the segment before. */
  at(position: number): ScannedSegment | undefined;
  stop(): void;
}

/** Returns null if the file is too small for a thread, or if there is only one core. */
export function startScanThreads(file: number, fileBytes: number, isJson: boolean): Segments | null {
  const count = Math.min(Math.floor(fileBytes / bytesPerThread), availableParallelism() - 1, threadsMax);
  if (count < 1) return null;
  const cell = (): Int32Array => new Int32Array(new SharedArrayBuffer(4));
  const [lastClaimed, reached] = [cell().fill(Math.ceil(fileBytes / segmentBytes)), cell()];
  const threads = Array.from({ length: count }, (): { thread: Worker; port: MessagePort } => {
    const { port1, port2: port } = new MessageChannel();
    const workerData: ScanTask = { file, isJson, segmentBytes, lastClaimed, reached, port };
    const thread = startThread('scan', { workerData, transferList: [port] });
    // The reader reports whatever is wrong with the file.
    thread.on('error', () => undefined).unref();
    return { thread, port: port1 };
  });
  const arrived = new Map<number, ScannedSegment>();
  return {
    at(position) {
      const number = Math.floor(position / segmentBytes);
      arrived.delete(number - 1);
      Atomics.store(reached, 0, number);
      if (number >= Atomics.load(lastClaimed, 0) && !arrived.has(number))
        for (const { port } of threads)
          for (let next; (next = receiveMessageOnPort(port)) !== undefined;)
            arrived.set(...(next.message as [number, ScannedSegment]));
      return arrived.get(number);
    },
    stop() {
      for (const { thread, port } of threads) {
        port.close();
        void thread.terminate();
      }
    },
  };
}
