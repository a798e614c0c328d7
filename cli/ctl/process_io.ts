/** Implements `CtlIo` on the real process, and spawns child programs. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { ReadStream } from 'node:tty';
import { type ByteString, fromBytes, fromText } from '../../core/base/bytes.ts';
import { printBytes, printOut } from '../../core/host/printing.ts';
import type { CtlIo } from './command.ts';
import { ctlExit, CtlFailure, fileReason } from './failure.ts';

/**
 * Reads stdin by line or as a whole. Stdin is opened only on first use. If a command never reads stdin, a
 * child program that the command starts can therefore read it.
 */
class Input {
  private lines: string[] = [];
  private hasEnded = false;
  private isOpen = false;
  private waiting: ((line: string | null) => void) | null = null;

  private open(): void {
    if (this.isOpen) return;
    this.isOpen = true;
    const reader = createInterface({ input: process.stdin, crlfDelay: Infinity });
    reader.on('line', (line) => {
      this.lines.push(line);
      this.pass();
    });
    reader.on('close', () => {
      this.hasEnded = true;
      this.pass();
    });
  }

  private pass(): void {
    if (this.waiting === null || (this.lines.length === 0 && !this.hasEnded)) return;
    const resolve = this.waiting;
    this.waiting = null;
    resolve(this.lines.shift() ?? null);
  }

  line(): Promise<string | null> {
    this.open();
    return new Promise((resolve) => {
      this.waiting = resolve;
      this.pass();
    });
  }

  async all(): Promise<ByteString> {
    const parts: Uint8Array[] = [];
    for await (const part of process.stdin) parts.push(part as Uint8Array);
    return fromBytes(Buffer.concat(parts));
  }
}

/** Reads a password in raw mode, without echo. */
function readSecret(prompt: string): Promise<string> {
  const input = process.stdin as ReadStream;
  printOut(prompt);
  if (!input.isTTY) {
    printOut('\n');
    return Promise.resolve('');
  }
  input.setRawMode(true);
  return new Promise((resolve, reject) => {
    let text = '';
    const end = (): void => {
      input.off('data', take);
      input.setRawMode(false);
      input.pause();
      printOut('\n');
    };
    const take = (part: Buffer): void => {
      for (const character of part.toString()) {
        if (character === '\r' || character === '\n' || character === '\u0004') {
          end();
          resolve(text);
          return;
        }
        if (character === '\u0003') {
          end();
          reject(new CtlFailure(ctlExit.interrupted, 'interrupted'));
          return;
        }
        text = character === '\u007f' ? text.slice(0, -1) : text + character;
      }
    };
    input.on('data', take);
  });
}

/** Returns a `CtlIo` for the current process. */
export function processIo(): CtlIo {
  const input = new Input();
  let interrupted: Promise<void> | null = null;
  return {
    out: (bytes) => printBytes(process.stdout, bytes),
    err: (text) => printBytes(process.stderr, fromText(text)),
    readLine: () => input.line(),
    readAll: () => input.all(),
    readSecret,
    environment: process.env,
    get interrupted() {
      // Install the signal handlers only when a command first reads `interrupted`. Commands that never read
      // it keep Node's default of exiting on these signals.
      interrupted ??= new Promise((resolve) => {
        process.once('SIGINT', () => resolve());
        process.once('SIGTERM', () => resolve());
      });
      return interrupted;
    },
  };
}

/** Runs a program with inherited stdio and the given environment. Resolves to its exit code. */
export function runProgram(
  command: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<number> {
  const [program = '', ...args] = command;
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: 'inherit', env: environment });
    child.on('error', (error) => reject(new CtlFailure(ctlExit.error, fileReason('exec', program, error))));
    // A program that was killed by a signal counts as exit code 255.
    child.on('exit', (code, signal) => resolve(code ?? (signal === null ? ctlExit.error : 255)));
  });
}
