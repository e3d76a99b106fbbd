// norikv key: creates, changes and checks encryption key files.

import { Command, Option } from 'commander';
import type { Keyring } from 'nori-io';
import { keyPathProblem } from '../config/key-source.js';
import { asWord, trimmed } from '../config/text.js';
import { parsePath } from './arguments.js';
import { CommandFailure, EXIT, usageFailure } from './failure.js';
import { withoutConnection } from './flag-rules.js';
import type { KeyUsers } from './key/needed-keys.js';
import { addDataKeyOptions, addSettingOptions, loadNodeConfig } from './node-options.js';
import {
  formatTable,
  type OutputFormat,
  quoted,
  restrictOutput,
  writeError,
  writeJson,
  writeOut,
  writeResult,
} from './output.js';
import { outputFormatOf, sessionOptions } from './session.js';

export const keyCommand = (): Command =>
  new Command('key')
    .description('Manage the keys for encryption at rest')
    .addCommand(withoutConnection(newCommand()))
    .addCommand(withoutConnection(addCommand()))
    .addCommand(dropCommand())
    .addCommand(checkCommand())
    .addCommand(withoutConnection(listCommand()));

const KEEP_A_COPY = 'Store a copy of the file somewhere else before you use it: its data is lost without it.';

const parseKeyPath = (option: string, text: string): string => {
  const problem = trimmed(text) === '-' ? 'name a file' : keyPathProblem(trimmed(text));
  if (problem !== undefined) throw usageFailure(`${option}: the value is not allowed: ${problem}`);
  return parsePath(option, text);
};

const readKeys = async (file: string): Promise<Keyring> =>
  (await (await import('../adapters/credentials/encryption-keys.js')).loadEncryptionKeys({ file }))!;

const writeChange = (output: OutputFormat, file: string, keyId: string, plain: string): Promise<void> =>
  writeResult(output, { json: { file, keyId }, table: { FILE: file, 'KEY-ID': keyId }, plain });

const newCommand = (): Command =>
  new Command('new')
    .description('Create an encryption key file, or print a new key')
    .argument('[file]', 'the file to create; it is never overwritten (default: print the key)')
    .action(async (given: string | undefined, _flags: unknown, command: Command) => {
      const output = outputFormatOf(command);
      if (given !== undefined) {
        const file = parseKeyPath('file', given);
        const keyId = await (await import('../adapters/pki/key-file.js')).createKeyFile(file);
        if (keyId !== undefined)
          return writeChange(output, file, keyId, `OK ${file} has the new key ${keyId}\n${KEEP_A_COPY}`);
        throw new CommandFailure(
          'ALREADY_EXISTS',
          `${file} already exists, and nothing was changed. To rotate its key, use \`norikv key add ${quoted(file)}\`.`,
        );
      }
      const { generateEncryptionKey, Keyring } = await import('nori-io');
      const key = generateEncryptionKey();
      const keyId = Keyring.from(key).currentId;
      restrictOutput();
      if (output === 'json') return writeJson({ key, keyId });
      await writeOut(`${key}\n`);
      if (process.stderr.isTTY) writeError(`Key ID ${keyId}. Keep a copy of the key: its data is lost without it.`);
    });

const addCommand = (): Command =>
  new Command('add')
    .description('Make a new key the current one of an encryption key file, and keep the others')
    .argument('<file>', 'the encryption key file')
    .option('--from <FILE>', 'add the keys of this file instead, and take over its current one')
    .option('--plaintext', 'add the word plaintext instead, which turns encryption off')
    .action(async (given: string, flags: { readonly from?: string; readonly plaintext?: true }, command: Command) => {
      const output = outputFormatOf(command);
      const file = parseKeyPath('file', given);
      if (flags.plaintext && flags.from !== undefined) throw usageFailure('give either --from or --plaintext');
      const { generateEncryptionKey, Keyring, PLAINTEXT } = await import('nori-io');
      const { addKeys } = await import('../adapters/pki/key-file.js');
      const added =
        flags.from === undefined
          ? Keyring.from(flags.plaintext ? PLAINTEXT : generateEncryptionKey())
          : await readKeys(parseKeyPath('--from', flags.from));
      const { keys, isChanged } = await addKeys(file, added);
      const old = keys.keys.filter((key) => key !== keys.current).map(({ id }) => id);
      const lines = [
        `OK ${file} ${isChanged ? '' : 'already '}begins with ${keys.current ? 'key ' : ''}${keys.currentId}`,
        ...(old.length === 0 ? [] : [`Old keys: ${old.join(', ')}`]),
        ...(flags.from === undefined && !flags.plaintext ? [KEEP_A_COPY] : []),
        ...(isChanged ? ['A running node or backup reads the file when it is restarted.'] : []),
      ];
      await writeChange(output, file, keys.currentId, lines.join('\n'));
    });

interface UserFlags {
  readonly backups?: readonly string[];
  readonly dataDir?: readonly string[];
}

const collect = (text: string, earlier: readonly string[] = []): readonly string[] => [...earlier, text];

const addUserOptions = (command: Command): Command =>
  command
    .option('--backups <DEST>', 'ask the backups in this directory or s3://BUCKET/PREFIX; repeatable', collect)
    .option('--data-dir <DIR>', "ask this node's data directory, or a copy of one; repeatable", collect);

/** The cluster is asked if `--endpoints` is given, or nothing else is. */
const usersOf = (command: Command, { backups = [], dataDir = [] }: UserFlags): KeyUsers => {
  const asksCluster =
    command.getOptionValueSourceWithGlobals('endpoints') === 'cli' || backups.length + dataDir.length === 0;
  return {
    cluster: asksCluster ? sessionOptions(command) : undefined,
    backups,
    dataDirs: dataDir.map((dir) => parsePath('--data-dir', dir)),
  };
};

/** The table of `norikv status` shows the first eight digits. */
const findKeyId = (file: string, keys: Keyring, given: string): string => {
  const start = asWord(given).replace(/[.:…]+$/, '');
  const ids = keys.keys.map(({ id }) => id);
  const [id, other] = ids.filter((each) => each.startsWith(start));
  if (!/^[0-9a-f]{8,32}$/.test(start) || other !== undefined) {
    throw usageFailure(
      `id: give 8 to 32 digits that identify one key, as \`norikv key list ${quoted(file)}\` shows them`,
    );
  }
  if (id !== undefined) return id;
  const message = `${file} has no key ${start}, and nothing was changed. Its keys: ${ids.join(', ') || 'none'}.`;
  throw new CommandFailure('NOT_FOUND', message, EXIT.notFound);
};

const dropCommand = (): Command =>
  addUserOptions(new Command('drop'))
    .description('Remove an old key from an encryption key file, unless a cluster or its backups need it')
    .argument('<file>', 'the encryption key file')
    .argument('<id>', 'the ID of the key, or its first eight digits')
    .addOption(
      new Option('--force', 'ask nothing; whatever still needs the key becomes unreadable').conflicts([
        'backups',
        'dataDir',
      ]),
    )
    .action(async (given: string, id: string, flags: UserFlags & { readonly force?: true }, command: Command) => {
      const output = outputFormatOf(command);
      const file = parseKeyPath('file', given);
      const { dropKey, refuseCurrentKey } = await import('../adapters/pki/key-file.js');
      const { assertUnneeded } = await import('./key/needed-keys.js');
      const keys = await readKeys(file);
      const keyId = findKeyId(file, keys, id);
      refuseCurrentKey(file, keys, keyId);
      const asked = flags.force ? [] : await assertUnneeded(usersOf(command, flags), file, keys, keyId);
      await dropKey(file, keyId);
      const note = asked.length === 0 ? '' : `\nIt is not needed by ${asked.join(', or ')}. Nothing else was asked.`;
      await writeChange(output, file, keyId, `OK dropped key ${keyId} from ${file}${note}`);
    });

const checkCommand = (): Command =>
  addUserOptions(new Command('check'))
    .description('Check that an encryption key file has every key that a cluster or its backups need')
    .argument('<file>', 'the encryption key file, such as a stored copy')
    .action(async (given: string, flags: UserFlags, command: Command) => {
      const output = outputFormatOf(command);
      const file = parseKeyPath('file', given);
      const { assertComplete } = await import('./key/needed-keys.js');
      const { asked, keyIds } = await assertComplete(usersOf(command, flags), file, await readKeys(file));
      await writeResult(output, {
        json: { file, keyIds },
        table: { FILE: file, NEEDED: keyIds.join(' ') },
        plain: `OK ${file} has every key of ${asked.join(', and ')}: ${keyIds.join(', ')}`,
      });
    });

const listCommand = (): Command =>
  addDataKeyOptions(addSettingOptions(new Command('list'), []), 'the')
    .description('Show the IDs of the keys in an encryption key file, in their order')
    .argument('[file]', 'short for --encryption-key-file')
    .action(async (file: string | undefined, flags: Readonly<Record<string, unknown>>, command: Command) => {
      const output = outputFormatOf(command);
      if (file !== undefined && (flags.config ?? flags.encryptionKeyFile ?? flags.encryptionKeyCommand) !== undefined)
        throw usageFailure('give either a file, or the options that name the keys');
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
