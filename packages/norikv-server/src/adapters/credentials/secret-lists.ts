// Parses the files with one secret per line. Blank lines and `#` comments are skipped. Errors never quote a line.
import { createHash } from 'node:crypto';
import { trimmed } from '../../config/text.js';
import { CredentialsError } from '../../ports/credentials.js';
import type { CredentialFile } from './credential-file.js';

/** 32 bytes in base64 or base64url. */
const GOSSIP_KEY = /^[\w+/-]{43}=?$/;
/** The limit of nori-swim's keyring. */
const GOSSIP_KEYS_MAX = 16;
/** A hash alone, or as `sha256sum`, `openssl dgst` and BSD's `sha256` print it. */
const HASH_LINE = /^(?:\\?([0-9a-f]{64})(?:\s+(?![0-9a-f]{64}$)\S.*)?|.*\)\s?= ([0-9a-f]{64}))$/i;
/** What hashing an unset shell variable gives. */
const BLANK_HASHES = ['', '\n', '\r\n'].map((text) => createHash('sha256').update(text).digest('hex'));

const entriesOf = ({ path, text }: CredentialFile): { readonly entry: string; readonly where: string }[] =>
  text.split(/\r\n?|\n/).flatMap((line, at) => {
    const entry = trimmed(line.replace(/(^|\s)#.*/s, ''));
    return entry === '' ? [] : [{ entry, where: `${path}:${at + 1}` }];
  });

/** The distinct keys of `gossip.key` in order: at least one. @throws CredentialsError */
export const parseGossipKeys = (file: CredentialFile): Uint8Array[] => {
  const fix = 'copy the file from another node, or create a key for all nodes with `openssl rand -base64 32`';
  const keys = entriesOf(file).map(({ entry, where }) => {
    if (!GOSSIP_KEY.test(entry)) throw new CredentialsError(`${where} is not 32 bytes in base64; ${fix}`);
    return Buffer.from(entry, 'base64').toString('hex');
  });
  if (keys.length === 0) throw new CredentialsError(`${file.path} holds no key; ${fix}`);
  const distinct = [...new Set(keys)];
  if (distinct.length > GOSSIP_KEYS_MAX) {
    throw new CredentialsError(
      `${file.path} holds ${distinct.length} keys, and at most ${GOSSIP_KEYS_MAX} are allowed; remove unused ones`,
    );
  }
  return distinct.map((hex) => new Uint8Array(Buffer.from(hex, 'hex')));
};

/** The hashes of `root-token.sha256` as lower-case hex. An empty file has none. @throws CredentialsError */
export const parseRootTokenHashes = (file: CredentialFile): string[] => {
  const fix = 'write the output of `printf %s "$TOKEN" | sha256sum`';
  return entriesOf(file).map(({ entry, where }) => {
    const [, first, last] = HASH_LINE.exec(entry) ?? [];
    const hash = (first ?? last)?.toLowerCase();
    if (hash === undefined) {
      const what = entry.startsWith('nkv_') ? 'is a token, not its hash' : 'is not one SHA-256 hash of 64 hex digits';
      throw new CredentialsError(`${where} ${what}; ${fix}`);
    }
    if (BLANK_HASHES.includes(hash)) {
      throw new CredentialsError(`${where} is the hash of an empty token; set TOKEN, and ${fix}`);
    }
    return hash;
  });
};
