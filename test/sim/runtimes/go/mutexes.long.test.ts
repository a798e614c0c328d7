/** The steps of a hang name the call that has acquired a mutex. */
import { expect, it } from 'vitest';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { explain, notesOf } from '../../explain/support.ts';
import { folderWith, hasGo, scenarioOf } from './support.ts';

const source = `package main
import ("net"; "os"; "sync"; "time")
var mutex, other sync.RWMutex
func at(ms time.Duration, step func()) { time.AfterFunc(ms*time.Millisecond, step) }
func main() {
	at(10, func() { mutex.Lock(); time.Sleep(20 * time.Millisecond); mutex.Unlock() })
	switch os.Args[1] {
	case "queued":
		at(15, func() { mutex.Lock() }) // queued
		at(20, func() { mutex.Lock() }) // behind it
	case "writer":
		at(40, func() { mutex.Lock() }) // writer
		at(50, func() { mutex.RLock() }) // blocked reader
	case "shared":
		receive := func(from <-chan time.Time) { for range from {} } // shared line
		go receive(time.Tick(10 * time.Millisecond))
		go receive(make(chan time.Time))
		go receive(time.Tick(10 * time.Millisecond))
	case "reader":
		at(40, func() { mutex.RLock() })
		at(50, func() { mutex.Lock() }) // blocked writer
	}
	at(60, func() { other.Lock() })
	listener, _ := net.Listen("tcp", ":80")
	listener.Accept()
}`;

const placeOf = (comment: string): string =>
  `example.com/locks/main.go:${source.split('\n').findIndex((line) => line.endsWith(`// ${comment}`)) + 1}`;

it.runIf(hasGo)('names the Lock that returned last, but neither a reader nor an idle listener', () => {
  const folder = folderWith({ 'go.mod': 'module example.com/locks\ngo 1.27\n', 'main.go': source });
  const notes = ['queued', 'writer', 'reader', 'shared'].map((name) => {
    const scenario = scenarioOf({
      machines: { app: go(folder, { args: [name] }) },
      eventually: { never: { withinMs: 2000, holds: () => false } },
    });
    return notesOf(explain({ scenario }, { replays: 0 }).explanation);
  });
  expect(notes).toEqual([
    [`wait/forever ${placeOf('behind it')}`, `wait/locker-ended ${placeOf('queued')}`],
    [`wait/forever ${placeOf('blocked reader')}`, `wait/locker-ended ${placeOf('writer')}`],
    [`wait/forever ${placeOf('blocked writer')}`],
    // Other goroutines keep passing that line.
    [`wait/forever ${placeOf('shared line')}`],
  ]);
});
