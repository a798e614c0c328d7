/** `member add`, `remove`, `update`, `list` and `promote`. */
import * as schema from '../../core/api/cluster.ts';
import type {
  ClusterMember,
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from '../../core/api/cluster.ts';
import { type ByteString, fromText, toText } from '../../core/base/bytes.ts';
import { hexId } from '../data_directory/readable.ts';
import type { CtlClient } from './client.ts';
import type { CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, textFlag } from './flags.ts';
import {
  fieldLine,
  headerFields,
  join,
  lines,
  quotedFieldLine,
  type CtlOutput,
  messageOutput,
  tableOf,
} from './output.ts';
import { memberIdOf } from './arguments.ts';

/**
 * Validates a peer URL as etcd does: it needs a scheme, host and port, and no path. Throws CtlFailure
 * otherwise.
 */
function checkPeerUrl(text: string): void {
  const wrong = (reason: string): CtlFailure => new CtlFailure(ctlExit.error, `${reason}: ${text}`);
  const match = /^(https?|unixs?):\/\/([^/]*)(.*)$/.exec(text);
  if (match === null) throw wrong('URL scheme must be http, https, unix, or unixs');
  if ((match[1] as string).startsWith('unix')) return;
  if (!/:\d+$/.test(match[2] as string)) throw wrong('URL address does not have the form "host:port"');
  if (match[3] !== '') throw wrong('URL must not contain a path');
}

/** Returns the environment variables with which to start the new member. */
async function environmentLines(
  client: CtlClient,
  id: bigint,
  name: string,
  peerUrls: string,
): Promise<readonly string[]> {
  const { members } = await client.call('member_list', {});
  const cluster = members.flatMap((member) => {
    const memberName = member.ID === id ? name : toText(member.name);
    return member.peerURLs.map((url) => `${memberName}=${toText(url)}`);
  });
  return [
    '',
    `ETCD_NAME=${JSON.stringify(name)}`,
    `ETCD_INITIAL_CLUSTER=${JSON.stringify(cluster.join(','))}`,
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${JSON.stringify(peerUrls)}`,
    'ETCD_INITIAL_CLUSTER_STATE="existing"',
  ];
}

const addMember: CtlCommand = {
  name: 'member add',
  usage: '[flags] NAME',
  summary: 'adds a member; start it afterwards',
  flags: [
    boolFlag('learner', 'add a non-voting member'),
    textFlag('peer-urls', "the member's peer URLs, comma separated"),
  ],
  async run(ctl, { words: [name, ...more] }) {
    if (name === undefined) throw badArgs('member name not provided');
    if (more.length > 0) throw badArgs('too many arguments');
    const peerUrls = ctl.flags.text('peer-urls');
    if (peerUrls === '') throw badArgs('member peer urls not provided');
    const peerURLs = peerUrls.split(',');
    for (const url of peerURLs) checkPeerUrl(url);
    const client = await ctl.connect();
    const isLearner = ctl.flags.isSet('learner');
    const response = await client.call('member_add', { peerURLs: peerURLs.map(fromText), isLearner });
    ctl.show(addedOutput(response));
    if (ctl.flags.text('write-out') !== 'simple') return;
    for (const line of await environmentLines(client, response.member.ID, name, peerUrls)) ctl.println(line);
  },
};

const removeMember: CtlCommand = {
  name: 'member remove',
  usage: 'MEMBER',
  summary: 'removes a member',
  async run(ctl, { words }) {
    if (words.length !== 1) throw badArgs('member ID is not provided');
    const ID = memberIdOf(words[0]);
    const client = await ctl.connect();
    ctl.show(removedOutput(ID, await client.call('member_remove', { ID })));
  },
};

const updateMember: CtlCommand = {
  name: 'member update',
  usage: '[flags] MEMBER',
  summary: "updates a member's peer URLs",
  flags: [textFlag('peer-urls', "the member's peer URLs, comma separated")],
  async run(ctl, { words }) {
    if (words.length !== 1) throw badArgs('member ID is not provided');
    const ID = memberIdOf(words[0]);
    const peerUrls = ctl.flags.text('peer-urls');
    if (peerUrls === '') throw badArgs('member peer urls not provided');
    const client = await ctl.connect();
    const peerURLs = peerUrls.split(',').map(fromText);
    ctl.show(updatedOutput(ID, await client.call('member_update', { ID, peerURLs })));
  },
};

const listMembers: CtlCommand = {
  name: 'member list',
  usage: '',
  summary: "lists each member's id, status, name, peer URLs, client URLs and learner status",
  async run(ctl) {
    const client = await ctl.connect();
    ctl.show(membersOutput(await client.call('member_list', {})));
  },
};

const promoteMember: CtlCommand = {
  name: 'member promote',
  usage: 'MEMBER',
  summary: 'promotes a learner to a voting member',
  async run(ctl, { words }) {
    if (words.length !== 1) throw badArgs('member ID is not provided');
    const ID = memberIdOf(words[0]);
    const client = await ctl.connect();
    ctl.show(promotedOutput(ID, await client.call('member_promote', { ID })));
  },
};

export const memberCommands: readonly CtlCommand[] = [
  addMember,
  removeMember,
  updateMember,
  listMembers,
  promoteMember,
];

const headings = ['ID', 'Status', 'Name', 'Peer Addrs', 'Client Addrs', 'Is Learner'];

function row({ ID, name, peerURLs, clientURLs, isLearner }: ClusterMember): readonly string[] {
  const status = name === '' ? 'unstarted' : 'started';
  const urls = (list: readonly ByteString[]): string => list.map(toText).join(',');
  return [hexId(ID), status, toText(name), urls(peerURLs), urls(clientURLs), String(isLearner)];
}

function memberFields({ ID, name, peerURLs, clientURLs, isLearner }: ClusterMember): ByteString {
  return join([
    fieldLine('ID', ID),
    quotedFieldLine('Name', name),
    ...peerURLs.map((url) => quotedFieldLine('PeerURL', url)),
    ...clientURLs.map((url) => quotedFieldLine('ClientURL', url)),
    fieldLine('IsLearner', isLearner),
    lines(''),
  ]);
}

function membersOutput(response: MemberListResponse): CtlOutput {
  const { header, members } = response;
  return messageOutput(schema.memberListResponse, response, {
    simple: () => lines(...members.map((member) => row(member).join(', '))),
    fields: () => join([headerFields(header), ...members.map(memberFields)]),
    table: () => tableOf(headings, members.map(row)),
  });
}

/** Formats etcdctl's confirmation, with ids padded to 16 columns. */
function confirmation(
  id: bigint,
  what: string,
  { header }: { readonly header: { readonly cluster_id: bigint } },
) {
  const text = `Member ${hexId(id).padStart(16)} ${what} cluster ${hexId(header.cluster_id).padStart(16)}`;
  return { simple: () => lines(text) };
}

function addedOutput(response: MemberAddResponse): CtlOutput {
  return messageOutput(
    schema.memberAddResponse,
    response,
    confirmation(response.member.ID, 'added to', response),
  );
}

function removedOutput(id: bigint, response: MemberRemoveResponse): CtlOutput {
  return messageOutput(schema.memberRemoveResponse, response, confirmation(id, 'removed from', response));
}

function updatedOutput(id: bigint, response: MemberUpdateResponse): CtlOutput {
  return messageOutput(schema.memberUpdateResponse, response, confirmation(id, 'updated in', response));
}

function promotedOutput(id: bigint, response: MemberPromoteResponse): CtlOutput {
  return messageOutput(schema.memberPromoteResponse, response, confirmation(id, 'promoted in', response));
}
