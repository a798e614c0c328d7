/** Explains a run that has used up its memory: the limit, and the largest of the things that it holds. */
import { grouped } from '../../base/format_values.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { RunSummary } from '../../trace/run_info.ts';
import { mebibyte } from '../../world/host_memory.ts';
import type { MemoryLimit } from '../world/memory_budget.ts';
import type { RunParts } from './parts.ts';

/** Rough sizes, which only rank the parts. A disk has each byte in its page cache and in its durable copy. */
const bytesPer = { line: 200, operation: 1000, event: 200, diskByte: 2 };
/** A smaller part does not explain the shortage. */
const shareMin = 1 / 20;

interface Part {
  readonly bytes: number;
  readonly description: StructuredMessage;
}

const inMebibytes = (bytes: number): number => Math.ceil(bytes / mebibyte);

/** Returns the reason why the run is inconclusive. */
export function describeMemoryUse(run: RunParts, summary: RunSummary, limit: MemoryLimit): StructuredMessage {
  const fields = {
    atNs: run.world.scheduler.nowNs,
    mebibytes: Math.round(limit.limitBytes / mebibyte),
    holder: describeHolder(run, summary, limit),
  };
  if (limit.kind === 'text')
    return msg(
      'memory/text',
      'the run ran out of memory at {atNs}: a trace holds at most {mebibytes} MiB of text. {holder}',
      fields,
    );
  return limit.kind !== 'host'
    ? msg(
        'memory/heap',
        "the run ran out of memory at {atNs}, near the heap's limit of {mebibytes} MiB. {holder}. NODE_OPTIONS=--max-old-space-size=MIB raises the limit",
        fields,
      )
    : msg(
        'memory/host',
        "the run ran out of memory at {atNs}, near this computer's {mebibytes} MiB. {holder}. Fewer jobs leave more for each run",
        fields,
      );
}

function describeHolder(run: RunParts, summary: RunSummary, limit: MemoryLimit): StructuredMessage {
  if (limit.kind === 'programs') return limit.holder;
  const parts = [...logsOf(run), ...historyOf(run, summary), ...(limit.kind === 'text' ? [] : disksOf(run))];
  const [largest] = parts.sort((a, b) => b.bytes - a.bytes);
  return largest !== undefined && largest.bytes >= shareMin * limit.limitBytes
    ? largest.description
    : msg(
        'memory/other',
        'Its logs, history and disks are small, so look at the variables of its programs and scripts',
      );
}

function logsOf({ world }: RunParts): Part[] {
  const totals = new Map<string, { lines: number; length: number }>();
  for (const { machine, text } of world.logs.lines) {
    const { lines = 0, length = 0 } = totals.get(machine) ?? {};
    totals.set(machine, { lines: lines + 1, length: length + text.length });
  }
  return [...totals].map(([machine, { lines, length }]) => ({
    bytes: length + lines * bytesPer.line,
    description: msg(
      'memory/logs',
      '{machine} has logged {mebibytes} MiB in {lines} lines: log less, or shorten the run',
      {
        machine,
        mebibytes: inMebibytes(length),
        lines: grouped(lines),
      },
    ),
  }));
}

function historyOf({ world: { trace, logs } }: RunParts, summary: RunSummary): Part[] {
  const operations = summary.operations.ok + summary.operations.fail + summary.operations.unknown;
  const textLength = Math.max(
    0,
    trace.textLength - logs.lines.reduce((sum, { text }) => sum + text.length, 0),
  );
  const events = trace.length - logs.lines.length;
  const description = msg(
    'memory/history',
    'Its history has {operations} operations and {events} events, with {mebibytes} MiB of text: shorten the run, or lower the load',
    { operations: grouped(operations), events: grouped(events), mebibytes: inMebibytes(textLength) },
  );
  return [{ bytes: textLength + operations * bytesPer.operation + events * bytesPer.event, description }];
}

function disksOf({ world, machines }: RunParts): Part[] {
  const sizes = machines.map(({ number, disk }) => ({
    name: world.nameOf(number),
    bytes: disk.usedSpaceBytes,
  }));
  const bytes = sizes.reduce((sum, each) => sum + each.bytes, 0);
  const description = msg(
    'memory/disks',
    'Its disks hold {mebibytes} MiB, and that of {machine} is the largest: write less, or shorten the run',
    {
      mebibytes: inMebibytes(bytes),
      machine: sizes.sort((a, b) => b.bytes - a.bytes)[0]?.name ?? '',
    },
  );
  return [{ bytes: bytes * bytesPer.diskByte, description }];
}
