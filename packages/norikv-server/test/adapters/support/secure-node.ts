// A single node with TLS in this process, with its data in memory.
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { type Clock, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { onTestFinished } from 'vitest';
import { loadConfig } from '../../../src/config/load.js';
import type { NodeConfig } from '../../../src/config/node-config.js';
import { startNode } from '../../../src/node.js';
import { directoryWith, type Files, ROOT_TOKEN, recordedLog } from './certs-dir.js';

const FLAGS = {
  ...{ 'data-dir': '/data', 'rpc-addr': '127.0.0.1:0', 'http-addr': '127.0.0.1:0' },
  ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0' },
};

/** Starts a node that runs until the end of the test. Its modes are left to their defaults, as an embedder may. */
export const startSecureNode = async (files: Files, settings: Partial<NodeConfig> = {}, clock: Clock = systemClock) => {
  const { tls: _, auth: __, ...base } = (await loadConfig({ flags: FLAGS, env: {}, readText: async () => '' })).config;
  const certsDir = directoryWith(files);
  const fs = new MemoryFileSystem();
  const { logger, lines } = recordedLog();
  const node = await startNode({ ...base, certsDir, ...settings }, { logger, fs, clock, executor: inlineExecutor(fs) });
  onTestFinished(() => node.stop('the test is over'));
  const options = { ca: files['ca.crt'] as string, agent: false, headers: { authorization: `Bearer ${ROOT_TOKEN}` } };
  /** Gets a path as root over HTTPS. */
  const read = (path: string): Promise<string> =>
    new Promise((resolve, reject) => {
      get(`https://${node.httpAddress}${path}`, options, (response) => resolve(text(response))).on('error', reject);
    });
  return { node, certsDir, lines, read };
};
