// Some clients offer a protocol upgrade by default. They are served as if they had not.
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { lacking, runs } from '../../../../../test/support/prerequisites.js';
import { startHttpPort } from '../support/ports.js';

const run = promisify(execFile);

let server: Awaited<ReturnType<typeof startHttpPort>>;

beforeEach(async () => {
  server = await startHttpPort();
});

afterEach(() => server.transport.close());

const H2C = 'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAAP__\r\n';
const TLS = 'Connection: keep-alive, Upgrade\r\nUpgrade: TLS/1.2\r\n';

/** One connection that stays open. */
class Connection {
  readonly #socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
  received = '';
  closed = false;

  constructor() {
    this.#socket.on('data', (chunk) => (this.received += chunk.toString('latin1')));
    this.#socket.on('close', () => (this.closed = true));
  }

  /** Sends text and resolves with what comes back up to `end`. */
  async ask(text: string, end: string): Promise<string> {
    this.received = '';
    this.#socket.write(text, 'latin1');
    await until(() => this.received.includes(end) || this.closed);
    return this.received;
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

const request = (method: string, path: string, offer: string, body = '') =>
  `${method} ${path} HTTP/1.1\r\nHost: localhost\r\n${offer}` +
  `${method === 'PUT' ? `Content-Length: ${body.length}\r\n` : ''}\r\n${body}`;

describe('an offer of another protocol', () => {
  test.each([
    ['h2c', H2C],
    ['TLS', TLS],
  ])('of %s is ignored, with a body and without, request after request', async (_name, offer) => {
    const warnings: string[] = [];
    const warned = (warning: Error) => warnings.push(warning.message);
    process.on('warning', warned);
    const connection = new Connection();
    for (let i = 0; i < 20; i++) {
      expect(await connection.ask(request('PUT', '/kv/a', offer, `value ${i}`), '}}\n')).toMatch(/^HTTP\/1\.1 200 /);
      expect(await connection.ask(request('GET', '/kv/a', offer), `value ${i}`)).toMatch(/^HTTP\/1\.1 200 /);
    }
    expect(await connection.ask(request('GET', '/livez', `${offer}Content-Length: 0\r\n`), 'ok\n')).toContain(
      ' 200 OK',
    );
    expect(server.meter.value('http_connections')).toBe(1);
    connection.destroy();
    await until(() => server.meter.value('http_connections') === 0);
    process.off('warning', warned);
    expect(warnings).toEqual([]);
  });

  test('is ignored with a body that comes in pieces, or in chunks', async () => {
    const connection = new Connection();
    const value = 'x'.repeat(300_000);
    const text = request('PUT', '/kv/a', H2C, value);
    await connection.ask(text.slice(0, 400), '');
    await connection.ask(text.slice(400, 200_000), '');
    expect(await connection.ask(text.slice(200_000), '}}\n')).toMatch(/^HTTP\/1\.1 200 /);
    const chunked =
      `PUT /kv/b HTTP/1.1\r\nHost: localhost\r\n${H2C}` +
      'Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n';
    expect(await connection.ask(chunked, '}}\n')).toMatch(/^HTTP\/1\.1 200 /);
    connection.destroy();
    const values = server.node.writes.map(({ operations }) => Buffer.from(operations[0]!.value).toString());
    expect(values).toEqual([value, 'abcde']);
  });

  test('is ignored in a request that does not wait for the answers before, which keep their order', async () => {
    const connection = new Connection();
    const text = ['a', 'b', 'c'].map((name) => request('PUT', `/kv/${name}`, '', name)).join('');
    const answers = await connection.ask(text + request('GET', '/nothing', TLS), 'NO_SUCH_PATH');
    connection.destroy();
    expect(answers.match(/HTTP\/1\.1 \d+/g)).toEqual([200, 200, 200, 404].map((status) => `HTTP/1.1 ${status}`));
  });

  test('does not keep a connection open that its client asked to close', async () => {
    const connection = new Connection();
    const offer = 'Connection: close, Upgrade\r\nUpgrade: h2c\r\n';
    expect(await connection.ask(request('GET', '/livez', offer), 'ok\n')).toMatch(/^Connection: close\r$/im);
    await until(() => connection.closed);
  });
});

test.skipIf(lacking(runs('curl', '--version'), 'install curl'))('curl --http2 writes and reads', async () => {
  const url = `${server.url}/kv/a`;
  await run('curl', ['--fail', '--silent', '--http2', '-X', 'PUT', '-d', 'from curl', url]);
  expect((await run('curl', ['--fail', '--silent', '--http2', url])).stdout).toBe('from curl');
});

const JAVA = `
import java.net.URI;
import java.net.http.*;
import java.net.http.HttpRequest.BodyPublishers;

class Main {
  public static void main(String[] arguments) throws Exception {
    var client = HttpClient.newHttpClient();
    var key = HttpRequest.newBuilder(URI.create(arguments[0]));
    for (var request : new HttpRequest[] {
        key.copy().PUT(BodyPublishers.ofString("from Java")).build(),
        key.copy().GET().build(), key.copy().DELETE().build() }) {
      var answer = client.send(request, HttpResponse.BodyHandlers.ofString());
      System.out.println(request.method() + " " + answer.statusCode() + " " + answer.body().trim());
    }
  }
}
`;

test.skipIf(lacking(runs('java', '--version'), 'install a JDK'))(
  "Java's HttpClient with default settings writes, reads and deletes",
  { timeout: 60_000 },
  async () => {
    const dir = await mkdtemp(join(tmpdir(), 'norikv-java-'));
    try {
      await writeFile(join(dir, 'Main.java'), JAVA);
      const { stdout } = await run('java', ['-XX:TieredStopAtLevel=1', join(dir, 'Main.java'), `${server.url}/kv/a`]);
      expect(stdout.replace(/ \{.*/g, '')).toBe('PUT 200\nGET 200 from Java\nDELETE 200\n');
    } finally {
      await rm(dir, { recursive: true });
    }
  },
);
