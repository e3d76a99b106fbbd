// Which nodes may join a cluster. A node that is refused exits with one line that gives the reason and the remedy.
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Swim } from 'nori-swim';
import { sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { beforeEach, describe, expect, test } from 'vitest';
import { STARTUP_EXIT } from '../../src/cli/failure.js';
import { encodeDescriptor, type NodeDescriptor, PROTOCOL_VERSION } from '../../src/domain/cluster/node-descriptor.js';
import type { StartupErrorCode } from '../../src/domain/startup-error.js';
import { LaunchError, type NodeProcess } from '../node-process.js';
import { NO_BALLAST, ServerCluster, type StartOptions } from './server-cluster.js';

let cluster: ServerCluster;

beforeEach(async () => {
  cluster = await ServerCluster.create({ nodes: 2, plain: true, newPorts: true, args: NO_BALLAST });
});

interface Start extends StartOptions {
  /** The node's number, which selects its gossip address and its default ID. */
  readonly at: number;
}

/** By default the node joins through n1. */
const start = ({ at, ...options }: Start): Promise<NodeProcess> => cluster.startNode(at, { join: [1], ...options });

/** Checks that the exit code is the documented one for the line's error code, and returns the line. */
const withExit = (exit: number | null, line: string): string => {
  const [, code = ''] = /^norikv: (\w+): /.exec(line) ?? [];
  expect(exit, line).toBe(STARTUP_EXIT[code as StartupErrorCode]);
  return line;
};

/** The last log line of a node that must be refused before it is ready. */
const refusal = async (what: Start): Promise<string> => {
  const error = await start(what).then(
    () => undefined,
    (failure: unknown) => failure,
  );
  expect(error).toBeInstanceOf(LaunchError);
  return withExit((error as LaunchError).code, (error as LaunchError).stderr.trim().split('\n').at(-1)!);
};

/** Like {@link refusal}, for a node that may be ready for a moment first. */
const lateRefusal = async (what: Start): Promise<string> => {
  const { code, log } = await start(what).then(
    async (node) => ({ code: (await node.exited).code, log: node.log }),
    (failure: LaunchError) => ({ code: failure.code, log: failure.stderr }),
  );
  return withExit(code, log.trim().split('\n').at(-1)!);
};

const nodeStates = async (node: NodeProcess): Promise<string[]> => {
  const view = (await (await fetch(`${node.http}/meta/cluster`)).json()) as {
    nodes: { nodeId: string; state: string }[];
  };
  return view.nodes.map(({ nodeId, state }) => `${nodeId} ${state}`);
};

/** Whether the meta state of `node` has registered the latest start of `other`. */
const knowsStart = async (node: string, other: string): Promise<boolean> => {
  const { start: last } = JSON.parse(await readFile(join(cluster.dir, other, 'NORIKV'), 'utf8')) as {
    start: { id: string };
  };
  return (await readFile(join(cluster.dir, node, 'store-0', 'meta'))).includes(last.id);
};

const until = (what: string, holds: () => Promise<boolean>) => cluster.until(what, holds, 20_000);

describe('a running cluster', { timeout: 90_000 }, () => {
  let first: NodeProcess;

  beforeEach(async () => {
    first = await start({ at: 1, expect: 1 });
  });

  test('admits a new node, which can restart without --join', async () => {
    const second = await start({ at: 2 });
    await until('both know of each other', async () => {
      const seen = await Promise.all([first, second].map(nodeStates));
      return seen.every((states) => states.join() === 'n1 alive,n2 alive');
    });
    const client = await NoriClient.connect({ endpoints: [second.rpc] });
    await client.put('key', 'value');
    expect(new TextDecoder().decode((await client.get('key'))!.value)).toBe('value');
    await client.close();
    expect(await second.stop()).toBe(0);
    await until('it is known to have left', async () => (await nodeStates(first)).includes('n2 left'));
    await start({ at: 3, id: 'n2', join: [] });
    await until('it is back', async () => (await nodeStates(first)).includes('n2 alive'));
  });

  test('refuses a node whose id is in use', async () => {
    const line = await refusal({ at: 2, id: 'n1', dataDir: 'other' });
    expect(line).toMatch(/^norikv: NODE_ID_IN_USE: .*n1.*--node-id/);
    expect(await nodeStates(first)).toEqual(['n1 alive']);
  });

  test('refuses a blank directory under the id of a running member', async () => {
    await start({ at: 2 });
    const line = await refusal({ at: 3, id: 'n2', dataDir: 'blank' });
    expect(line).toMatch(/^norikv: NODE_ID_IN_USE: .*n2.*--node-id/);
    expect(await nodeStates(first)).toEqual(['n1 alive', 'n2 alive']);
    // The refused directory is still blank, so it can join under a new id.
    await start({ at: 4, id: 'n3', dataDir: 'blank' });
  });

  test('keeps refusing an outdated copy of one directory, and accepts a restore of all nodes', async () => {
    const backup = (from: string, to: string) =>
      cp(join(cluster.dir, from), join(cluster.dir, to), { recursive: true });
    await (await start({ at: 2 })).stop();
    await first.stop();
    await Promise.all([backup('n1', 'all1'), backup('n2', 'all2'), backup('n2', 'old2')]);
    first = await start({ at: 1 });
    const second = await start({ at: 2 });
    await until('the cluster knows of its start', () => knowsStart('n1', 'n2'));
    await second.stop();
    for (let i = 0; i < 2; i++) {
      const line = await lateRefusal({ at: 2, dataDir: 'old2' });
      expect(line).toMatch(/^norikv: DATA_OUTDATED: .*older copy.*an empty one/);
    }
    await first.stop();
    first = await start({ at: 1, dataDir: 'all1' });
    await start({ at: 2, dataDir: 'all2' });
    await until('both are there', async () => (await nodeStates(first)).includes('n2 alive'));
    const client = await NoriClient.connect({ endpoints: [first.rpc] });
    await client.put('key', 'value');
    await client.close();
  });

  test('accepts a node whose NORIKV file was restored from a backup', async () => {
    const startSecond = () => start({ at: 2 });
    const isBack = async () => (await nodeStates(first)).includes('n2 alive');
    const identity = join(cluster.dir, 'n2', 'NORIKV');
    await (await startSecond()).stop();
    await cp(identity, join(cluster.dir, 'backup'));
    const second = await startSecond();
    await until('it knows that the cluster knows of its start', () => knowsStart('n2', 'n2'));
    await second.stop();
    await cp(join(cluster.dir, 'backup'), identity);
    const restored = await startSecond();
    await until('it is back with the older file', isBack);
    const client = await NoriClient.connect({ endpoints: [restored.rpc] });
    await client.put('key', 'value');
    await client.close();
    await sleep(2000);
    expect(restored.log).not.toContain('DATA_OUTDATED');
  });

  test('refuses a node that has lost its store, also while it waits for the cluster', async () => {
    const second = { at: 2 };
    await (await start(second)).stop();
    await rm(join(cluster.dir, 'n2', 'store-0'), { recursive: true });
    expect(await refusal(second)).toMatch(/^norikv: DATA_OUTDATED: /);
  });

  test('refuses a node of another cluster', async () => {
    const other = await start({ at: 2, join: [2], expect: 1 });
    await other.stop();
    const line = await refusal({ at: 2 });
    expect(line).toMatch(/^norikv: CLUSTER_MISMATCH: .*n2 belongs to cluster [0-9a-f]{32}, but node n1 .*--join/);
    expect(line).toMatch(/ started alone .* empty its directory/);
    expect(line).toMatch(/restored, .* stop node n1 /);
  });
});

describe('a bootstrapping node refuses a peer with', { timeout: 30_000 }, () => {
  const meet = async (fields: Partial<NodeDescriptor>, groups?: number): Promise<string> => {
    const args = ['--replication-groups', String(groups ?? 'auto')];
    const full: NodeDescriptor = {
      ...{
        protocolVersion: PROTOCOL_VERSION,
        shardCount: 1024,
        groups: 1024,
        phase: 'blank',
        clusterId: '',
        members: '',
      },
      ...{ version: '', http: '', stores: [] },
      ...fields,
    };
    const swim = await Swim.start({
      id: 'z9',
      bind: cluster.gossip(2),
      cluster: 'norikv',
      metadata: encodeDescriptor(full),
    });
    try {
      return await refusal({ at: 1, join: [2, 1], expect: 2, args });
    } finally {
      await swim.close();
    }
  };

  test('another protocol version', async () => {
    expect(await meet({ protocolVersion: 99 })).toMatch(/^norikv: PROTOCOL_MISMATCH: .*z9.*99/);
  });

  test('another number of shards', async () => {
    expect(await meet({ shardCount: 64 })).toMatch(/^norikv: SHARD_COUNT_MISMATCH: .*z9.*64/);
  });

  test('another number of Raft groups', async () => {
    expect(await meet({ groups: 7 }, 24)).toMatch(/^norikv: BOOTSTRAP_REFUSED: .*z9.* 7 .*--replication-groups/);
  });

  test('more Raft groups than its default may rise to', async () => {
    expect(await meet({ groups: 100 })).toMatch(/^norikv: BOOTSTRAP_REFUSED: .*z9.* 100 .*--replication-groups/);
  });
});
