// Transactions and watch through the CLI and the REST API, on a real node. Only `watch` needs a process of its own.
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { describeFailure } from '../../src/cli/failure.js';
import { buildProgram } from '../../src/cli/program.js';
import { decodeCursor, encodeCursor } from '../../src/core/watch/cursor.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { launch, norikv, withDirectory } from './norikv.js';

let node: RunningNode;
let url: string;

beforeAll(async () => {
  const [rpc = 0, http = 0, peer = 0, gossip = 0] = await freePorts(4);
  const config = { ...testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined), replicationGroups: 1 };
  const fs = new MemoryFileSystem();
  node = await startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
  url = `http://127.0.0.1:${http}`;
});

afterAll(() => node.stop('the test has ended'));

/** Runs a command as on a terminal. Returns its output, followed by the exit code and message of a failure. */
const run = async (...args: string[]): Promise<string> => {
  let output = '';
  const { isTTY } = process.stdout;
  process.stdout.isTTY = true;
  const spy = vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
    output += text;
    return true;
  });
  try {
    await buildProgram().parseAsync([...args, '--endpoints', node.rpcAddress], { from: 'user' });
    return output;
  } catch (error) {
    const { exitCode, line } = describeFailure(error);
    return `${output}${exitCode} ${line}`;
  } finally {
    process.stdout.isTTY = isTTY;
    spy.mockRestore();
  }
};

const post = async (path: string, body: string | null = null, headers: Record<string, string> = {}) => {
  const response = await fetch(url + path, { method: 'POST', body, headers });
  return { status: response.status, ...((await response.json()) as Record<string, unknown>) };
};

test('counters keep all 64 bits, take negative amounts and respect their bounds', async () => {
  expect(await run('increment', 'n', '-9007199254740993')).toBe('-9007199254740993\n');
  expect(await post('/increment/n?by=-2')).toMatchObject({ status: 200, value: '-9007199254740995' });
  expect(await run('increment', 'n', '--min', '-5')).toMatch(/^8 norikv: OUT_OF_RANGE/);
  expect(await post('/increment/n?min=0')).toMatchObject({ status: 409, code: 'OUT_OF_RANGE' });
  expect(await post('/increment/n', '{"by":5}')).toMatchObject({ status: 400 });
  expect(await post('/increment/n', null, { 'if-match': '"1.1"' })).toMatchObject({ status: 400 });
  expect(await run('get', 'n')).toBe('-9007199254740995\n');
  await run('put', 'text', 'x');
  expect(await run('increment', 'text')).toMatch(/^1 norikv: NOT_A_NUMBER/);
});

test('the client port keeps all digits of an amount that is a JSON number', async () => {
  const amounts = '"by": 9007199254740993,"min":9007199254740993,"max":9007199254740993';
  const body = `{"writes":[{"kind":"KIND_INCREMENT","key":"${btoa('long')}",${amounts}}]}`;
  const headers = { 'content-type': 'application/json' };
  await (await fetch(`http://${node.rpcAddress}/norikv.v1.Kv/Txn`, { method: 'POST', headers, body })).text();
  expect(await run('get', 'long')).toBe('9007199254740993\n');
});

test('every way to put can keep the expiry, with the conditions of a put', async () => {
  const put = async (search: string, body = 'x', headers: Record<string, string> = {}) => {
    const response = await fetch(`${url}/kv/kept?keep_ttl=true${search}`, { method: 'PUT', body, headers });
    return `${response.status} ${await response.text()}`;
  };
  const state = async () => {
    const response = await fetch(`${url}/kv/kept`);
    return [await response.text(), response.headers.get('norikv-expires-at-ms')];
  };
  const txn = (value: string, more = {}) =>
    JSON.stringify({ writes: [{ type: 'put', key: 'kept', value, keepTtl: true, ...more }] });
  const batch = (value: string) => JSON.stringify([{ op: 'put', key: 'kept', value, keepTtl: true }]);
  expect(await put('')).toMatch(/^412 .*no TTL to keep/);
  await run('put', 'kept', 'x');
  expect(await state()).toEqual(['x', null]);
  await run('touch', 'kept', '--ttl', '1h');
  const [, expiry] = await state();
  expect(expiry).not.toBeNull();
  const ways: ((value: string) => Promise<unknown>)[] = [
    (value) => put('', value),
    (value) => put('', value, { 'if-match': '*' }),
    (value) => post('/kv/', batch(value)),
    (value) => post('/kv/?atomic=true', batch(value)),
    (value) => post('/txn', txn(value)),
    (value) => run('put', 'kept', value, '--keep-ttl'),
    (value) => run('txn', txn(value)),
  ];
  for (const [at, write] of ways.entries()) {
    await write(`way ${at}`);
    expect(await state()).toEqual([`way ${at}`, expiry]);
  }
  expect(await put('&if_absent=true')).toMatch(/^409 .*ALREADY_EXISTS.*current/);
  expect(await put('&if_version=1.1')).toMatch(/^412 .*VERSION_MISMATCH/);
  expect(await put('&if_absent=true&if_version=1.1')).toMatch(/^400/);
  expect(await put('&ttl_ms=5')).toMatch(/^400 .*mutually exclusive/);
  expect(await run('txn', txn('x', { ttlMs: 5 }))).toMatch(/mutually exclusive/);
  expect(await run('txn', txn('x', { keepTtl: 'false' }))).toMatch(/must be true or false/);
  expect(await run('put', 'kept', 'x', '--keep-ttl', '--ttl', '1s')).toMatch(/mutually exclusive/);
  expect(await state()).toEqual(['way 6', expiry]);
});

test('gets return the expiry that a touch sets and removes', async () => {
  await run('put', 't', 'x');
  const expiries = async () => [
    JSON.parse(await run('get', 't', '-o', 'json')).expiresAtMs,
    Number((await fetch(`${url}/kv/t`)).headers.get('norikv-expires-at-ms')) || undefined,
    JSON.parse(await (await fetch(`${url}/kv/`, { method: 'POST', body: '[{"op":"get","key":"t"}]' })).text())[0]
      .expiresAtMs,
  ];
  const { expiresAtMs } = JSON.parse(await run('touch', 't', '--ttl', '1h', '-o', 'json'));
  expect(expiresAtMs).toBeGreaterThan(Date.now());
  expect(await post('/touch/t')).toMatchObject({ status: 400 });
  expect(await run('touch', 't')).toMatch(/^2 norikv: USAGE/);
  expect(await run('touch', 't', '--persist', '--if-version', '9.9')).toMatch(/^8 norikv: VERSION_MISMATCH/);
  expect(await expiries()).toEqual([expiresAtMs, expiresAtMs, expiresAtMs]);
  expect(await post('/touch/t?persist=true')).toMatchObject({ status: 200 });
  expect(await expiries()).toEqual([undefined, undefined, undefined]);
  expect(await run('touch', 'none', '--persist')).toMatch(/^3 norikv: NOT_FOUND/);
});

test('the CLI and REST report the same results and rejections', async () => {
  const txn = JSON.stringify({
    checks: [{ key: '{a}1', absent: true }],
    reads: ['{a}1'],
    writes: [
      { type: 'put', key: '{a}1', value: 'v\n\x1b' },
      { type: 'increment', key: '{a}2', by: '7' },
    ],
  });
  expect(await run('txn', txn)).toMatch(/^absent\t\{a\}1\nput\t\{a\}1\t\d+\.\d+\nincrement\t\{a\}2\t7\n$/);
  const [json, failure] = (await run('txn', txn, '-o', 'json')).split('\n');
  expect(failure).toMatch(/^8 norikv: TXN_REJECTED: checks\[0\] failed: the key has version .* Key: \{a\}1$/);
  expect(JSON.parse(json!).failed).toEqual({ reason: 'check', index: 0, key: '{a}1' });
  expect(await post('/txn', txn)).toEqual({ status: 412, ...JSON.parse(json!) });
  const reads = '{"reads":["{a}1","{a}3"]}';
  expect(await post('/txn', reads)).toEqual({ status: 200, ...JSON.parse(await run('txn', reads, '-o', 'json')) });
  expect(await run('txn', reads)).toBe("read\t{a}1\t$'v\\n\\x1b'\nabsent\t{a}3\n");
});

test('txn reads files in UTF-8, and refuses UTF-16 and Latin-1', () =>
  withDirectory(async (dir) => {
    const path = join(dir, 'txn.json');
    const text = '\ufeff{\r\n"reads": ["ü"]}\r\n\x1a';
    await writeFile(path, text);
    expect(await run('txn', path)).toBe('absent\tü\n');
    await writeFile(path, text, 'utf16le');
    expect(await run('txn', path)).toMatch(/^1 norikv: INVALID_INPUT: .*txn.json: the input is UTF-16/);
    await writeFile(path, text.slice(1), 'latin1');
    expect(await run('txn', path)).toMatch(/^1 norikv: INVALID_INPUT: .*txn.json: line 2: byte 0xfc/);
  }));

/** Starts `norikv watch`. */
const watch = (...args: string[]) => {
  const child = launch(['watch', '--prefix', 'w:', ...args, '--endpoints', node.rpcAddress]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (chunk) => (output[name] += chunk));
  const until = async (name: keyof typeof output, text: string): Promise<void> => {
    while (!output[name].includes(text)) await once(child[name], 'data');
  };
  return { child, output, until, exit: once(child, 'close').then(([code]) => code) };
};

test('watch and GET /watch report an expiry as a delete that is marked', async () => {
  const [plain, json] = [watch(), watch('-o', 'json')];
  const events = (await fetch(`${url}/watch?key=w:ttl`)).body!.pipeThrough(new TextDecoderStream());
  await Promise.all([plain.until('stderr', 'Up to date'), json.until('stdout', '"synced":true')]);
  await fetch(`${url}/kv/w:ttl?ttl_ms=50`, { method: 'PUT', body: 'v' });
  await Promise.all([plain.until('stdout', 'expired'), json.until('stdout', 'expired')]);
  expect(plain.output.stdout).toBe('put\tw:ttl\tv\ndelete\tw:ttl\texpired\n');
  let text = '';
  for await (const chunk of events) if ((text += chunk).includes('"expired"')) break;
  for (const output of [text, json.output.stdout])
    expect(output).toMatch(/\{"kind":"delete","expired":true,"key":"w:ttl","version":\{.*?\},"expiresAtMs":\d+\}/);
});

test('watch refuses a cursor file without a cursor', () =>
  withDirectory(async (dir) => {
    const file = join(dir, 'cursor');
    for (const content of ['', '\ufeff \r\n']) {
      await writeFile(file, content);
      expect(await run('watch', 'k', '--cursor-file', file)).toMatch(/^2 .*is empty; delete it .* or add --initial/);
    }
  }));

test('watch continues an initial state from its cursor file, or prints reset', () =>
  withDirectory(async (dir) => {
    const file = join(dir, 'cursor');
    await run('put', 'w:load', 'a');
    const first = watch('--initial', '-o', 'json');
    await first.until('stdout', '"synced":true');
    const batches = first.output.stdout
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
    expect(batches[0].reset).toBe(true);
    const { resume } = batches.find(({ changes }) => changes.length > 0);
    await run('delete', 'w:load');
    const foreign = encodeCursor({ ...decodeCursor(resume), clusterId: new Uint8Array(16).fill(1) });
    for (const [saved, expected] of [
      [resume, 'delete\tw:load\n'],
      [foreign, 'reset\n'],
    ]) {
      await writeFile(file, saved);
      const next = watch('--cursor-file', file);
      await next.until('stderr', 'Up to date');
      next.child.kill('SIGINT');
      expect([await next.exit, next.output.stdout]).toEqual([0, expected]);
    }
  }));

test('watch resumes from its cursor file after SIGINT, and ends on a closed pipe', () =>
  withDirectory(async (dir) => {
    const file = join(dir, 'cursor');
    await writeFile(file, '');
    await run('put', 'w:1', 'a');
    const first = watch('--initial', '--cursor-file', file);
    await first.until('stderr', 'Up to date');
    first.child.kill('SIGINT');
    expect([await first.exit, first.output.stdout]).toEqual([0, 'reset\nput\tw:1\ta\n']);
    const cursor = (await readFile(file, 'utf8')).trim();

    await run('delete', 'w:1');
    const second = watch('--initial', '--cursor-file', file, '-o', 'json');
    await second.until('stdout', '"kind":"delete","key":"w:1"');
    second.child.stdout.destroy();
    await run('put', 'w:2', 'b');
    expect([await second.exit, second.output.stderr]).toEqual([0, '']);
    expect(second.output.stdout).not.toContain('"put"');

    const foreign = encodeCursor({ ...decodeCursor(cursor), clusterId: new Uint8Array(16).fill(1) });
    expect((await fetch(`${url}/watch?prefix=w:`, { headers: { 'last-event-id': foreign } })).status).toBe(410);
    const { code } = await norikv(['watch', '--prefix', 'w:', '--cursor', foreign, '--endpoints', node.rpcAddress]);
    expect(code).toBe(9);
  }));
