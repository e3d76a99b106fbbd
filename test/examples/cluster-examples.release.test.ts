// Runs the examples that use a cluster, installed by npm from packed archives without network or install scripts.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compareVersions, parseVersion } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
// @ts-expect-error a script without declarations
import * as examples from '../../scripts/examples.mjs';
import { bareEnvironment } from '../support/bare-environment.js';
import { root } from '../support/workspace.js';

const TIMEOUT = { timeout: 300_000 };
const scratch = mkdtempSync(join(tmpdir(), 'nori-examples-'));
const env = bareEnvironment(scratch);
const children = new Set<ChildProcess>();
let node: NodeProcess;
let archives: Map<string, string>;

beforeAll(async () => {
  node = await NodeProcess.start(join(scratch, 'node'));
  archives = await examples.packAll(join(scratch, 'packed'), 'norikv-client');
}, TIMEOUT.timeout);

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await node?.stop();
  rmSync(scratch, { recursive: true, force: true });
});

/** Installs an example and returns its folder. */
const install = async (name: string): Promise<string> => {
  const dir = join(scratch, name);
  await examples.install(name, dir, archives, env);
  return dir;
};

const runDemo = async (name: string): Promise<string[]> => {
  const options = { cwd: await install(name), env: { ...env, NORIKV_ENDPOINTS: node.rpc } };
  return (await examples.run('node', ['demo.js'], options)).trim().split('\n');
};

test.concurrent('leader-election: fails over after a kill or a pause, with increasing tokens', TIMEOUT, async () => {
  const lines = await runDemo('leader-election');
  // On a stalled machine a worker can lose the lock at any time, which adds lines.
  expect(lines.join('\n')).toMatch(
    /^(.) leads with.*^killing \1$.*^(?!\1)(.) leads with.*^pausing \2$.*^(?!\1|\2). leads with.*^\2 no longer leads$/ms,
  );
  const tokens = lines.flatMap((line) => /token (\S+)$/.exec(line)?.[1] ?? []);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => compareVersions(parseVersion(a), parseVersion(b))));
});

const DEMOS = ['service-discovery', 'bank', 'user-directory', 'job-queue', 'rate-limit'];

test.each(DEMOS)('%s: prints what its README shows', TIMEOUT, async (name) => {
  const readme = readFileSync(join(root, 'examples', name, 'README.md'), 'utf8');
  expect(readme).toContain(`\`\`\`text\n${(await runDemo(name)).join('\n')}\n\`\`\``);
});

test('web-service: creates each link once, counts visits, and lists, deletes and expires links', TIMEOUT, async () => {
  const dir = await install('web-service');
  const service = spawn('node', ['server.js'], {
    cwd: dir,
    env: { ...env, PORT: '0', NORIKV_ENDPOINTS: node.rpc },
  });
  children.add(service);
  const exited = new Promise((resolve) => service.once('close', resolve));
  const url = await new Promise<string>((resolve, reject) => {
    let output = '';
    service.stdout.on('data', (chunk) => {
      output += String(chunk);
      const found = /listening on (\S+)\n/.exec(output)?.[1];
      if (found !== undefined) resolve(found);
    });
    void exited.then(() => reject(new Error(`The service ended before it was ready: ${output}`)));
  });
  const ask = async (method: string, path: string, body?: string) => {
    const response = await fetch(`${url}${path}`, {
      method,
      redirect: 'manual',
      ...(body === undefined ? {} : { body }),
    });
    return { status: response.status, text: await response.text(), location: response.headers.get('location') };
  };

  const made = await Promise.all(
    ['one', 'two', 'three'].map((page) => ask('PUT', '/short', `https://example.com/${page}`)),
  );
  expect(made.map(({ status }) => status).sort()).toEqual([201, 409, 409]);
  const visits = await Promise.all(Array.from({ length: 20 }, () => ask('GET', '/short')));
  expect(new Set(visits.map(({ status }) => status))).toEqual(new Set([302]));
  expect(visits[0]!.location).toMatch(/^https:\/\/example\.com\/(one|two|three)$/);
  expect(JSON.parse((await ask('GET', '/')).text)).toEqual({ short: { url: visits[0]!.location, visits: 20 } });

  expect((await ask('PUT', '/brief?ttl=1', 'https://example.com/')).status).toBe(201);
  while ((await ask('GET', '/brief')).status !== 404) await new Promise((resolve) => setTimeout(resolve, 50));
  expect((await ask('DELETE', '/short')).status).toBe(200);
  expect((await ask('GET', '/short')).status).toBe(404);
  expect(JSON.parse((await ask('GET', '/')).text)).toEqual({});
  expect((await ask('PUT', '/wrong', 'no address')).status).toBe(400);

  service.kill('SIGTERM');
  expect(await exited).toBe(0);
});
