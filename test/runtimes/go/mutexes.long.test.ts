/** The diagnosis of a hang names the call that has acquired a mutex. */
import { expect, it } from 'vitest';
import { go } from '../../../sim/runtimes/go/go.ts';
import { explain, findingsOf } from '../../explain/support.ts';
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
	case "restarted":
		if os.Mkdir("/mark", 0o755) != nil { at(40, func() { mutex.Lock(); mutex.Lock() }) }
		go func() { for range time.Tick(10 * time.Millisecond) { mutex.Lock(); println("ok"); mutex.Unlock() } }()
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
  const folder = folderWith({ 'go.mod': 'module example.com/locks\ngo 1.26\n', 'main.go': source });
  const findings = ['queued', 'writer', 'reader'].map((name) => {
    const scenario = scenarioOf({
      machines: { app: go(folder, { args: [name] }) },
      eventually: { never: { withinMs: 2000, holds: () => false } },
    });
    return findingsOf(explain({ scenario }, { replays: 0 }).explanation);
  });
  expect(findings).toEqual([
    [`hang/waits ${placeOf('behind it')}`, `hang/last-lock ${placeOf('queued')}`],
    [`hang/waits ${placeOf('blocked reader')}`, `hang/last-lock ${placeOf('writer')}`],
    [`hang/waits ${placeOf('blocked writer')}`],
  ]);
});

it.runIf(hasGo)('tries many timings before it blames a fault for a deadlock', () => {
  const folder = folderWith({ 'go.mod': 'module example.com/locks\ngo 1.26\n', 'main.go': source });
  const scenario = scenarioOf({
    machines: { app: go(folder, { args: ['restarted'] }) },
    durationMs: 8000,
    eventually: {
      works: { withinMs: 2000, holds: ({ logs }) => logs('ok').some(({ atMs }) => atMs > 8500) },
    },
  });
  const { explanation } = explain({ scenario, faultSchedule: [{ atNs: 7e9, kind: 'kill', member: 1 }] });
  expect(explanation.control?.passed).toBeGreaterThan(8);
});
