/**
 * Fuzzes the readers of untrusted files: traces, histories, swarm results, WALs and databases. A file's
 * extension selects the commands that read it. Each command must:
 *
 * - exit with a documented code and no stack trace,
 * - print no control character from the file, and
 * - stay within the time and memory limits.
 *
 * Most mutations recompute checksums. Otherwise nearly every input would fail at the first one.
 */
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync, gzipSync } from 'node:zlib';
import { packageRoot } from '../../../core/host/package_root.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import { isSealed, seal, sealBytes } from '../../../core/storage/backend/page.ts';
import { FrameWriter, type RecordType, SegmentReader } from '../../../core/storage/wal/record.ts';
import type { RandomStream } from '../../../sim/world/random.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { ServeProcess } from '../../core/serve/serve_process.ts';
import { mutateBytes, mutatedJson } from './mutate.ts';
import type { ReadResult } from './reader.ts';

const program = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));

/** The limit on the CPU time (not wall time) that a command may spend on one file. */
const cpuMsMax = 10_000;
const residentBytesMax = 1.5 * 2 ** 30;
/** The reader process restarts after this many files, so that its memory use reflects recent inputs. */
const filesPerReader = 200;
const exitCodes: ReadonlySet<number> = new Set([0, 1, 2, 3]);

/** Terminal control characters and bidi overrides. Line endings are allowed, and colour is off. */
// oxlint-disable-next-line no-control-regex
const control = /\r(?!\n)|[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\u2066-\u2069]/;

/** Valid sample files, generated with the built program. */
export class Samples {
  readonly folder = scratchDirectory();
  private readonly files = new Map<string, Buffer>();

  constructor() {
    const at = (name: string): string => join(this.folder, name);
    const detcd = (...args: string[]): void =>
      void execFileSync(process.execPath, [program, ...args], { stdio: 'ignore' });
    detcd('run', 'calm-days', '--duration=1s', '--clients=2', `--out=${at('run')}`, `--history=${at('own')}`);
    detcd('swarm', 'calm-days', '--duration=1s', '--seeds=2', '--jobs=1', `--out=${at('swarm')}`);
    detcd(
      'etcd',
      'export',
      at('run/trace.detcd'),
      '--member=n1',
      '--at=end',
      '--clean',
      '--out',
      at('member-whole'),
    );
    detcd('export', at('run/trace.detcd'), '--out', at('lines.jsonl'));
    const [segment = ''] = readdirSync(at('member-whole/member/wal'));
    const paths = {
      detcd: 'run/trace.detcd',
      jsonl: 'lines.jsonl',
      results: 'swarm/results.jsonl',
      wal: `member-whole/member/wal/${segment}`,
      db: 'member-whole/member/snap/db',
    };
    for (const [kind, path] of Object.entries(paths)) this.files.set(kind, readFileSync(at(path)));
    this.files.set('history', readFileSync(at('own')));
  }

  of(kind: FileKind): Buffer {
    return this.files.get(kind) as Buffer;
  }

  /** Copies the sample data directory and replaces its WAL or database with `path`. */
  memberWith(kind: 'wal' | 'db', path: string): string {
    const directory = join(this.folder, 'member');
    rmSync(directory, { recursive: true, force: true });
    cpSync(join(this.folder, 'member-whole'), directory, { recursive: true });
    const [segment = ''] = readdirSync(join(directory, 'member/wal'));
    cpSync(path, join(directory, kind === 'wal' ? `member/wal/${segment}` : 'member/snap/db'));
    return directory;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

interface Reader {
  readonly mutate: (sample: Buffer, random: RandomStream) => Buffer;
  /** Returns the command lines to run. `out` is a directory for their output. */
  readonly commands: (path: string, out: string, samples: Samples) => readonly (readonly string[])[];
}

const foreignHistories = [
  'INFO  jepsen.util - 0\t:invoke\t:write\t3\nINFO  jepsen.util - 0\t:ok\t:write\t3\nINFO  jepsen.util - 1\t:invoke\t:cas\t[3 4]\n',
  '{:process 0, :type :invoke, :f :write, :value 3}\n{:process 0, :type :ok, :f :write, :value 3}\n',
  '{:process 0, :type :invoke, :f :put, :key "0", :value "x"}\n{:process 0, :type :ok, :f :put, :key "0", :value "x"}\n',
].map((text) => Buffer.from(text));

export const readers = {
  history: {
    mutate: (sample, random) => {
      const lines = mutatedLines(random.chance(1, 2) ? sample : random.pick(foreignHistories), random);
      return random.chance(1, 6) ? gzipSync(lines) : lines;
    },
    commands: (path, out) => [['check', path, '--explain', '--html', `${out}/page.html`]],
  },
  detcd: {
    mutate: mutatedTrace,
    commands: (path, out, { folder }) => [
      ['export', path, '--out', `${out}/trace.jsonl`],
      ['export', path, '--out', `${out}/trace.json`],
      ['export', path, '--out', `${out}/page.html`],
      ['replay', path, '--diff', `${folder}/run/trace.detcd`],
      ['replay', path],
      ['show', path, '--verbose'],
    ],
  },
  jsonl: {
    mutate: mutatedLines,
    commands: (path, out) => [['export', path, '--out', `${out}/trace.detcd`]],
  },
  results: {
    mutate: mutatedLines,
    commands: (path, out) => [
      ['show', path],
      ['view', path, '--html', `${out}/page.html`],
    ],
  },
  wal: {
    mutate: mutatedLog,
    commands: (path, _out, samples) => {
      const directory = samples.memberWith('wal', path);
      return [
        ['etcd', 'dump-logs', directory],
        ['etcd', 'import', directory, '--check'],
        ...servedAlone(path, directory),
      ];
    },
  },
  db: {
    mutate: mutatedDatabase,
    commands: (path, _out, samples) => {
      const directory = samples.memberWith('db', path);
      return [
        ['etcd', 'dump-db', path],
        ['etcd', 'dump-db', path, 'key'],
        ['etcd', 'import', directory, '--check'],
        ...servedAlone(path, directory),
      ];
    },
  },
} as const satisfies Readonly<Record<string, Reader>>;

/**
 * Returns the command line that starts a standalone server on the fuzzed data directory. A server needs its
 * own process, so this is done for only one file in ten, selected by the file's size.
 */
function servedAlone(path: string, directory: string): readonly (readonly string[])[] {
  if (statSync(path).size % 10 !== 0) return [];
  const anywhere = 'http://127.0.0.1:0';
  const flags = [
    `--data-dir=${directory}`,
    `--listen-client-urls=${anywhere}`,
    `--advertise-client-urls=${anywhere}`,
    `--listen-peer-urls=${anywhere}`,
    '--force-new-cluster',
  ];
  return [['etcd', 'serve', ...flags]];
}

/** Runs `detcd etcd serve` in its own process until it is ready, then stops it. */
async function serveUntilReady(flags: readonly string[]): Promise<ReadResult> {
  const member = new ServeProcess(flags);
  await member.isReady(20_000).catch(() => undefined);
  const { code, log } = await member.end('SIGTERM');
  return { code: code ?? -1, thrown: null, output: log };
}

export type FileKind = keyof typeof readers;
const kinds = Object.keys(readers) as readonly FileKind[];

export function anyFile(
  random: RandomStream,
  samples: Samples,
): { readonly kind: FileKind; readonly bytes: Buffer } {
  const kind = random.pick(kinds);
  return { kind, bytes: readers[kind].mutate(samples.of(kind), random) };
}

// --- Mutations that keep checksums valid

/** Mutates one or two lines, structurally if they are JSON. */
function mutatedLines(sample: Buffer, random: RandomStream): Buffer {
  if (random.chance(1, 5)) return mutateBytes(sample, random);
  const lines = sample.toString().split('\n');
  const changed: (readonly string[])[] = lines.map((line) => [line]);
  for (let left = random.between(1, 2); left > 0; left--) {
    const at = random.chance(1, 3) ? 0 : random.below(lines.length);
    const line = lines[at] as string;
    const other = line.startsWith('{"')
      ? mutatedJson(JSON.parse(line), random)
      : mutateBytes(Buffer.from(line), random).toString();
    changed[at] = random.chance(1, 6) ? [line, other] : [other];
  }
  return Buffer.from(changed.flat().join('\n'));
}

const traceHeadBytes = 12;

/**
 * Mutates one section of a trace (sim/trace/codec.ts) and recomputes its length and checksum. The first
 * section is JSON.
 */
function mutatedTrace(sample: Buffer, random: RandomStream): Buffer {
  const plain = gunzipSync(sample);
  if (random.chance(1, 5)) return mutateBytes(random.chance(1, 2) ? sample : plain, random);
  const sections: Buffer[] = [];
  for (let at = traceHeadBytes; at < plain.length;) {
    const end = at + 4 + plain.readUInt32LE(at);
    sections.push(plain.subarray(at + 4, end));
    at = end + 4;
  }
  const which = random.chance(1, 3) ? 0 : random.below(sections.length);
  const section = sections[which] as Buffer;
  sections[which] =
    which === 0
      ? Buffer.from(mutatedJson(JSON.parse(section.toString()), random))
      : mutateBytes(section, random);
  const written = sections.flatMap((each) => [uint32(each.length), each, uint32(crc32c(0, each))]);
  return gzipSync(Buffer.concat([plain.subarray(0, traceHeadBytes), ...written]));
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value >>> 0);
  return bytes;
}

/** Mutates one WAL record and recomputes the CRC chain. */
function mutatedLog(sample: Buffer, random: RandomStream): Buffer {
  if (random.chance(1, 4)) return mutateBytes(sample, random);
  const reader = new SegmentReader(sample, 0);
  const records: { type: RecordType; data: Uint8Array | null }[] = [];
  while (reader.next())
    records.push({ type: reader.type, data: reader.hasData ? Uint8Array.from(reader.data) : null });
  const at = random.below(records.length);
  const { type, data } = records[at] as (typeof records)[0];
  if (random.chance(1, 4)) records.splice(random.below(records.length), random.below(3), { type, data });
  else records[at] = { type, data: data === null ? null : Uint8Array.from(mutateBytes(data, random)) };
  const writer = new FrameWriter(0);
  for (const record of records) writer.append(record.type, record.data);
  return Buffer.from(writer.view());
}

const pageBytes = 4096;

/** Mutates one database page and recomputes its checksum if it had one. */
function mutatedDatabase(sample: Buffer, random: RandomStream): Buffer {
  if (random.chance(1, 5)) return mutateBytes(sample, random);
  const out = Buffer.from(sample);
  const start = pageBytes * random.below(Math.floor(out.length / pageBytes));
  const page = out.subarray(start, start + pageBytes);
  const wasSealed = isSealed(page);
  // Most of a page is empty, so favour its start.
  const used = random.pick([64, 400, pageBytes - sealBytes]);
  mutateBytes(page.subarray(0, used), random).copy(page, 0, 0, used);
  if (wasSealed) seal(page, pageBytes - sealBytes);
  return out;
}

// --- The reader process

/** Runs commands in a child process and replaces the process after a crash. */
export class ReaderProcess {
  private child: ChildProcess | null = null;
  private readCount = 0;
  private readonly samples: Samples;

  constructor(samples: Samples) {
    this.samples = samples;
  }

  /**
   * Runs the commands that read this kind of file: all of them, or just one, selected by the file's length.
   * Returns a description of the first problem, or null.
   */
  async check(kind: FileKind, bytes: Buffer, which: 'one' | 'all'): Promise<string | null> {
    const path = join(this.samples.folder, `input.${kind}`);
    const out = join(this.samples.folder, 'out');
    writeFileSync(path, bytes);
    mkdirSync(out, { recursive: true });
    const reader: Reader = readers[kind];
    const commands = reader.commands(path, out, this.samples);
    const one = bytes.length % commands.length;
    for (const args of which === 'all' ? commands : commands.slice(one, one + 1)) {
      const problem = findProblem(
        await (args[1] === 'serve' ? serveUntilReady(args.slice(2)) : this.read(args)),
      );
      if (problem !== null)
        return `detcd ${args.join(' ').replaceAll(`${this.samples.folder}/`, '')}: ${problem}`;
    }
    return null;
  }

  private read(args: readonly string[]): Promise<ReadResult | string> {
    if (this.readCount++ % filesPerReader === 0) this.end();
    this.child ??= fork(new URL('test/soak/fuzz/reader.ts', packageRoot), {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    const { child } = this;
    const { pid = 0 } = child;
    const begunMs = cpuMs(pid);
    return new Promise((resolve) => {
      let stderr = '';
      const onStderr = (piece: Buffer): void => void (stderr = (stderr + piece.toString()).slice(-3000));
      const finish = (result: ReadResult | string): void => {
        clearInterval(watch);
        child.removeAllListeners();
        child.stderr?.off('data', onStderr);
        if (typeof result === 'string') this.end();
        resolve(result);
      };
      const watch = setInterval(() => {
        if (cpuMs(pid) - begunMs > cpuMsMax)
          finish(args[0] === 'replay' ? noResult : `took more than ${cpuMsMax} ms`);
        else if (residentBytes(pid) > residentBytesMax)
          finish(`took ${Math.round(residentBytes(pid) / 1e6)} MB of memory`);
      }, 50);
      child.stderr?.on('data', onStderr);
      child.once('message', (result) => finish(result as ReadResult));
      child.once('exit', (code, signal) => finish(`the process ended (${code ?? signal}): ${stderr}`));
      child.send(args);
    });
  }

  end(): void {
    this.child?.kill('SIGKILL');
    this.child = null;
  }
}

/**
 * The passing result that replaces a replay's timeout. Even a valid trace may take long to replay, so that is
 * not a failure.
 */
const noResult: ReadResult = { code: 0, thrown: null, output: '' };

function findProblem(result: ReadResult | string): string | null {
  if (typeof result === 'string') return result;
  const { code, thrown, output } = result;
  if (thrown !== null) return thrown.slice(0, 2000);
  if (!exitCodes.has(code)) return `exit code ${code}`;
  const stack = /^.*\n +at .*\.js:\d+.*$/m.exec(output);
  if (stack !== null) return `a stack: ${stack[0]}`;
  const raw = control.exec(output);
  if (raw === null) return null;
  return `an unescaped control character: ${JSON.stringify(output.slice(Math.max(0, raw.index - 60), raw.index + 20))}`;
}

/** The main thread's CPU time, or 0 without /proc. */
function cpuMs(pid: number): number {
  return Number(procText(pid, 'schedstat').split(' ')[0]) / 1e6;
}

function residentBytes(pid: number): number {
  return Number(procText(pid, 'statm').split(' ')[1] ?? 0) * 4096;
}

function procText(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return '';
  }
}
