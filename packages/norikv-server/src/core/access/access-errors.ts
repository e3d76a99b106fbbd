// The errors of access control. None of them repeats a token or a key.

import { NodeError } from '../../domain/node-error.js';

const RETRY_AFTER_MS = 200;

export const TLS_REQUIRED = new NodeError(
  'UNAUTHENTICATED',
  'This node accepts only TLS connections. Use https://, or set NORIKV_CERTS_DIR to a directory with its ca.crt.',
);

export const USERS_NEED_TLS = new NodeError(
  'UNAUTHENTICATED',
  "Managing users needs TLS and an admin's token. Start the node with --certs-dir, and set NORIKV_CERTS_DIR.",
);

export const NO_TOKEN = new NodeError(
  'UNAUTHENTICATED',
  'The request has no token. Set NORIKV_TOKEN or NORIKV_TOKEN_FILE, or send the header "Authorization: Bearer TOKEN".',
);

export const INVALID_TOKEN = new NodeError(
  'UNAUTHENTICATED',
  'The token is not valid: it is mistyped or incomplete, was dropped, or belongs to another cluster. ' +
    'Ask an admin for a new one.',
);

export const DROPPED_TOKEN = new NodeError('UNAUTHENTICATED', 'The token was dropped. Connect again with a new one.');

export const USERS_UNCONFIRMED = new NodeError(
  'UNAVAILABLE',
  'The node cannot check the token yet: it is starting, catching up, or cut off from the cluster. ' +
    'The request was not applied. Retry later or on another node.',
  { retryAfterMs: RETRY_AFTER_MS },
);

export const BACKUP_USERS_UNCONFIRMED = new NodeError(
  'UNAVAILABLE',
  'The node cannot check the token: it is starting, or cannot reach a majority of the cluster. ' +
    'The request was not applied. Retry later, or use the root token, which needs no quorum.',
  { retryAfterMs: RETRY_AFTER_MS },
);

export const TOKEN_JUST_LEARNED = new NodeError(
  'UNAVAILABLE',
  'The node has only now caught up with the token. The request was not applied. Retry it.',
  { retryAfterMs: 1 },
);

export const UNCLASSIFIED = new NodeError('PERMISSION_DENIED', 'The method has no access rule, so nobody may call it.');

/** What a user can lack. */
export type Permission = 'read' | 'write' | 'scan' | 'delete' | 'watch' | 'view' | 'admin';

const SUBJECTS: Partial<Record<Permission, string>> = {
  scan: 'this range',
  delete: 'this range',
  watch: 'all of these keys and prefixes',
};

const lacking = (name: string, permission: Permission, operation: string, position: string | undefined): string => {
  const grant = `An admin can allow it with: norikv user grant ${name}`;
  const what = (SUBJECTS[permission] ?? 'this key') + (position === undefined ? '' : ` (${position})`);
  switch (permission) {
    case 'read':
    case 'watch':
      return `may not ${permission} ${what}. ${grant} --read PREFIX`;
    case 'write':
      return `may not write ${what}. This attempt wrote nothing. ${grant} --write PREFIX`;
    case 'scan':
      return `may not scan ${what}: a range must lie within one granted prefix. ${grant} --read PREFIX`;
    case 'delete':
      return `may not delete ${what}: a range must lie within one write grant. ${grant} --write PREFIX`;
    case 'view':
      return `may not use a snapshot or transaction without any grant. ${grant} --read PREFIX`;
    case 'admin':
      return `is not an admin, which "${operation}" requires. Use the root token or an admin's token.`;
  }
};

/** @param position of the key in a request that has several, such as `write 2` */
export const permissionDenied = (
  name: string,
  permission: Permission,
  operation: string,
  position?: string,
): NodeError =>
  new NodeError('PERMISSION_DENIED', `The user ${name} ${lacking(name, permission, operation, position)}`);
