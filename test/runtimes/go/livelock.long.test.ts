/** A stall is a fault, and no delay of the program's own. It must not hide a loop. */
import { expect, it } from 'vitest';
import { go } from '../../../sim/runtimes/go/go.ts';
import { folderWith, hasGo, probe, simulated } from './support.ts';

const program = `package main

import ("net"; "sync"; "time")

func main() {
	time.Sleep(100 * time.Millisecond)
	connection, _ := net.Dial("tcp", "echo:7")
	var mutex sync.Mutex
	for range 200 {
		mutex.Lock()
		connection.Write([]byte("ping"))
		mutex.Unlock()
		connection.Read(make([]byte, 4))
	}
	time.Sleep(time.Hour)
}`;

it.runIf(hasGo)('warns of a loop whose goroutine stalls in every turn', () => {
  const folder = folderWith({ 'go.mod': 'module example.com/loop\n\ngo 1.22\n', 'main.go': program });
  const { info } = simulated({
    machines: { echo: probe('echo'), app: go(folder) },
    *nemesis(nemesis) {
      nemesis.preempt('app', { lines: ['main.go:10'], stallMs: 15 });
      yield* nemesis.sleep(1);
    },
  });
  expect(info).toMatchObject({
    stalledLines: ['example.com/loop/main.go:10'],
    warnings: [{ messageId: 'livelock/possible' }],
  });
});
