/** The global timers, clocks and random values of a callback program, which are those of its machine. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { ProcessGlobals } from '../../world/guard.ts';
import type { RandomStream } from '../../world/random.ts';
import { fillRandom, randomFraction, randomUuid } from '../standard_globals.ts';
import { type TimerHost, timersOf } from './timers.ts';

/** The part of a process's event loop that its globals use. */
export interface GlobalsHost extends TimerHost {
  readonly host: ProcessHost;
  readonly startedNs: number;
  readonly random: RandomStream;
  refuse(api: string): Error;
  exit(code: number): never;
}

function clocksOf({ host, startedNs }: GlobalsHost): ProcessGlobals['functions'] {
  const wallMs = (): number => Number(host.wallNs() / BigInt(nsPerMs));
  return {
    Date: () => String(new Date(wallMs())),
    'Date.now': wallMs,
    'performance.now': () => (host.nowNs() - startedNs) / nsPerMs,
    'process.uptime': () => (host.nowNs() - startedNs) / nsPerSecond,
    'process.hrtime.bigint': () => BigInt(host.nowNs()),
    'process.hrtime': ([seconds, ns]: [number, number] = [0, 0]) => {
      const elapsedNs = host.nowNs() - seconds * nsPerSecond - ns;
      return [Math.floor(elapsedNs / nsPerSecond), elapsedNs % nsPerSecond];
    },
  };
}

/** Returns the functions of a process, by the names of the globals that they replace. */
export function globalsOf(loop: GlobalsHost): ProcessGlobals['functions'] {
  return {
    ...timersOf(loop),
    ...clocksOf(loop),
    'Math.random': () => randomFraction(loop.random),
    'crypto.randomUUID': () => randomUuid(loop.random),
    'crypto.getRandomValues': (target: ArrayBufferView) => fillRandom(loop.random, target),
    'process.exit': (code: unknown) => loop.exit(Number(code ?? 0) & 255),
    fetch: () => {
      throw loop.refuse('fetch');
    },
  };
}
