// A service in front of a store. BUG selects the program, and FIXED its correct twin. api/main.go is the same in Go.
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer, get } from 'node:http';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const { BUG, FIXED, CATCH_ALL } = process.env;

function callStore() {
  return new Promise((resolve, reject) => {
    const request = get('http://store/', { timeout: 200 }, (response) => response.resume().on('end', resolve).on('error', reject));
    request.on('timeout', () => request.destroy(new Error('the store timed out'))).on('error', reject);
  });
}

function serve(getItems = () => {}) {
  return createServer(async (request, response) => {
    try {
      if (request.url !== '/health') await getItems();
      response.end('ok');
    } catch (error) {
      response.writeHead(503).end(error.message);
    }
  }).listen(80);
}

const programs = {
  breaker() {
    let isOpen = false;
    serve(async () => {
      if (isOpen) throw new Error('the breaker is open');
      await callStore().catch((error) => {
        isOpen = true;
        if (FIXED) setTimeout(() => (isOpen = false), 1500);
        throw error;
      });
    });
  },

  slot() {
    let free = 2;
    serve(async () => {
      if (free === 0) throw new Error('the pool is exhausted');
      free--;
      await callStore().catch((error) => {
        if (FIXED) free++;
        throw error;
      });
      free++;
    });
  },

  lock() {
    let last = Promise.resolve();
    serve(async () => {
      let unlock;
      const previous = last;
      last = new Promise((resolve) => (unlock = resolve));
      await previous;
      await callStore().catch((error) => {
        if (FIXED) unlock();
        throw error;
      });
      unlock();
    });
  },

  cachedError() {
    let loading;
    const forget = () => (loading = undefined);
    serve(() => (loading ??= FIXED ? callStore().finally(forget) : callStore().then(forget)));
  },

  async reconnect() {
    let socket;
    serve(() => {
      if (socket.readyState !== 'open') throw new Error('not connected');
    });
    do {
      socket = connect(80, 'store').on('error', (error) => console.warn(error.message)).resume();
      await new Promise((resolve) => socket.on('close', resolve));
      await sleep(300);
    } while (FIXED);
  },

  async refresh() {
    let refreshedMs = Date.now();
    serve(() => {
      if (Date.now() - refreshedMs > 1000) throw new Error('the cache is stale');
    });
    for (; ; await sleep(400)) {
      try {
        await callStore();
        refreshedMs = Date.now();
      } catch {
        if (!FIXED) return;
      }
    }
  },

  async errorPath() {
    serve();
    for (; ; await sleep(400)) {
      try {
        await callStore();
      } catch (error) {
        console.warn('will retry:', FIXED ? error.message : error.response.status);
      }
    }
  },

  async sigterm() {
    const server = serve();
    const app = FIXED ? { server } : {};
    await once(process, 'SIGTERM');
    app.server.close();
    process.exit(0);
  },

  async stateFile() {
    if (fs.existsSync('state') && fs.readFileSync('state', 'utf8') !== 'begin end') {
      fs.rmSync('state');
      throw new Error('the state file is corrupt');
    }
    serve();
    const path = FIXED ? 'state.new' : 'state';
    for (;;) {
      fs.writeFileSync(path, 'begin');
      await sleep(400);
      fs.appendFileSync(path, ' end');
      if (FIXED) fs.renameSync(path, 'state');
    }
  },

  pidFile() {
    if (fs.existsSync('pid') && !FIXED) {
      console.error('another instance is running');
      process.exit(1);
    }
    fs.writeFileSync('pid', String(process.pid));
    serve();
  },

  async leader() {
    await callStore();
    serve();
    for (; ; await sleep(400)) {
      await callStore().catch(() => {
        console.error('the lease is lost');
        process.exit(FIXED ? 1 : 0);
      });
    }
  },
};

async function main() {
  await programs[BUG]();
}

if (CATCH_ALL) {
  main().catch((error) => {
    console.error(error);
    process.exit(1);
  });
} else await main();
