/**
 * The edits that put goroutines, clocks and randomness under the simulator's control (see overlay.ts). They
 * call overlay/scheduler.go, points.go and clock.go, which explain the design.
 */

/** The statements that are put at the start of functions, by file and function. */
export type Prologues = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** Replaces the matches of `anchor` in a file below GOROOT/src. Throws UsageError if there is none. */
/** Replaces a match in a file of the standard library. */
export type Edit = (file: string, anchor: RegExp, replace: (match: string) => string) => void;

const each = (names: string, statement: string): Record<string, string> =>
  Object.fromEntries(names.split(' ').map((name) => [name, statement]));

const point = 'simPoint()';
const atomicPoint = 'simAtomicPoint(simsys.GetCallerPC())';
/**
 * A free call keeps an added log line from changing the run (overlay/points.go). It includes the `String`
 * methods and the writers that it calls, so a race inside a writer is not found through `fmt.Fprintf`. These
 * edits still change the run:
 *
 * - An argument takes a lock, reads an atomic or draws a random number. A `String` method may do all three.
 * - `time.Now` is on another line than the log call, so that the next readings are 1 ns later.
 * - An argument ranges over a map, and the goroutine does so again before its next preemption point.
 */
const freeCall = 'simBeginFree(); defer simEndFree()';
const logCall = 'simBeginLog(); defer simEndFree()';

/** The packages that get files of `overlay/`. */
export const schedulingFiles: Readonly<Record<string, readonly string[]>> = {
  runtime: ['scheduler', 'points', 'clock'],
  testing: ['hooks', 'testing'],
  ...Object.fromEntries(
    ['context', 'fmt', 'internal/runtime/maps', 'log', 'log/slog', 'os', 'sync', 'sync/atomic', 'time'].map(
      (folder) => [folder, ['hooks']],
    ),
  ),
};

export const schedulingPrologues: Prologues = {
  'runtime/os_wasip1.go': {
    nanotime1: 'return simShared.clockNs',
    walltime1: '{ seconds, ns, _ := simNow(); return seconds, ns }',
  },
  'runtime/timestub.go': { time_now: 'return simNow()' },
  'runtime/proc.go': { runqget: 'return simNext(pp), false', Gosched: 'simYield()' },
  'runtime/rand.go': { rand: 'return simDraw(&getg().sim, simRuntimeStream)' },
  'runtime/mgc.go': {
    gcStart: 'debug.gcstoptheworld = 1; if simIsProgram() { simStartCollection(trigger); return }',
    GC: 'if simIsProgram() { simCollect(); return }',
  },
  // It would set timers, and WebAssembly cannot give memory back.
  'runtime/mgcscavenge.go': { wake: 'return' },
  'runtime/time.go': {
    modify: 'when = simSetTimer(t, when, period)',
    stop: 'simTimerStopped(t.sim.id)',
    check: 'if simRunnable.collector != 0 { return now, 0, false }',
    timeSleep: 'ns = simSleepNs(ns)',
    resetForSleep: 'gp.timer.sim.isSleep = true',
  },
  'runtime/select.go': { selectgo: point },
  'runtime/chan.go': each('chansend1 chanrecv1 chanrecv2 selectnbsend selectnbrecv closechan', point),
  'sync/mutex.go': { Lock: point },
  'sync/rwmutex.go': { RLock: point },
  'sync/waitgroup.go': { Add: point },
  'sync/map.go': each(
    'Load Store Clear LoadOrStore LoadAndDelete Delete Swap CompareAndSwap CompareAndDelete Range',
    atomicPoint,
  ),
  'time/time.go': { Now: 'simBeginNow(simsys.GetCallerPC())' },
  // A timer that is due at once may be part of a polling loop.
  'time/sleep.go': { when: `if d < 50*Microsecond { ${point} }` },
  // Until its timer is set, a stall could not spare the deadline.
  'context/context.go': { WithDeadlineCause: freeCall },
  'fmt/print.go': each('Fprint Fprintf Fprintln doPrint doPrintf doPrintln', freeCall),
  'log/log.go': { output: logCall },
  'log/slog/logger.go': each('log logAttrs', logCall),
  'os/file.go': { Write: `if f == Stdout || f == Stderr { ${logCall} }` },
  'testing/testing.go': {
    log: logCall,
    Helper: freeCall,
    startAlarm: 'if *timeout > 0 { defer simAlarmSet() }',
    Deadline: 'defer func() { if ok { deadline = simPostponed(deadline) } }()',
  },
};

/** The bodies of the functions of sync/atomic, by the start of their names. There is only one thread. */
const atomicBodies: Readonly<Record<string, string>> = {
  Load: 'return *addr',
  Store: '*addr = val',
  Swap: 'old, *addr = *addr, new; return',
  CompareAndSwap: 'if swapped = *addr == old; swapped { *addr = new }; return',
  Add: '*addr += delta; return *addr',
  And: 'old = *addr; *addr &= mask; return',
  Or: 'old = *addr; *addr |= mask; return',
};

/** Makes the edits that are no prologues. */
export function editScheduling(edit: Edit): void {
  const append = (file: string, anchor: RegExp, text: string): void =>
    edit(file, anchor, (match) => match + text);
  // The last field, because goroutines.ts knows the offsets of the others.
  append('runtime/runtime2.go', /^type g struct \{[^]*?\n(?=\})/m, 'sim simGoroutine ');
  append('runtime/time.go', /^type timer struct \{/m, ' sim simTimerState');
  append('runtime/proc.go', /newg\.startpc = fn\.fn/, '; simStartGoroutine(newg, callergp)');
  // Go would sometimes take a goroutine from its global queue without calling `runqget`.
  edit('runtime/proc.go', /pp\.schedtick%61 == 0/, () => 'false');
  edit('runtime/select.go', /cheaprandn/, () => 'simSelectBelow');
  edit('runtime/time.go', /cheaprand\(\)/, () => 'simSelectRand()');
  // A map's order must not depend on where its seed was drawn. The hash function has a random key anyway.
  for (const name of ['map', 'table', 'runtime', 'runtime_fast32', 'runtime_fast64', 'runtime_faststr'])
    edit(`internal/runtime/maps/${name}.go`, /\bm\.seed(?=[,)])/g, () => '0');
  edit('internal/runtime/maps/table.go', /\brand\(\)/g, () => 'simMapOrder()');
  for (const file of ['math/rand/rand.go', 'math/rand/v2/rand.go', 'os/tempfile.go', 'net/dnsclient.go'])
    edit(file, /(?<=^\/\/go:linkname \w+ runtime\.)rand$/m, () => 'simProgramRand');
  edit('time/time.go', /runtimeNano\(\)(?=-startNano)/g, () => 'simNextReading()');
  // Whether these lock depends on earlier log lines and garbage collections, so they are no preemption
  // points.
  edit('sync/once.go', /o\.m\.Lock/, () => 'o.m.mu.Lock');
  edit('sync/pool.go', /allPoolsMu\.Lock/, () => 'allPoolsMu.mu.Lock');
  append(
    'testing/testing.go',
    /m\.timer = time\.AfterFunc\(\*timeout, func\(\) \{/,
    ' if m.simPostponeAlarm(deadline) { return };',
  );
  const atomicFiles = ['sync/atomic/doc.go', 'sync/atomic/doc_64.go'];
  for (const file of atomicFiles) {
    edit(file, /^\/\/go:noescape$/gm, () => '//');
    for (const [start, body] of Object.entries(atomicBodies))
      append(file, new RegExp(`^func ${start}\\w+\\(.*`, 'gm'), ` { ${atomicPoint}; ${body} }`);
  }
  edit('sync/atomic/asm.s', /^TEXT[^]*/m, () => '');
  edit('runtime/atomic_pointer.go', /^\/\/go:linkname sync_atomic_.*/gm, () => '//');
  for (const file of [...atomicFiles, 'sync/map.go', 'time/time.go'])
    append(file, /^package \w+/m, '; import simsys "internal/runtime/sys"');
}
