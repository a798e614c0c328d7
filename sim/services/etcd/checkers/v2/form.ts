/** Reads v2 API histories (operations and watches) from JSON lines, and checks them together. */
import type { Fields } from '../../../../checkers/history/file_reading.ts';
import type { OperationOutcome } from '../../../../checkers/history/operation.ts';
import {
  reportFromSearch,
  type FormReport,
  maybeNs,
  onlyTypes,
  type RecipeForm,
  span,
  statusOf,
  timesOf,
} from '../../../../checkers/objects/recipe_form.ts';
import { v2WatchGuarantees } from './evidence.ts';
import {
  v2Actions,
  v2Kinds,
  type V2NodeView,
  type V2Operation,
  type V2Response,
  type V2Watch,
  type V2WatchEvent,
} from './operation.ts';
import { v2Guarantee } from './store.ts';
import { checkV2History, type V2History, type V2HistoryOptions } from './watches.ts';
import { violationMessageOf } from '../../../../trace/subject.ts';

const requestFields = ['key', 'value', 'dir', 'recursive', 'prevValue', 'prevIndex', 'ttl', 'stale'];
const fieldsKnown = [
  'type',
  'client',
  'call',
  'return',
  'status',
  ...requestFields,
  'error',
  'node',
  'prevNode',
];

const watchFields = [
  'type',
  'client',
  'call',
  'return',
  'key',
  'recursive',
  'stream',
  'waitIndex',
  'etcdIndex',
  'events',
  'error',
];

const v2Form: RecipeForm = {
  recipe: 'v2',
  ...v2Guarantee,
  head: ['clockError', 'settled'],
  read: (head, lines) => {
    const clockErrorNs = maybeNs(head, 'clockError') ?? 0;
    const settled = head.has('settled') ? head.integer('settled') : 0;
    onlyTypes(lines, [...v2Kinds, 'watch']);
    const operations: V2Operation[] = [];
    const watches: V2Watch[] = [];
    for (const [at, fields] of lines.entries()) {
      if (fields.text('type') === 'watch') watches.push(watchOf(fields, at + 1));
      else operations.push(operation(fields, at + 1));
    }
    return {
      operations: lines.length,
      check: (budget) => checkWithWatches({ operations, watches }, { ...budget, clockErrorNs, settled }),
    };
  },
};

export const v2Recipes: readonly RecipeForm[] = [v2Form];

function checkWithWatches(history: V2History, options: V2HistoryOptions): FormReport {
  const { verdict, checks, violations, store } = checkV2History(history, options);
  const ofWatches = violations.map((each) => ({
    id: v2WatchGuarantees[each.guarantee].id,
    ...violationMessageOf(each),
    details: each.details,
    data: { guarantee: each.guarantee, watch: each.watch, index: each.index },
  }));
  const ofStore = reportFromSearch(store);
  return { verdict, violations: [...ofStore.violations, ...ofWatches], more: ofStore.more, checks };
}

function watchOf(fields: Fields, id: number): V2Watch {
  fields.refuseOthers(watchFields);
  const key = fields.text('key');
  if (!key.startsWith('/')) fields.fail('key', 'a path that begins with /');
  const { callNs, returnNs } = span(fields);
  const events = fields.has('events') ? fields.children('events').map(eventOf) : [];
  for (const [at, { atNs }] of events.entries()) {
    if (atNs < callNs)
      fields.fail('events', `at ${callNs} or later, when the watch began`, `at ${atNs} in events[${at}]`);
  }
  return {
    id,
    client: fields.has('client') ? fields.text('client') : `line ${fields.line}`,
    key,
    recursive: fields.has('recursive') && fields.flag('recursive'),
    stream: fields.has('stream') && fields.flag('stream'),
    waitIndex: fields.has('waitIndex') ? fields.integer('waitIndex') : 0,
    callNs,
    returnNs,
    etcdIndex: fields.has('etcdIndex') ? fields.integer('etcdIndex') : null,
    events,
    refused: fields.has('error') ? fields.integer('error') : null,
  };
}

function eventOf(fields: Fields): V2WatchEvent {
  fields.refuseOthers(['action', 'node', 'prevNode', 'at']);
  const shown = fields.child('node');
  const node = { ...nodeView(shown), key: shown.text('key') };
  return {
    index: shown.integer('modifiedIndex'),
    action: fields.oneOf('action', v2Actions),
    node,
    ...(fields.has('prevNode') ? { prevNode: nodeView(fields.child('prevNode')) } : {}),
    ...(fields.isNull('prevNode') ? { prevNode: null } : {}),
    atNs: fields.integer('at'),
  };
}

function operation(fields: Fields, id: number): V2Operation {
  fields.refuseOthers(fieldsKnown);
  const key = fields.text('key');
  if (!key.startsWith('/')) fields.fail('key', 'a path that begins with /');
  const input = {
    kind: fields.oneOf('type', v2Kinds),
    key,
    ...fields.maybeText('value'),
    ...fields.maybeFlag('dir'),
    ...fields.maybeFlag('recursive'),
    ...fields.maybeText('prevValue'),
    ...fields.maybeInteger('prevIndex'),
    ...fields.maybeInteger('ttl'),
    ...fields.maybeFlag('stale'),
  };
  return { id, ...timesOf(fields, id), input, outcome: outcomeOf(fields) };
}

function outcomeOf(fields: Fields): OperationOutcome<V2Response> {
  const status = statusOf(fields);
  if (status !== 'ok') return { status };
  if (fields.has('error')) return { status, output: { error: fields.integer('error') } };
  const view = (name: string): V2NodeView | null => (fields.has(name) ? nodeView(fields.child(name)) : null);
  return { status, output: { error: null, node: view('node'), prevNode: view('prevNode') } };
}

function nodeView(fields: Fields): V2NodeView {
  fields.refuseOthers(['key', 'value', 'dir', 'createdIndex', 'modifiedIndex', 'nodes', 'ttl', 'expiration']);
  return {
    ...fields.maybeText('key'),
    ...fields.maybeText('value'),
    ...fields.maybeFlag('dir'),
    ...fields.maybeInteger('createdIndex'),
    ...fields.maybeInteger('modifiedIndex'),
    ...(fields.has('nodes') ? { nodes: fields.children('nodes').map(nodeView) } : {}),
  };
}
