// Three nodes with TLS. The first has two workers and few open files, and idle connections fill all its ports.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { IS_SOAK } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import {
  clientPortsOf,
  FILES_MAX,
  fill,
  observe,
  openFilesOf,
  portOf,
  SMALL_FILES,
  WAIT,
  WITH_FEW_FILES,
  writeAndRead,
} from './file-limit.js';
import { ServerCluster } from './server-cluster.js';
import { fetchText } from './worker-nodes.js';

const IDS = ['n1', 'n2', 'n3'];

test.skipIf(process.platform !== 'linux').each(IS_SOAK ? ['spread', 'auto'] : ['auto'])(
  'a node whose ports are all full keeps replicating, with leader-placement %s',
  async (placement) => {
    const common = [
      ...[...SMALL_FILES, '--memory-budget', '768MiB', '--replication-groups', '4', '--leader-placement', placement],
      ...['--tls', 'prefer', '--auth', 'off'],
    ];
    const cluster = await ServerCluster.create({ nodes: 3, plain: true, args: common });
    const certsOf = (id = '') => join(cluster.dir, 'certs', id);
    for (const args of [['init'], ...IDS.map((id) => ['node', id, '127.0.0.1'])]) {
      await norikv(['cert', ...args, '--certs-dir', certsOf()]);
    }
    const nodes = await Promise.all(
      IDS.map((id, index) => {
        const limited = index === 0 ? { workers: 2, ...WITH_FEW_FILES } : {};
        return cluster.startNode(index + 1, { args: ['--certs-dir', certsOf(id)], ...limited });
      }),
    );
    const [node] = nodes;
    const ca = readFileSync(join(certsOf('n1'), 'ca.crt'));
    const client = await NoriClient.connect({ endpoints: nodes.map(({ rpc }) => rpc), tls: { ca } });
    onTestFinished(() => client.close());
    await writeAndRead(client, 1);
    const { health, metric, refusals } = await observe(node);
    const isDivided = { ready: true, activeGroups: 2, restarts: 0 };
    await expect.poll(health, WAIT).toMatchObject({ workers: [isDivided, isDivided] });
    const supervisorFiles = openFilesOf(node.pid);

    // The peer and gossip ports of worker 0, and the own client port of worker 1.
    const own = [
      ...[cluster.peer(1), cluster.gossip(1)].map((address) => ({ port: Number(address.split(':')[1]) })),
      { port: cluster.workerPorts(1, 'rpc')[1], isHttp: true },
    ];
    const release = fill([...clientPortsOf(node, { ca }), ...own], FILES_MAX);
    for (const port of ['rpc', 'http', 'peer', 'gossip']) await expect.poll(refusals, WAIT).toContain(`${port}-addr`);
    // Every quorum now needs the full node.
    await nodes[2].stop();
    await writeAndRead(client, 16);
    await expect.poll(() => metric('norikv_lsm_flushed_bytes_total'), WAIT).toBeGreaterThan(4 * 2 ** 20);
    expect(node.log).not.toMatch(/EMFILE|too many files|out of open files|has exited/);

    release();
    await expect
      .poll(() => fetchText(`http://127.0.0.1:${portOf(node.http)}/readyz`), WAIT)
      .toMatchObject({ status: 200 });
    await expect.poll(() => openFilesOf(node.pid), WAIT).toBeLessThanOrEqual(supervisorFiles);
  },
  240_000,
);
