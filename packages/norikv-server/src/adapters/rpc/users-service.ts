// The `Users` service. It only converts messages; the `UserAdmin` that it is given must enforce permissions.
import type { ServiceImpl } from '@connectrpc/connect';
import type { ChangeUserRequest, NewToken, Permissions as PermissionsMessage, Users } from 'norikv-protocol';
import { toHex } from '../../domain/codec/hex.js';
import { NodeError } from '../../domain/node-error.js';
import type { Permissions, StoredToken, UserChange } from '../../domain/users/user.js';
import type { UserAdmin } from '../../ports/users.js';

const permissionsOf = (message: PermissionsMessage | undefined): Permissions => ({
  isAdmin: message?.admin ?? false,
  grants: message?.grants.map(({ prefix, write }) => ({ prefix, canWrite: write })) ?? [],
});

const tokenOf = ({ id, sha256 }: NewToken): StoredToken => ({ id, hash: toHex(sha256), createdMs: 0 });

const changeOf = ({ name, change }: ChangeUserRequest): UserChange => {
  switch (change.case) {
    case 'add':
      return {
        kind: 'add',
        name,
        ...permissionsOf(change.value.permissions),
        tokens: change.value.tokens.map(tokenOf),
      };
    case 'remove':
      return { kind: 'remove', name };
    case 'grant':
    case 'revoke':
      return { kind: change.case, name, ...permissionsOf(change.value) };
    case 'addToken':
      return { kind: 'add-token', name, token: tokenOf(change.value) };
    case 'dropToken':
      return { kind: 'drop-token', name, tokenId: change.value };
    default:
      throw new NodeError('INVALID_ARGUMENT', 'The request has no change that this node knows.');
  }
};

/** Builds the implementation of `norikv.v1.Users`. */
export const usersService = (admin: UserAdmin): ServiceImpl<typeof Users> => ({
  async listUsers() {
    const { revision, users } = await admin.list();
    return {
      revision: BigInt(revision),
      users: users.map(({ name, isAdmin, grants, tokens }) => ({
        name,
        admin: isAdmin,
        grants: grants.map(({ prefix, canWrite }) => ({ prefix, write: canWrite })),
        tokens: tokens.map(({ id, createdMs }) => ({ id, createdMs: BigInt(createdMs) })),
      })),
    };
  },

  async changeUser(request) {
    const revision = await admin.change({
      expectedRevision: Number(request.expectedRevision),
      changeId: Number(request.changeId),
      change: changeOf(request),
    });
    return { revision: BigInt(revision) };
  },

  async awaitUsers({ revision }) {
    return { laggingNodes: [...(await admin.awaitRevision(Number(revision)))] };
  },
});
