/** `watch` prints events, and optionally runs a program for each, until it is interrupted. */
import { type ErrorResponse, errors } from '../../core/api/errors.ts';
import { responseHeader } from '../../core/api/kv.ts';
import * as schema from '../../core/api/watch.ts';
import type { WatchResponse } from '../../core/api/watch.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../core/base/bytes.ts';
import type { WatchHandle, WatchOptions } from '../../core/client/api.ts';
import type { ClientObserver } from '../../core/client/calls.ts';
import { endOfKeys, prefixEnd } from '../../core/client/keys.ts';
import type { WatchEvent } from '../../core/store/watch/messages.ts';
import type { CtlClient } from './client.ts';
import type { Ctl, CtlArguments, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, FlagValues, int64Flag, parseFlags } from './flags.ts';
import { ValueError } from './go_values.ts';
import { pairLines } from './kv.ts';
import { fieldLine, headerFields, join, lines, pairFields, type CtlOutput, messageOutput } from './output.ts';
import { messageToGoJson } from './go_json.ts';
import { goQuote } from './go_format.ts';
import { runProgram } from './process_io.ts';
import { splitLine } from './arguments.ts';

/** The timeout of each wait in `drain`. */
const drainMs = 60 * 60 * 1000;

const flags = [
  boolFlag('prefix', 'all keys that begin with KEY'),
  boolFlag('prev-kv', 'print the previous key-value pairs'),
  int64Flag('rev', 'start at this revision; 0: the next one'),
];

/** The options of a watch, and a program that is run for every event. */
interface WatchSpec {
  readonly options: WatchOptions;
  readonly program: readonly string[];
}

type Environment = Ctl['io']['environment'];

/**
 * Builds the watch from the command line. Arguments before `--` are the key and range end, and those after it
 * are the program to run for each event. The key and range end may come from environment variables instead.
 */
function watchedOf(
  { words, beforeDash }: CtlArguments,
  values: FlagValues,
  environment: Environment,
): WatchSpec {
  const given = words.slice(0, beforeDash);
  const [envKey = '', envEnd = ''] = [
    environment['ETCDCTL_WATCH_KEY'],
    environment['ETCDCTL_WATCH_RANGE_END'],
  ];
  if (envKey !== '' && given.length > 0)
    throw badArgs('bad number of arguments (found conflicting environment key)');
  const keys = envKey === '' ? given : [envKey, ...(envEnd === '' ? [] : [envEnd])];
  const [key, end, ...more] = keys;
  if (key === undefined || more.length > 0) throw badArgs('bad number of arguments');
  const prefix = values.isSet('prefix');
  if (prefix && end !== undefined) throw badArgs('`range_end` and `--prefix` are mutually exclusive');
  const range_end = end === undefined ? {} : { range_end: fromText(end) };
  const scope = prefix
    ? { key: key === '' ? endOfKeys : fromText(key), range_end: prefixEnd(fromText(key)) }
    : { key: fromText(key), ...range_end };
  const start_revision = Math.max(0, values.count('rev'));
  const options = { ...scope, start_revision, prev_kv: values.isSet('prev-kv') };
  return { options, program: words.slice(beforeDash) };
}

function cancelReason({ compact_revision: compacted, cancel_reason: reason }: WatchResponse): string {
  if (compacted > 0) return errors.compacted.message;
  return reason === '' ? errors.futureRevision.message : toText(reason);
}

const canceledFailure = (): CtlFailure =>
  new CtlFailure(ctlExit.interrupted, 'watch is canceled by the server');

/** Prints watch responses in order and runs their programs. */
class Printer implements ClientObserver {
  readonly programs = new Map<number, readonly string[]>();
  private readonly ctl: Ctl;
  private readonly onEnd: (failure: CtlFailure) => void;
  private queue: Promise<void> = Promise.resolve();

  constructor(ctl: Ctl, onEnd: (failure: CtlFailure) => void) {
    this.ctl = ctl;
    this.onEnd = onEnd;
  }

  onInvoke(): void {}
  onReturn(): void {}
  onWatch(): void {}
  onWatchResumed(): void {}
  onWatchCanceled(): void {}

  onWatchClosed(_: number, { message }: ErrorResponse): void {
    this.queue = this.queue.then(() => this.cancel(message)).catch((error: CtlFailure) => this.onEnd(error));
  }

  private cancel(reason: string): never {
    this.ctl.io.err(`watch was canceled (${reason})\n`);
    throw canceledFailure();
  }

  onWatchResponse(watch: number, response: WatchResponse): void {
    if (response.created && !response.canceled) return;
    this.queue = this.queue
      .then(() => this.print(watch, response))
      .catch((error: CtlFailure) => this.onEnd(error));
  }

  private async print(watch: number, response: WatchResponse): Promise<void> {
    const { ctl } = this;
    const { header, events, canceled } = response;
    if (canceled) ctl.io.err(`watch was canceled (${cancelReason(response)})\n`);
    else if (events.length === 0) ctl.println(`progress notify: ${header.revision}`);
    ctl.show(watchOutput(response));
    const program = this.programs.get(watch) ?? [];
    for (const { type, kv } of program.length === 0 ? [] : events) {
      const code = await runProgram(program, {
        ...ctl.io.environment,
        ETCD_WATCH_REVISION: String(header.revision),
        ETCD_WATCH_EVENT_TYPE: `"${type}"`,
        ETCD_WATCH_KEY: toText(goQuote(kv.key)),
        ETCD_WATCH_VALUE: toText(goQuote(kv.value)),
      });
      if (code !== 0)
        throw new CtlFailure(ctlExit.error, `command ${JSON.stringify(program)} error (exit status ${code})`);
    }
    if (canceled) throw canceledFailure();
  }
}

async function begin(client: CtlClient, printer: Printer, { options, program }: WatchSpec): Promise<void> {
  // The client assigns watch ids sequentially from 1.
  printer.programs.set(printer.programs.size + 1, program);
  const handle = await client.run(client.api.watch(options));
  void drain(client, handle);
}

/**
 * Reads and discards the watch's updates, so that they don't accumulate. Nothing is lost: `Printer` is
 * registered as the client's observer, and receives the same responses that way.
 */
async function drain(client: CtlClient, handle: WatchHandle): Promise<void> {
  for (;;) {
    const update = await client.run(handle.next(drainMs));
    if (update?.kind === 'canceled' || update?.kind === 'compacted') return;
  }
}

/** Reads `watch KEY` commands from stdin, one per line. */
async function interact(ctl: Ctl, client: CtlClient, printer: Printer): Promise<never> {
  for (;;) {
    const line = await ctl.io.readLine();
    if (line === null) throw new CtlFailure(ctlExit.invalidInput, 'Error reading watch request line: EOF');
    const [word, ...args] = splitLine(line);
    if (word !== 'watch') {
      if (word !== undefined) ctl.io.err(`Invalid command ${line} (only support watch)\n`);
      continue;
    }
    const values = new FlagValues(flags);
    try {
      const watched = watchedOf(parseFlags(args, values), values, ctl.io.environment);
      await begin(client, printer, watched);
    } catch (error) {
      if (!(error instanceof ValueError || error instanceof CtlFailure)) throw error;
      ctl.io.err(`Invalid command ${line} (${error.message})\n`);
    }
  }
}

export const watch: CtlCommand = {
  name: 'watch',
  usage: '[flags] KEY [RANGE_END] [-- PROGRAM ARGS...]',
  summary: `prints changes to a key, or to [KEY, RANGE_END), until interrupted; runs PROGRAM for each event, with
ETCD_WATCH_KEY, _VALUE, _EVENT_TYPE and _REVISION in its environment. ETCDCTL_WATCH_KEY and _RANGE_END stand for KEY and RANGE_END`,
  flags: [...flags, { ...boolFlag('interactive', 'read lines such as `watch KEY`'), short: 'i' }],
  async run(ctl, args) {
    const isInteractive = ctl.flags.isSet('interactive');
    const watched = isInteractive ? null : watchedOf(args, ctl.flags, ctl.io.environment);
    let fail: (failure: CtlFailure) => void = () => undefined;
    const failed = new Promise<never>((_, reject) => (fail = reject));
    const printer = new Printer(ctl, fail);
    const client = await ctl.connect({ observer: printer, requireLeader: true });
    if (watched === null) await Promise.race([failed, interact(ctl, client, printer)]);
    else {
      await begin(client, printer, watched);
      await failed;
    }
  },
};

function eventLines({ type, kv, prev_kv: previous }: WatchEvent, hex: boolean): ByteString {
  return join([
    lines(type),
    previous === undefined ? emptyByteString : pairLines(previous, hex),
    pairLines(kv, hex),
  ]);
}

function eventFields({ type, kv, prev_kv: previous }: WatchEvent): ByteString {
  return join([
    fieldLine('Type', type),
    previous === undefined ? emptyByteString : pairFields('Prev', previous),
    pairFields('', kv),
  ]);
}

function json({ header, events, compact_revision, canceled, created }: WatchResponse): string {
  const list = events.map((event) => messageToGoJson(schema.event, event)).join(',');
  return [
    `{"Header":${messageToGoJson(responseHeader, header)}`,
    `"Events":${events.length === 0 ? 'null' : `[${list}]`}`,
    `"CompactRevision":${compact_revision}`,
    `"Canceled":${canceled}`,
    `"Created":${created}}`,
  ].join(',');
}

function watchOutput(response: WatchResponse): CtlOutput {
  const { header, events } = response;
  return {
    ...messageOutput(
      schema.watchResponse,
      { ...response, watch_id: 0 },
      {
        simple: (hex) => join(events.map((event) => eventLines(event, hex))),
        fields: () => join([headerFields(header), ...events.map(eventFields)]),
      },
    ),
    json: () => json(response),
  };
}
