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
  type Shown,
  shownMessage,
  tableOf,
} from './output.ts';
import { hexId } from './go_format.ts';
import { memberIdOf } from './words.ts';

/** As etcd takes them: scheme, host and port, no path. */
function checkPeerUrl(text: string): void {
  const wrong = (reason: string): CtlFailure => new CtlFailure(ctlExit.error, `${reason}: ${text}`);
  const match = /^(https?|unixs?):\/\/([^/]*)(.*)$/.exec(text);
  if (match === null) throw wrong('URL scheme must be http, https, unix, or unixs');
  if ((match[1] as string).startsWith('unix')) return;
  if (!/:\d+$/.test(match[2] as string)) throw wrong('URL address does not have the form "host:port"');
  if (match[3] !== '') throw wrong('URL must not contain a path');
}

/** What the new member is to be started with, as variables of its environment. */
async function environmentLines(
  client: CtlClient,
  id: bigint,
  name: string,
  peerUrls: string,
): Promise<readonly string[]> {
  const { members } = await client.call('member_list', {});
  const cluster = members.flatMap((member) => {
    const shown = member.ID === id ? name : toText(member.name);
    return member.peerURLs.map((url) => `${shown}=${toText(url)}`);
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
  summary: 'adds a member, which is then to be started',
  flags: [
    boolFlag('learner', 'it gets the log but has no vote'),
    textFlag('peer-urls', 'where the other members reach it'),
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
    const answer = await client.call('member_add', { peerURLs: peerURLs.map(fromText), isLearner });
    ctl.show(shownAdded(answer));
    if (ctl.flags.text('write-out') !== 'simple') return;
    for (const line of await environmentLines(client, answer.member.ID, name, peerUrls)) ctl.say(line);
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
    ctl.show(shownRemoved(ID, await client.call('member_remove', { ID })));
  },
};

const updateMember: CtlCommand = {
  name: 'member update',
  usage: '[flags] MEMBER',
  summary: 'tells the cluster other peer addresses of a member',
  flags: [textFlag('peer-urls', 'where the other members reach it')],
  async run(ctl, { words }) {
    if (words.length !== 1) throw badArgs('member ID is not provided');
    const ID = memberIdOf(words[0]);
    const peerUrls = ctl.flags.text('peer-urls');
    if (peerUrls === '') throw badArgs('member peer urls not provided');
    const client = await ctl.connect();
    const peerURLs = peerUrls.split(',').map(fromText);
    ctl.show(shownUpdated(ID, await client.call('member_update', { ID, peerURLs })));
  },
};

const listMembers: CtlCommand = {
  name: 'member list',
  usage: '',
  summary: 'lists the members: id, status, name, peer addresses, client addresses, learner or not',
  async run(ctl) {
    const client = await ctl.connect();
    ctl.show(shownMembers(await client.call('member_list', {})));
  },
};

const promoteMember: CtlCommand = {
  name: 'member promote',
  usage: 'MEMBER',
  summary: 'makes a learner a member with a vote',
  async run(ctl, { words }) {
    if (words.length !== 1) throw badArgs('member ID is not provided');
    const ID = memberIdOf(words[0]);
    const client = await ctl.connect();
    ctl.show(shownPromoted(ID, await client.call('member_promote', { ID })));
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

function shownMembers(response: MemberListResponse): Shown {
  const { header, members } = response;
  return shownMessage(schema.memberListResponse, response, {
    simple: () => lines(...members.map((member) => row(member).join(', '))),
    fields: () => join([headerFields(header), ...members.map(memberFields)]),
    table: () => tableOf(headings, members.map(row)),
  });
}

/** Ids in 16 places, filled with spaces. */
function sentence(
  id: bigint,
  what: string,
  { header }: { readonly header: { readonly cluster_id: bigint } },
) {
  const text = `Member ${hexId(id).padStart(16)} ${what} cluster ${hexId(header.cluster_id).padStart(16)}`;
  return { simple: () => lines(text) };
}

function shownAdded(response: MemberAddResponse): Shown {
  return shownMessage(schema.memberAddResponse, response, sentence(response.member.ID, 'added to', response));
}

function shownRemoved(id: bigint, response: MemberRemoveResponse): Shown {
  return shownMessage(schema.memberRemoveResponse, response, sentence(id, 'removed from', response));
}

function shownUpdated(id: bigint, response: MemberUpdateResponse): Shown {
  return shownMessage(schema.memberUpdateResponse, response, sentence(id, 'updated in', response));
}

function shownPromoted(id: bigint, response: MemberPromoteResponse): Shown {
  return shownMessage(schema.memberPromoteResponse, response, sentence(id, 'promoted in', response));
}
