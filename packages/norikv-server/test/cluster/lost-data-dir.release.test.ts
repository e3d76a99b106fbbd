// The data directory disappears while the node runs. Its open files would accept writes that no restart could find.
import { cp, rename, rm, symlink } from 'node:fs/promises';
import { platform } from 'node:os';
import { join } from 'node:path';
import { freePort } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';

let dir: Awaited<ReturnType<typeof temporaryDir>>;
let data: string;
let node: NodeProcess;

beforeEach(async () => {
  dir = await temporaryDir();
  data = join(dir.path, 'data');
  node = await launchNode(data);
  const client = await NoriClient.connect({ endpoints: [node.rpc] });
  await client.put('key', 'value');
  await client.close();
});
afterEach(async () => {
  await node.kill();
  await dir.remove();
});

const lastLine = (): string => node.log.trim().split('\n').at(-1)!;

describe.skipIf(platform() === 'win32')('a node ends with exit code 4 and names its data directory when', () => {
  const losses: Record<string, () => Promise<unknown>> = {
    'it was deleted': () => rm(data, { recursive: true, maxRetries: 5 }),
    'a backup was put in its place': async () => {
      await rename(data, `${data}.old`);
      await cp(`${data}.old`, data, { recursive: true, filter: (source) => !source.endsWith('.sock') });
    },
    'the folder of the log was moved to another disk': async () => {
      const log = join(data, 'store-0/raft');
      await cp(log, join(dir.path, 'raft'), { recursive: true });
      await rm(log, { recursive: true });
      await symlink(join(dir.path, 'raft'), log);
    },
    'the folder of the tables was deleted': () => rm(join(data, 'store-0/tables'), { recursive: true }),
  };
  test.each(Object.entries(losses))('%s', async (_, lose) => {
    await lose();
    expect(await node.exited).toMatchObject({ code: 4, signal: null });
    expect(lastLine()).toContain(`norikv: DATA_DIR_LOST: The data directory ${data} is gone`);
  });
});

test.skipIf(platform() === 'win32')(
  'a node that is stopped after its data was deleted reports DATA_DIR_LOST',
  async () => {
    await rm(data, { recursive: true, maxRetries: 5 });
    expect(await node.stop()).toBe(4);
    expect(lastLine()).toContain('DATA_DIR_LOST');
  },
);

test.skipIf(platform() === 'win32')(
  'a node that waits to bootstrap exits when its data directory is deleted',
  async () => {
    const [http, gossip, other] = [await freePort(), await freePort(), await freePort()];
    const waiting = join(dir.path, 'waiting');
    const launched = launchNode(waiting, [
      ...['--node-id', 'n1', '--http-addr', `127.0.0.1:${http}`, '--gossip-addr', `127.0.0.1:${gossip}`],
      ...['--join', `127.0.0.1:${gossip},127.0.0.1:${other}`, '--expect', '2'],
    ]);
    const ended = expect(launched).rejects.toMatchObject({ code: 4, stderr: expect.stringContaining('DATA_DIR_LOST') });
    const isLive = async () => (await fetch(`http://127.0.0.1:${http}/livez`).catch(() => undefined))?.ok;
    await vi.waitUntil(isLive, { timeout: 20_000 });
    await rm(waiting, { recursive: true, maxRetries: 5 });
    await ended;
  },
);
