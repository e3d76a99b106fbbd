import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { eventually, freePorts } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { RaftNode } from '../../src/node.js';
import { hasOpenssl, makeCertificates } from '../helpers/certificates.js';
import { errorOf, listMachine } from './cluster.js';

function scratch() {
  const dir = mkdtempSync(join(tmpdir(), 'nori-raft-node-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

test("the README's first example serves at every node, also after one has stopped", async () => {
  const cwd = scratch();
  const ports = await freePorts(6);
  const [, example] = /```js\n(.*?)```/s.exec(readFileSync(new URL('../../README.md', import.meta.url), 'utf8'));
  const built = new URL('../../dist/node.js', import.meta.url).href;
  writeFileSync(join(cwd, 'map.mjs'), example.replace(/700\d/g, () => ports.pop()).replace('nori-raft/node', built));
  const start = async (port, i) => {
    const child = spawn(process.execPath, ['map.mjs', `n${i + 1}`, port], {
      cwd,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const exited = once(child, 'exit');
    onTestFinished(() => child.kill('SIGKILL') && exited);
    expect(String(await Promise.race([once(child.stdout, 'data'), exited]))).toContain('listens on');
    return () => child.kill('SIGINT') && exited;
  };
  const [stopFirst] = await Promise.all(ports.map(start));
  const call = async (i, init) => (await fetch(`http://127.0.0.1:${ports[i]}/color`, init)).text();
  expect(await call(1, { method: 'PUT', body: 'red' })).toBe('1 keys');
  expect(await stopFirst()).toEqual([0, null]);
  expect(await call(2)).toBe('red');
});

test.skipIf(lacking(hasOpenssl(), 'install openssl'))('TLS admits a node only with its own certificate', async () => {
  const dir = scratch();
  const certificates = makeCertificates(['n1', 'n2']);
  const peers = new Map((await freePorts(2)).map((port, i) => [`n${i + 1}`, `127.0.0.1:${port}`]));
  const open = async (id, name = id) => {
    const node = await RaftNode.open({
      id,
      dir: join(dir, name),
      peers,
      tls: certificates.n1,
      machine: listMachine({}),
    });
    onTestFinished(() => node.close());
    return node.on('warning', () => {});
  };
  const n1 = await open('n1');
  const n2 = await open('n2');
  await eventually(() => expect(n1.status().problem).toMatch(/Waiting for n2.*TLS, misnamed/));
  n2.setCertificates(certificates.n2);
  expect(await n2.propose('a')).toBe(1);
  expect(await errorOf(open('n1'))).toMatch(/^RAFT_STORAGE_LOCKED/);
  // The first failure releases the directory's lock.
  for (let i = 0; i < 2; i++) expect(await errorOf(open('n1', 'other'))).toMatch(/^RAFT_LISTEN_FAILED/);
  await n2.close();
  const withoutTls = { id: 'n2', dir: join(dir, 'n2'), peers };
  expect(await errorOf(RaftNode.recover(withoutTls))).toMatch(/n1 .* runs, but cannot be asked/);
});

const tlsTest = test.skipIf(lacking(hasOpenssl(), 'install openssl'));

tlsTest('a node warns about its own certificate, at its start and when it gets another', async () => {
  const extensions = { server: 'subjectAltName=DNS:n1\nextendedKeyUsage=serverAuth' };
  const { n1, localhost, server } = makeCertificates(['n1', 'localhost', 'server'], extensions);
  const [port] = await freePorts(1);
  let aheadMs = 0;
  const node = await RaftNode.open({
    id: 'n1',
    dir: scratch(),
    peers: { n1: `127.0.0.1:${port}` },
    tls: { ...localhost, mode: 'allow' },
    machine: listMachine({}),
    clock: { ...systemClock, now: () => Date.now() + aheadMs },
  });
  onTestFinished(() => node.close());
  const warnings = [];
  node.on('warning', (message) => /certificate/.test(message) && warnings.push(message));
  for (const each of [n1, server, { ...n1, ca: makeCertificates(['n1']).n1.ca }]) node.setCertificates(each);
  aheadMs = 3 * 86_400_000;
  node.setCertificates(n1);
  const expected = [/needs the name DNS:n1/, /lacks clientAuth/, /no CA/, /is valid from/];
  await eventually(() => expect(warnings).toEqual(expected.map((pattern) => expect.stringMatching(pattern))));
});

tlsTest('recover succeeds behind proxies, once the one that responds is named as lost', async () => {
  const dir = scratch();
  const ids = ['n1', 'n2', 'n3'];
  const certificates = makeCertificates(ids);
  const ports = await freePorts(3);
  const peers = Object.fromEntries(ids.map((id, i) => [id, `127.0.0.1:${ports[i]}`]));
  const optionsOf = (id) => ({ id, dir: join(dir, id), peers, tls: certificates[id], electionTimeoutMs: 300 });
  const nodes = await Promise.all(ids.map((id) => RaftNode.open({ ...optionsOf(id), machine: listMachine({}) })));
  const reads = nodes.map((node) => node.on('warning', () => {}).read({ timeoutMs: 30_000 }));
  await Promise.all(reads).finally(() => Promise.all(nodes.map((node) => node.close())));
  const proxies = [(socket) => socket.destroy(), (socket) => socket.resume().end('HTTP/1.1 503 No upstream\r\n\r\n')];
  for (const [i, respond] of proxies.entries()) {
    const proxy = createServer((socket) => respond(socket.on('error', () => {}))).listen(ports[i + 1], '127.0.0.1');
    onTestFinished(() => void proxy.close());
  }
  expect(await errorOf(RaftNode.recover(optionsOf('n1')))).toMatch(/pass lost: \['n3'\]/);
  await RaftNode.recover({ ...optionsOf('n1'), lost: ['n3'] });
});
