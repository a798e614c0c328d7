import { expect, it } from 'vitest';
import { openRun } from '../../../../sim/run/run.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { folderWith, hasGo, scenarioOf } from './support.ts';

const source = `package main

import (
	"context"
	"net"
	"os"
	"syscall"
	"time"
)

// keepAlive sets the options before the socket connects or listens, and gives up after idle + 9 * 10 s.
func keepAlive(idle int) func(string, string, syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1)
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE, idle)
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL, 10)
		})
	}
}

func main() {
	if len(os.Args) > 1 {
		config := net.ListenConfig{KeepAlive: -1, Control: keepAlive(1)}
		listener, _ := config.Listen(context.Background(), "tcp", ":1")
		(&net.Dialer{KeepAlive: -1, Control: keepAlive(2)}).Dial("tcp", "localhost:1")
		listener.Accept()
		return
	}
	listener, _ := net.Listen("tcp", ":1")
	go listener.Accept()
	time.NewTicker(7 * time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	defer cancel()
	connection, _ := net.Dial("tcp", "localhost:1")
	connection.SetDeadline(time.Now().Add(25 * time.Second))
	<-ctx.Done()
}
`;

function timeoutsOf(...args: string[]): number[] {
  const folder = folderWith({ 'go.mod': 'module example.com/app\ngo 1.27\n', 'main.go': source });
  const run = openRun({ scenario: scenarioOf({ machines: { app: go(folder, { args }) } }), seed: '1' });
  run.close();
  return run.world.timeouts.allMs;
}

it.runIf(hasGo)("a Go program's tickers, contexts, deadlines and keep-alive count as its timeouts", () => {
  // Go's keep-alive starts after 15 s, and gives up after nine probes that are 15 s apart.
  expect(timeoutsOf()).toEqual([7000, 25_000, 40_000, 150_000]);
});

it.runIf(hasGo)('a connection has the keep-alive that was set before it existed', () => {
  expect(timeoutsOf('control')).toEqual([91_000, 92_000]);
});
