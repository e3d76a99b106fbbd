// The commands history, undo and usage, as an operator runs them.
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTestCluster, type TestClusterOptions } from '../../src/testing.js';
import { BUCKET, lacksSeaweedFs, startSeaweedFs, variablesFor } from '../backup/stores/seaweedfs.js';
import { launch, norikv } from './norikv.js';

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
  const attempt = async (line: string, code = 0) => {
    const result = await norikv(line.split(' '), { env, cwd });
    expect(result.code, `${line}\n${result.stderr}`).toBe(code);
    return result;
  };
  return {
    db,
    cwd,
    env,
    run: (line: string, code = 0) => attempt(line, code).then(({ stderr, text }) => stderr + text),
    json: async (line: string) =>
      (await attempt(`${line} -o json`)).text
        .trim()
        .split('\n')
        .map((each) => JSON.parse(each)),
    fill: (count: number, value: string) =>
      Promise.all(Array.from({ length: count }, (_, at) => db.put(`t:${at}`, value))),
  };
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
  expect(await run(`${undo} --token-file reader.token`, 1)).toMatch(/ARCHIVE_GAP: .*Run `norikv backup b`/);
  await run('backup b');
  expect(await run(`${undo} --yes --token-file reader.token`, 5)).toContain('0 restored');
  expect(await db.count({ prefix: 't:' })).toBe(1);
  expect(await run(`${undo} --yes`)).toContain('OK 49 restored, 0 removed, 2 left');
  expect(await run(`${undo} --yes`)).toContain('OK 0 restored, 0 removed, 2 left');

  expect(await run('usage --token-file reader.token', 5)).toContain('Give a --prefix');
  const [usage] = await json('usage --prefix t: --token-file reader.token');
  expect(usage).toMatchObject({ prefixes: [{ prefix: 't:', keys: 50, keysWithoutTtl: 49 }], disk: { nodeId: 'n1' } });

  await run('backup b');
  const own = (await json('history --from b --since b2')).at(-1).client;
  expect(await run(`undo --from b --all --since b2 --client ${own} --yes`)).toContain('OK 0 restored, 49 removed');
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
  expect(await run(`${undo} --since b2 --until b1`, 2)).toContain('is after --until');
  expect(await run(`${undo} --since 1h`, 1)).toMatch(/ARCHIVE_GAP: .*use --since 2/);
  expect(await run(`${undo} --endpoints ${other.env.NORIKV_ENDPOINTS}`, 1)).toContain('REPOSITORY_FOREIGN');
  expect(await run(undo.replace('t:', 't:*'))).toContain('no wildcards');
  expect(await run('get t:0')).toBe('bad\n');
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

test.each([false, true])('undo works across a split (with a write in its gap: %s) (rule 26)', async (hasGap) => {
  const { db, run, fill } = await start();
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
  if (hasGap) expect(await run(undo, 1)).toMatch(/gap between b2 and b3.*ARCHIVE_GAP: .*--allow-gaps/s);
  else expect(await run('history --from b --since b1')).not.toContain('gap');
  await run(hasGap ? `${undo} --allow-gaps` : undo);
  const { entries } = await db.page({ prefix: 't:', as: 'text' });
  expect(entries.map(({ value }) => value)).toEqual(new Array(40).fill('old'));
});

test.skipIf(lacksSeaweedFs())('history and undo read S3', async () => {
  const s3 = await startSeaweedFs();
  onTestFinished(s3.stop);
  const { run, fill } = await start({}, variablesFor(s3.endpoint));
  const dest = `s3://${BUCKET}/undo`;
  for (const value of ['old', 'bad']) {
    await fill(3, value);
    await run(`backup ${dest}`);
  }
  expect(await run(`history t:1 --from ${dest}`)).toMatch(/before .* old\n.* overwritten .* bad\n$/);
  expect(await run(`undo --from ${dest} --all --since b1 --until b2 --yes`)).toContain('OK 3 restored');
});
