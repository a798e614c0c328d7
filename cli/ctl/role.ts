/** `role`: roles and their permissions. */
import type {
  HeaderOnlyResponse,
  Permission,
  PermissionType,
  RoleGetResponse,
  RoleListResponse,
} from '../../core/api/auth.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../core/base/bytes.ts';
import { prefixEnd } from '../../core/client/keys.ts';
import type { CtlCommand } from './command.ts';
import { badArgs } from './failure.ts';
import { boolFlag, type FlagValues } from './flags.ts';
import {
  fieldLine,
  headerFields,
  join,
  lines,
  quotedFieldLine,
  type CtlOutput,
  messageOutput,
} from './output.ts';
import { goQuote } from './go_format.ts';
import { openRange } from './arguments.ts';
import * as schema from '../../core/api/auth.ts';

function roleArgument(words: readonly string[], command: string): string {
  const [role, ...more] = words;
  if (role === undefined || more.length > 0)
    throw badArgs(`role ${command} command requires role name as its argument`);
  return role;
}

const addRole: CtlCommand = {
  name: 'role add',
  usage: 'ROLE',
  summary: 'adds a role',
  async run(ctl, { words }) {
    const role = roleArgument(words, 'add');
    const client = await ctl.connect();
    ctl.show(
      confirmationOutput(`Role ${role} created`, await client.call('role_add', { name: fromText(role) })),
    );
  },
};

const removeRole: CtlCommand = {
  name: 'role delete',
  usage: 'ROLE',
  summary: 'deletes a role',
  async run(ctl, { words }) {
    const role = roleArgument(words, 'delete');
    const client = await ctl.connect();
    ctl.show(
      confirmationOutput(`Role ${role} deleted`, await client.call('role_delete', { role: fromText(role) })),
    );
  },
};

const getRole: CtlCommand = {
  name: 'role get',
  usage: 'ROLE',
  summary: "prints a role's permissions",
  async run(ctl, { words }) {
    const role = roleArgument(words, 'get');
    const client = await ctl.connect();
    ctl.show(roleOutput(role, await client.call('role_get', { role: fromText(role) })));
  },
};

const listRoles: CtlCommand = {
  name: 'role list',
  usage: '',
  summary: 'lists the roles',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('role list command requires no arguments');
    const client = await ctl.connect();
    ctl.show(rolesOutput(await client.call('role_list', {})));
  },
};

const rangeFlags = [
  boolFlag('from-key', 'all keys greater than or equal to KEY'),
  boolFlag('prefix', 'all keys that begin with KEY'),
];

interface Range {
  readonly key: ByteString;
  /** Empty for a single key. */
  readonly range_end: ByteString;
}

function permissionRange(key: string, end: string | undefined, flags: FlagValues): Range {
  const [prefix, fromKey] = [flags.isSet('prefix'), flags.isSet('from-key')];
  if (prefix && fromKey) throw badArgs('--from-key and --prefix flags are mutually exclusive');
  if (end !== undefined && (prefix || fromKey))
    throw badArgs(`unexpected endkey argument with --${prefix ? 'prefix' : 'from-key'} flag`);
  if (prefix || fromKey) return openRange(fromText(key), prefix);
  return { key: fromText(key), range_end: end === undefined ? emptyByteString : fromText(end) };
}

const permissionTypes: Readonly<Record<string, PermissionType>> = {
  READ: 'READ',
  WRITE: 'WRITE',
  READWRITE: 'READWRITE',
};

const grantPermission: CtlCommand = {
  name: 'role grant-permission',
  usage: '[flags] ROLE read|write|readwrite KEY [END]',
  summary: 'grants a role access to a key, or to the keys in [KEY, END)',
  flags: rangeFlags,
  async run(ctl, { words: [role, type, key, end] }) {
    if (role === undefined || type === undefined || key === undefined)
      throw badArgs(
        'role grant command requires role name, permission type, and key [endkey] as its argument',
      );
    const permType = permissionTypes[type.toUpperCase()];
    if (permType === undefined) throw badArgs(`invalid permission type: ${type}`);
    const range = permissionRange(key, end, ctl.flags);
    const client = await ctl.connect();
    const perm = { permType, ...range };
    const response = await client.call('role_grant_permission', { name: fromText(role), perm });
    ctl.show(confirmationOutput(`Role ${role} updated`, response));
  },
};

const revokePermission: CtlCommand = {
  name: 'role revoke-permission',
  usage: '[flags] ROLE KEY [END]',
  summary: "revokes a role's permission for a key, or for exactly this range",
  flags: rangeFlags,
  async run(ctl, { words: [role, key, end] }) {
    if (role === undefined || key === undefined)
      throw badArgs('role revoke-permission command requires role name and key [endkey] as its argument');
    const range = permissionRange(key, end, ctl.flags);
    const client = await ctl.connect();
    const response = await client.call('role_revoke_permission', { role: fromText(role), ...range });
    const what =
      range.range_end === ''
        ? `key ${key}`
        : `range ${rangeText(toText(range.key), toText(range.range_end))}`;
    ctl.show(confirmationOutput(`Permission of ${what} is revoked from role ${role}`, response));
  },
};

export const roleCommands: readonly CtlCommand[] = [
  addRole,
  removeRole,
  getRole,
  listRoles,
  grantPermission,
  revokePermission,
];

/** The output for a response that has only a header. The simple format prints `message`. */
export function confirmationOutput(message: string, response: HeaderOnlyResponse): CtlOutput {
  return messageOutput(schema.roleAddResponse, response, {
    simple: () => lines(message),
    fields: () => headerFields(response.header),
  });
}

const openEnd = '\0';

/** Formats a key range as etcdctl does: `[a, b)`, or `[a, <open ended>` if it has no end. */
function rangeText(key: string, end: string): string {
  return end === openEnd ? `[${key}, <open ended>` : `[${key}, ${end})`;
}

function permissionLine({ key, range_end: end }: Permission): string {
  if (end === '') return `\t${toText(key)}`;
  const isPrefix = key !== '' && end === prefixEnd(key);
  return `\t${rangeText(toText(key), toText(end))}${isPrefix ? ` (prefix ${toText(key)})` : ''}`;
}

function roleLines(role: string, { perm }: RoleGetResponse): ByteString {
  // The root role implicitly has every permission.
  const everything = `\t${rangeText('', openEnd)}`;
  const may = (...types: readonly string[]): readonly string[] =>
    role === 'root'
      ? [everything]
      : perm.filter(({ permType }) => types.includes(String(permType))).map(permissionLine);
  return lines(
    `Role ${role}`,
    'KV Read:',
    ...may('READ', 'READWRITE'),
    'KV Write:',
    ...may('WRITE', 'READWRITE'),
  );
}

export function roleOutput(role: string, response: RoleGetResponse): CtlOutput {
  return messageOutput(schema.roleGetResponse, response, {
    simple: () => roleLines(role, response),
    fields: () =>
      join([
        headerFields(response.header),
        ...response.perm.flatMap(({ permType, key, range_end: end }) => [
          fieldLine('PermType', ` ${permType}`),
          quotedFieldLine('Key', key),
          quotedFieldLine('RangeEnd', end),
        ]),
      ]),
  });
}

function rolesOutput(response: RoleListResponse): CtlOutput {
  return messageOutput(schema.roleListResponse, response, {
    simple: () => lines(...response.roles.map(toText)),
    fields: () =>
      join([
        headerFields(response.header),
        `"Roles" :${response.roles.map((role) => ` ${goQuote(role)}`).join('')}\n` as ByteString,
      ]),
  });
}
