// norikv user add | list | show | grant | revoke | token | remove
import { rm } from 'node:fs/promises';
import { Command } from 'commander';
import { generateToken } from '../adapters/users/tokens.js';
import { asWord, trimmed } from '../config/text.js';
import { hexToBytes, toHex } from '../domain/codec/hex.js';
import { nameProblem, tokenIdProblem } from '../domain/users/user-names.js';
import { parsePath, refuseToken, takeText } from './arguments.js';
import { CommandFailure, describeFailure, usageFailure } from './failure.js';
import { quoted, restrictOutput, writeError, writeJson, writeOut, writeResult } from './output.js';
import { type SessionOptions, sessionOptions } from './session.js';
import { type Change, commitChange, findUser, laggingNodes, listUsers } from './user/calls.js';
import { grantNotes, revokeNotes, userDetails, userJson, usersTable } from './user/display.js';
import { readSavedToken, tokenFileExists } from './user/token-file.js';

const PREFIX_HELP = `
A prefix is compared byte by byte.
It is not a pattern, and 'shop:' does not cover '{shop}:1'.`;

interface PermissionFlags {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  readonly readAll?: true;
  readonly writeAll?: true;
  readonly admin?: true;
}

const parseName = (text: string): string => {
  const problem = nameProblem(trimmed(text));
  if (problem === undefined) return trimmed(text);
  throw usageFailure(`name: ${problem}`);
};

/** Accepts a whole token too, such as one that has leaked. */
const parseTokenId = (text: string): string => {
  const id = asWord(text).replace(/^nkv_([0-9a-f]+)_.*$/, '$1');
  const problem = tokenIdProblem(id);
  if (problem === undefined) return id;
  throw usageFailure(`--drop: ${problem} \`norikv user show\` lists them.`);
};

const commandOnUser = (name: string, description: string): Command =>
  new Command(name).description(description).argument('<name>', 'name of the user', parseName);

const addPermissionOptions = (command: Command): Command => {
  const collect =
    (option: string) =>
    (text: string, earlier: readonly string[] = []) => [...earlier, takeText(option)(refuseToken(option, text))];
  return command
    .option('--read <PREFIX>', 'access to read the keys with this prefix; repeatable', collect('--read'))
    .option('--write <PREFIX>', 'access to write and read the keys with this prefix; repeatable', collect('--write'))
    .option('--read-all', 'access to read every key')
    .option('--write-all', 'access to write and read every key')
    .option('--admin', 'access to every key, to administration and to users')
    .addHelpText('after', PREFIX_HELP);
};

const permissionsOf = ({ read = [], write = [], readAll, writeAll, admin }: PermissionFlags) => ({
  admin: admin === true,
  grants: [
    ...(readAll ? [...read, ''] : read).map((prefix) => ({ prefix: Buffer.from(prefix), write: false })),
    ...(writeAll ? [...write, ''] : write).map((prefix) => ({ prefix: Buffer.from(prefix), write: true })),
  ],
});

const note = (...lines: readonly string[]): void => {
  for (const line of lines) writeError(line);
};

/** Waits for the nodes, and names those that lag. The change is committed, so a failure is only reported. */
const awaitNodes = async (session: SessionOptions, revision: number): Promise<string[] | null> => {
  try {
    const lagging = await laggingNodes(session, revision);
    if (lagging.length > 0) {
      note(`The change is committed, but these nodes may use the old users until they catch up: ${lagging.join(', ')}`);
    }
    return lagging;
  } catch (error) {
    note('The change is committed, but it is not known whether all nodes have it:', describeFailure(error).line);
    return null;
  }
};

const finish = async (session: SessionOptions, name: string, revision: number): Promise<void> => {
  const lagging = await awaitNodes(session, revision);
  await writeResult(session.output, {
    json: { name, revision, laggingNodes: lagging },
    table: { NAME: name, REVISION: String(revision), LAGGING: lagging?.join(',') ?? 'unknown' },
    plain: 'OK',
  });
};

/**
 * Prints the token as soon as it is committed, so that neither a failed nor an interrupted wait loses it. A file is
 * written before the commit, for the same reason.
 */
const issueToken = async (
  session: SessionOptions,
  name: string,
  file: string | undefined,
  changeOf: (token: { readonly id: string; readonly sha256: Uint8Array }) => Change,
): Promise<void> => {
  const { text, id, hash } = generateToken();
  if (file !== undefined) {
    const { createSecretFile, explainWriteError } = await import('../adapters/pki/secret-files.js');
    const isCreated = await createSecretFile(file, `${text}\n`).catch(explainWriteError(file));
    if (!isCreated) throw tokenFileExists(file, 'already exists');
  }
  const { revision } = await commitChange(session, name, changeOf({ id, sha256: hexToBytes(hash) })).catch(
    async (error: CommandFailure) => {
      if (file !== undefined && error.code !== 'OUTCOME_UNKNOWN') await rm(file, { force: true });
      throw error;
    },
  );
  if (file !== undefined) await writeSaved(session, name, revision, id, file);
  else {
    restrictOutput();
    await writeResult(session.output, {
      json: { name, revision, tokenId: id, token: text },
      table: { NAME: name, 'TOKEN ID': id, TOKEN: text },
      plain: text,
    });
    note(`Created token ${id} for ${name}. It cannot be shown again.`);
  }
  await awaitNodes(session, revision);
};

const writeSaved = (session: SessionOptions, name: string, revision: number, id: string, file: string): Promise<void> =>
  writeResult(session.output, {
    json: { name, revision, tokenId: id, file },
    table: { NAME: name, 'TOKEN ID': id, FILE: file },
    plain: `OK ${file} has token ${id} of ${name}`,
  });

/** Reports the result of an earlier run of the same `user add`. Returns false if there is neither a user nor a file. */
const reportExisting = async (
  session: SessionOptions,
  name: string,
  wanted: ReturnType<typeof permissionsOf>,
  file: string,
): Promise<boolean> => {
  const [id, { revision, users }] = await Promise.all([readSavedToken(file), listUsers(session)]);
  const user = users.find((each) => each.name === name);
  const exists = (problem: string): CommandFailure =>
    new CommandFailure('ALREADY_EXISTS', `The user ${name} already exists, ${problem} Nothing was changed.`);
  if (id === undefined) {
    if (user === undefined) return false;
    throw exists(`but ${file} does not. Use \`norikv user token ${name} --add --save-token ${quoted(file)}\`.`);
  }
  if (!user?.tokens.some((token) => token.id === id)) throw tokenFileExists(file, `holds no valid token of ${name}`);
  const textOf = ({ admin, grants }: typeof wanted | typeof user): string =>
    [admin, ...new Set(grants.map(({ prefix, write }) => `${write} ${toHex(prefix)}`).sort())].join();
  if (textOf(user) !== textOf(wanted)) throw exists('with other permissions. Use `norikv user grant` or `revoke`.');
  await writeSaved(session, name, Number(revision), id, file);
  return true;
};

const addSaveOption = (command: Command): Command =>
  command.option('--save-token <FILE>', 'write the token to this new file instead of printing it', (text: string) =>
    parsePath('--save-token', text),
  );

const addCommand = (): Command =>
  addSaveOption(addPermissionOptions(commandOnUser('add', 'Create a user and print its first token'))).action(
    async (name: string, flags: PermissionFlags & { readonly saveToken?: string }, command: Command) => {
      const session = sessionOptions(command);
      const permissions = permissionsOf(flags);
      const file = flags.saveToken;
      if (file !== undefined && (await reportExisting(session, name, permissions, file))) return;
      await issueToken(session, name, file, (token) => ({ case: 'add', value: { permissions, tokens: [token] } }));
      if (!permissions.admin) note(...grantNotes(permissions.grants, []));
    },
  );

interface TokenFlags {
  readonly add?: true;
  readonly drop?: string;
  readonly saveToken?: string;
}

const listCommand = (): Command =>
  new Command('list').description('List the users and their grants').action(async (_: unknown, command: Command) => {
    const session = sessionOptions(command);
    const { revision, users } = await listUsers(session);
    if (session.output === 'json') await writeJson({ revision: Number(revision), users: users.map(userJson) });
    else await writeOut(usersTable(users));
  });

const showCommand = (): Command =>
  commandOnUser('show', 'Show the grants and token IDs of a user').action(
    async (name: string, _: unknown, command: Command) => {
      const session = sessionOptions(command);
      const user = findUser(await listUsers(session), name);
      await (session.output === 'json' ? writeJson(userJson(user)) : writeOut(userDetails(user)));
    },
  );

const permissionCommand = (kind: 'grant' | 'revoke', description: string): Command =>
  addPermissionOptions(commandOnUser(kind, description)).action(
    async (name: string, flags: PermissionFlags, command: Command) => {
      const session = sessionOptions(command);
      const value = permissionsOf(flags);
      const { admin, grants } = value;
      if (!admin && grants.length === 0) throw usageFailure('give --read, --write, --read-all, --write-all or --admin');
      const { revision, before } = await commitChange(session, name, { case: kind, value });
      note(...(kind === 'grant' ? grantNotes(grants, before!.grants) : revokeNotes(before!, grants, admin)));
      await finish(session, name, revision);
    },
  );

const tokenCommand = (): Command =>
  addSaveOption(commandOnUser('token', 'Add a token to a user, or drop one'))
    .option('--add', 'create another token and print it')
    .option('--drop <ID>', 'invalidate the token with this ID', parseTokenId)
    .action(async (name: string, { add, drop, saveToken }: TokenFlags, command: Command) => {
      const session = sessionOptions(command);
      if ((add === undefined) === (drop === undefined)) throw usageFailure('give either --add or --drop');
      if (drop === undefined) return issueToken(session, name, saveToken, (value) => ({ case: 'addToken', value }));
      if (saveToken !== undefined) throw usageFailure('--save-token needs --add');
      const { revision } = await commitChange(session, name, { case: 'dropToken', value: drop });
      await finish(session, name, revision);
    });

const removeCommand = (): Command =>
  commandOnUser('remove', 'Remove a user and invalidate its tokens').action(
    async (name: string, _: unknown, command: Command) => {
      const session = sessionOptions(command);
      const { revision } = await commitChange(session, name, { case: 'remove', value: {} });
      await finish(session, name, revision);
    },
  );

export const userCommand = (): Command =>
  new Command('user')
    .description('Manage users, their grants and their tokens')
    .addCommand(addCommand())
    .addCommand(listCommand())
    .addCommand(showCommand())
    .addCommand(permissionCommand('grant', 'Give a user more access'))
    .addCommand(permissionCommand('revoke', 'Take back access, exactly as it was granted'))
    .addCommand(tokenCommand())
    .addCommand(removeCommand());
