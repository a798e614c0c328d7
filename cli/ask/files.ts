/** Reads a file or a directory of a machine's disk, without any of the disk's faults. */
import { isUtf8 } from 'node:buffer';
import { posix } from 'node:path';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { VirtualMachine } from '../../sim/run/machines/machine.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { lanesNamed } from '../../sim/trace/queries/listings.ts';
import type { Answer, FileAnswer, FileQuestion, Position } from '../../sim/trace/queries/question.ts';
import type { VirtualFile } from '../../sim/world/disk/files.ts';
import { inodeOf, lastMounts, lowerBytesOf, Tree } from '../../sim/world/disk/inodes.ts';
import type { Node, VirtualDirectory } from '../../sim/world/disk/names.ts';
import { positionOf } from './moments.ts';
import type { Replay } from './replay.ts';

const contentBytesMax = 1024 * 1024;
const symlinksMax = 40;

/** Throws UsageError if there is no such file at that moment. */
export function answerFile(replay: Replay, question: FileQuestion): Answer {
  const { at, machine: name } = question;
  const { lanes, endpoints } = replay.run.world;
  const named = lanesNamed(lanes, name);
  if (named.length > 1)
    throw new UsageError(
      `${name} has several machines. Name one of ${named.map((each) => each.name).join(', ')}.`,
    );
  const machine = endpoints[named[0]?.id ?? 0];
  if (!(machine instanceof VirtualMachine)) throw new UsageError(`${name} has no disk. Name a machine.`);
  const reader = new DiskReader(machine, question);
  let answer: Answer | UsageError | undefined;
  // A program may write a file several times before it yields.
  if (at !== undefined && 'event' in at)
    replay.onEvent(at.event, () => (answer = reader.read(positionOf(replay.recorded, at))));
  replay.runTo(at);
  answer ??= reader.read(replay.position);
  if (answer instanceof UsageError) throw answer;
  return answer;
}

class DiskReader {
  private readonly machine: VirtualMachine;
  private readonly question: FileQuestion;

  constructor(machine: VirtualMachine, question: FileQuestion) {
    this.machine = machine;
    this.question = question;
  }

  /** It returns its error, because it may be called inside a program's system call. */
  read(position: Position): Answer | UsageError {
    const path = posix.resolve('/', this.question.path);
    const node = this.find(path);
    if (node === undefined) return this.missing(path, position);
    if (node.kind === 'file') return { kind: 'file', ...position, ...contentOf(this.bytesOf(node)) };
    const entries = [...this.entriesOf(node)].map(([name, child]) => {
      const { type, lowerFile } = inodeOf(child);
      return {
        name,
        type,
        size: lowerFile?.size ?? (child.kind === 'file' ? this.bytesOf(child).length : 0),
      };
    });
    return { kind: 'directory', ...position, entries: entries.sort((a, b) => (a.name < b.name ? -1 : 1)) };
  }

  private find(path: string, links = 0): Node | undefined {
    if (path === '/') return this.machine.disk.root;
    const parent = this.find(posix.dirname(path), links);
    const node = parent?.kind === 'directory' ? this.entriesOf(parent).get(posix.basename(path)) : undefined;
    if (node === undefined || inodeOf(node).type !== 'symlink') return node;
    const target = posix.resolve(path, '..', inodeOf(node).target);
    return links < symlinksMax ? this.find(target, links + 1) : undefined;
  }

  private entriesOf(directory: VirtualDirectory): ReadonlyMap<string, Node> {
    const { disk } = this.machine;
    const lower = lastMounts.get(disk);
    if (lower !== undefined) {
      // The standard directories and the project's files appear on a disk when they are first looked up.
      const tree = Object.assign(new Tree(disk), { lower });
      tree.existing('/', 'open');
      tree.entries(directory);
    }
    return this.question.durable === true ? directory.durable : directory.live;
  }

  private bytesOf(file: VirtualFile): Uint8Array {
    return (
      lowerBytesOf(file) ?? (this.question.durable === true ? file.readDurable() : file.read(0, file.size))
    );
  }

  private missing(path: string, { atNs }: Position): UsageError {
    const { machine, question } = this;
    const subject = `${question.machine}:${path}`;
    const time = formatVirtualTime(atNs);
    if (new DiskReader(machine, { ...question, durable: false }).find(path) !== undefined)
      return new UsageError(
        `${subject} is not durable at ${time}: its name has not been synced, so a power loss may remove it.`,
      );
    for (let above = posix.dirname(path); ; above = posix.dirname(above)) {
      const node = this.find(above);
      if (node?.kind !== 'directory') continue;
      const names = [...this.entriesOf(node).keys()];
      const contents = names.length === 0 ? 'is empty' : `has ${describeNames(names)}`;
      return new UsageError(`${subject} does not exist at ${time}. ${above} ${contents}.`);
    }
  }
}

function contentOf(bytes: Uint8Array): Omit<FileAnswer, 'kind' | keyof Position> {
  const encoding = isUtf8(bytes) && !bytes.includes(0) ? 'utf8' : 'base64';
  const content = Buffer.from(bytes.subarray(0, contentBytesMax)).toString(encoding);
  return { size: bytes.length, encoding, content, isTruncated: bytes.length > contentBytesMax };
}
