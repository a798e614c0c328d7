/** Stops a run before its programs fill the heap of this worker thread, which V8 would end. */
import { HeapGauge } from '../../../world/host_memory.ts';
import type { NodeProcess } from '../process.ts';

const turnsPerCheck = 8;

/** Returns a function to call before each turn. It must be created before Node's APIs are replaced. */
export function watchHeap(youngBytes: number): (process: NodeProcess) => void {
  const heap = new HeapGauge(youngBytes);
  let turns = 0;
  return (process) => {
    if (++turns % turnsPerCheck === 0 && heap.isFull()) process.system.send.reportFullHeap(heap.limitBytes);
  };
}
