// Creates and edits encryption key files. An edit changes only the lines of the keys concerned, so comments and line
// endings stay as they are. A file in UTF-16, which releases up to 0.7.0 kept in that encoding, becomes UTF-8.
import { readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { generateEncryptionKey, Keyring, PLAINTEXT } from 'nori-io';
import { loadEncryptionKeys } from '../credentials/encryption-keys.js';
import { KEY_TEXT_BYTES_MAX } from '../credentials/key-command.js';
import { PkiError } from './pki-error.js';
import { createSecretFile, explainWriteError, withLock, writeFiles } from './secret-files.js';

const LOCK_RETRY = { attempts: 100, pauseMs: 100 };

/** Returns the ID of the new key, or undefined if the path exists. */
export const createKeyFile = async (path: string): Promise<string | undefined> => {
  const key = generateEncryptionKey();
  const isCreated = await createSecretFile(path, `${key}\n`).catch(explainWriteError(path));
  return isCreated ? Keyring.from(key).currentId : undefined;
};

export interface KeyFileChange {
  readonly keys: Keyring;
  readonly isChanged: boolean;
}

/** Adds the keys that the file lacks, and makes the current one of `added` its first. */
export const addKeys = (path: string, added: Keyring): Promise<KeyFileChange> =>
  edit(path, (bytes) => withKeys(bytes, added));

export const dropKey = (path: string, keyId: string): Promise<KeyFileChange> =>
  edit(path, (bytes) => {
    refuseCurrentKey(path, Keyring.from(bytes), keyId);
    return withoutKey(bytes, keyId);
  });

export const refuseCurrentKey = (path: string, { currentId }: Keyring, keyId: string): void => {
  if (keyId !== currentId) return;
  throw refusal(
    `Key ${keyId} is the current key of ${path}`,
    'Only an old key can be dropped, after `norikv key add`.',
  );
};

const refusal = (problem: string, advice: string): PkiError =>
  new PkiError('FAILED_PRECONDITION', `${problem}. Nothing was changed. ${advice}`);

/** Replaces the target of a symbolic link, and keeps its owner and mode. Other users lose their access. */
const edit = async (path: string, change: (bytes: Buffer) => Buffer): Promise<KeyFileChange> => {
  const found = await stat(path).catch(() => undefined);
  if (found?.isFile() === false) throw refusal(`${path} is not a regular file`, 'Name the encryption key file itself.');
  // Loading the keys names the fault of a missing or malformed file.
  await loadEncryptionKeys({ file: path });
  const target = await realpath(path);
  const replace = async (): Promise<KeyFileChange> => {
    const before = await readFile(target);
    const { mode, uid, gid, nlink } = await stat(target);
    const after = change(before);
    const keys = Keyring.from(after);
    if (after.equals(before)) return { keys, isChanged: false };
    if (nlink > 1) throw refusal(`${path} has other hard links, which would keep the old keys`, 'Make them copies.');
    if (after.length > KEY_TEXT_BYTES_MAX) throw refusal(`${path} would exceed 64 KiB`, 'Drop keys or comments first.');
    await writeFiles([[target, after, { mode: mode & 0o660, uid, gid }]]);
    return { keys, isChanged: true };
  };
  for (let attempt = 1; ; attempt++) {
    try {
      return await withLock(dirname(target), replace, `.${basename(target)}.lock`);
    } catch (error) {
      const failure = error as NodeJS.ErrnoException;
      if (failure.code !== 'IO_LOCKED' || attempt === LOCK_RETRY.attempts) return explainWriteError(path)(failure);
      await sleep(LOCK_RETRY.pauseMs);
    }
  }
};

interface Line {
  /** With its line ending. */
  readonly text: string;
  /** The ID of its key, or `plaintext`. Undefined for a comment or a blank line. */
  readonly id: string | undefined;
}

const UTF16_MARKS: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

/** Splits a valid file. Each character of a line stands for one byte, so that a comment in any code page survives. */
const parse = (bytes: Buffer): Line[] => {
  const utf16 = UTF16_MARKS[bytes.toString('hex', 0, 2)];
  const utf8 = utf16 === undefined ? bytes : Buffer.from(new TextDecoder(utf16).decode(bytes));
  const content = utf8.toString('latin1').replace(/^\xef\xbb\xbf/, '');
  return content.split(/(?<=\n|\r(?!\n))/).map((text) => {
    const value = Buffer.from(text, 'latin1').toString().split('#', 1)[0]!.trim();
    return { text, id: value === '' ? undefined : Keyring.from(value).currentId };
  });
};

const encode = (lines: readonly Line[]): Buffer => Buffer.from(lines.map(({ text }) => text).join(''), 'latin1');

/** A comment after a removed key stays, on a line of its own. */
const without = (lines: readonly Line[], id: string): Line[] =>
  lines.flatMap((line) => (line.id === id ? { text: line.text.replace(/^[^#]*/, ''), id: undefined } : line));

/** New lines go to the very top, so that each comment stays beside the key that it describes. */
export const withKeys = (bytes: Buffer, added: Keyring): Buffer => {
  const lines = parse(bytes);
  const newline = /[\r\n]+$/.exec(lines[0]!.text)?.[0] ?? '\n';
  const isCurrent = Keyring.from(bytes).currentId === added.currentId;
  const given = parse(Buffer.from(added.reveal()));
  const missing = given.filter(({ id }) => !lines.some((line) => line.id === id));
  if (isCurrent && missing.length === 0) return bytes;
  const first = lines.find(({ id }) => id === added.currentId) ?? given[0]!;
  const top = [first, ...missing.filter((line) => line !== first)];
  const rest = without(
    lines.filter((line) => line !== first),
    PLAINTEXT,
  );
  return encode([...top.map(({ text, id }) => ({ text: text.replace(/[\r\n]*$/, newline), id })), ...rest]);
};

export const withoutKey = (bytes: Buffer, keyId: string): Buffer => {
  const lines = parse(bytes);
  return lines.some(({ id }) => id === keyId) ? encode(without(lines, keyId)) : bytes;
};
