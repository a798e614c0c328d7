// Prints the same lines in the real Node as in the simulator.
const { exec, execFile, execSync, fork, spawn, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const { text } = require('node:stream/consumers');
const { promisify } = require('node:util');

const roles = {
  echo() {
    process.on('message', (message) => process.send({ message, argv: process.argv.slice(2), x: process.env.X, cwd: process.cwd(), ppid: process.ppid }));
    process.on('disconnect', () => (process.exitCode = 3));
  },
  graceful() {
    const timer = setInterval(() => {}, 1000);
    process.on('SIGTERM', () => process.send('bye', () => (clearInterval(timer), process.disconnect())));
    process.send('ready');
  },
  idle: () => (setInterval(() => {}, 1000), process.send('ready')),
  async upper() {
    process.stdout.write((await text(process.stdin)).toUpperCase());
    console.error('done');
  },
  inherit: () => console.log('from the child', typeof process.send),
};

async function main() {
  const echo = fork(__filename, ['echo', 'a b'], { env: { X: 'x=y' }, cwd: '/tmp', serialization: 'advanced' });
  echo.send(new Map([[1, 2n]]));
  const [{ ppid, ...response }] = await once(echo, 'message');
  console.log(response.message, response.argv, response.x, response.cwd, ppid === process.pid, echo.pid !== ppid);
  echo.disconnect();
  console.log(await once(echo, 'exit'), echo.connected);

  const graceful = fork(__filename, ['graceful']);
  await once(graceful, 'message');
  graceful.on('message', (message) => console.log(message)).kill();
  console.log(await once(graceful, 'close'));

  for (const signal of ['SIGTERM', 'SIGKILL']) {
    const idle = fork(__filename, ['idle']);
    await once(idle, 'message');
    console.log(process.kill(idle.pid, 0), process.kill(idle.pid, signal), await once(idle, 'exit'), idle.kill());
  }

  const upper = spawn(process.execPath, [__filename, 'upper']);
  upper.stdin.end('abc');
  console.log(JSON.stringify(await Promise.all([text(upper.stdout), text(upper.stderr), once(upper, 'close')])));
  await once(spawn(process.execPath, [__filename, 'inherit'], { stdio: 'inherit' }), 'exit');
  console.log(await promisify(execFile)(process.execPath, ['-p', 'process.argv.slice(1).join()', 'x', 'y']));

  const [error] = await once(spawn('no-such-program', ['x']), 'error');
  console.log(error.code, error.message, spawnSync('no-such-program').error.code);
  console.log(await new Promise((resolve) => exec('no-such-program', (failure) => resolve(failure instanceof Error))));
  try {
    execSync('no-such-program', { stdio: 'ignore' });
  } catch {
    console.log('caught');
  }
}

(roles[process.argv[2]] ?? main)();
