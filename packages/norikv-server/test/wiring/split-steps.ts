// Holds a split at one of its steps, on a virtual cluster. Each hold ends with its test at the latest.
import type { MemoryOperation } from 'nori-io/memory';
import { onTestFinished, vi } from 'vitest';
import { MetaClient } from '../../src/core/meta/meta-client.js';
import { SplitParticipant } from '../../src/core/split/split-participant.js';
import { ONLY_GROUP } from '../../src/domain/cluster/split-state.js';
import { text } from '../core/fixture.js';
import type { SplitCluster } from './split-cluster.js';
import type { VirtualNode } from './virtual-cluster.js';

/** Replaces a method until the end of the test, or until the returned function is called. */
export const around = (object, method: string, replacement): (() => void) => {
  const original = object[method];
  const spy = vi.spyOn(object, method).mockImplementation(function (...args) {
    return replacement.call(this, () => original.apply(this, args), ...args);
  });
  const restore = (): void => spy.mockRestore();
  onTestFinished(restore);
  return restore;
};

/** Begins a split, and resolves when the copies are complete. No replica is sealed before `release`. */
export const holdBeforeSeal = async (cluster: SplitCluster) => {
  const participants = new Set<SplitParticipant>();
  const release = around(SplitParticipant.prototype, 'survey', async function (survey) {
    const readiness = await survey();
    if (readiness.isReady) participants.add(this);
    return { ...readiness, isReady: false };
  });
  await cluster.begin();
  await cluster.until(() => participants.size === cluster.running.length);
  return { participants: [...participants], release };
};

/**
 * Begins a split, and resolves when all replicas have reported. No outcome is proposed before `commit`, which proposes
 * the commit of that attempt, and resolves with whether the meta group has accepted it.
 */
export const holdBeforeCommit = async (cluster: SplitCluster) => {
  let held: { readonly attempt: number } | undefined;
  const release = around(MetaClient.prototype, 'propose', (propose, command) => {
    if (command.type === 'commit-split') held = command;
    const isOutcome = command.type === 'commit-split' || command.type === 'abort-split';
    return isOutcome ? Promise.reject(new Error('The outcome is held.')) : propose();
  });
  await cluster.begin();
  await cluster.until(() => held !== undefined, 5);
  const commit = async (id = 'n1'): Promise<boolean> => {
    const { metaClient } = cluster.nodes[id].parts.cluster;
    release();
    return (await cluster.settle(metaClient.propose(held, 20_000))).result.ok;
  };
  return { commit };
};

/** Holds the node's file operations that match, until the returned function is called. */
export const holdFiles = ({ disk }: VirtualNode, matches: (operation: MemoryOperation) => boolean): (() => void) => {
  const { onOperation } = disk;
  let release!: () => void;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  disk.onOperation = (operation) => (matches(operation) ? released : onOperation(operation));
  return () => {
    disk.onOperation = onOperation;
    release();
  };
};

export const isSealed = ({ parts }: VirtualNode): boolean =>
  parts.opened?.log.control(ONLY_GROUP)?.group.applyState === 'paused';

export const leaderOf = (cluster: SplitCluster): string =>
  Object.keys(cluster.nodes).find((id) => cluster.nodes[id].parts.opened.store.leads(ONLY_GROUP));

/** What the node's replicas store, expired keys included, as sorted lines. */
export const storedOn = async ({ parts }: VirtualNode): Promise<string[]> => {
  const { store } = parts.opened;
  const cursor = store.storage.cursor();
  const lines: string[] = [];
  for (const group of store.activeGroups()) {
    for (cursor.seek(group, undefined); ; cursor.next()) {
      for (; cursor.isSuspended; cursor.resume()) await cursor.pendingRead;
      if (!cursor.valid) break;
      const { value, term, index, expiresAtMs } = cursor.entry();
      lines.push(`${text(cursor.key())} = ${text(value)} (${term}.${index}, expiry ${expiresAtMs})`);
    }
  }
  cursor.close();
  return lines.sort();
};

export const keysOn = async (node: VirtualNode): Promise<string[]> =>
  (await storedOn(node)).map((line) => line.slice(0, line.indexOf(' = ')));
