// Runs the multi-process examples, installed by npm from packed archives without network access or install scripts.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
// @ts-expect-error a script without declarations
import * as examples from '../scripts/examples.mjs';
import { bareEnvironment } from './bare-environment.js';
import { startNode } from './running-node.js';

const scratch = mkdtempSync(join(tmpdir(), 'nori-examples-'));
const env = bareEnvironment(scratch);
const children = new Set<ChildProcess>();

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true });
});

/** Installs an example and returns its folder. */
const install = async (name: string): Promise<string> => {
  const dir = join(scratch, name);
  const archives = await examples.packAll(join(scratch, `${name}-packed`), ...examples.dependenciesOf(name));
  await examples.install(name, dir, archives, env);
  return dir;
};

test('leader-election: fails over after a kill or a stop, and never has two leaders', {
  timeout: 300_000,
}, async () => {
  const dir = await install('leader-election');
  const lines: string[] = (await examples.run('node', ['demo.js'], { cwd: dir, env })).trim().split('\n');
  const leaders = lines.flatMap((line) => {
    const [, id, token] = /^([abc]) leads with token (\d+)$/.exec(line) ?? [];
    return id === undefined ? [] : [{ id, token: Number(token) }];
  });
  const [first, second, third] = leaders;
  expect(lines).toEqual([
    `${first!.id} leads with token ${first!.token}`,
    `killing ${first!.id}`,
    `${second!.id} leads with token ${second!.token}`,
    `stopping ${second!.id}`,
    `${third!.id} leads with token ${third!.token}`,
    `refused ${second!.id}: token ${second!.token} is out of date`,
  ]);
  expect(second!.id).not.toBe(first!.id);
  expect(third!.id).not.toBe(second!.id);
  expect(leaders.map(({ token }) => token)).toEqual(
    [...new Set(leaders.map(({ token }) => token))].sort((a, b) => a - b),
  );

  // Run all members in one process, so that their states can be compared at one instant.
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { Election } from './election.js';
    const voters = ['a', 'b', 'c'];
    const members = new Map();
    const join = async (id) => {
      const seeds = [...members.values()].map(({ address }) => address);
      members.set(id, await Election.join({ id, voters, dir: './together/' + id, seeds }));
    };
    for (const id of voters) await join(id);
    const owners = new Map();
    const look = () => {
      const leading = [...members].filter(([, { token }]) => token !== undefined);
      if (leading.length > 1) throw new Error('two lead: ' + leading.map(([id]) => id));
      for (const [id, { token }] of leading) {
        if ((owners.get(token) ?? id) !== id) throw new Error('two had token ' + token);
        owners.set(token, id);
      }
      return leading[0]?.[0];
    };
    const timer = setInterval(look, 1);
    for (let round = 0; round < 4; round++) {
      while (look() === undefined) await sleep(5);
      const leader = look();
      const election = members.get(leader);
      await election.leave();
      members.delete(leader);
      await join(leader);
    }
    clearInterval(timer);
    for (const election of members.values()) await election.leave();
    console.log(owners.size >= 4);
  `;
  expect(await examples.run('node', ['--input-type=module', '-e', program], { cwd: dir, env })).toBe('true\n');
});

test('web-service: creates each link once, counts visits, and lists, deletes and expires links', {
  timeout: 300_000,
}, async () => {
  const dir = await install('web-service');
  const node = await startNode(join(scratch, 'node'));
  const service = spawn('node', ['server.js'], {
    cwd: dir,
    env: { ...env, PORT: '0', NORIKV_ENDPOINTS: node.address },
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
  await node.stop();
});
