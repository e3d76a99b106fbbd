// norikv key: creates keys for encryption at rest, and shows their IDs.
import { fchmodSync, fstatSync } from 'node:fs';
import { Command } from 'commander';
import { usageFailure } from './failure.js';
import { addDataKeyOptions, addSettingOptions, loadNodeConfig } from './node-options.js';
import { formatTable, writeError, writeJson, writeOut } from './output.js';
import { outputFormatOf } from './session.js';

export const keyCommand = (): Command =>
  new Command('key')
    .description('Manage the keys for encryption at rest')
    .addCommand(newCommand())
    .addCommand(listCommand());

const newCommand = (): Command =>
  new Command('new')
    .description('Print a new encryption key, which is one line of an encryption key file')
    .action(async (_flags: unknown, command: Command) => {
      const output = outputFormatOf(command);
      const { generateEncryptionKey, Keyring } = await import('nori-io');
      const key = generateEncryptionKey();
      const keyId = Keyring.from(key).currentId;
      restrictOutput();
      if (output === 'json') return writeJson({ key, keyId });
      await writeOut(`${key}\n`);
      if (process.stderr.isTTY) writeError(`Key ID ${keyId}. Keep a copy of the key: its data is lost without it.`);
    });

/** A shell creates the file of a redirection readable by everyone. */
const restrictOutput = (): void => {
  try {
    const stats = fstatSync(1);
    if (stats.isFile() && (stats.mode & 0o004) !== 0) fchmodSync(1, 0o600);
  } catch {
    // The file belongs to another user. The node warns if it stays readable.
  }
};

const listCommand = (): Command =>
  addDataKeyOptions(addSettingOptions(new Command('list'), []), 'the')
    .description('Show the IDs of the keys in an encryption key file, in their order')
    .argument('[file]', 'short for --encryption-key-file')
    .action(async (file: string | undefined, flags: Readonly<Record<string, unknown>>, command: Command) => {
      const output = outputFormatOf(command);
      const { keySourceOf, loadEncryptionKeys } = await import('../adapters/credentials/encryption-keys.js');
      const source =
        file === undefined ? keySourceOf((await loadNodeConfig({ ...flags, insecure: true })).config) : { file };
      const ring = await loadEncryptionKeys(source);
      if (ring === undefined) throw usageFailure('name an encryption key file, or set --encryption-key-command');
      const ids = new Set([ring.currentId, ...ring.keys.map(({ id }) => id)]);
      const keys = Array.from(ids, (keyId) => ({ keyId, current: keyId === ring.currentId }));
      if (output === 'json') return writeJson(keys);
      const rows = keys.map(({ keyId, current }) => [keyId, current ? 'current' : 'old']);
      await writeOut(formatTable(output === 'table' ? [['KEY-ID', 'USE'], ...rows] : rows));
    });
