// A snapshot, a backup and a watch through loopback proxies that add a round trip of 60 ms.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { FaultProxy, freePorts as freeRange } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { freePorts, startProcess, stopServers, until } from '../cluster/servers.mjs';
import { mibPerSecond } from '../figures.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

const NORIKV = fileURLToPath(new URL('../../../packages/norikv-server/bin/norikv.js', import.meta.url));
const MIB = 2 ** 20;
const ROUND_TRIP_MS = 60;
/** The default of `snapshot-mb-per-s`, and of a backup's `--max-mb-per-s`. */
const LIMIT_MIB = 32;
const VALUE_BYTES = 64 * 1024;
/** Smaller chunks are taken for heartbeats and requests. */
const BULK_BYTES_MIN = 16 * 1024;

/** A proxy that measures the bulk data through it, from its first to its last chunk. */
const openLink = async (target) => {
  const seen = { bytes: 0, firstMs: 0, lastMs: 0 };
  const onBytes = ({ length }) => {
    if (length < BULK_BYTES_MIN || proxy.link().delayMs === 0) return;
    seen.bytes += length;
    seen.lastMs = performance.now();
    seen.firstMs ||= seen.lastMs;
  };
  const proxy = await FaultProxy.open({ onBytes });
  proxy.target = target;
  proxy.link().windowBytes = 16 * MIB;
  return { proxy, seen };
};

const rateOf = ({ bytes, firstMs, lastMs }) => (1000 * bytes) / MIB / (lastMs - firstMs);

const planNode = async (name, dir) => {
  const [rpc, peer, gossip, http] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const links = { rpc: await openLink(rpc), peer: await openLink(peer) };
  const flags = [
    ...['start', '--node-id', name, '--data-dir', join(dir, name), '--log-level', 'warn', '--history-mb', '1024'],
    ...['--rpc-addr', rpc, '--peer-addr', peer, '--gossip-addr', gossip, '--http-addr', http],
    ...['--rpc-advertise', links.rpc.proxy.address, '--peer-advertise', links.peer.proxy.address],
  ];
  const get = (path) =>
    fetch(`http://${http}${path}`).then(
      (response) => response.text(),
      () => '',
    );
  return { links, gossip, get, start: (more) => startProcess(name, NORIKV, [...flags, ...more]) };
};

/** Returns a cursor from before the writes. */
const load = async (db, mib) => {
  const feed = db.watch({ prefix: '' });
  const { cursor } = (await feed.next()).value;
  await feed.return();
  for (let at = 0; at < mib; at++) {
    await Promise.all(
      Array.from({ length: MIB / VALUE_BYTES }, (_, i) => db.put(`${at}:${i}`, randomBytes(VALUE_BYTES))),
    );
  }
  return cursor;
};

const replay = async (db, cursor, mib) => {
  const seen = { bytes: 0, firstMs: 0 };
  for await (const { changes } of db.watch({ prefix: '', cursor })) {
    seen.firstMs ||= performance.now();
    seen.bytes += changes.length * VALUE_BYTES;
    if (seen.bytes >= mib * MIB) break;
  }
  return rateOf({ ...seen, lastMs: performance.now() });
};

/** One node with one Raft group grows to three, and sends its two snapshots one after the other. */
const measure = ({ mib }, workers) =>
  inEmptyDirectory('cluster', async (dir) => {
    const nodes = await Promise.all(['n1', 'n2', 'n3'].map((name) => planNode(name, dir)));
    const [first, ...others] = nodes;
    const proxies = nodes.flatMap(({ links }) => [links.rpc.proxy, links.peer.proxy]);
    const endpoint = first.links.rpc.proxy.address;
    const joining = ['--join', first.gossip];
    const [low] = await freeRange(3 * workers, { consecutive: true });
    const workerFlags = ['--workers', `${workers}`, '--worker-ports', `${low}-${low + 3 * workers - 1}`];
    let db;
    try {
      const servers = [first.start([...joining, '--expect', '1', '--replication-groups', '1', ...workerFlags])];
      await until('the first node is ready', servers, async () => (await first.get('/readyz')) === 'ok\n');
      db = await NoriClient.connect({ endpoints: [endpoint], timeoutMs: 60_000 });
      const cursor = await load(db, mib);
      for (const proxy of proxies) proxy.link().delayMs = ROUND_TRIP_MS / 2;
      servers.push(...others.map((node) => node.start(joining)));
      for (const node of others) {
        const isInstalled = async () => /snapshots_installed_total{.*of="shard".*} 1/.test(await node.get('/metrics'));
        await until('the snapshot is installed', servers, isInstalled);
      }
      const snapshot = Math.min(...others.map(({ links }) => rateOf(links.peer.seen)));
      if (workers > 1) return { snapshot };
      const endpoints = nodes.map(({ links }) => links.rpc.proxy.address).join();
      await promisify(execFile)(NORIKV, ['backup', join(dir, 'backup'), '--endpoints', endpoints]);
      const backup = rateOf(nodes.map(({ links }) => links.rpc.seen).sort((a, b) => b.bytes - a.bytes)[0]);
      const watches = [];
      for (const _ of nodes) watches.push(await replay(db, cursor, mib));
      return { snapshot, backup, watches };
    } finally {
      await db?.close();
      stopServers();
      await Promise.all(proxies.map((proxy) => proxy.close()));
    }
  });

/** @type {(what: string, figure: string, floor: number) => import('../runner/rows.mjs').Row} */
const limited = (what, figure, floor) => ({
  what,
  figure,
  format: mibPerSecond,
  floor: floor * LIMIT_MIB,
  goal: 0.95 * LIMIT_MIB,
});

/** @type {import('../runner/rows.mjs').Suite} */
export const longLink = {
  about: 'A snapshot, a backup and a watch at a round trip of 60 ms',
  full: { rounds: 1, mib: 320 },
  quick: { mib: 96 },
  workloads: [
    {
      id: 'transfers',
      measure: (_, plan) => measure(plan, 1),
      rows: [
        limited('one snapshot at 60 ms', 'snapshot', 0.8),
        limited('a backup from one node', 'backup', 0.8),
        { what: 'the slowest of three watches', figure: ({ watches }) => Math.min(...watches), format: mibPerSecond },
      ],
    },
    {
      id: 'workers',
      measure: (_, plan) => measure(plan, 8),
      rows: [limited('one snapshot from eight workers', 'snapshot', 0.9)],
    },
  ],
};
