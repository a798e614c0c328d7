/** The requests of HTTP/2 and gRPC that a Go server never ends, and its heartbeats. */
import { readFileSync } from 'node:fs';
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
	http.HandleFunc("/shop/items", func(w http.ResponseWriter, r *http.Request) {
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
	http.HandleFunc("/shop/watch", func(w http.ResponseWriter, r *http.Request) {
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

const grpcSource = `package main

import (
	"fmt"
	"net"
	"os"
	"time"

	"google.golang.org/grpc"
)

func main() {
	start, count := time.Now().Unix(), 0
	listener, _ := net.Listen("tcp", ":80")
	grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(stream); method == "/shop/watch" {
			stream.SendHeader(nil)
			<-make(chan int)
		}
		if time.Now().Unix()-start < 1000 {
			return nil
		}
		if count++; count != 2 {
			return nil
		}
		fmt.Println("hit")
		switch os.Args[1] {
		case "blocks":
			<-make(chan int)
		case "is slow":
			time.Sleep(3 * time.Second)
		case "waits for its context":
			<-stream.Context().Done()
		}
		return nil
	})).Serve(listener)
}
`;

/** Returns a server of grpc-go, in the version that the table of compatible modules has. */
function grpcProgramOf(mode: string) {
  const folder = join(import.meta.dirname, '../../../external/go_compatibility/programs');
  const files = ['go.mod', 'go.sum'].map((name) => [name, readFileSync(join(folder, name), 'utf8')] as const);
  return go(folderWith({ ...Object.fromEntries(files), 'main.go': grpcSource }), { args: [mode] });
}

const programOf = (...args: string[]) =>
  go(folderWith({ 'go.mod': 'module example.com/app\ngo 1.27\n', 'main.go': source }), { args });

const servers = [
  {
    name: 'net/http',
    serverOf: (mode: string) => programOf('serve', mode),
    headers: {},
    request: 'GET /shop/items',
  },
  {
    name: 'grpc-go',
    serverOf: grpcProgramOf,
    headers: { ':method': 'POST', 'content-type': 'application/grpc' },
    request: 'POST /shop/items',
  },
];

describe.runIf(hasGo).each(servers)(
  'a handler of $name, beside a stream that stays open',
  ({ serverOf, headers, request }) => {
    const hang = [{ id: 'http/no-hang', fields: { request } }];
    const headersOf = (path: string): string => JSON.stringify({ ...headers, ':path': `/shop/${path}` });

    it.each([
      ['blocks', 'leaves', hang],
      ['blocks', 'stays', hang],
      ['is slow', 'leaves', []],
      ['is slow', 'stays', []],
      ['waits for its context', 'leaves', hang],
    ])('that %s, whose client %s', (mode, client, expected) => {
      const clients = `module.exports = async (client) => {
      await client.sleep(50);
      const session = require('http2').connect('http://api');
      session.request(${headersOf('watch')}).end().resume();
      for (;; await client.sleep(200))
        await client.operation('get', () => new Promise((resolve, reject) => {
          const options = ${client === 'leaves' ? '{ signal: AbortSignal.timeout(300) }' : '{}'};
          session.request(${headersOf('items')}, options).end().on('error', reject).on('end', resolve).resume();
          setTimeout(reject, 400);
        }));
    };`;
      const scenario = scenarioOf({
        machines: { api: serverOf(mode) },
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
  },
);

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
