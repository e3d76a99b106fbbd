// One list of cases for all clients, against one node, and writes of each while one of three nodes is killed.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LaunchedNode } from '../../packages/norikv-server/test/end-to-end/launch.js';
import { launchMember, planCluster } from '../../packages/norikv-server/test/end-to-end/launch-cluster.js';
import { type RunningNode, startNode } from '../running-node.js';
import { root } from '../workspace.js';
import { CASES, SCRIPTED_CASES } from './cases.js';
import { CLIENTS, type TestedClient } from './clients.js';
import { startScriptedNode } from './scripted-node.js';
import { type Answer, ownKeys, readable, Testee } from './testee.js';

const scratch = mkdtempSync(join(tmpdir(), 'nori-clients-'));
const PREPARE_MS = 600_000;
const PUTS = 300;
const CALLERS = 16;

const has = (tool: string): boolean => {
  try {
    execFileSync('sh', ['-c', `command -v ${tool}`], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
};

/** Whether it can be tested here. What CI lacks is a failure there. */
const isTestable = ({ tools }: TestedClient): boolean => process.env.CI !== undefined || tools.every(has);

let node: RunningNode;

beforeAll(async () => {
  node = await startNode(join(scratch, 'alone'));
  for (const { prepare } of CLIENTS.filter(isTestable)) {
    if (prepare !== undefined) execFileSync(prepare[0]!, prepare.slice(1), { cwd: root, stdio: ['ignore', 2, 2] });
  }
}, PREPARE_MS);

afterAll(async () => {
  await node.stop();
  rmSync(scratch, { recursive: true, force: true });
});

describe.each(CLIENTS)('$name', (client) => {
  const { testee: command, without = [] } = client;

  test.skipIf(!isTestable(client))('does all that the list of cases asks for', async () => {
    const testee = new Testee(command, root, [node.address]);
    for (const { name, steps } of CASES) {
      if (steps.some(({ tell }) => without.includes(tell.op))) continue;
      const versions = new Map<string, string>();
      for (const { tell, gives = {}, fails, as } of steps) {
        const answer = await testee.tell(ownKeys(tell, client.name), versions);
        const what = `${name}: ${JSON.stringify(tell).slice(0, 200)}`;
        expect(answer.error?.code, `${what}: ${answer.error?.message}`).toBe(fails);
        const expected = Object.fromEntries(
          Object.entries(gives).map(([field, each]) => {
            if (typeof each === 'string' && each.startsWith('$')) return [field, versions.get(each.slice(1))];
            return [field, field === 'entries' ? (each as string[]).map((key) => `${client.name} ${key}`) : each];
          }),
        );
        expect(readable(answer), what).toMatchObject(expected);
        if (as !== undefined) versions.set(as, answer.version as string);
      }
    }
    expect(await testee.end()).toMatchObject({ code: 0 });
  });

  test.skipIf(!isTestable(client))('handles sparse scan pages and writes with an unknown outcome', async () => {
    const scripted = await startScriptedNode();
    const testee = new Testee(command, root, [scripted.address]);
    try {
      for (const { name, steps } of SCRIPTED_CASES) {
        const answers = await Promise.all(steps.map(({ tell }) => testee.tell(tell)));
        for (const [at, { tell, gives = {}, fails }] of steps.entries()) {
          const answer = answers[at]!;
          const what = `${name}: ${JSON.stringify(tell)}: ${answer.error?.message}`;
          expect(answer.error?.code, what).toBe(fails);
          expect(readable(answer), what).toMatchObject(gives);
        }
      }
    } finally {
      await testee.end();
      await scripted.stop();
    }
  });

  test.skipIf(!isTestable(client))('a call ends in time where no node answers', async () => {
    const testee = new Testee(command, root, [`127.0.0.1:${await freePort()}`]);
    const startedMs = performance.now();
    const { error } = await testee.tell({ op: 'get', key: 'a', timeoutMs: 500 });
    expect(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ENDED']).toContain(error?.code);
    expect(performance.now() - startedMs).toBeLessThan(20_000);
    await testee.end();
  });
});

test('writes are done once, and all, while one of three nodes is killed', { timeout: PREPARE_MS }, async () => {
  const plan = await planCluster(join(scratch, 'three'), 3);
  const nodes: LaunchedNode[] = await Promise.all([1, 2, 3].map((number) => launchMember(plan, number)));
  try {
    const addresses = nodes.map(({ rpc }) => rpc);
    const testees = CLIENTS.filter(isTestable).map((client) => ({
      name: client.name,
      testee: new Testee(client.testee, root, addresses),
    }));
    const failures: string[] = [];
    let done = 0;
    const killed = (async () => {
      while (done < (PUTS * testees.length) / 3) await new Promise((resolve) => setTimeout(resolve, 20));
      await nodes[2]!.kill();
    })();
    await Promise.all(
      testees.map(async ({ name, testee }) => {
        let at = 0;
        const caller = async () => {
          while (at < PUTS) {
            const key = `${name} ${at++}`;
            // On condition that there is no such key: a write that is repeated and done twice would fail.
            let answer: Answer;
            for (;;) {
              answer = await testee.tell({ op: 'put', key, value: key, ifAbsent: true, timeoutMs: 30_000 });
              // Where two nodes that live take too long to find each other. It was not done, and callers are to try again.
              if (answer.error?.code !== 'QUORUM_UNAVAILABLE') break;
              await new Promise((resolve) => setTimeout(resolve, 100));
            }
            done++;
            if (answer.error !== undefined) failures.push(`${key}: ${answer.error.code} ${answer.error.message}`);
          }
        };
        await Promise.all(Array.from({ length: CALLERS }, caller));
      }),
    );
    await killed;
    expect(failures).toEqual([]);
    for (const { name, testee } of testees) {
      const keys = Array.from({ length: PUTS }, (_, i) => `${name} ${i}`);
      for (const key of keys) expect(readable(await testee.tell({ op: 'get', key }))).toMatchObject({ value: key });
      expect(await testee.end()).toMatchObject({ code: 0 });
    }
  } finally {
    await Promise.all(nodes.map((each) => each.kill()));
  }
});
