/** `user`, `role` and `auth`: who may do what. */
import * as schema from '../../core/api/auth.ts';
import type {
  HeaderOnlyResponse,
  Permission,
  PermissionType,
  RoleGetResponse,
  RoleListResponse,
  UserGetResponse,
  UserListResponse,
} from '../../core/api/auth.ts';
import { errors } from '../../core/api/errors.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../core/base/bytes.ts';
import { prefixEnd } from '../../core/client/keys.ts';
import { CallFailure } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs } from './failure.ts';
import { boolFlag, type FlagValues, textFlag } from './flags.ts';
import {
  fieldLine,
  goQuote,
  headerFields,
  join,
  lines,
  quotedFieldLine,
  type Shown,
  shownMessage,
} from './output.ts';
import { openRange } from './words.ts';

function theName(words: readonly string[], command: string): string {
  const [name, ...more] = words;
  if (name === undefined || more.length > 0)
    throw badArgs(`user ${command} command requires user name as its argument`);
  return name;
}

/** Asked for twice on a terminal, or the first word of the input. */
async function askPassword(ctl: Ctl, name: string): Promise<string> {
  if (!ctl.flags.isSet('interactive')) return ((await ctl.io.readLine()) ?? '').trim().split(/\s+/)[0] ?? '';
  const first = await ctl.io.readSecret(`Password of ${name}: `);
  if (first === '') throw badArgs('empty password');
  const second = await ctl.io.readSecret(`Type password of ${name} again for confirmation: `);
  if (first !== second) throw badArgs('given passwords are different');
  return first;
}

const addUser: CtlCommand = {
  name: 'user add',
  usage: '[flags] NAME[:PASSWORD]',
  summary: 'adds a user; without a password it is asked for',
  flags: [
    boolFlag('interactive', 'ask for the password on the terminal; false: read it from the input', 'true'),
    textFlag('new-user-password', 'the password'),
    boolFlag('no-password', 'a user that signs in with a certificate only'),
  ],
  async run(ctl, { words }) {
    const given = theName(words, 'add');
    const colon = given.indexOf(':');
    const flagged = ctl.flags.text('new-user-password');
    const noPassword = ctl.flags.isSet('no-password');
    const holdsPassword = flagged === '' && !noPassword && colon >= 0;
    const name = holdsPassword ? given.slice(0, colon) : given;
    if (holdsPassword && name === '') throw badArgs('empty user name is not allowed');
    let password = flagged;
    if (noPassword) password = '';
    else if (holdsPassword) password = given.slice(colon + 1);
    else if (flagged === '') password = await askPassword(ctl, name);
    const client = await ctl.connect();
    const answer = await client.call('user_add', {
      name: fromText(name),
      password: fromText(password),
      options: { no_password: noPassword },
    });
    ctl.show(shownDone(`User ${name} created`, answer));
  },
};

const removeUser: CtlCommand = {
  name: 'user delete',
  usage: 'NAME',
  summary: 'deletes a user',
  async run(ctl, { words }) {
    const name = theName(words, 'delete');
    const client = await ctl.connect();
    ctl.show(shownDone(`User ${name} deleted`, await client.call('user_delete', { name: fromText(name) })));
  },
};

const getUser: CtlCommand = {
  name: 'user get',
  usage: '[flags] NAME',
  summary: 'tells which roles a user has',
  flags: [boolFlag('detail', 'and what those permit')],
  async run(ctl, { words }) {
    const name = theName(words, 'get');
    const client = await ctl.connect();
    const answer = await client.call('user_get', { name: fromText(name) });
    if (!ctl.flags.isSet('detail')) {
      ctl.show(shownUser(name, answer));
      return;
    }
    ctl.say(`User: ${name}`);
    for (const role of answer.roles) {
      ctl.say('');
      ctl.show(shownRole(toText(role), await client.call('role_get', { role })));
    }
  },
};

const listUsers: CtlCommand = {
  name: 'user list',
  usage: '',
  summary: 'lists the users',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('user list command requires no arguments');
    const client = await ctl.connect();
    ctl.show(shownUsers(await client.call('user_list', {})));
  },
};

const passwd: CtlCommand = {
  name: 'user passwd',
  usage: '[flags] NAME',
  summary: "changes a user's password",
  flags: [
    boolFlag('interactive', 'ask for the password on the terminal; false: read it from the input', 'true'),
  ],
  async run(ctl, { words }) {
    const name = theName(words, 'passwd');
    const password = await askPassword(ctl, name);
    const client = await ctl.connect();
    const body = { name: fromText(name), password: fromText(password) };
    ctl.show(shownDone('Password updated', await client.call('user_change_password', body)));
  },
};

const grantRole: CtlCommand = {
  name: 'user grant-role',
  usage: 'NAME ROLE',
  summary: 'gives a role to a user',
  async run(ctl, { words: [user, role, ...more] }) {
    if (user === undefined || role === undefined || more.length > 0)
      throw badArgs('user grant command requires user name and role name as its argument');
    const client = await ctl.connect();
    const answer = await client.call('user_grant_role', { user: fromText(user), role: fromText(role) });
    ctl.show(shownDone(`Role ${role} is granted to user ${user}`, answer));
  },
};

const revokeRole: CtlCommand = {
  name: 'user revoke-role',
  usage: 'NAME ROLE',
  summary: 'takes a role from a user',
  async run(ctl, { words: [name, role, ...more] }) {
    if (name === undefined || role === undefined || more.length > 0)
      throw badArgs('user revoke-role requires user name and role name as its argument');
    const client = await ctl.connect();
    const answer = await client.call('user_revoke_role', { name: fromText(name), role: fromText(role) });
    ctl.show(shownDone(`Role ${role} is revoked from user ${name}`, answer));
  },
};

const enable: CtlCommand = {
  name: 'auth enable',
  usage: '',
  summary: 'from now on only users are served; root gets its role if it has none',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('auth enable command does not accept any arguments');
    const client = await ctl.connect();
    try {
      await client.call('auth_enable', {});
    } catch (error) {
      if (!(error instanceof CallFailure && error.memberText === errors.rootRoleNotExist.message))
        throw error;
      const root = fromText('root');
      await client.call('role_add', { name: root });
      await client.call('user_grant_role', { user: root, role: root });
      await client.call('auth_enable', {});
    }
    ctl.say('Authentication Enabled');
  },
};

const disable: CtlCommand = {
  name: 'auth disable',
  usage: '',
  summary: 'from now on everybody is served',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('auth disable command does not accept any arguments');
    const client = await ctl.connect();
    await client.call('auth_disable', {});
    ctl.say('Authentication Disabled');
  },
};

export const userCommands: readonly CtlCommand[] = [
  addUser,
  removeUser,
  getUser,
  listUsers,
  passwd,
  grantRole,
  revokeRole,
  enable,
  disable,
];

function theRole(words: readonly string[], command: string): string {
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
    const role = theRole(words, 'add');
    const client = await ctl.connect();
    ctl.show(shownDone(`Role ${role} created`, await client.call('role_add', { name: fromText(role) })));
  },
};

const removeRole: CtlCommand = {
  name: 'role delete',
  usage: 'ROLE',
  summary: 'deletes a role',
  async run(ctl, { words }) {
    const role = theRole(words, 'delete');
    const client = await ctl.connect();
    ctl.show(shownDone(`Role ${role} deleted`, await client.call('role_delete', { role: fromText(role) })));
  },
};

const getRole: CtlCommand = {
  name: 'role get',
  usage: 'ROLE',
  summary: 'tells what a role permits',
  async run(ctl, { words }) {
    const role = theRole(words, 'get');
    const client = await ctl.connect();
    ctl.show(shownRole(role, await client.call('role_get', { role: fromText(role) })));
  },
};

const listRoles: CtlCommand = {
  name: 'role list',
  usage: '',
  summary: 'lists the roles',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('role list command requires no arguments');
    const client = await ctl.connect();
    ctl.show(shownRoles(await client.call('role_list', {})));
  },
};

const rangeFlags = [
  boolFlag('from-key', 'all keys from KEY on'),
  boolFlag('prefix', 'all keys that begin with KEY'),
];

interface Range {
  readonly key: ByteString;
  /** Empty: the key alone. */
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
  summary: 'permits a role to use a key, or all keys from KEY to below END',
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
    const answer = await client.call('role_grant_permission', { name: fromText(role), perm });
    ctl.show(shownDone(`Role ${role} updated`, answer));
  },
};

const revokePermission: CtlCommand = {
  name: 'role revoke-permission',
  usage: '[flags] ROLE KEY [END]',
  summary: 'takes the permission for a key, or for exactly this range, from a role',
  flags: rangeFlags,
  async run(ctl, { words: [role, key, end] }) {
    if (role === undefined || key === undefined)
      throw badArgs('role revoke-permission command requires role name and key [endkey] as its argument');
    const range = permissionRange(key, end, ctl.flags);
    const client = await ctl.connect();
    const answer = await client.call('role_revoke_permission', { role: fromText(role), ...range });
    const what =
      range.range_end === ''
        ? `key ${key}`
        : `range ${rangeText(toText(range.key), toText(range.range_end))}`;
    ctl.show(shownDone(`Permission of ${what} is revoked from role ${role}`, answer));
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

/** An answer that tells nothing but that it was done; `sentence` says what. */
function shownDone(sentence: string, response: HeaderOnlyResponse): Shown {
  return shownMessage(schema.roleAddResponse, response, {
    simple: () => lines(sentence),
    fields: () => headerFields(response.header),
  });
}

const openEnd = '\0';

/** `[a, b)`, or `[a, <open ended>`. */
function rangeText(key: string, end: string): string {
  return end === openEnd ? `[${key}, <open ended>` : `[${key}, ${end})`;
}

function permissionLine({ key, range_end: end }: Permission): string {
  if (end === '') return `\t${toText(key)}`;
  const isPrefix = key !== '' && end === prefixEnd(key);
  return `\t${rangeText(toText(key), toText(end))}${isPrefix ? ` (prefix ${toText(key)})` : ''}`;
}

function roleLines(role: string, { perm }: RoleGetResponse): ByteString {
  // Root may do everything without being told so.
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

function shownRole(role: string, response: RoleGetResponse): Shown {
  return shownMessage(schema.roleGetResponse, response, {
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

function shownRoles(response: RoleListResponse): Shown {
  return shownMessage(schema.roleListResponse, response, {
    simple: () => lines(...response.roles.map(toText)),
    fields: () =>
      join([
        headerFields(response.header),
        `"Roles" :${response.roles.map((role) => ` ${goQuote(role)}`).join('')}\n` as ByteString,
      ]),
  });
}

function shownUser(name: string, response: UserGetResponse): Shown {
  const roles = response.roles.map((role) => ` ${toText(role)}`).join('');
  return shownMessage(schema.userGetResponse, response, {
    simple: () => lines(`User: ${name}`, `Roles:${roles}`),
  });
}

function shownUsers(response: UserListResponse): Shown {
  return shownMessage(schema.userListResponse, response, {
    simple: () => lines(...response.users.map(toText)),
  });
}
