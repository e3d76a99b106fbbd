import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, systemClock } from 'nori-io';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../../test/support/prerequisites.js';
import { parseS3Settings } from '../../../src/backup/stores/s3-settings.js';
import { S3Store, type S3StoreOptions } from '../../../src/backup/stores/s3-store.js';
import { norikv, withDirectory } from '../../cli/norikv.js';
import { KEY_A } from '../../encryption-keys.js';
import { NodeProcess } from '../../node-process.js';
import { keyVariables } from '../repository/golden-repository.js';
import { type Fault, startFaultyProxy } from './faulty-proxy.js';
import { BUCKET, lacksSeaweedFs, startSeaweedFs, variablesFor } from './seaweedfs.js';

const bytes = (text: string) => new TextEncoder().encode(text);
const s3Error = (status: number, code: string, message = 'no'): Fault => ({
  status,
  body: `<?xml version="1.0"?><Error><Code>${code}</Code><Message>${message}</Message></Error>`,
});
const namesIn = async (store: S3Store, prefix: string) => {
  const names: string[] = [];
  for await (const { name } of store.list(prefix)) names.push(name);
  return names.sort();
};

describe.skipIf(lacksSeaweedFs())('S3Store on SeaweedFS', () => {
  let server: Awaited<ReturnType<typeof startSeaweedFs>>;
  let count = 0;
  beforeAll(async () => {
    server = await startSeaweedFs();
  });
  afterAll(() => server?.stop());

  /** A store behind a proxy. Its backoff is recorded instead of awaited. */
  async function open({
    url = `s3://${BUCKET}/test-${count++}`,
    variables = {},
    options = {} as Partial<S3StoreOptions>,
  } = {}) {
    const proxy = await startFaultyProxy(server.endpoint);
    onTestFinished(proxy.close);
    const delays: number[] = [];
    const setTimer: Clock['setTimer'] = (delayMs, fn) => {
      delays.push(delayMs);
      return systemClock.setTimer(0, fn);
    };
    const clock = { ...systemClock, setTimer };
    const settings = parseS3Settings(url, { ...variablesFor(proxy.endpoint), ...variables });
    return { store: new S3Store(settings, { clock, random: () => 1, ...options }), proxy, delays };
  }

  test('puts, replaces, reads and deletes objects', async () => {
    const { store } = await open();
    const large = new Uint8Array(randomBytes(16 * 2 ** 20));
    await store.put('objects/a', bytes('first'));
    await store.put('objects/a', large);
    await store.put('empty', new Uint8Array(0));
    expect(Buffer.compare((await store.get('objects/a'))!, large)).toBe(0);
    expect(await store.get('empty')).toEqual(new Uint8Array(0));
    await store.delete('objects/a');
    await store.delete('objects/a');
    expect(await store.get('objects/a')).toBeUndefined();
  });

  test('reads parts, also beyond the end and from a server that ignores ranges', async () => {
    const { store, proxy } = await open();
    await store.put('a', bytes('0123456789'));
    expect(await store.get('a', { offset: 2, bytes: 3 })).toEqual(bytes('234'));
    expect(await store.get('a', { offset: 8, bytes: 5 })).toEqual(bytes('89'));
    expect(await store.get('a', { offset: 20, bytes: 5 })).toEqual(bytes(''));
    expect(await store.get('a', { offset: 2, bytes: 0 })).toEqual(bytes(''));
    expect(await store.get('b', { offset: 2, bytes: 3 })).toBeUndefined();
    proxy.faults.push({ status: 200, body: '0123456789' });
    expect(await store.get('a', { offset: 2, bytes: 3 })).toEqual(bytes('234'));
  });

  test('follows Content-Range whatever the status, and blames the server for another range', async () => {
    const { store, proxy } = await open();
    const range = (start: number) => ({
      status: 200,
      body: '234',
      headers: { 'content-range': `bytes ${start}-4/10` },
    });
    proxy.faults.push(range(2), range(1));
    expect(await store.get('a', { offset: 2, bytes: 3 })).toEqual(bytes('234'));
    await expect(store.get('a', { offset: 2, bytes: 3 })).rejects.toMatchObject({ code: 'DESTINATION_UNAVAILABLE' });
  });

  test('creates an object on a server that refuses conditions with 400, and ignores the version of an upload', async () => {
    const { store, proxy } = await open();
    proxy.faults.push('pass', s3Error(400, 'NotImplemented'));
    expect([await store.create('a', bytes('a')), await store.get('a')]).toEqual([true, bytes('a')]);
    proxy.faults.push({ status: 200, headers: { etag: '"1"', 'x-amz-version-id': '7' } });
    await store.put('b', bytes('b'));
    expect(store.isVersioned).toBe(false);
  });

  test('lists in pages, with a failure between two of them, and only below its own prefix', async () => {
    const { store, proxy } = await open({ url: `s3://${BUCKET}/paged`, options: { pageSize: 3 } });
    const names = Array.from({ length: 10 }, (_, i) => `objects/${i % 3}/${i}`).sort();
    for (const name of [...names, 'top']) await store.put(name, bytes(name));
    await server.put(`${BUCKET}/paged-sibling/objects/x`, 'x');
    await server.put(`${BUCKET}/paged/folder/`);
    proxy.requests.length = 0;
    proxy.faults.push('pass', s3Error(503, 'SlowDown'), 'pass', 'truncate-response');
    expect(await namesIn(store, 'objects/')).toEqual(names);
    expect(proxy.requests.length).toBeGreaterThanOrEqual(4 + 2);
    expect(await namesIn(store, '')).toEqual([...names, 'top']);
    expect(await namesIn(store, 'missing/')).toEqual([]);
  });

  test('signs and lists prefixes with spaces, symbols and accents', async () => {
    const { store } = await open({ url: `s3://${BUCKET}/prod eu/a+b&c=d/(é)*<'x'>/100%`, options: { pageSize: 1 } });
    for (const name of ['a', 'b']) await store.put(name, bytes(name));
    expect(await store.get('a')).toEqual(bytes('a'));
    expect(await namesIn(store, '')).toEqual(['a', 'b']);
  });

  test('lets one of several writers create an object', async () => {
    const { store } = await open();
    const results = await Promise.all([0, 1, 2, 3].map((n) => store.create('lock', bytes(`writer ${n}`))));
    expect(results.filter(Boolean)).toHaveLength(1);
    expect(await store.get('lock')).toEqual(bytes(`writer ${results.indexOf(true)}`));
  });

  test('creates an object when the response is lost, and on a server without conditional writes', async () => {
    const { store, proxy } = await open();
    proxy.faults.push('pass', 'lose-response');
    expect(await store.create('a', bytes('a'))).toBe(true);
    proxy.faults.push('pass', s3Error(501, 'NotImplemented'));
    expect(await store.create('b', bytes('b'))).toBe(true);
    expect(await store.create('b', bytes('other'))).toBe(false);
    expect(await store.get('b')).toEqual(bytes('b'));
  });

  test('retries transient failures with growing pauses', async () => {
    const { store, proxy, delays } = await open();
    const value = new Uint8Array(randomBytes(100_000));
    proxy.faults.push(s3Error(500, 'InternalError'), 'reset', { status: 502, body: '<html>' }, { status: 429 });
    proxy.faults.push(s3Error(400, 'RequestTimeout'), 'corrupt-request');
    await store.put('a', value);
    expect(delays).toEqual([100, 200, 400, 800, 1600, 3200]);
    proxy.faults.push('truncate-response', 'lose-response');
    expect(await store.get('a')).toEqual(value);
    expect(proxy.faults).toEqual([]);
  });

  test.each([
    ['an error with status 200', s3Error(200, 'InternalError')],
    ["a proxy's page with status 200", { status: 200, body: '<!DOCTYPE html><p>Maintenance' }],
    ["a proxy's 404", { status: 404, body: '404 page not found' }],
    ["a proxy's redirect", { status: 302 }],
  ])('retries %s', async (_, fault) => {
    const { store, proxy } = await open();
    await store.get('a');
    proxy.faults.push(fault, 'pass', fault, 'pass', fault);
    await store.put('a', bytes('a'));
    expect(await store.get('a')).toEqual(bytes('a'));
    await store.delete('a');
    expect(await store.get('a')).toBeUndefined();
  });

  test('repeats an upload that was confirmed without an ETag, and not stored', async () => {
    const { store, proxy } = await open();
    proxy.faults.push({ status: 200 });
    await store.put('a', bytes('a'));
    expect(await store.get('a')).toEqual(bytes('a'));
  });

  test('notices a versioned bucket, and an archived object', async () => {
    const { store, proxy } = await open();
    await store.put('a', bytes('a'));
    await store.delete('a');
    expect(store.isVersioned).toBe(false);
    proxy.faults.push({ status: 204, headers: { 'x-amz-delete-marker': 'true' } }, s3Error(403, 'InvalidObjectState'));
    await store.delete('a');
    expect(store.isVersioned).toBe(true);
    await expect(store.get('a')).rejects.toMatchObject({ reason: 'it is in an archive storage class' });
  });

  test('retries a request whose connection stays silent', async () => {
    const { store, proxy } = await open({ options: { idleTimeoutMs: 500 } });
    await store.list('').next();
    proxy.faults.push('hang');
    expect(await store.get('a')).toBeUndefined();
    expect(proxy.faults).toEqual([]);
  });

  test('gives up on a server that keeps failing, and keeps its text harmless', async () => {
    const { store, proxy } = await open();
    proxy.faults.push(...Array.from({ length: 12 }, () => s3Error(503, 'SlowDown', 'two\nlines\u009b')));
    await expect(store.put('a', bytes('a'))).rejects.toMatchObject({
      code: 'DESTINATION_UNAVAILABLE',
      message: `Cannot write ${store.location}/a in 12 attempts: HTTP 503 SlowDown (two lines ).`,
    });
  });

  test.each([
    ['a wrong secret', { variables: { AWS_SECRET_ACCESS_KEY: 'wrong' } }, /Check AWS_ACCESS_KEY_ID and AWS_SECRET/],
    ['a wrong key', { variables: { AWS_ACCESS_KEY_ID: 'wrong' } }, /Check AWS_ACCESS_KEY_ID and AWS_SECRET/],
    ['a missing bucket', { url: 's3://missing/a' }, /NoSuchBucket.*Create the bucket/],
  ])('names %s without retrying', async (_, given, message) => {
    const { store, proxy } = await open(given);
    await expect(store.get('a')).rejects.toMatchObject({
      code: 'DESTINATION_DENIED',
      message: expect.stringMatching(message),
    });
    expect(proxy.requests).toHaveLength(1);
  });

  test.each<[string, Fault, string, RegExp]>([
    [
      'another region',
      { status: 301, headers: { 'x-amz-bucket-region': 'eu-west-1' } },
      'DENIED',
      /AWS_REGION=eu-west-1/,
    ],
    ['a full bucket', s3Error(403, 'QuotaExceeded'), 'FULL', /raise the quota/],
    ['a web server', { status: 404, body: '<html>' }, 'DENIED', /is an S3 endpoint/],
    ['a page that is no listing', { status: 200, body: '<html></html>' }, 'UNAVAILABLE', /not a valid S3 listing/],
  ])('names %s', async (_, fault, code, message) => {
    const { store, proxy } = await open();
    proxy.faults.push(fault);
    await expect(namesIn(store, '')).rejects.toMatchObject({
      code: `DESTINATION_${code}`,
      message: expect.stringMatching(message),
    });
  });

  test('sends and signs a session token', async () => {
    const { store, proxy } = await open({ variables: { AWS_SESSION_TOKEN: 'session' } });
    proxy.faults.push({ status: 204 });
    await store.delete('a');
    expect(proxy.requests[0]!.headers).toMatchObject({
      'x-amz-security-token': 'session',
      authorization: expect.stringMatching(/SignedHeaders=\S*x-amz-security-token/),
    });
  });

  test('gives up quickly on an endpoint that has never responded', async () => {
    const { store, proxy, delays } = await open();
    await proxy.close();
    await expect(store.get('a')).rejects.toThrow(/in 4 attempts: http:\/\/127.0.0.1:\d+: connect ECONNREFUSED/);
    expect(delays).toHaveLength(3);
  });

  test.skipIf(lacking(runs('openssl', 'version'), 'install openssl'))('names a certificate for another host', () =>
    withDirectory(async (dir) => {
      const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -keyout key -out cert';
      execFileSync('openssl', request.split(' '), { cwd: dir, stdio: 'ignore' });
      const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(dir, name), 'utf8'));
      const proxy = await startFaultyProxy(server.endpoint, { key: key!, cert: cert! });
      onTestFinished(proxy.close);
      const { store } = await open({ variables: variablesFor(proxy.endpoint), options: { ca: cert } });
      await expect(store.get('a')).rejects.toThrow('use a name that the certificate has');
    }),
  );

  test('names an https endpoint that has no TLS', async () => {
    const { store } = await open({ variables: { AWS_ENDPOINT_URL_S3: server.endpoint.replace('http', 'https') } });
    await expect(store.get('a')).rejects.toThrow(/use http:\/\/ in AWS_ENDPOINT_URL/);
  });

  test.each(['plaintext', 'encrypted'])('the commands take and restore %s backups over TLS, through errors', (kind) =>
    withDirectory(async (dir) => {
      const certs = join(dir, 'certs');
      await norikv(['cert', 'init', '--certs-dir', certs]);
      await norikv(['cert', 'node', 's3', '127.0.0.1', '--certs-dir', certs]);
      const [key, cert] = ['tls.key', 'tls.crt'].map((name) => readFileSync(join(certs, 's3', name), 'utf8'));
      const proxy = await startFaultyProxy(server.endpoint, { key: key!, cert: cert! });
      onTestFinished(proxy.close);
      const dest = `s3://${BUCKET}/commands-${kind}`;
      const untrusted = await norikv(['verify', dest], { env: variablesFor(proxy.endpoint) });
      expect([untrusted.code, untrusted.stderr]).toEqual([1, expect.stringContaining('Set AWS_CA_BUNDLE')]);

      const env = { ...variablesFor(proxy.endpoint), AWS_CA_BUNDLE: join(certs, 'ca.crt') };
      if (kind === 'encrypted') Object.assign(env, keyVariables(KEY_A));
      const run = async (...args: string[]) => {
        proxy.faults.push('pass', s3Error(503, 'SlowDown'), 'pass', 'lose-response', 'pass', 'reset');
        const { code, text, stderr } = await norikv(args, { env });
        proxy.faults.length = 0;
        expect(code, stderr).toBe(0);
        return text;
      };
      const source = await NodeProcess.start(join(dir, 'source'), ['--ballast-mb', '0']);
      try {
        await run('backup', 'init', dest);
        for (const value of ['first', 'second']) {
          await run('put', 'key', value, '--endpoints', source.rpc);
          await run('backup', dest, '--endpoints', source.rpc);
        }
      } finally {
        await source.kill();
      }
      expect(await run('backup', 'prune', dest, '--keep-days', '0', '-o', 'json')).toMatch(/"removedBackups":\s*1/);
      expect(await run('verify', dest)).toContain('Whole: b2');
      expect((await run('backup', 'list', dest)).includes('KEY')).toBe(kind === 'encrypted');
      await run('restore', dest, '--replace', '--data-dir', join(dir, 'restored'));
      const restored = await NodeProcess.start(join(dir, 'restored'), ['--ballast-mb', '0']);
      try {
        expect(await run('get', 'key', '--endpoints', restored.rpc)).toMatch(/^second/);
        expect(await run('backup', dest, '--keep-days', '0', '--endpoints', restored.rpc)).toContain('OK b3');
        expect(await run('verify', dest)).toContain('Whole: b2..b3');
      } finally {
        await restored.kill();
      }
    }),
  );
});
