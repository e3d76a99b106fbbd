import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { nodeFileSystem } from 'nori-io';
import { expect, onTestFinished, test } from 'vitest';
import { keySourceOf, loadEncryptionKeys } from '../../../src/adapters/credentials/encryption-keys.js';
import { encodeIdentity, identityOf } from '../../../src/adapters/storage/data-dir.js';
import { loadNodeKeys } from '../../../src/adapters/storage/node-keys.js';
import { commandWords } from '../../../src/config/key-source.js';
import { loadConfig } from '../../../src/config/load.js';
import { configRows } from '../../../src/config/print.js';
import { unpackGolden } from '../../backup/repository/golden-repository.js';
import { norikv } from '../../cli/norikv.js';
import { launchNode } from '../../cluster/launch.js';
import { isRunning } from '../../cluster/worker-nodes.js';
import { idOf, KEY_A, KEY_B } from '../../encryption-keys.js';
import { directoryWith } from '../support/certs-dir.js';

const fileWith = (content) => {
  const path = `${directoryWith({})}/my keys`;
  writeFileSync(path, content, { mode: 0o600 });
  return path;
};
const load = (flags, yaml = '') =>
  loadConfig({ flags: { config: 'n.yaml', ...flags }, env: {}, readText: async () => yaml });

test.each(['utf8', 'utf16le'])('a file and a command give the keys of a Windows file in %s', async (encoding) => {
  const file = fileWith(Buffer.from(`\ufeff# new\r\n${KEY_B} \r\n\r\n${KEY_A}`, encoding));
  for (const source of [{ file }, { command: `cat "${file}"` }]) {
    expect((await loadEncryptionKeys(source)).keys.map(({ id }) => id)).toEqual([KEY_B, KEY_A].map(idOf));
  }
});

test.each([
  ['whole', KEY_A],
  ['unpadded', KEY_A.slice(0, -1)],
  ['cut short', KEY_A.slice(2, 40)],
  ['in hex', Buffer.from(KEY_A, 'base64').toString('hex')],
  ['below another', `${KEY_B}\n${KEY_A}`],
])('a key in place of a path or command is not shown: %s', async (_, pasted) => {
  for (const name of ['encryption-key-file', 'encryption-key-command']) {
    let printed = '';
    const error = await load({ [name]: pasted })
      .then((loaded) => {
        printed = configRows(loaded).join();
        return loadEncryptionKeys(keySourceOf(loaded.config));
      })
      .catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'INVALID_CONFIG', message: expect.stringContaining(name) });
    expect(printed + inspect(error)).not.toContain(pasted.slice(-20, -12));
  }
});

test.each([
  [{ 'encryption-key-file': '' }, '', 'is empty'],
  [{}, 'encryption-key-file:', 'is empty'],
  [{ 'encryption-key-file': 'a' }, 'encryption-key-command: b', '(n.yaml:1): set only one'],
  [{ 'encryption-key-command': 'kms decrypt | base64 -d' }, '', 'without a shell'],
  [{ 'encryption-key-command': 'cat "a' }, '', 'quote is not closed'],
  [{ 'encryption-key-command': `echo ${KEY_A}` }, '', 'contains an encryption key'],
  [{}, `encryption-key: ${KEY_A}`, 'did you mean encryption-key-file'],
])('the settings %j %s are refused', async (flags, yaml, message) => {
  await expect(load(flags, yaml)).rejects.toThrow(message);
});

test.each([
  [`sh -c 'a | "b"'`, ['sh', '-c', 'a | "b"']],
  [`'"/my bin/kms" "a b"'`, ['/my bin/kms', 'a b']],
  ['C:\\bin\\kms.exe --id=a\\ b', ['C:\\bin\\kms.exe', '--id=a b']],
  [`[kms, 'a "b" $c', 5]`, ['kms', 'a "b" $c', '5']],
  ['[/my bin/kms]', ['/my bin/kms']],
])('the command %s is split into words', async (text, words) => {
  const { config } = await load({}, `encryption-key-command: ${text}`);
  expect(commandWords(config.encryptionKeyCommand)).toEqual(words);
});

test('the printed configuration hides the arguments of a command', async () => {
  const rows = configRows(await load({ 'encryption-key-command': 'openssl enc -d -pass pass:swordfish' }));
  expect(rows.find(([name]) => name === 'encryption-key-command')[1]).toBe('openssl (arguments hidden)');
});

test('commands refuse an unknown or empty key variable', async () => {
  const dir = directoryWith({});
  const golden = new URL('../../backup/repository/golden/backups-2.br', import.meta.url);
  await unpackGolden(fileURLToPath(golden), `${dir}/backups`);
  for (const [name, value] of [
    ['NORIKV_BACKUP_ENCRYPTION_KEY', KEY_A],
    ['NORIKV_BACKUP_ENCRYPTION_KEY_FILE', ''],
    ['NORIKV_ENCRYPTION_KEY_COMMAND', ''],
  ]) {
    const args = ['restore', `${dir}/backups`, '--copy', '--data-dir', `${dir}/data`];
    const { code, stderr } = await norikv(args, { env: { [name]: value } });
    expect([code, stderr.includes(name), stderr.includes(KEY_A)]).toEqual([2, true, false]);
  }
  const started = launchNode(`${dir}/data`, [], { NORIKV_ENCRYPTION_KEY: KEY_B }).then((node) => node.kill());
  await expect(started).rejects.toMatchObject({ code: 2, stderr: expect.stringContaining('unknown variable') });
  expect(existsSync(`${dir}/data`)).toBe(false);
});

test('a file inside the data directory is refused, also through a link', async () => {
  const outside = directoryWith({ '.key': KEY_A });
  const file = `${directoryWith({})}/link`;
  symlinkSync(`${outside}/.key`, file);
  await expect(loadEncryptionKeys({ file }, { outside })).rejects.toThrow('is inside');
});

test('only a file that everyone can read gets a warning', async () => {
  const [file, warnings] = [fileWith(KEY_A), []];
  for (const mode of [0o640, 0o644]) {
    chmodSync(file, mode);
    await loadEncryptionKeys({ file }, { warn: () => warnings.push(mode) });
  }
  expect(warnings).toEqual([0o644]);
});

test.each([
  [`echo ${KEY_A}; echo ${KEY_A} >&2; exit 3`, 'exit code 3'],
  [`echo key: ${KEY_A}`, 'line 1'],
  ['true', 'no key'],
  [`yes ${KEY_A}`, 'more than 64 KiB'],
])('a failed command is reported without its output: %#', async (script, message) => {
  const error = await loadEncryptionKeys({ command: `sh "${fileWith(script)}"` }).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'KEY_COMMAND_FAILED', message: expect.stringContaining(message) });
  expect(inspect(error)).not.toContain(KEY_A.slice(0, 8));
});

test('a command that hangs times out, and an abort ends its children too', async () => {
  await expect(loadEncryptionKeys({ command: 'sleep 60' }, { timeoutMs: 10 })).rejects.toThrow('did not finish');
  const [pidFile, stop] = [fileWith(''), new AbortController()];
  const command = `sh -c 'sleep 60 & echo $! > "$0"; wait' "${pidFile}"`;
  const loading = loadEncryptionKeys({ command }, { signal: stop.signal });
  const pid = () => Number(readFileSync(pidFile, 'utf8'));
  await expect.poll(pid, { timeout: 20_000 }).toBeGreaterThan(0);
  stop.abort(new Error('stopped'));
  await expect(loading).rejects.toThrow('stopped');
  await expect.poll(() => isRunning(pid()), { timeout: 20_000 }).toBe(false);
});

test('a failure shows the end of stderr on one line, without keys, passphrases and control characters', async () => {
  const hex = Buffer.from(KEY_A, 'base64').toString('hex');
  const script = `yes ${KEY_B} | head -n 999 >&2; printf 'denied:\\n\\033[2J %s\\n' "$*" ${hex} >&2; exit 1`;
  const command = `sh "${fileWith(script)}" /etc/wrapped --pass=swordfish`;
  const { message } = await loadEncryptionKeys({ command }).catch((thrown) => thrown);
  expect(message).toContain('(hidden) denied: \\u001b[2J /etc/wrapped --pass=(hidden) denied: \\u001b[2J (hidden).');
  expect(message).not.toContain(KEY_B.slice(-8));
  expect(message.length).toBeLessThan(800);
});

test('a command may leave an agent that holds its output open', async () => {
  const pidFile = fileWith('');
  const keys = await loadEncryptionKeys({
    command: `sh "${fileWith(`sleep 60 & echo $! > "$1"; echo ${KEY_A}`)}" "${pidFile}"`,
  });
  const pid = Number(readFileSync(pidFile, 'utf8'));
  onTestFinished(() => void process.kill(pid));
  expect([keys.currentId, isRunning(pid)]).toEqual([idOf(KEY_A), true]);
});

/** A command that runs one of `steps` each time. */
const commandWith = (...steps) => {
  const log = fileWith('');
  const cases = steps.map((step, at) => `${at + 1}) ${step};;`).join(' ');
  const script = fileWith(`echo >> "$1"; case $(($(wc -l < "$1"))) in ${cases} esac`);
  return { encryptionKeyCommand: `sh "${script}" "${log}"`, runs: () => readFileSync(log).length };
};
const dirThatNeeds = (...keys) => {
  const fields = { clusterId: '0'.repeat(32), createdAtMs: 0, encryptionKeyIds: keys.map(idOf) };
  return directoryWith({ NORIKV: Buffer.from(encodeIdentity(identityOf('n1', fields))).toString() });
};

test.each([
  ['a first key that differs', [], [`echo ${KEY_A}`, `echo ${KEY_B}`], 'must return a stored key'],
  ['a generated key above the old one', [KEY_A], [`echo ${KEY_B}; echo ${KEY_A}`, `echo ${KEY_A}`], 'a stored key'],
  ['a source that works once', [], [`echo ${KEY_A}`, 'exit 1'], 'add --encryption-key-once'],
])('a node refuses %s', async (_, needed, steps, message) => {
  await expect(loadNodeKeys(commandWith(...steps), nodeFileSystem, dirThatNeeds(...needed))).rejects.toThrow(message);
});

test.each([
  ['a new key twice', [], false, 2],
  ['a key that its directory needs once', [KEY_A], false, 1],
  ['a one-shot source once', [], true, 1],
])('a node fetches %s', async (_, needed, encryptionKeyOnce, runs) => {
  const source = commandWith(`echo ${KEY_A}`, `echo ${KEY_A}`);
  const keys = await loadNodeKeys({ ...source, encryptionKeyOnce }, nodeFileSystem, dirThatNeeds(...needed));
  expect([keys.currentId, source.runs()]).toEqual([idOf(KEY_A), runs]);
});

test('a new key from a pipe needs encryption-key-once', async () => {
  const encryptionKeyFile = `${directoryWith({})}/pipe`;
  execFileSync('mkfifo', [encryptionKeyFile]);
  const start = async (config, dir) => {
    const loading = loadNodeKeys({ encryptionKeyFile, ...config }, nodeFileSystem, dir);
    return (await Promise.all([loading, writeFile(encryptionKeyFile, KEY_A)]))[0].currentId;
  };
  await expect(start({}, dirThatNeeds())).rejects.toThrow('is a pipe');
  expect(await start({ encryptionKeyOnce: true }, dirThatNeeds())).toBe(idOf(KEY_A));
  expect(await start({}, dirThatNeeds(KEY_A))).toBe(idOf(KEY_A));
});

test('a node warns about a key of zeros, and about one on the file system of its data', async () => {
  const warningsOf = async (config) => {
    const warnings = [];
    await loadNodeKeys(config, nodeFileSystem, `${directoryWith({})}/new/data`, {
      warn: (text) => warnings.push(text),
    });
    return warnings.filter((text) => !text.includes('core dump'));
  };
  expect(await warningsOf({ encryptionKeyFile: fileWith(Buffer.alloc(32).toString('base64')) })).toEqual([
    expect.stringContaining('32 zero bytes'),
    expect.stringContaining('on the file system of the data'),
  ]);
  expect(await warningsOf(commandWith(`echo ${KEY_A}`, `echo ${KEY_A}`))).toEqual([]);
});
