// The commands history, undo and usage, as an operator runs them.
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { seal } from '../../src/backup/repository/sealed-json.js';
import { loadConfig } from '../../src/config/load.js';
import { startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { startTestCluster, type TestClusterOptions } from '../../src/testing.js';
import { BUCKET, lacksSeaweedFs, startSeaweedFs, variablesFor } from '../backup/stores/seaweedfs.js';
import { launch, manifestsOf, newDestination, norikv } from './norikv.js';

vi.setConfig({ testTimeout: 300_000 });

const start = async (options: TestClusterOptions = {}, variables = {}) => {
  const cwd = mkdtempSync(join(tmpdir(), 'norikv-undo-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  const cluster = await startTestCluster({ nodes: 1, replicationGroups: 1, ...options });
  onTestFinished(() => cluster.close());
  const db = await NoriClient.connect({ ...cluster.clientOptions, timeoutMs: 60_000 });
  onTestFinished(() => db.close());
  const access = options.secure && { NORIKV_CERTS_DIR: cluster.certsDir, NORIKV_TOKEN: cluster.rootToken };
  const env = { NORIKV_ENDPOINTS: cluster.endpoints.join(), TMPDIR: cwd, ...access, ...variables };
  newDestination(join(cwd, 'b'));
  const attempt = async (line: string, code = 0) => {
    const result = await norikv(line.split(' '), { env, cwd });
    expect(result.code, `${line}\n${result.stderr}`).toBe(code);
    return result;
  };
  return {
    db,
    cwd,
    env,
    urls: cluster.httpEndpoints,
    run: (line: string, code = 0) => attempt(line, code).then(({ stderr, text }) => stderr + text),
    json: async (line: string) =>
      (await attempt(`${line} -o json`)).text
        .trim()
        .split('\n')
        .map((each) => JSON.parse(each)),
    /** Removes the backup with the log that a full one has stored first. */
    async backUpWithGap() {
      const before = manifestsOf(join(cwd, 'b')).length;
      await attempt('backup b --full');
      for (const path of manifestsOf(join(cwd, 'b')).slice(before, -1)) rmSync(path);
    },
    /** Runs the export and the import that a refusal names. */
    async importAsAdvised(refusal: string) {
      const [, exporting, file, importing] = /`norikv (export [^`]*) > (\S+)`.*`norikv (import [^`]*)`/.exec(refusal)!;
      writeFileSync(join(cwd, file), (await attempt(exporting)).text);
      await attempt(importing);
    },
    fill: (count: number, value: string) =>
      Promise.all(Array.from({ length: count }, (_, at) => db.put(`t:${at}`, value))),
  };
};

/** Starts a node, and returns its endpoint. */
const startOn = async (dataDir: string, more = {}) => {
  const [rpc, peer, gossip] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const flags = {
    ...{ 'node-id': 'n1', 'data-dir': dataDir, 'rpc-addr': rpc, 'peer-addr': peer, ...more },
    ...{ 'gossip-addr': gossip, 'http-addr': '127.0.0.1:0', 'ballast-mb': '0', 'drain-timeout-ms': '0' },
  };
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  const node = await startNode(config, { logger: silentLogger, executor: inlineExecutor(nodeFileSystem) });
  onTestFinished(() => node.stop('the test is over'));
  return rpc;
};

test('history finds a client, whose writes are undone and redone, with encryption and grants', async () => {
  const { db, run, json, fill } = await start(
    { secure: true, replicationGroups: 24 },
    { NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'key' },
  );
  await run('key new key');
  await fill(50, 'old');
  await db.put('t:\x1b[2J', 'old\n', { ttlMs: 3_600_000 });
  await run('backup b');
  await run('delete --prefix t:');
  expect(await run('history --from b --since b1', 1)).toContain('Run `norikv backup b`');
  await db.put('t:1', 'newer');
  await run('backup b');
  await db.put('t:2', 'newer');
  await db.delete('t:2');

  const [{ client, firstMs }] = await json('history --from b --prefix t:');
  expect((await json('history t:1 --from b')).map(({ change, value }) => [change, value])).toEqual([
    ['before', 'old'],
    ['deleted', undefined],
    ['created', 'newer'],
  ]);
  const undo = `undo --from b --prefix t: --since ${new Date(firstMs).toISOString()} --client ${client.slice(0, 8)}`;
  expect(await run(undo)).toMatch(
    /restore\t\$'t:\\x1b\[2J'\n.*leave\tt:1\t.*leave\tt:2\t.*49 +to restore.*only the plan/s,
  );
  await run('user add reader --read t: --save-token reader.token');
  expect(await run(`${undo} --yes --token-file reader.token`, 5)).toContain("Use an admin's token");
  expect(await db.count({ prefix: 't:' })).toBe(1);
  expect(await run(`${undo} --yes`)).toContain('OK 49 restored, 0 removed, 2 left');
  expect(await run(`${undo} --yes`)).toContain('OK 0 restored, 0 removed, 2 left');

  expect(await run('usage --token-file reader.token', 5)).toContain('Give a --prefix');
  const [usage] = await json('usage --prefix t: --token-file reader.token');
  expect(usage).toMatchObject({ prefixes: [{ prefix: 't:', keys: 50, keysWithoutTtl: 49 }], disk: { nodeId: 'n1' } });

  await run('backup b');
  const own = (await json('history --from b --since b2')).at(-1).client;
  const redo = `undo --from b --prefix t: --since b2 --client ${own} --yes`;
  // A user without the grant leaves no unfinished plan, which would refuse the wider selection.
  expect(await run(`${redo} --token-file reader.token`, 5)).toContain('Nothing was changed');
  expect(await run(redo.replace('--prefix t:', '--all'))).toContain('OK 0 restored, 49 removed');
});

test('undo refuses slips, other clusters and a period before the archive (rule 26)', async () => {
  const { run, fill } = await start();
  const other = await start();
  await fill(1, 'old');
  await run('backup b');
  await fill(1, 'bad');
  await run('backup b');
  const undo = 'undo --yes --from b --prefix=t: --since b1 --until b2';
  expect(await run(undo.replace('=t:', '='), 2)).toContain('use --all');
  expect(await run(undo.replace(' --until b2', ''), 2)).toContain('give --until or --client');
  expect(await run(undo.replace('b1 --until b2', 'b2 --until b1'), 2)).toContain('is after --until');
  expect(await run(undo.replace('b1', '1h'), 1)).toMatch(/ARCHIVE_GAP: .*use --since 2/);
  expect(await run(`${undo} --endpoints ${other.env.NORIKV_ENDPOINTS}`, 1)).toContain('REPOSITORY_FOREIGN');
  expect(await run(undo.replace('t:', 't:*'))).toContain('no wildcards');
  expect(await run('get t:0')).toBe('bad\n');
});

test.each([
  [' --replace', 'was restored.*run `norikv backup b` now'],
  [' --copy', 'If it was restored, it has no backup of its own'],
])('after a restore%s, undo says that the cluster lacks a backup', async (option, advice) => {
  const { cwd, env, run, fill } = await start();
  await fill(1, 'old');
  await run('backup b');
  await run(`restore b --node-id n1 --data-dir restored${option}`);
  env.NORIKV_ENDPOINTS = await startOn(join(cwd, 'restored'));
  const undo = 'undo --from b --all --since b1 --until latest';
  expect(await run(undo, 1)).toMatch(new RegExp(`REPOSITORY_FOREIGN: .*${advice}`));
  if (option === ' --copy') return;
  await run('backup b');
  expect(await run(undo, 1)).toContain('only the writes after its own first backup, b2');
});

test('an interrupted undo removes its files, and a second one completes it', async () => {
  const { db, cwd, env, run, fill } = await start();
  await fill(30_000, 'old');
  await run('backup b');
  await db.deletePrefix('t:');
  await run('backup b');
  const undo = 'undo --yes --from b --prefix t: --since b1 --until b2';
  const child = launch(undo.split(' '), env, cwd);
  const closed = once(child, 'close');
  for await (const { changes } of db.watch({ key: 't:0', initial: true })) if (changes.length > 0) break;
  child.kill('SIGINT');
  await closed;
  expect(readdirSync(cwd)).toEqual(['b']);
  const missing = 30_000 - (await db.count({ prefix: 't:' }));
  expect(await run(undo)).toContain(`OK ${missing} restored, 0 removed, 0 left`);
  expect(await db.count({ prefix: 't:' })).toBe(30_000);
});

/** Kills an operator's undo of a large set of transactions after its first request. */
const interrupt = async (variables = {}) => {
  const context = await start({ secure: true, replicationGroups: 3 }, variables);
  const { db, cwd, env, run } = context;
  const add = (by: number, keys: string[]) => db.txn({ writes: keys.map((key) => ({ type: 'increment', key, by })) });
  await run('key new key');
  await run('user add operator --write t: --save-token operator.token');
  const keysFrom = (at: number) => ['t:sum', ...Array.from({ length: 500 }, (_, i) => `t:${at + i}`)];
  for (const _ of ['good', 'bad']) {
    for (let at = 0; at < 10_000; at += 500) await add(1, keysFrom(at));
    await run('backup b');
  }
  const undo = 'undo --yes --from b --prefix t: --since b1 --until latest --token-file operator.token';
  const child = launch(undo.split(' '), env, cwd);
  const closed = once(child, 'close');
  for await (const { changes } of db.watch({ key: 't:0' })) if (changes.length > 0) break;
  child.kill('SIGKILL');
  await closed;
  const values = async () => {
    const found = new Set<string>();
    for await (const { value } of db.scan({ prefix: 't:', as: 'text' })) found.add(value);
    return [...found].sort();
  };
  return { ...context, undo, add, values };
};

test("every repeat fails over a torn transaction, also without an admin's token, until it goes back (rule 26)", async () => {
  const { run, json, undo, add, values } = await interrupt();
  expect(await run(undo.replace(' --yes', ''), 7)).toMatch(
    /Transaction \d+ \(with the key t:\d+\) is undone in part. To finish, repeat the command with --yes/,
  );
  expect(await run(undo.replace('t:', 't:1'), 7)).toMatch(
    /another selection .* run `norikv undo --from b --prefix t: --since b1 --until b2`.*--go-back`.*--abandon`/,
  );
  // The last key, because the killed command may have undone several requests.
  await add(5, ['t:9999']);
  await run('backup b');
  expect(await run(undo, 7)).toMatch(/UNDO_INCOMPLETE: .*--finish-transactions.*\nINCOMPLETE 0 restored/s);
  expect(await run(`${undo} -o json`, 7)).toMatch(/"incomplete":\[\d+\]/);
  // Only the logs show whether the request in doubt has written its keys.
  await run('undo --yes --from b --go-back');
  expect(await values()).toEqual(['2', '40', '7']);
  expect(await run('undo --yes --from b --go-back', 1)).toContain('No undo is unfinished');
  // The backups have the marks of the undo, but not those of going back.
  expect(await run(undo.replace('latest', 'b2'), 1)).toMatch(/ARCHIVE_GAP: Only the log .*Run `norikv backup b`/);
  await run('backup b');
  expect((await json(undo.replace('latest', 'b2'))).at(-1)).toMatchObject({ restored: 0, removed: 0, left: 10_001 });
});

test('finishing a transaction without some of its keys ends the plan, but not with OK (rule 26)', async () => {
  const { run, undo, add } = await interrupt();
  await add(5, ['t:9999']);
  expect(await run(`${undo} --finish-transactions`, 7)).toMatch(
    /The plan has ended.*leave\tt:9999\t.*INCOMPLETE \d+ restored/s,
  );
  expect(await run('undo --yes --from b --go-back', 1)).toContain('No undo is unfinished');
});

test('below feature level 16, neither undo nor import begins to restore an expiry', async () => {
  const { cwd, env, run } = await start();
  env.NORIKV_ENDPOINTS = await startOn(join(cwd, 'held'), { 'hold-feature-level': '15' });
  for (const line of ['put t:0 old --ttl 1h', 'backup b', 'put t:0 bad', 'backup b']) await run(line);
  expect(await run('undo --yes --from b --since b1 --until b2 --all', 1)).toMatch(
    /feature level 16.*Nothing was changed/,
  );
  writeFileSync(join(cwd, 'rows.json'), JSON.stringify({ key: 'k', value: '', expiresAtMs: Date.UTC(2090, 0) }));
  expect(await run('import rows.json', 1)).toMatch(/feature level 16.*Nothing was written/);
});

test('a repeat finishes an encrypted plan after a gap, and no value stays in the destination (rule 26)', async () => {
  const { cwd, run, undo, values, backUpWithGap } = await interrupt({ NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'key' });
  await backUpWithGap();
  expect(await run(undo)).toMatch(/OK \d+ restored, 0 removed, 0 left/);
  expect(await values()).toEqual(['1', '20']);
  expect(readdirSync(join(cwd, 'b/undo/records'))).toHaveLength(1);
});

test('a plan can be abandoned, which names the torn transactions, even without its key (rule 26)', async () => {
  const { env, run, undo, values } = await interrupt({ NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'key' });
  expect(await run('undo --from b --abandon', 7)).toMatch(/key t:\d+\) is undone in part.*Add --yes/s);
  delete env.NORIKV_BACKUP_ENCRYPTION_KEY_FILE;
  expect(await run(undo, 1)).toMatch(/KEY_MISSING: .*--abandon/);
  expect(await run('undo --from b --abandon --yes', 7)).toMatch(/unknown which transactions.*is abandoned/s);
  env.NORIKV_BACKUP_ENCRYPTION_KEY_FILE = 'key';
  await run(undo.replace(' --token-file operator.token', ''));
  expect(await values()).toEqual(['1', '20']);
});

test('a new plan finds the set that an abandoned one has torn, once a backup has its marks (rule 26)', async () => {
  const { run, undo, values } = await interrupt();
  const again = undo.replace('latest', 'b2');
  expect(await run('undo --from b --abandon --yes', 7)).toContain('--since b1 --until b2 --finish-transactions`');
  expect(await run(again, 1)).toMatch(/ARCHIVE_GAP: Only the log .*Run `norikv backup b/);
  await run('backup b --full');
  expect(await run(again.replace(' --yes', ''), 7)).toContain('undone in part');
  await run(again);
  expect(await values()).toEqual(['1', '20']);
});

test('a new plan is refused if a gap hides the marks of an abandoned one (rule 26)', async () => {
  const { run, undo, values, backUpWithGap, importAsAdvised } = await interrupt({
    NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'key',
  });
  await run('undo --from b --abandon --yes', 7);
  await backUpWithGap();
  await importAsAdvised(await run(`${undo.replace('latest', 'b2')} --finish-transactions`, 1));
  expect(await values()).toEqual(['1', '20']);
});

test('a period after a backup without the time of marks is refused (rule 26)', async () => {
  const { db, cwd, run, importAsAdvised } = await start();
  for (const value of ['old', 'bad', 'worse']) {
    await db.put('t:0', value);
    await run('backup b');
  }
  const [first] = manifestsOf(join(cwd, 'b'));
  const { sha256, markedSinceMs, ...fields } = JSON.parse(readFileSync(first, 'utf8'));
  writeFileSync(first, seal(fields));
  const undo = 'undo --yes --from b --all --until b3 --since';
  const refusal = await run(`${undo} b1`, 1);
  expect(refusal).toMatch(/ARCHIVE_GAP: Backup b1 .*without marks.*Nothing was changed/);
  expect(await run(`${undo} b2`)).toContain('OK 1 restored');
  await importAsAdvised(refusal);
  expect(await db.getString('t:0')).toBe('old');
});

test('an undo stops if another has begun since its plan (rule 26)', async () => {
  const { db, cwd, env, run } = await start();
  await run('backup b');
  // Its list of keys exceeds the buffers of the pipe, so it waits until that is read.
  await Promise.all(Array.from({ length: 600 }, (_, at) => db.put(`t:${'x'.repeat(1000)}${at}`, '')));
  await db.put('u', '');
  await run('backup b');
  const undo = 'undo --yes --verbose --from b --since b1 --until b2 --prefix';
  const waiting = launch(`${undo} t:`.split(' '), env, cwd);
  await once(waiting.stdout, 'readable');
  await run(`${undo} u`);
  const exited = once(waiting, 'close');
  waiting.stdout.resume();
  expect((await exited)[0]).toBe(1);
  expect(await db.count({ prefix: 't:' })).toBe(600);
});

test('after a split in an undo, a repeat revives no key that was deleted since (rule 26)', async () => {
  const { db, cwd, env, run, fill } = await start();
  await fill(30_000, 'old');
  await run('backup b');
  await db.deletePrefix('t:');
  await run('backup b');
  const undo = 'undo --yes --from b --prefix t: --since b1 --until b2';
  const child = launch(undo.split(' '), env, cwd);
  const closed = once(child, 'close');
  for await (const { changes } of db.watch({ key: 't:0' })) if (changes.length > 0) break;
  child.kill('SIGKILL');
  await closed;
  await run('split --groups 2 --force');
  await db.delete('t:0');
  await db.delete('t:9999');
  expect(await run(undo, 1)).toMatch(/ARCHIVE_GAP: .*Run `norikv backup b`/);
  await run('backup b');
  expect(await run(undo)).toContain('leave\tt:9999\t');
  expect([await db.get('t:0'), await db.get('t:9999')]).toEqual([undefined, undefined]);
});

test('the plan says whose writes the client none has (rule 26)', async () => {
  const { db, urls, run, json } = await start({ nodes: 3 });
  await db.put('t:0', 'old');
  await run('backup b');
  for (const [at, url] of urls.entries()) await fetch(`${url}/kv/t:${at}`, { method: 'PUT', body: 'bad' });
  await db.put('t:own', 'new');
  await run('backup b');
  const clients = (await json('history --from b --since b1')).map(({ client }) => client);
  const own = clients.find((client) => client !== 'none');
  expect(new Set(clients)).toEqual(new Set(['none', own]));
  const undo = 'undo --yes --from b --prefix t: --since b1 --client';
  expect(await run(`${undo} none`)).toMatch(/WARNING: Client none is not one program.*OK 1 restored, 2 removed/s);
  expect(await run(`${undo} ${own}`)).not.toContain('WARNING');
});

test.each([false, true])(
  'undo crosses a split, or names what works (with a write in its gap: %s) (rule 26)',
  async (hasGap) => {
    const { db, run, fill, importAsAdvised } = await start();
    await fill(40, 'old');
    await run('backup b');
    await fill(10, 'bad');
    await db.deletePrefix('t:3');
    await run('backup b');
    const undo = 'undo --yes --from b --prefix t: --since b1 --until latest';
    if (hasGap) await db.put('t:20', 'bad');
    await run('split --groups 4 --force');
    if (hasGap) expect(await run(undo, 1)).toMatch(/ARCHIVE_GAP: .*Run `norikv backup b`/);
    await run('backup b');
    await db.txn({ writes: ['t:1', 't:11', 't:12', 't:new'].map((key) => ({ type: 'put', key, value: 'bad' })) });
    await run('backup b');
    if (hasGap) {
      const refusal = await run(undo, 1);
      expect(refusal).toMatch(/gap between b2 and b3.*ARCHIVE_GAP: .*1 of the keys.*Nothing was changed/s);
      expect(await run(`${undo} --allow-gaps`, 2)).toContain('unknown option');
      const [since] = /--since \S+Z/.exec(refusal)!;
      expect(await run(undo.replace('--since b1', since))).toContain('OK 2 restored, 1 removed');
      await importAsAdvised(refusal);
    } else {
      expect(await run('history --from b --since b1')).not.toContain('gap');
      await run(undo);
    }
    const { entries } = await db.page({ prefix: 't:', as: 'text' });
    expect(entries.map(({ value }) => value)).toEqual(new Array(40).fill('old'));
  },
);

test.skipIf(lacksSeaweedFs())('history and undo read S3', async () => {
  const s3 = await startSeaweedFs();
  onTestFinished(s3.stop);
  const { run, fill } = await start({}, variablesFor(s3.endpoint));
  const dest = `s3://${BUCKET}/undo`;
  await run(`backup init ${dest}`);
  for (const value of ['old', 'bad']) {
    await fill(3, value);
    await run(`backup ${dest}`);
  }
  expect(await run(`history t:1 --from ${dest}`)).toMatch(/before .* old\n.* overwritten .* bad\n$/);
  expect(await run(`undo --from ${dest} --all --since b1 --until b2 --yes`)).toContain('OK 3 restored');
});
