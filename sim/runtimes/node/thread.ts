/** What the thread of the programs can be asked (channel.ts). It has one run at a time: opening the next lets the last one go. */
import inspector from 'node:inspector';
import { workerData } from 'node:worker_threads';
import type { Intervention } from '../../faults/intervention.ts';
import { encodeRunFile } from '../../trace/codec.ts';
import { installCalls } from './calls.ts';
import { installChance } from './chance.ts';
import { Channel } from './channel.ts';
import { compiled, installGlobals } from './modules.ts';
import { currentOrNone, type Loose, placeOf, takeTurns, type Turn } from './process.ts';
import { type Author, type BuiltIn, type Plan, ProgramRun } from './run.ts';
import { ProgramsError } from './scenario.ts';
import { installSockets } from './sockets.ts';

function methodsOf(channel: Channel<Author>, builtIn: BuiltIn, resetGlobals: () => void) {
  let run: ProgramRun;
  const taking = <Result>(turns: Generator<Turn, Result>) => takeTurns(turns, () => channel.showLife());
  const { open, url, waitForDebugger } = inspector;
  return {
    compile(file: string): void {
      try {
        compiled(file);
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        // Its stack begins with the place.
        throw new ProgramsError(`${error.stack?.split('\n')[0] ?? file}: ${error.message}`);
      }
    },
    /** Returns where a debugger can attach. */
    openInspector: (port: number): string | undefined => url() ?? (open(port), url()),
    waitForDebugger,
    async open(plan: Plan): Promise<void> {
      if (run !== undefined) await taking(run.release());
      resetGlobals();
      run = new ProgramRun(plan, channel.other, builtIn);
    },
    runUntil: (atNs: number) => taking(run.loadUntil(atNs)),
    async close(): Promise<Uint8Array> {
      const file = await taking(run.close());
      // Node would wait, without a word, until the debugger goes.
      if (url() !== undefined) inspector.close();
      return encodeRunFile(file);
    },
    soFar: () => encodeRunFile({ info: run.soFar(), trace: run.world.trace }),
    times: () => ({ nowNs: run.world.scheduler.nowNs, nextNs: run.world.scheduler.nextNs }),
    stopNemesis: () => run.stopNemesis(),
    scheduleInterventions: (list: readonly Intervention[]) => run.scheduleInterventions(list),
    /** A member of `StoryHost`; what the run does not know itself, its cluster does. */
    story(name: string, ...args: unknown[]): Loose {
      const holder: Loose = name in run ? run : run.cluster;
      return typeof holder[name] === 'function' ? holder[name](...args) : holder[name];
    },
    disk(machine: number) {
      const { disk } = run.machine(machine);
      const { faults, latency, stalled, usedSpaceBytes, hidesLoss, hasLied } = disk;
      return {
        faults,
        latency,
        stalled,
        usedSpaceBytes,
        hidesLoss,
        hasLied,
        isDirty: disk.hasUnsynced(),
        files: disk.durableFiles(),
      };
    },
    keys: () => run.keys(),
    file: (machine: number, path: string) => run.file(machine, path),
  };
}

type Methods = ReturnType<typeof methodsOf>;

/** As the caller has them, who sleeps while they wait. */
export type ProgramThread = {
  readonly [Name in keyof Methods]: (
    ...args: Parameters<Methods[Name]>
  ) => Awaited<ReturnType<Methods[Name]>>;
};

export function serveRuns(builtIn: BuiltIn): Promise<never> {
  const channel = new Channel<Author>(workerData);
  // The inspector calls it on top of whatever does not end.
  Object.assign(globalThis, {
    __detcdIsStuck: () =>
      channel.fail(
        Object.assign(new Error(`${currentOrNone()?.name ?? 'a program'}${placeOf()}`), { name: 'Stuck' }),
      ),
  });
  installChance();
  installSockets();
  installCalls();
  channel.served = methodsOf(channel, builtIn, installGlobals());
  return channel.serve();
}
