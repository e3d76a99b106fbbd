// Fills the ports of a node that has few open files, and writes through it meanwhile.

import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { connect } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { expect, onTestFinished } from 'vitest';

export const FILES_MAX = 256;
export const WITH_FEW_FILES = { wrapper: ['/bin/sh', '-c', `ulimit -n ${FILES_MAX} && exec "$@"`, 'sh'] };
export const SMALL_FILES = ['--memtable-mb', '4', '--log-segment-mb', '4', '--ballast-mb', '0'];
export const WAIT = { timeout: 60_000, interval: 200 };

export const openFilesOf = (pid) => readdirSync(`/proc/${pid}/fd`).length;
export const portOf = (address) => Number(address.split(':').at(-1));

/** Reads the node's pages over one connection, which it opens now. */
export const observe = async (node) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const read = (path) =>
    new Promise((resolve, reject) => {
      get({ host: '127.0.0.1', port: portOf(node.http), path, agent }, (response) =>
        resolve(response.toArray().then((chunks) => chunks.join(''))),
      ).once('error', reject);
    });
  await read('/livez');
  // The node closes an idle connection, and its full port would refuse the next one.
  const keepAlive = setInterval(() => read('/livez').catch(() => {}), 10_000);
  onTestFinished(() => clearInterval(keepAlive));
  const health = async () => JSON.parse(await read('/health'));
  return {
    health,
    refusals: async () =>
      (await health()).problems
        .filter(({ code }) => code === 'CONNECTIONS_REFUSED')
        .map(({ message }) => message)
        .join(' '),
    metric: async (name) => {
      const series = [...(await read('/metrics')).matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)`, 'gm'))];
      expect(series, name).not.toEqual([]);
      return series.reduce((sum, [, value]) => sum + Number(value), 0);
    },
  };
};

/**
 * Keeps `count` idle connections to each port, and replaces the closed ones every second.
 * @param ports those with `isHttp` get one request, and those with `ca` use TLS
 * @returns a function that closes them
 */
export const fill = (ports, count) => {
  const held = ports.map(() => new Set());
  // A context for each connection would keep this process too busy for the test's own client.
  const contexts = ports.map(({ ca }) => ca && createSecureContext({ ca }));
  const topUp = () => {
    for (const [at, { isHttp, ca, ...target }] of ports.entries()) {
      while (held[at].size < count) {
        const socket = (ca ? connectTls : connect)({ host: '127.0.0.1', secureContext: contexts[at], ...target });
        held[at].add(socket);
        socket
          .on('error', () => {})
          .on('close', () => held[at].delete(socket))
          .resume();
        if (isHttp) socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n');
      }
    }
  };
  topUp();
  const timer = setInterval(topUp, 1000);
  const release = () => {
    clearInterval(timer);
    for (const sockets of held) for (const socket of sockets) socket.destroy();
  };
  onTestFinished(release);
  return release;
};

export const clientPortsOf = (node, tls = {}) =>
  [node.rpc, node.http].map((address) => ({ port: portOf(address), isHttp: true, ...tls }));

export const writeAndRead = async (client, mib) => {
  const value = randomBytes(32 * 1024);
  const rounds = Array.from({ length: mib }, (_, round) => Array.from({ length: 32 }, (_, at) => `${at}:${round}`));
  for (const keys of rounds) await Promise.all(keys.map((key) => client.put(key, value, { timeoutMs: 60_000 })));
  for (const keys of rounds) {
    const entries = await Promise.all(keys.map((key) => client.get(key, { timeoutMs: 60_000 })));
    expect(entries.every((entry) => value.equals(entry.value))).toBe(true);
  }
};
