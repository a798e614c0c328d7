/** Runs `detcd etcd serve` in the test process, on loopback. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { readFlags } from '../../../core/serve/config/flags.ts';
import { serveConfigOf } from '../../../core/serve/config/serve_config.ts';
import { serve, type RunningMember } from '../../../core/serve/serve.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { freePort } from '../../support/free_port.ts';
import { waitMsMax } from '../../support/timeouts.ts';

export interface DetcdOptions {
  /** A data directory, which is kept. Default: a temporary one that `end` deletes. */
  readonly directory?: string;
  readonly args?: readonly string[];
  readonly scheme?: 'http' | 'https';
  readonly port?: number;
}

export class InProcessDetcd {
  readonly directory: string;
  readonly port: number;
  readonly url: string;
  readonly served: RunningMember;
  readonly lines: readonly string[];
  private readonly owned: string | null;

  private constructor(
    parts: Pick<InProcessDetcd, 'directory' | 'port' | 'url' | 'served' | 'lines'>,
    owned: string | null,
  ) {
    this.directory = parts.directory;
    this.port = parts.port;
    this.url = parts.url;
    this.served = parts.served;
    this.lines = parts.lines;
    this.owned = owned;
  }

  /** Starts a member and resolves when it logs that it is ready. */
  static async start(options: DetcdOptions = {}): Promise<InProcessDetcd> {
    const owned = options.directory === undefined ? scratchDirectory() : null;
    const directory = options.directory ?? join(owned as string, 'data');
    const port = options.port ?? (await freePort());
    const url = `${options.scheme ?? 'http'}://127.0.0.1:${port}`;
    const lines: string[] = [];
    let served: RunningMember | null = null;
    try {
      const config = serveConfigOf(readFlags(flagsOf(directory, url, options.args ?? []), {}).values);
      served = await serve(config, {
        writeLog: (line) => void lines.push(line),
        onFailed: (reason) => void lines.push(`failed: ${reason}`),
      });
      const detcd = new InProcessDetcd({ directory, port, url, served, lines }, owned);
      await detcd.becomesReady();
      return detcd;
    } catch (error) {
      await served?.stop();
      if (owned !== null) rmSync(owned, { recursive: true, force: true });
      throw error;
    }
  }

  private async becomesReady(): Promise<void> {
    const deadline = Date.now() + waitMsMax;
    while (!this.lines.some((line) => line.includes('ready to serve client requests'))) {
      const hasFailed = this.lines.at(-1)?.startsWith('failed:') === true;
      if (hasFailed || Date.now() > deadline)
        throw new Error(`not ready:\n${this.lines.slice(-20).join('')}`);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  stop(): Promise<void> {
    return this.served.stop();
  }

  async end(): Promise<void> {
    await this.stop();
    if (this.owned !== null) rmSync(this.owned, { recursive: true, force: true });
  }
}

/** Returns the flags of a one-member cluster named s1. Nothing listens on its advertised peer URL. */
export function flagsOf(directory: string, url: string, more: readonly string[]): string[] {
  const peer = 'http://127.0.0.1:65001';
  return [
    '--name=s1',
    `--data-dir=${directory}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    '--listen-peer-urls=http://127.0.0.1:0',
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=s1=${peer}`,
    ...more,
  ];
}

/** Starts a member, runs `work` and always cleans up. */
export async function withDetcd<Result>(
  options: DetcdOptions,
  work: (detcd: InProcessDetcd) => Promise<Result>,
): Promise<Result> {
  const detcd = await InProcessDetcd.start(options);
  try {
    return await work(detcd);
  } finally {
    await detcd.end();
  }
}
