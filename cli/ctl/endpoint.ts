/**
 * Commands that address each endpoint separately: `endpoint health`, `status` and `hashkv`, `defrag` and
 * `move-leader`.
 */
import { errors } from '../../core/api/errors.ts';
import { quote } from '../../core/api/json.ts';
import * as schema from '../../core/api/maintenance.ts';
import type { HashKVResponse, StatusResponse } from '../../core/api/maintenance.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../core/base/bytes.ts';
import { hexId } from '../data_directory/readable.ts';
import { CallFailure, type CtlClient } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { defragmentDirectory } from './data_directory.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, int64Flag, textFlag } from './flags.ts';
import { parseUint64 } from './go_values.ts';
import { fieldLine, headerFields, join, lines, quotedFieldLine, type CtlOutput, tableOf } from './output.ts';
import { messageToGoJson } from './go_json.ts';
import { goDuration, humanBytes } from './go_format.ts';
import { readValue } from './arguments.ts';

const clusterFlag = boolFlag('cluster', 'use all endpoints from the member list');

/** Returns --endpoints or, with --cluster, the client URLs of all members. */
async function endpointsOf(ctl: Ctl): Promise<readonly string[]> {
  if (!ctl.flags.isSet('cluster')) return ctl.endpoints;
  const client = await ctl.connect();
  const { members } = await client.call('member_list', {});
  return members.flatMap(({ clientURLs }) => clientURLs.map(toText));
}

/**
 * Passes `use` a client that is connected only to `endpoint`, so that requests cannot fail over to another
 * member. Closes the client afterwards.
 */
async function callOne<Result>(
  ctl: Ctl,
  endpoint: string,
  use: (client: CtlClient) => Promise<Result>,
): Promise<Result> {
  const client = await ctl.connect({ endpoints: [endpoint] });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

/**
 * Calls each endpoint in turn and prints failures to stderr. Returns the successful results, and the last
 * error message as `failure` (null if all succeeded).
 */
async function callEach<Result>(
  ctl: Ctl,
  failureText: (endpoint: string) => string,
  use: (client: CtlClient, endpoint: string) => Promise<Result>,
): Promise<{ readonly results: readonly Result[]; readonly failure: string | null }> {
  const results: Result[] = [];
  let failure: string | null = null;
  for (const endpoint of await endpointsOf(ctl)) {
    try {
      results.push(await callOne(ctl, endpoint, (client) => use(client, endpoint)));
    } catch (error) {
      if (!(error instanceof CallFailure || error instanceof CtlFailure)) throw error;
      failure = error.message;
      ctl.io.err(`${failureText(endpoint)} (${error.message})\n`);
    }
  }
  return { results, failure };
}

/**
 * Ends the command with an error code if any endpoint failed. The failures are already on stderr, so only the
 * optional message `more` is printed.
 */
function endsWith(failure: string | null, more = ''): void {
  if (failure !== null) throw new CtlFailure(ctlExit.error, more);
}

/** An endpoint is healthy if a linearizable read succeeds or fails with "permission denied". */
async function healthOf(ctl: Ctl, endpoint: string): Promise<EndpointHealth> {
  const started = performance.now();
  let error = '';
  try {
    await callOne(ctl, endpoint, (client) => client.call('range', { key: fromText('health') }));
  } catch (failure) {
    if (!(failure instanceof CallFailure || failure instanceof CtlFailure)) throw failure;
    if (failure.message !== errors.permissionDenied.message) error = failure.message;
  }
  return { endpoint, tookMs: performance.now() - started, error };
}

const endpointHealth: CtlCommand = {
  name: 'endpoint health',
  usage: '[flags]',
  summary: 'checks the health of each endpoint',
  flags: [clusterFlag],
  async run(ctl) {
    const list: EndpointHealth[] = [];
    // Like etcdctl, list the endpoints in the order they respond.
    const check = async (endpoint: string): Promise<void> => void list.push(await healthOf(ctl, endpoint));
    await Promise.all((await endpointsOf(ctl)).map(check));
    ctl.show(healthOutput(list));
    if (ctl.flags.text('write-out') === 'simple') for (const one of list) ctl.io.err(`${healthLine(one)}\n`);
    if (list.some(({ error }) => error !== '')) throw new CtlFailure(ctlExit.error, 'unhealthy cluster');
  },
};

const endpointStatus: CtlCommand = {
  name: 'endpoint status',
  usage: '[flags]',
  summary:
    "prints each endpoint's id, version, database size, leader and learner status, term, index, applied index and errors",
  flags: [clusterFlag],
  async run(ctl) {
    const { results, failure } = await callEach(
      ctl,
      (endpoint) => `Failed to get the status of endpoint ${endpoint}`,
      async (client, endpoint) => ({ endpoint, status: await client.call('status', {}) }),
    );
    ctl.show(statusOutput(results));
    endsWith(failure);
  },
};

const hashKv: CtlCommand = {
  name: 'endpoint hashkv',
  usage: '[flags]',
  summary: "prints each endpoint's key-value store hash; all hashes should match",
  flags: [clusterFlag, int64Flag('rev', 'up to this revision; 0: all')],
  async run(ctl) {
    const revision = ctl.flags.count('rev');
    const { results, failure } = await callEach(
      ctl,
      (endpoint) => `Failed to get the hash of endpoint ${endpoint}`,
      async (client, endpoint) => ({ endpoint, hash: await client.call('hash_kv', { revision }) }),
    );
    ctl.show(hashesOutput(results));
    endsWith(failure, failure ?? '');
  },
};

const defrag: CtlCommand = {
  name: 'defrag',
  usage: '[flags]',
  summary: 'defragments the database of each endpoint, or of an offline data directory',
  flags: [clusterFlag, textFlag('data-dir', 'the data directory of a stopped member')],
  async run(ctl) {
    const directory = ctl.flags.text('data-dir');
    if (directory !== '') {
      const hint = 'To defrag a running etcd instance, omit --data-dir.';
      await defragmentDirectory(directory, (path) =>
        ctl.io.err(`waiting for etcd to close and release its lock on ${JSON.stringify(path)}. ${hint}\n`),
      );
      return;
    }
    const { failure } = await callEach(
      ctl,
      (endpoint) => `Failed to defragment etcd member[${endpoint}]`,
      async (client, endpoint) => {
        await client.call('defragment', {});
        ctl.println(`Finished defragmenting etcd member[${endpoint}]`);
      },
    );
    endsWith(failure);
  },
};

const moveLeader: CtlCommand = {
  name: 'move-leader',
  usage: 'MEMBER',
  summary: 'transfers leadership to MEMBER; the endpoints must include the current leader',
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0) throw badArgs('move-leader command needs 1 argument');
    const targetID = readValue(() => parseUint64(text, 16), badArgs);
    for (const endpoint of ctl.endpoints) {
      const { header, leader } = await callOne(ctl, endpoint, (client) => client.call('status', {}));
      if (leader !== header.member_id) continue;
      await callOne(ctl, endpoint, (client) => client.call('move_leader', { targetID }));
      ctl.println(`Leadership transferred from ${hexId(leader)} to ${hexId(targetID)}`);
      return;
    }
    throw badArgs(`no leader endpoint given at [${ctl.endpoints.join(' ')}]`);
  },
};

export const endpointCommands: readonly CtlCommand[] = [
  endpointHealth,
  endpointStatus,
  hashKv,
  defrag,
  moveLeader,
];

interface EndpointHealth {
  readonly endpoint: string;
  readonly tookMs: number;
  /** The error message, or an empty string if the endpoint is healthy. */
  readonly error: string;
}

/**
 * Formats the results of `endpoint health` for stdout. The simple format is empty, because the command prints
 * those lines to stderr, as etcdctl does (see `healthLine`).
 */
function healthOutput(list: readonly EndpointHealth[]): CtlOutput {
  return {
    simple: () => emptyByteString,
    json: () => `[${list.map(healthJson).join(',')}]`,
    fields: () =>
      join(
        list.flatMap(({ endpoint, tookMs, error }) => [
          textField('Endpoint', endpoint),
          fieldLine('Health', error === ''),
          fieldLine('Took', goDuration(tookMs)),
          fieldLine('Error', error),
          lines(''),
        ]),
      ),
    table: () =>
      tableOf(
        ['Endpoint', 'Health', 'Took', 'Error'],
        list.map(({ endpoint, tookMs, error }) => [
          endpoint,
          String(error === ''),
          goDuration(tookMs),
          error,
        ]),
      ),
  };
}

function healthLine({ endpoint, tookMs, error }: EndpointHealth): string {
  if (error !== '') return `${endpoint} is unhealthy: failed to commit proposal: ${error}`;
  return `${endpoint} is healthy: successfully committed proposal: took = ${goDuration(tookMs)}`;
}

function healthJson({ endpoint, tookMs, error }: EndpointHealth): string {
  const reason = error === '' ? '' : `,"error":${quote(error)}`;
  return `{"endpoint":${quote(endpoint)},"health":${error === ''},"took":"${goDuration(tookMs)}"${reason}}`;
}

function textField(name: string, value: string): ByteString {
  return quotedFieldLine(name, fromText(value));
}

interface EndpointStatus {
  readonly endpoint: string;
  readonly status: StatusResponse;
}

function statusRow({ endpoint, status }: EndpointStatus): readonly string[] {
  return [
    endpoint,
    hexId(status.header.member_id),
    toText(status.version),
    humanBytes(status.dbSize),
    String(status.leader === status.header.member_id),
    String(status.isLearner),
    String(status.raftTerm),
    String(status.raftIndex),
    String(status.raftAppliedIndex),
    status.errors.map(toText).join(', '),
  ];
}

function statusFields({ endpoint, status }: EndpointStatus): ByteString {
  return join([
    headerFields(status.header),
    quotedFieldLine('Version', status.version),
    fieldLine('DBSize', status.dbSize),
    fieldLine('Leader', status.leader),
    fieldLine('IsLearner', status.isLearner),
    fieldLine('RaftIndex', status.raftIndex),
    fieldLine('RaftTerm', status.raftTerm),
    fieldLine('RaftAppliedIndex', status.raftAppliedIndex),
    fieldLine('Errors', `[${status.errors.map(toText).join(' ')}]`),
    textField('Endpoint', endpoint),
    lines(''),
  ]);
}

const statusHeadings = [
  'Endpoint',
  'ID',
  'Version',
  'DB Size',
  'Is Leader',
  'Is Learner',
  'Raft Term',
  'Raft Index',
  'Raft Applied Index',
  'Errors',
];

function statusOutput(list: readonly EndpointStatus[]): CtlOutput {
  const json = ({ endpoint, status }: EndpointStatus): string =>
    `{"Endpoint":${quote(endpoint)},"Status":${messageToGoJson(schema.statusResponse, status)}}`;
  return {
    simple: () => lines(...list.map((one) => statusRow(one).join(', '))),
    json: () => (list.length === 0 ? 'null' : `[${list.map(json).join(',')}]`),
    fields: () => join(list.map(statusFields)),
    table: () => tableOf(statusHeadings, list.map(statusRow)),
  };
}

interface EndpointHash {
  readonly endpoint: string;
  readonly hash: HashKVResponse;
}

function hashesOutput(list: readonly EndpointHash[]): CtlOutput {
  const json = ({ endpoint, hash }: EndpointHash): string =>
    `{"Endpoint":${quote(endpoint)},"HashKV":${messageToGoJson(schema.hashKVResponse, hash)}}`;
  const rows = list.map(({ endpoint, hash }) => [endpoint, String(hash.hash)]);
  return {
    simple: () => lines(...rows.map((row) => row.join(', '))),
    json: () => (list.length === 0 ? 'null' : `[${list.map(json).join(',')}]`),
    fields: () =>
      join(
        list.flatMap(({ endpoint, hash }) => [
          headerFields(hash.header),
          textField('Endpoint', endpoint),
          fieldLine('Hash', hash.hash),
          lines(''),
        ]),
      ),
    table: () => tableOf(['Endpoint', 'Hash'], rows),
  };
}
