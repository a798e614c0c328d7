/** etcd's Auth service: users have roles, roles have permissions on ranges of keys. */
import { header, type ResponseHeader } from './kv.ts';
import {
  bool,
  bytes,
  enumeration,
  enumSchema,
  message,
  type MessageOf,
  type MessageSchema,
  messageSchema,
  optional,
  repeated,
  schemaOf,
  string,
  uint64,
} from './schema.ts';

const permissionType = enumSchema('authpb.Permission.Type', ['READ', 'WRITE', 'READWRITE']);
export type PermissionType = (typeof permissionType.names)[number];

export const permission = messageSchema('authpb.Permission', {
  permType: enumeration(1, permissionType),
  key: bytes(2),
  /** The exclusive end of the key range. It has the same special values as `RangeRequest.range_end`. */
  range_end: bytes(3),
});
export interface Permission extends MessageOf<typeof permission> {}

export const userAddOptions = messageSchema('authpb.UserAddOptions', {
  /** If true, the user can authenticate only with a certificate. */
  no_password: optional(bool(1)),
});
export interface UserAddOptions extends MessageOf<typeof userAddOptions> {}

export const authEnableRequest = messageSchema('etcdserverpb.AuthEnableRequest', {});
export interface AuthEnableRequest extends MessageOf<typeof authEnableRequest> {}
export const authDisableRequest = messageSchema('etcdserverpb.AuthDisableRequest', {});
export interface AuthDisableRequest extends MessageOf<typeof authDisableRequest> {}
export const authStatusRequest = messageSchema('etcdserverpb.AuthStatusRequest', {});
export interface AuthStatusRequest extends MessageOf<typeof authStatusRequest> {}
export const userListRequest = messageSchema('etcdserverpb.AuthUserListRequest', {});
export interface UserListRequest extends MessageOf<typeof userListRequest> {}
export const roleListRequest = messageSchema('etcdserverpb.AuthRoleListRequest', {});
export interface RoleListRequest extends MessageOf<typeof roleListRequest> {}

export const authenticateRequest = messageSchema('etcdserverpb.AuthenticateRequest', {
  name: string(1),
  password: string(2),
});
export interface AuthenticateRequest extends MessageOf<typeof authenticateRequest> {}

export const authenticateResponse = messageSchema('etcdserverpb.AuthenticateResponse', {
  header,
  token: string(2),
});
/** etcd's AuthenticateResponse: the token for later requests. */
export interface AuthenticateResponse extends MessageOf<typeof authenticateResponse> {}

export const userAddRequest = messageSchema('etcdserverpb.AuthUserAddRequest', {
  name: string(1),
  password: optional(string(2)),
  options: optional(message<UserAddOptions>(3, userAddOptions)),
  /**
   * The base64 bcrypt hash that replaces the password in the log since etcd 3.5. In 3.4 the log holds the
   * password, and each member hashes it with its own salt.
   */
  hashedPassword: optional(string(4)),
});
export interface UserAddRequest extends MessageOf<typeof userAddRequest> {}

export const userGetRequest = messageSchema('etcdserverpb.AuthUserGetRequest', {
  name: string(1),
});
export interface UserGetRequest extends MessageOf<typeof userGetRequest> {}

export const userDeleteRequest = messageSchema('etcdserverpb.AuthUserDeleteRequest', {
  name: string(1),
});
export interface UserDeleteRequest extends MessageOf<typeof userDeleteRequest> {}

export const userChangePasswordRequest = messageSchema('etcdserverpb.AuthUserChangePasswordRequest', {
  name: string(1),
  password: optional(string(2)),
  /** The base64 bcrypt hash that replaces the password in the Raft log since etcd 3.5. */
  hashedPassword: optional(string(3)),
});
export interface UserChangePasswordRequest extends MessageOf<typeof userChangePasswordRequest> {}

export const userGrantRoleRequest = messageSchema('etcdserverpb.AuthUserGrantRoleRequest', {
  user: string(1),
  role: string(2),
});
export interface UserGrantRoleRequest extends MessageOf<typeof userGrantRoleRequest> {}

export const userRevokeRoleRequest = messageSchema('etcdserverpb.AuthUserRevokeRoleRequest', {
  name: string(1),
  role: string(2),
});
export interface UserRevokeRoleRequest extends MessageOf<typeof userRevokeRoleRequest> {}

export const roleAddRequest = messageSchema('etcdserverpb.AuthRoleAddRequest', {
  name: string(1),
});
export interface RoleAddRequest extends MessageOf<typeof roleAddRequest> {}

export const roleGetRequest = messageSchema('etcdserverpb.AuthRoleGetRequest', {
  role: string(1),
});
export interface RoleGetRequest extends MessageOf<typeof roleGetRequest> {}

export const roleDeleteRequest = messageSchema('etcdserverpb.AuthRoleDeleteRequest', {
  role: string(1),
});
export interface RoleDeleteRequest extends MessageOf<typeof roleDeleteRequest> {}

export const roleGrantPermissionRequest = messageSchema('etcdserverpb.AuthRoleGrantPermissionRequest', {
  name: string(1),
  perm: optional(message<Permission>(2, permission)),
});
export interface RoleGrantPermissionRequest extends MessageOf<typeof roleGrantPermissionRequest> {}

export const roleRevokePermissionRequest = messageSchema('etcdserverpb.AuthRoleRevokePermissionRequest', {
  role: string(1),
  key: bytes(2),
  range_end: optional(bytes(3)),
});
export interface RoleRevokePermissionRequest extends MessageOf<typeof roleRevokePermissionRequest> {}

/** A response with no data besides the header. */
export interface HeaderOnlyResponse {
  readonly header: ResponseHeader;
}

function headerOnly(name: string): MessageSchema<HeaderOnlyResponse> {
  return schemaOf<HeaderOnlyResponse>(`etcdserverpb.${name}`, { header });
}

export const authEnableResponse = headerOnly('AuthEnableResponse');
export const authDisableResponse = headerOnly('AuthDisableResponse');
export const userAddResponse = headerOnly('AuthUserAddResponse');
export const userDeleteResponse = headerOnly('AuthUserDeleteResponse');
export const userChangePasswordResponse = headerOnly('AuthUserChangePasswordResponse');
export const userGrantRoleResponse = headerOnly('AuthUserGrantRoleResponse');
export const userRevokeRoleResponse = headerOnly('AuthUserRevokeRoleResponse');
export const roleAddResponse = headerOnly('AuthRoleAddResponse');
export const roleDeleteResponse = headerOnly('AuthRoleDeleteResponse');
export const roleGrantPermissionResponse = headerOnly('AuthRoleGrantPermissionResponse');
export const roleRevokePermissionResponse = headerOnly('AuthRoleRevokePermissionResponse');
export type AuthEnableResponse = HeaderOnlyResponse;
export type AuthDisableResponse = HeaderOnlyResponse;
export type UserAddResponse = HeaderOnlyResponse;
export type UserDeleteResponse = HeaderOnlyResponse;
export type UserChangePasswordResponse = HeaderOnlyResponse;
export type UserGrantRoleResponse = HeaderOnlyResponse;
export type UserRevokeRoleResponse = HeaderOnlyResponse;
export type RoleAddResponse = HeaderOnlyResponse;
export type RoleDeleteResponse = HeaderOnlyResponse;
export type RoleGrantPermissionResponse = HeaderOnlyResponse;
export type RoleRevokePermissionResponse = HeaderOnlyResponse;

export const authStatusResponse = messageSchema('etcdserverpb.AuthStatusResponse', {
  header,
  enabled: bool(2),
  /** The auth store's revision. It starts at 1, and grows with every change of a user or a role. */
  authRevision: uint64(3),
});
export interface AuthStatusResponse extends MessageOf<typeof authStatusResponse> {}

export const userGetResponse = messageSchema('etcdserverpb.AuthUserGetResponse', {
  header,
  /** The names of the user's roles, sorted in byte order. */
  roles: repeated(string(2)),
});
export interface UserGetResponse extends MessageOf<typeof userGetResponse> {}

export const userListResponse = messageSchema('etcdserverpb.AuthUserListResponse', {
  header,
  users: repeated(string(2)),
});
export interface UserListResponse extends MessageOf<typeof userListResponse> {}

export const roleGetResponse = messageSchema('etcdserverpb.AuthRoleGetResponse', {
  header,
  perm: repeated(message<Permission>(2, permission)),
});
export interface RoleGetResponse extends MessageOf<typeof roleGetResponse> {}

export const roleListResponse = messageSchema('etcdserverpb.AuthRoleListResponse', {
  header,
  roles: repeated(string(2)),
});
export interface RoleListResponse extends MessageOf<typeof roleListResponse> {}
