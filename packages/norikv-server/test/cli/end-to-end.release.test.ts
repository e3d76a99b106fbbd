// The built command against a real node. Starting a process dominates the run time, so the tests prepare and verify
// data with an in-process client and run the command only for the behaviour under test.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ENTRY, lastOfEach, NodeProcess } from '../node-process.js';
import { norikv, norikvCutOff, withDirectory } from './norikv.js';

const startFailure = async (dataDir: string, flags: readonly string[] = []) => {
  const ports = ['--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'];
  return norikv(['start', ...lastOfEach(['--data-dir', dataDir, ...ports, ...flags])]);
};

describe('commands', () => {
  let node: NodeProcess;
  let db: NoriClient;
  let dataDir: string;

  beforeAll(async () => {
    dataDir = await mkdtemp(join(tmpdir(), 'norikv-cli-'));
    node = await NodeProcess.start(dataDir);
    db = await NoriClient.connect({ endpoints: [node.rpc] });
  });

  afterAll(async () => {
    await db?.close();
    await node?.kill();
    await rm(dataDir, { recursive: true, force: true });
  });

  const run = (...args: string[]) => norikv(args, { env: { NORIKV_ENDPOINTS: node.rpc } });
  const countKeys = async (prefix: string): Promise<number> => {
    let count = 0;
    for await (const _ of db.scan({ prefix })) count++;
    return count;
  };

  // The example session of docs/cli.md, below, covers the output of a plain put, get and delete.
  test('get and delete exit with 3 for a missing key', async () => {
    for (const command of ['get', 'delete']) {
      expect(await run(command, 'missing')).toMatchObject({
        code: 3,
        text: '',
        stderr: expect.stringMatching(/^norikv: NOT_FOUND: .*\n$/),
      });
    }
  });

  test('empty and binary values round-trip', async () => {
    expect((await run('put', 'empty', '')).code).toBe(0);
    expect(await run('get', 'empty')).toMatchObject({ code: 0, text: '\n' });
    const input = Uint8Array.from({ length: 100_000 }, (_, at) => (at * 31) % 256);
    const env = { NORIKV_ENDPOINTS: node.rpc };
    expect((await norikv(['put', 'bytes', '-'], { env, input })).code).toBe(0);
    expect((await run('get', 'bytes', '--raw')).stdout.equals(input)).toBe(true);
  });

  test('conditional writes fail with the error code of the protocol', async () => {
    const { version } = JSON.parse((await run('put', 'cas', '1', '-o', 'json')).text);
    const current = `${version.term}.${version.index}`;
    expect(await run('put', 'cas', '2', '--if-absent')).toMatchObject({
      code: 8,
      stderr: expect.stringMatching(/^norikv: ALREADY_EXISTS: /),
    });
    expect(await run('put', 'cas', '2', '--if-version', '1.999999')).toMatchObject({
      code: 8,
      stderr: expect.stringMatching(/^norikv: VERSION_MISMATCH: /),
    });
    expect((await run('put', 'cas', '2', '--if-version', current)).code).toBe(0);
    expect((await run('delete', 'cas', '--if-version', current)).code).toBe(8);
    expect((await run('get', 'cas', '--consistency', 'linearizable')).text).toBe('2\n');
  });

  test('a key with a TTL expires', async () => {
    expect((await run('put', 'brief', 'x', '--ttl', '1ms')).code).toBe(0);
    await expect.poll(() => db.get('brief')).toBeUndefined();
    expect((await run('put', 'lasting', 'x', '--ttl', '1h')).code).toBe(0);
    expect(await db.getString('lasting')).toBe('x');
  });

  test('scan lists keys in order, by prefix and limit, in all forms', async () => {
    for (const key of ['s:b', 's:a', 's:c', 't:a']) await db.put(key, `value of ${key}`);
    expect((await run('scan', '--prefix', 's:')).text).toBe(
      's:a\tvalue of s:a\ns:b\tvalue of s:b\ns:c\tvalue of s:c\n',
    );
    expect((await run('scan', '--prefix', 's:', '--reverse', '--limit', '1')).text).toBe('s:c\tvalue of s:c\n');
    const stale = ['--consistency', 'stale_ok', '--max-staleness', '1h'];
    expect((await run('scan', '--prefix', 's:', '--limit', '1', ...stale)).text).toBe('s:a\tvalue of s:a\n');
    const entries = JSON.parse((await run('-o', 'json', 'scan', '--prefix', 's:')).text);
    expect(entries.map((entry: { key: string }) => entry.key)).toEqual(['s:a', 's:b', 's:c']);
    expect((await run('scan', '--prefix', 's:', '-o', 'table')).text).toMatch(
      /^KEY +VALUE +VERSION\ns:a +value of s:a +\d+\.\d+\n/,
    );
    expect(JSON.parse((await run('scan', '--prefix', 'none:', '-o', 'json')).text)).toEqual([]);
  });

  test('keys are listed without their values, counted, and deleted by their prefix', async () => {
    for (const key of ['many:a', 'many:b', 'many:c', 'manyother']) await db.put(key, 'two\nlines');
    expect((await run('scan', '--prefix', 'many:', '--keys-only')).text).toBe('many:a\nmany:b\nmany:c\n');
    const [first] = JSON.parse((await run('scan', '--prefix', 'many:', '--keys-only', '-o', 'json')).text);
    expect(Object.keys(first)).toEqual(['key', 'version']);
    expect((await run('scan', '--prefix', 'many:', '--count')).text).toBe('3\n');
    expect((await run('delete', '--prefix', 'many:')).text).toBe('OK 3 deleted\n');
    expect(JSON.parse((await run('delete', '--prefix', 'many:', '-o', 'json')).text)).toEqual({
      prefix: 'many:',
      deleted: 0,
    });
    expect(await db.get('manyother')).toBeDefined();
  });

  test('scan exits quietly when its stdout is closed', async () => {
    const value = 'x'.repeat(100_000);
    for (let at = 0; at < 20; at++) await db.put(`cut:${at}`, value);
    expect(await norikvCutOff(['scan', '--prefix', 'cut:', '--endpoints', node.rpc])).toEqual({ code: 0, stderr: '' });
  });

  test('a truncated write to the output file fails the command', async () => {
    const input = new Uint8Array(40_000).fill(120);
    await db.put('long:1', input);
    await withDirectory(async (dir) => {
      for (const format of ['plain', 'json']) {
        const args = ['scan', '--prefix', 'long:', '-o', format, '--endpoints', node.rpc];
        expect(await norikv(args, { smallFile: join(dir, 'out') })).toMatchObject({
          code: 1,
          stderr: expect.stringMatching(/^norikv: EFBIG: /),
        });
      }
    });
  });

  test('put rejects endless input without waiting for its end', async () => {
    const options = { env: { NORIKV_ENDPOINTS: node.rpc }, input: new Uint8Array(2 * 1024 * 1024), isEndless: true };
    expect(await norikv(['put', 'endless', '-'], options)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^norikv: INVALID_ARGUMENT: .*1048576/),
    });
  });

  test('get prints JSON and tables, for present and missing keys', async () => {
    await db.put('shown', 'héllo');
    expect(JSON.parse((await run('get', 'shown', '-o', 'json')).text)).toMatchObject({
      key: 'shown',
      found: true,
      value: 'héllo',
    });
    expect((await run('get', 'shown', '-o', 'table')).text).toMatch(
      /^KEY +VALUE +VERSION +EXPIRES\nshown +héllo +\d+\.\d+ +never\n$/,
    );
    const absent = await run('get', 'not shown', '-o', 'json');
    expect([absent.code, JSON.parse(absent.text)]).toEqual([3, { key: 'not shown', found: false }]);
  });

  test('size errors state the limit', async () => {
    expect(await run('put', '', 'x')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^norikv: INVALID_ARGUMENT: .*key/i),
    });
    expect(await run('put', 'k'.repeat(1025), 'x')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/INVALID_ARGUMENT: .*1024/),
    });
    const input = new Uint8Array(1024 * 1024 + 1);
    const env = { NORIKV_ENDPOINTS: node.rpc };
    expect(await norikv(['put', 'big', '-'], { env, input })).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/INVALID_ARGUMENT: .*1048576/),
    });
  });

  test('status shows the state of each endpoint', async () => {
    expect((await run('status')).text).toMatch(/^node +n1\nendpoint +127\.0\.0\.1:\d+\nstate +ready\n/);
    const [status] = JSON.parse((await run('status', '-o', 'json')).text);
    expect(status).toMatchObject({ endpoint: node.rpc, nodeId: 'n1', ready: true, shardCount: 1024, groupCount: 1 });
    expect(status.clusterId).toMatch(/^[0-9a-f]{32}$/);
    expect((await run('status', '-o', 'table')).text).toMatch(/^ENDPOINT .*\n127\.0\.0\.1:\d+ +n1 +ready /);
  });

  test('bench of duration 0 preloads the keys, whatever the mix', async () => {
    const flags = ['--mix', 'put=1', '--duration-s', '0', '--keys', '3', '--value-bytes', '1', '--key-prefix', 'only:'];
    expect((await run('bench', ...flags)).text).toMatch(/^wrote 3 keys /);
    expect(await countKeys('only:')).toBe(3);
    expect((await run('bench', ...flags, '--clean')).code).toBe(0);
    expect(await countKeys('only:')).toBe(0);
  });

  const TARGETS = 'bench --targets --scale 0.01 --threads 2 --duration-s 0.4 --warmup-s 0'.split(' ');

  test('bench --targets offers each rate from several threads', async () => {
    const { code, text } = await run(...TARGETS, '--keys', '60', '--key-prefix', 'targets:', '--clean', '-o', 'json');
    const { nodes, targets } = JSON.parse(text);
    expect(nodes).toBe(1);
    expect(targets.map(({ offeredPerS }) => offeredPerS)).toEqual([500, 1000, 2000, 10]);
    for (const { errors, p95Ms } of targets) expect([errors, p95Ms > 0]).toEqual([{}, true]);
    expect(code === 0).toBe(targets.every(({ verdict }) => verdict === 'met'));
    expect(await countKeys('targets:')).toBe(0);
  });

  test('bench --targets fails if keys are absent', async () => {
    const { code, text, stderr } = await run(...TARGETS, '--key-prefix', 'few:', '--keys', '9999999', '--no-preload');
    expect(text).toMatch(/^stale-get +2,000 .* NOT_FOUND .* missed$/m);
    expect([code, stderr]).toEqual([1, expect.stringContaining('TARGET_MISSED')]);
  });

  test.each(['--scale 1', '--targets --rate 5', '--targets --keys 49', '--targets --duration-s 0'])(
    'bench refuses %s',
    async (flags) => {
      expect(await run('bench', ...flags.split(' '))).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('--targets'),
      });
    },
  );

  test('bench measures and reports', async () => {
    const flags = ['--keys', '100', '--callers', '8', '--value-bytes', '100', '--duration-s', '1', '--warmup-s', '0.2'];
    const closed = await run('bench', ...flags, '-o', 'json');
    expect(closed.code).toBe(0);
    expect(closed.stderr).toMatch(/operations\/s/);
    const report = JSON.parse(closed.text);
    expect(report.operations.get).toMatchObject({ misses: 0, errors: {} });
    expect(report.operations.put.count).toBeGreaterThan(0);
    expect(Object.keys(report.operations.put.latencyMs)).toEqual(['mean', 'p50', 'p95', 'p99', 'p99.9', 'max']);
    const open = await run('bench', ...flags, '--mix', 'put=1', '--rate', '50', '--quiet');
    expect([open.code, open.stderr]).toEqual([0, '']);
    expect(open.text).toMatch(/^OPERATION +COUNT +PER SECOND +P50 +P95 +P99 +P99\.9 +MAX +ERRORS\nput +\d+ /);
  });
});

/** A command line of docs/cli.md, and its output. */
interface Example {
  readonly args: string[];
  readonly output: string;
}

const readmeExamples = async (): Promise<Example[]> => {
  const text = await readFile(new URL('../../../../docs/cli.md', import.meta.url), 'utf8');
  const block = text.split('```console\n')[1]?.split('```')[0] ?? '';
  return block
    .split(/^\$ norikv /m)
    .slice(1)
    .map((example) => {
      const end = example.indexOf('\n');
      return { args: example.slice(0, end).split(' '), output: example.slice(end + 1) };
    });
};

test('the example session of docs/cli.md prints what the page shows', async () => {
  const examples = await readmeExamples();
  expect(examples.length).toBeGreaterThan(5);
  await withDirectory(async (dir) => {
    const node = await NodeProcess.start(dir, ['--replication-groups', '24']);
    for (const { args, output } of examples) {
      const { code, text, stderr } = await norikv(args, { env: { NORIKV_ENDPOINTS: node.rpc } });
      const expected = output.startsWith('norikv: NOT_FOUND') ? [3, '', output] : [0, output, ''];
      expect([code, text, stderr], args.join(' ')).toEqual(expected);
    }
    // The session's scan shows one instant, which activates every group.
    const { text } = await norikv(['status', '--endpoints', node.rpc]);
    expect(text).toMatch(/^scan indexes +\d+, .+ on disk, .+ in memory$/m);
    expect(text).toMatch(/^raft groups +24 of 24 have data on this node\nshards +1024 of 1024 /m);
    expect(await node.stop()).toBe(0);
  });
});

describe('start', () => {
  test('exits if its parent disconnected during startup', async ({ onTestFinished }) => {
    await withDirectory(async (dir) => {
      const ports = ['--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'];
      const node = spawn(ENTRY, ['start', '--data-dir', dir, ...ports], {
        stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      });
      onTestFinished(() => void node.kill('SIGKILL'));
      node.disconnect();
      expect(await once(node, 'exit')).toEqual([0, null]);
    });
  });

  test('prints one ready line on stdout and its log on stderr, and ends with 0 on SIGTERM', async () => {
    await withDirectory(async (dir) => {
      const node = await NodeProcess.start(dir, ['--node-id', 'n7', '--log-format', 'json']);
      expect(node.readyLine).toBe(`norikv ready pid=${node.pid} node=n7 rpc=${node.rpc} http=${node.http} data=${dir}`);
      expect(node.http).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
      expect(await node.stop()).toBe(0);
      const lines = node.log.trimEnd().split('\n');
      for (const line of lines) expect(JSON.parse(line)).toMatchObject({ node: 'n7' });
    });
  });

  test.skipIf(process.platform === 'win32')('shuts down gracefully on repeated SIGHUP', async () => {
    await withDirectory(async (dir) => {
      const node = await NodeProcess.start(dir, ['--log-format', 'json']);
      expect(await node.stop(['SIGUSR2', 'SIGHUP', 'SIGHUP'])).toBe(0);
      expect(node.log).toContain('"Stopped"');
    });
  });

  test('keeps running when its stdout and stderr are closed', async () => {
    await withDirectory(async (dir) => {
      const node = await NodeProcess.start(dir, ['--log-level', 'trace']);
      node.stopReading();
      expect((await norikv(['put', 'still', 'there', '--endpoints', node.rpc])).code).toBe(0);
      expect(await node.stop()).toBe(0);
    });
  });

  test('keeps acknowledged writes through SIGKILL, and treats two immediate SIGINTs as one', async () => {
    await withDirectory(async (dir) => {
      const first = await NodeProcess.start(dir);
      expect((await norikv(['put', 'kept', 'value', '--endpoints', first.rpc])).code).toBe(0);
      expect(await first.stop(['SIGKILL'])).toBeNull();
      const second = await NodeProcess.start(dir);
      expect((await norikv(['get', 'kept', '--endpoints', second.rpc])).text).toBe('value\n');
      // Under npm, one Ctrl-C is delivered twice.
      expect(await second.stop(['SIGINT', 'SIGINT'])).toBe(0);
    });
  });

  test('rejects a data directory that is a file', async () => {
    await withDirectory(async (dir) => {
      const file = join(dir, 'file');
      await writeFile(file, '');
      const { code, stderr } = await startFailure(file);
      expect(code).toBe(4);
      expect(stderr.trimEnd().split('\n')).toHaveLength(1);
      expect(stderr).toContain(file);
    });
  });

  describe('with a port in use', () => {
    let server: Server;
    let port = 0;

    beforeAll(async () => {
      server = createServer();
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
      port = (server.address() as { port: number }).port;
    });

    afterAll(() => {
      server.close();
    });

    test('a local cluster reports it, also with an empty NORIKV_LOG_LEVEL', async () => {
      await withDirectory(async (dir) => {
        const args = ['cluster', '--nodes', '1', '--base-port', String(port), '--data-dir', dir];
        const { code, stderr } = await norikv(args, { env: { NORIKV_LOG_LEVEL: '' } });
        expect(code).toBe(1);
        expect(stderr.trimEnd().split('\n').at(-1)).toMatch(
          /^norikv: NODE_FAILED: .*SERVER_PORT_IN_USE.*--base-port\)$/,
        );
      });
    });

    test.each(['1', '2'])('names both ports if both are in use, with --workers %s', async (workers) => {
      const other = createServer();
      await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
      const otherPort = (other.address() as { port: number }).port;
      const flags = ['--rpc-addr', `127.0.0.1:${port}`, '--http-addr', `127.0.0.1:${otherPort}`, '--workers', workers];
      await withDirectory(async (dir) => {
        const { stderr } = await startFailure(dir, flags);
        expect(stderr).toMatch(new RegExp(`PORT_IN_USE: Port ${port} .*--rpc-addr. Port ${otherPort} .*--http-addr`));
      }).finally(() => other.close());
    });

    for (const flag of ['--rpc-addr', '--http-addr']) {
      test(`names the port and ${flag}`, async () => {
        await withDirectory(async (dir) => {
          const { code, text, stderr } = await startFailure(dir, [flag, `127.0.0.1:${port}`]);
          expect([code, text]).toEqual([1, '']);
          // Log lines precede the error.
          const line = stderr.trimEnd().split('\n').at(-1);
          expect(line).toMatch(/^norikv: SERVER_PORT_IN_USE: /);
          expect(line).toContain(String(port));
          expect(line).toContain(flag);
        });
      });
    }
  });
});
