/**
 * Follows the test for which a test binary is running code, and counts the work of each. A goroutine belongs
 * to the test that has started it, even after that test's end. overlay/test_owners.go reports each switch.
 * After that end, it passes to any open test that sends it a value or signals it, as a shared worker does.
 *
 * Work leaves out logging and garbage collection, so an added log line hardly changes it. A goroutine that
 * outlives its test, as a shared worker does, works for the test that ran last.
 */
import type { TestWork } from '../../run/workload/test_work.ts';
import type { Scheduler } from '../../world/time.ts';
import { jumpCounterAt } from './call_counter.ts';
import type { Edit } from './scheduling_edits.ts';
import type { Imports, Memory } from './wasm.ts';

/** Rough CPU times in the simulator: of a jump with the code up to the next, and of an event. */
const jumpMs = 5e-6;
const eventMs = 0.01;

/** One execution of a test or a subtest. */
interface Owner {
  readonly name: string;
  /** The id of the goroutine that runs its function. */
  readonly goroutine: number;
  /** That of its top-level test. */
  readonly work: TestWork;
}

/** The owners of one process's goroutines. */
export class TestOwners {
  private readonly scheduler: Scheduler;
  private readonly workOf: (test: string) => TestWork;
  private readonly isOpen: (test: string) => boolean;
  /** By id. The first stands for the code around the tests. */
  private readonly owners: Owner[];
  private owner: Owner;
  /** The record to which the running goroutine's work is added. */
  private charged: TestWork;
  /** That of the last test that ran while it was open. */
  private lastOpen: TestWork;
  private goroutine = 0;
  private isCounted = true;
  /** The counts at the last switch. */
  private jumps = 0;
  private events: number;

  /** `workOf` returns the record to which a top-level test's work is added. */
  constructor(scheduler: Scheduler, workOf: (test: string) => TestWork, isOpen: (test: string) => boolean) {
    this.scheduler = scheduler;
    this.workOf = workOf;
    this.owner = { name: '', goroutine: 0, work: workOf('') };
    this.isOpen = isOpen;
    this.owners = [this.owner];
    this.charged = this.lastOpen = this.owner.work;
    this.events = scheduler.processed;
  }

  /** The name of the test whose goroutine ran last, or '' if that belongs to none. */
  get runningTest(): string {
    return this.owner.name;
  }

  imports(memory: Memory): Imports {
    const chargeJumps = (): void => {
      const jumps = memory.uint64(jumpCounterAt);
      if (this.isCounted) this.charged.cpuMs += (jumps - this.jumps) * jumpMs;
      this.jumps = jumps;
    };
    return {
      new_test: (at: number, length: number, goroutine: number) => {
        chargeJumps();
        const name = memory.text(at, length);
        const [topLevel = name] = name.split('/', 1);
        this.goroutine = goroutine;
        this.owner = { name, goroutine, work: this.workOf(topLevel) };
        this.charged = this.lastOpen = this.owner.work;
        return this.owners.push(this.owner) - 1;
      },
      takes_over: (sender: number, receiver: number) => {
        const [isSenderOpen, isReceiverOpen] = [sender, receiver].map((id) =>
          this.isOpen((this.owners[id] as Owner).name),
        );
        return Number(isSenderOpen === true && !isReceiverOpen);
      },
      runs_for: (test: number, goroutine: number, isCounted: number) => {
        chargeJumps();
        // A subtest's goroutine does not count: it has called `new_test` by now.
        if (this.goroutine !== this.owner.goroutine) this.charged.isConcurrent = true;
        this.owner = this.owners[test] as Owner;
        const { work } = this.owner;
        if (this.isOpen(work.name)) this.lastOpen = work;
        this.charged = test === 0 ? work : this.lastOpen;
        this.goroutine = goroutine;
        this.isCounted = isCounted !== 0;
        // The events since the last switch have woken this goroutine.
        this.charged.cpuMs += (this.scheduler.processed - this.events) * eventMs;
        this.events = this.scheduler.processed;
      },
    };
  }
}

/** Makes the runtime call overlay/test_owners.go. `ownFile` returns the path of another file of overlay/. */
export function editTestOwners(edit: Edit, ownFile: (folder: string, name: string) => string): void {
  const append = (file: string, anchor: RegExp, text: string): void =>
    edit(file, anchor, (match) => match + text);
  append('runtime/runtime2.go', /sim simGoroutine/, '; simTest uint32');
  append('runtime/proc.go', /simStartGoroutine\(newg, callergp\)/, '; simInheritTest(newg, callergp)');
  append('runtime/proc.go', /^func execute\(.*\{/m, ' simReportOwner(gp, gp.sim.free.depth);');
  append('runtime/chan.go', /^func send\(.*\{/m, ' simHandOver(getg(), sg.g);');
  append('runtime/chan.go', /^func recv\(.*\{/m, ' simHandOver(sg.g, getg());');
  append(
    'runtime/sema.go',
    /^func readyWithTime\(.*\{/m,
    ' if s.g.waitreason == waitReasonSyncCondWait { simHandOver(getg(), s.g) };',
  );
  // `time.AfterFunc` starts its goroutine from the scheduler's stack.
  append('runtime/time.go', /^type timer struct \{/m, ' simTest uint32;');
  append('runtime/time.go', /^func \(t \*timer\) modify\(.*?\{/m, ' t.simTest = getg().simTest;');
  edit('runtime/time.go', /^\tf\(arg, seq, delay\)/m, (call) => `getg().simTest = t.simTest; ${call}`);
  append(
    ownFile('runtime', 'scheduler'),
    /^\tsimRunnable\.collector(?: = 0|\.set.*)/gm,
    '; simReportOwner(getg(), getg().sim.free.depth)',
  );
  const points = ownFile('runtime', 'points');
  append(points, /^func simBeginFree\(\) \{/m, ' simReportOwner(getg(), 1);');
  append(points, /^func simEndFree\(\) \{/m, ' simReportOwner(getg(), getg().sim.free.depth-1);');
  append(
    'testing/testing.go',
    /^func tRunner\(.*\{/m,
    ' if Testing() && t.name != "" { simBeginTest(t.name) };',
  );
  append(
    ownFile('testing', 'hooks'),
    /$/,
    '\n//go:linkname simBeginTest runtime.simBeginTest\nfunc simBeginTest(name string)\n',
  );
}
