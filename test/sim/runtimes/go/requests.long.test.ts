/** The requests of HTTP/2 that a Go server never ends, and its heartbeats. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { nodeWorkload } from '../../../../sim/runtimes/node/workload.ts';
import { project } from '../node/project.ts';
import { folderWith, hasGo, scenarioOf } from './support.ts';

const source = `package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

func serve(mode string) {
	start, count := time.Now().Unix(), 0
	http.HandleFunc("/items", func(w http.ResponseWriter, r *http.Request) {
		if time.Now().Unix()-start < 1000 {
			return
		}
		if count++; count != 2 {
			return
		}
		fmt.Println("hit")
		switch mode {
		case "blocks":
			<-make(chan int)
		case "is slow":
			time.Sleep(3 * time.Second)
		case "waits for its context":
			<-r.Context().Done()
		}
	})
	http.HandleFunc("/watch", func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-make(chan int)
	})
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	(&http.Server{Addr: ":80", Protocols: &protocols}).ListenAndServe()
}

func query(mode string) {
	listener, _ := net.Listen("tcp", ":1")
	go func() {
		accepted, _ := listener.Accept()
		io.Copy(accepted, accepted)
	}()
	connection, _ := net.Dial("tcp", "localhost:1")
	go io.Copy(io.Discard, connection)
	go func() {
		for range time.Tick(time.Second) {
			if mode == "pings" {
				connection.Write([]byte("p"))
			}
		}
	}()
	for range time.Tick(map[string]time.Duration{"pings": 330, "counts": 250}[mode] * time.Millisecond) {
		connection.Write([]byte("x"))
	}
}

func main() {
	map[string]func(string){"serve": serve, "query": query}[os.Args[1]](os.Args[2])
}
`;

const programOf = (...args: string[]) =>
  go(folderWith({ 'go.mod': 'module example.com/app\ngo 1.27\n', 'main.go': source }), { args });

describe.runIf(hasGo)('a handler of HTTP/2, beside a stream that stays open', () => {
  const hang = [{ id: 'http/no-hang', fields: { request: 'GET /items' } }];

  it.each([
    ['blocks', 'leaves', hang],
    ['blocks', 'stays', hang],
    ['is slow', 'leaves', []],
    ['is slow', 'stays', []],
    ['waits for its context', 'leaves', []],
  ])('that %s, whose client %s', (mode, client, expected) => {
    const clients = `module.exports = async (client) => {
      await client.sleep(50);
      const session = require('http2').connect('http://api');
      session.request({ ':path': '/watch' }).resume();
      for (;; await client.sleep(200))
        await client.operation('get', () => new Promise((resolve, reject) => {
          const options = ${client === 'leaves' ? '{ signal: AbortSignal.timeout(300) }' : '{}'};
          session.request({ ':path': '/items' }, options).on('error', reject).on('end', resolve).resume();
          setTimeout(reject, 400);
        }));
    };`;
    const scenario = scenarioOf({
      machines: { api: programOf('serve', mode) },
      workload: nodeWorkload(join(project({ 'clients.cjs': clients }), 'clients.cjs')),
      clients: 1,
      durationMs: 3000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.clockStep('api', 2e6);
      },
    });
    const { info, trace } = runScenario({ scenario, seed: '1' });
    expect(trace.strings).toContain('hit');
    expect(info.verdict.violations).toMatchObject(expected);
  });
});

it.runIf(hasGo).each([
  ['pings', true],
  ['counts', false],
])('a connection is monitored only if its ticker writes to it: %s', (mode, isMonitored) => {
  const scenario = scenarioOf({ machines: { app: programOf('query', mode) }, durationMs: 4000 });
  const run = openRun({ scenario, seed: '1' });
  run.runUntil(Infinity);
  const { tcp, heartbeats } = run.injector;
  expect([...tcp.live].some(({ local }) => heartbeats.isMonitored(local))).toBe(isMonitored);
  run.dispose();
});
