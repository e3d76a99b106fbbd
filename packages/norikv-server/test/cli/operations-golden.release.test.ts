// What operators' commands leave behind, as a release wrote it. NORI_UPDATE_GOLDEN=KIND-NAME writes a missing set of one
// of the kinds below, and `scripts/golden.sh` does that with a release. Existing sets are never changed.
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { until } from 'nori-testkit';
import { expect, test } from 'vitest';
import { decodePlan } from '../../src/backup/restore/plan-file.js';
import { FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { NO_BALLAST, ServerCluster } from '../cluster/server-cluster.js';
import { launch, norikv, withDirectory } from './norikv.js';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));
const WAIT = { timeoutMs: 60_000, intervalMs: 100 };
const UNDO = 'undo --from backups --prefix t: --since b1 --until b2';

const filesOf = (dir) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter(
    (name) => !name.includes('LOCK') && statSync(join(dir, name)).isFile(),
  );

/** A cluster whose data directories, n1 and so on, are in `dir`. Commands run there. */
const clusterIn = async (dir, { nodes, tls }) => {
  const dataDirs = Array.from({ length: nodes }, (_, i) => join(dir, `n${i + 1}`));
  const cluster = await ServerCluster.create({ nodes, plain: true, tls, dataDirs, args: NO_BALLAST });
  const env = () => ({ ...cluster.commandEnv, NORIKV_ENDPOINTS: cluster.endpoints.join() });
  const run = async (line, code = 0) => {
    const result = await norikv(line.split(' '), { env: env(), cwd: dir });
    expect(result.code, `${line}\n${result.stderr}`).toBe(code);
    return code === 0 ? result.text : result.stderr;
  };
  return {
    cluster,
    env,
    run,
    start: (numbers = cluster.numbers) => Promise.all(numbers.map((number) => cluster.startNode(number))),
    kill: () => Promise.all(cluster.runningNumbers.map((number) => cluster.kill(number))),
    read: (name) => readFileSync(join(dir, name), 'utf8'),
    save: async (name, line) => writeFileSync(join(dir, name), await run(line)),
  };
};

/** An export as the releases up to 0.8.0 wrote it. */
const withoutMore = (text) => text.replaceAll(',"more":true}', '}');
const rowsOf = (lines) => lines.trim().split('\n').map(JSON.parse);

/** Kills an undo between two of its requests for one set of transactions. */
const killUndo = async ({ cluster, start, run, env, save }, dir) => {
  await start();
  const db = await cluster.client({ timeoutMs: 60_000 });
  await db.increment('t:sum');
  await run('backup backups');
  for (let at = 0; at < 10_000; at += 500) {
    const keys = ['t:sum', ...Array.from({ length: 500 }, (_, i) => `t:${at + i}`)];
    await db.txn({ writes: keys.map((key) => ({ type: 'increment', key })) });
  }
  await run('backup backups');
  const child = launch(`${UNDO} --yes`.split(' '), env(), dir);
  const closed = once(child, 'close');
  for await (const { changes } of db.watch({ key: 't:0' })) if (changes.length > 0) break;
  child.kill('SIGKILL');
  await closed;
  await run('backup backups');
  await run(UNDO, 7);
  await save('count', 'scan --count');
};

const KINDS = {
  /** Three nodes that have used no feature, and so have level 3. Only n3 holds the level. */
  held: {
    nodes: 3,
    async write({ cluster, start, run, save }) {
      await Promise.all([start([1, 2]), cluster.startNode(3, { args: ['--hold-feature-level', '13'] })]);
      await run('put plain value');
      await run('put expiring value --ttl 36500d');
      await until(async () => /held at 13/.test(await run(`status --endpoints ${cluster.rpc(3)}`)), WAIT);
      await save('export', 'export');
    },
    async check({ cluster, start, run, read }) {
      await start([1, 2]);
      await until(async () => (await cluster.fetch(1, '/readyz')).ok, WAIT);
      expect(await run(`status --endpoints ${cluster.rpc(1)}`)).toMatch(/feature level +15 /);
      expect(withoutMore(await run('export'))).toBe(read('export'));
    },
  },

  /** Five replicas at level 14, with a user, forwarded REST writes, watch cursors, backups and a restore plan. */
  five: {
    nodes: 5,
    tls: true,
    async write({ cluster, start, run, save }, dir) {
      await start();
      await run('replicas 5');
      await run('user add shop --write shop:');
      await run('backup backups');
      const db = await cluster.client({ timeoutMs: 60_000 });
      const cursors = [];
      // 0.7.0 names all keys by the empty prefix.
      const all = set.endsWith('41c0147a') ? { prefix: '' } : {};
      for (const range of [{ prefix: 'shop:' }, all, { keys: ['shop:1'] }]) {
        for await (const { cursor } of db.watch(range)) if (cursor !== undefined && cursors.push(cursor)) break;
      }
      writeFileSync(join(dir, 'cursors'), cursors.join('\n'));
      for (const number of cluster.numbers)
        await cluster.fetch(number, `/kv/shop:${number}`, { method: 'PUT', body: 'v' });
      await db.put(Uint8Array.of(0, 0xff), Uint8Array.of(0x80, 0), { ttlMs: 100 * 365 * 86_400_000 });
      await run('backup backups');
      await save('export', 'export');
      await save('plan', 'restore backups --members n1,n2,n3,n4,n5');
    },
    async check({ cluster, start, run, read }, dir) {
      expect(filesOf(join(dir, 'n1')).some((name) => read(`n1/${name}`).includes('"usersChange"'))).toBe(true);
      // Three suffice only if all five vote.
      await start([3, 4, 5]);
      await until(async () => (await cluster.fetch(3, '/readyz')).ok, WAIT);
      expect(withoutMore(await run('export'))).toBe(read('export'));
      expect(
        withoutMore(await run('export --from backups'))
          .split('\n')
          .sort(),
      ).toEqual(read('export').split('\n').sort());
      expect(await run('user list')).toContain('shop');
      const db = await cluster.client({ timeoutMs: 60_000 });
      const counts = [];
      for (const [at, range] of [{ prefix: 'shop:' }, {}, { keys: ['shop:1'] }].entries()) {
        counts.push(0);
        for await (const { changes, synced } of db.watch({ ...range, cursor: read('cursors').split('\n')[at] })) {
          counts[at] += changes.length;
          if (synced) break;
        }
      }
      expect(counts).toEqual([5, 6, 1]);
      const writers = rowsOf(await run('history --from backups --since b1 --prefix shop: -o json'));
      expect(writers.map(({ client }) => client)).toEqual(['none']);
      const plan = decodePlan(Buffer.from(read('plan')), 'plan');
      expect(new Set(plan.groups.map((replicas) => replicas.length))).toEqual(new Set([5]));
      await run('delete --all');
      // An expiry is restored at the newest level, which needs all members.
      await start([1, 2]);
      for (const number of cluster.numbers) {
        const level = () => cluster.metric(number, 'norikv_cluster_feature_level');
        await expect.poll(level, { timeout: 60_000 }).toBe(FEATURE_LEVEL);
      }
      await run('import export');
      const contents = (lines) => rowsOf(lines).map(({ version, ...row }) => row);
      expect(contents(withoutMore(await run('export')))).toEqual(contents(read('export')));
    },
  },

  /** The undo of release 0.7.0, which stores no plan. */
  undo: {
    nodes: 1,
    write: killUndo,
    async check({ start, run, read }) {
      await start();
      expect(await run('scan --count')).toBe(read('count'));
      expect(await run(UNDO, 7)).toContain('is undone in part');
      await run(`${UNDO} --yes`);
      expect(rowsOf(await run('export'))).toMatchObject([{ key: 't:sum', value: '1' }]);
    },
  },

  /** An undo's stored plan. */
  plan: {
    nodes: 1,
    write: killUndo,
    async check({ start, run, read }) {
      await start();
      expect(await run('scan --count')).toBe(read('count'));
      expect(await run(UNDO, 7)).toContain('is undone in part');
      await run('undo --from backups --go-back --yes');
      expect(await run('scan --count')).toBe('10001\n');
    },
  },

  /** A single node that has recorded a corrupt table. */
  damaged: {
    nodes: 1,
    async write({ cluster, start, env }, dir) {
      await start();
      const db = await cluster.client({ timeoutMs: 60_000 });
      for (let i = 0; i < 100; i++) await db.put(`key ${i}`, `value ${i} `.repeat(50));
      await cluster.node(1).stop();
      const table = join(
        dir,
        'n1',
        filesOf(join(dir, 'n1')).find((name) => name.endsWith('.sst')),
      );
      const bytes = readFileSync(table);
      bytes[bytes.length >> 1] ^= 1;
      writeFileSync(table, bytes);
      await start();
      await norikv(['check'], { env: env() });
      await until(() => existsSync(join(dir, 'n1/store-0/damaged-tables')), WAIT);
    },
    async check({ cluster, start }) {
      await start();
      // Before the first scrub.
      expect(cluster.node(1).log).toMatch(/\.sst/);
    },
  },
};

const kindOf = (name) => KINDS[name.split('-')[0]];
const set = process.env.NORI_UPDATE_GOLDEN ?? '';
const stored = readdirSync(FOLDER).map((name) => name.replace(/\.br$/, ''));

test.each([...new Set([...stored, set])].filter(kindOf))('%s opens whole', { timeout: 180_000 }, (name) =>
  withDirectory(async (dir) => {
    const [kind, path] = [kindOf(name), join(FOLDER, `${name}.br`)];
    const context = await clusterIn(dir, kind);
    try {
      if (!existsSync(path)) {
        await kind.write(context, dir);
        await context.kill();
        const files = filesOf(dir).map((file) => [file, readFileSync(join(dir, file), 'latin1')]);
        return writeFileSync(path, brotliCompressSync(JSON.stringify(files)));
      }
      for (const [file, content] of JSON.parse(brotliDecompressSync(readFileSync(path)).toString())) {
        mkdirSync(dirname(join(dir, file)), { recursive: true });
        writeFileSync(join(dir, file), content, 'latin1');
      }
      await kind.check(context, dir);
    } finally {
      await context.cluster.close();
    }
  }),
);
