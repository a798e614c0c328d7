/** Lets the watchdog (sim/watchdog) find a program that spins in this worker thread. */
import { threadId } from 'node:worker_threads';
import { readJavaScriptStack } from '../../../run/machines/spin.ts';
import { ownTaskId } from '../../../watchdog/cpu_time.ts';
import { installProbe } from '../../../watchdog/probe.ts';
import { claimCallState, sharedCallTable } from '../../../watchdog/watchdog_table.ts';
import { CallField } from '../../../world/open_call.ts';
import type { Channel } from '../channel.ts';
import { isForDebugger } from '../debugger.ts';
import { captureStack, realStackOf } from '../process.ts';
import { spinErrorName, turnSecondsMax, type WorldCalls } from '../protocol.ts';

const framesMax = 100;

/** Starts watching this thread. Returns the heartbeat: see `sendHeartbeat`. */
export function watchTurns(channel: Channel<WorldCalls>): (isSlow?: boolean) => void {
  const state = isForDebugger ? undefined : claimCallState(sharedCallTable(), threadId);
  if (state === undefined) return () => undefined;
  state[CallField.task] = ownTaskId();
  const isOpen = (number: number): boolean => number === state[CallField.number];
  installProbe({
    sample: (number) =>
      isOpen(number)
        ? { turn: number, lines: readJavaScriptStack(realStackOf(captureStack(framesMax))) }
        : null,
    onSpin(number, lines) {
      if (!isOpen(number)) return null;
      channel.fail(Object.assign(new Error(JSON.stringify(lines)), { name: spinErrorName }));
      // The simulation's thread ends this one.
      return false;
    },
    describeLoop: () => null,
  });
  return (isSlow = false) => {
    state[CallField.number] = (state[CallField.number] as number) + 1;
    state[CallField.limitSeconds] = isSlow ? 0 : turnSecondsMax;
  };
}
