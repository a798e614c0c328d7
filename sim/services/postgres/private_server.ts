/** A server in a world of its own, for the setup and for queries that must not disturb a run. */
import { type FileImage, loadEngine, Sandbox, type SandboxOptions } from '../../runtimes/posix/posix.ts';
import { Client } from './client.ts';
import { postgresPort } from './protocol.ts';
import {
  failureIn,
  privateSettings,
  readyLine,
  serverCommand,
  type ServerOptions,
  type ServerStart,
} from './server.ts';

/** A server did not start. The message is from its log. */
export class StartError extends Error {
  override readonly name = 'StartError';
}

/** A running server. Call `close` to release its memory. */
export class PrivateServer {
  private readonly sandbox: Sandbox;

  /** Starts a primary on the machine's files. Throws StartError. */
  constructor(machine: Omit<SandboxOptions, 'engine'>, options: ServerOptions, start: ServerStart = {}) {
    const sandbox = (this.sandbox = new Sandbox({ ...machine, engine: loadEngine('postgres') }));
    const isReady = (): boolean => readyLine.test(sandbox.output);
    sandbox.start(serverCommand(sandbox.files, options, { ...start, forced: privateSettings }));
    if (sandbox.runUntil(isReady)) return;
    sandbox.close();
    throw new StartError(failureIn(sandbox.output.split('\n')));
  }

  /** Opens a session. Throws StatementError. */
  connect(parameters: Readonly<Record<string, string>>): Client {
    return new Client(this.sandbox.connect(postgresPort), parameters);
  }

  /** See `Sandbox.setWallClock`. */
  setWallClock(wallNs: bigint): void {
    this.sandbox.setWallClock(wallNs);
  }

  /** Shuts the server down cleanly, and returns its files. */
  stop(): FileImage {
    this.sandbox.stop('SIGINT');
    return this.sandbox.capture('/data');
  }

  close(): void {
    this.sandbox.close();
  }
}
