/** Renders actions for the reader. The analysis uses their typed facts instead (action.ts). */
import { parentOf } from '../../core/ports.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { SourceLine } from '../trace/violation.ts';
import type { Loss } from '../world/disk/power_loss.ts';
import { type Action, type FileChange, type LocalAction, type ProcessChange } from './action.ts';

const lossesShownMax = 3;

/** Returns the label of an action's row in the diagram. */
export function labelOf(action: LocalAction): StructuredMessage {
  switch (action.kind) {
    case 'log':
      return verbatim(action.summary);
    case 'operation':
      // An operation has no outcome if it never returned.
      return action.outcome === ''
        ? verbatim(action.summary)
        : describeOutcome(action.summary, action.outcome);
    case 'file':
      return action.isUnsynced
        ? describeUnsynced(action.change, action.loss)
        : describeFileChange(action.change);
    case 'process':
      return describeProcessChange(action.change);
    default:
      return action.label;
  }
}

/** Returns the text that describes an action, without a response to it or a fault's effect on it. */
export function textOf(action: Action): string {
  if (action.kind === 'message') return action.request.summary;
  if (action.kind === 'file') return describeFileChange(action.change).message;
  // `text` is the full text of a log line or a statement, of which the label may show only a part.
  return action.text ?? labelOf(action).message;
}

/** Formats a line of code as `app.js:7`. */
export const placeOf = ({ file, line }: SourceLine): string => `${file}:${line}`;

/** Describes a call together with its result or its error. */
export function describeOutcome(call: string, outcome: string): StructuredMessage {
  return msg('explain/outcome', '{call}: {outcome}', { call, outcome });
}

/** Describes a change to a file as a phrase whose subject is the machine. */
export function describeFileChange(change: FileChange): StructuredMessage {
  const file = `/${change.path}`;
  switch (change.kind) {
    case 'write':
      return msg('explain/write', 'writes to {file} (length {bytes})', { bytes: change.bytes, file });
    case 'writeText':
      return msg('explain/write-text', 'writes `{data}` to {file}', { data: change.data, file });
    case 'truncate':
      return msg('explain/truncate', 'truncates {file} to {bytes} bytes', { file, bytes: change.bytes });
    case 'rename':
      return msg('explain/rename', 'renames {from} to {file}', { from: `/${change.from}`, file });
    case 'create':
      return msg('explain/create', 'creates {file}', { file });
    case 'remove':
      return msg('explain/remove', 'removes {file}', { file });
    case 'syncStart':
      return msg('explain/sync-start', 'starts to sync {file}', { file });
    case 'lyingSync':
      return msg('explain/lying-sync', 'the sync of {file} reports success, but persists nothing', { file });
    case 'sync':
      return msg('explain/sync', 'has synced {file}', { file });
    case 'failedSync':
      return msg('explain/sync-failed', 'the sync of {file} fails: {error}', { file, error: change.error });
    case 'diskFault':
      return change.path === ''
        ? msg('explain/whole-disk-fault', 'disk: {fault}', { fault: change.fault })
        : msg('explain/disk-fault', '{fault} in {file}', { fault: change.fault, file });
  }
}

/** Describes a change that a power loss may have undone, with the sync that it lacked and what is left. */
function describeUnsynced(unsynced: FileChange, loss: Loss | undefined): StructuredMessage {
  const change = describeFileChange(unsynced);
  if (loss === undefined)
    return msg('explain/unsynced', '{change} (not synced before the crash)', { change });
  if (loss.kind === 'contents') {
    const fields = { change, left: describeLeft(loss) };
    return msg(
      'explain/unsynced-left',
      '{change} (file not synced before the crash, which leaves {left})',
      fields,
    );
  }
  const fields = { change, directory: `/${parentOf(loss.path)}` };
  return loss.kind === 'remove' && loss.leftBytes !== null
    ? msg(
        'explain/unsynced-removal',
        '{change} (directory {directory} not synced before the crash, which brings the file back with {bytes} bytes)',
        { ...fields, bytes: loss.leftBytes },
      )
    : msg(
        'explain/unsynced-entry',
        '{change} (directory {directory} not synced before the crash, which undoes this)',
        fields,
      );
}

/** Describes what a power loss has left at the path of a file that had unsynced contents. */
function describeLeft({ path, bytes, leftBytes, isTorn }: Loss & { kind: 'contents' }): StructuredMessage {
  const file = `/${path}`;
  if (leftBytes === null) return msg('explain/left-nothing', 'no {file}', { file });
  if (leftBytes !== bytes)
    return msg('explain/left-bytes', '{bytes} bytes in {file}', { file, bytes: leftBytes });
  return isTorn
    ? msg('explain/left-torn', '{file} without some of its new sectors', { file })
    : msg('explain/left-stale', '{file} without its new sectors', { file });
}

/** Describes an event in the life of a process as a phrase whose subject is the machine. */
function describeProcessChange(change: ProcessChange): StructuredMessage {
  switch (change.kind) {
    case 'start':
      return msg('explain/starts', 'starts');
    case 'restart':
      return msg('explain/restarts', 'starts again');
    case 'exit':
      return change.isIdle
        ? msg('explain/exits-idle', 'exits, because its event loop is empty')
        : msg('explain/exits', 'exits with code 0');
    case 'failure':
      return msg('explain/fails', 'ends: {reason}', { reason: change.reason });
    case 'childStart':
      return msg('explain/process-starts', 'starts the process {name}', { name: change.name });
    case 'childExit': {
      const { name, code } = change;
      return msg('explain/process-exits', 'its process {name} exits with code {code}', { name, code });
    }
    case 'dataLoss': {
      const parts = change.files.map(({ path, sectors }) =>
        msg('explain/lost-sectors', 'sectors of {file} ({count})', { file: `/${path}`, count: sectors }),
      );
      const count = change.directoryEntries;
      if (count > 0) parts.push(msg('explain/lost-names', 'changes to directories ({count})', { count }));
      return msg('explain/lost-data', 'loses unsynced {parts}', { parts: parts.slice(0, lossesShownMax) });
    }
  }
}
