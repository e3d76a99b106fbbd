import type { Meter } from 'nori-observe';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { type EncryptionStatus, type KeyUsage, NO_KEY } from '../../ports/encryption.js';
import type { MemberFacts, OwnFinding } from '../../ports/health.js';
import type { ClusterMember } from '../../ports/monitoring.js';
import { isReleased } from './old-keys.js';

/** The status of a node that was started without keys. */
export const NOT_ENCRYPTED: EncryptionStatus = { currentKeyId: NO_KEY, keys: [], oldKeys: [] };

export interface EncryptionMonitorDependencies {
  readonly nodeId: string;
  readonly meter: Meter;
  readonly currentKeyId: string;
  readonly usage: () => readonly KeyUsage[];
  /** Empty until the node knows its cluster. */
  readonly members: () => readonly Pick<ClusterMember, 'nodeId' | 'state'>[];
  /** Of the linked peers. */
  readonly facts: () => ReadonlyMap<string, MemberFacts>;
}

/**
 * Decides whether the cluster still needs this node's old keys. Only nodes with keys run it.
 *
 * Invariant: a key is released only while every member is alive, is linked, and has reported on that connection
 * that its data directory opens without that key. The verdict is computed for each request, and never stored.
 */
export class EncryptionMonitor {
  readonly #deps: EncryptionMonitorDependencies;

  constructor(deps: EncryptionMonitorDependencies) {
    this.#deps = deps;
  }

  status(): EncryptionStatus {
    const { currentKeyId, usage } = this.#deps;
    const keys = usage();
    const old = keys.filter(({ keyId }) => keyId !== currentKeyId && keyId !== NO_KEY);
    const members = old.length === 0 ? [] : this.#usageByMember(keys);
    const nodesWhere = (holds: (used: readonly KeyUsage[] | undefined) => boolean | undefined): string[] =>
      distinctHosts(members.flatMap(([member, used]) => (holds(used) ? member : [])));
    const oldKeys = old.map(({ keyId }) => ({
      keyId,
      neededBy: nodesWhere((used) => used?.some((key) => key.keyId === keyId && key.isNeeded)),
      unknown: nodesWhere((used) => used === undefined),
    }));
    return { currentKeyId, keys, oldKeys };
  }

  #usageByMember(own: readonly KeyUsage[]): [string, readonly KeyUsage[] | undefined][] {
    const { nodeId: self, members } = this.#deps;
    const all = members();
    if (!all.some(({ nodeId }) => nodeId === self)) return [[self, undefined]];
    const facts = this.#deps.facts();
    return all.map(({ nodeId, state }) => {
      if (nodeId === self) return [nodeId, own];
      return [nodeId, state === 'alive' ? facts.get(nodeId)?.encryption?.keys : undefined];
    });
  }

  /** Updates the gauges, and returns the findings. */
  sample(): OwnFinding[] {
    const status = this.status();
    this.#export(status);
    return filesRemain(status);
  }

  #export({ currentKeyId, keys, oldKeys }: EncryptionStatus): void {
    const set = (name: string, key: string, help: string, value: number): void =>
      this.#deps.meter.gauge(name, { key }, { help }).set(value);
    for (const key of new Set([NO_KEY, ...keys.map(({ keyId }) => keyId)])) {
      const bytes = keys.find(({ keyId }) => keyId === key)?.bytes ?? 0;
      const isFree = oldKeys.some((old) => old.keyId === key && isReleased(old));
      set('norikv_encryption_bytes', key, 'Size of the files under an encryption key ID, or in plaintext.', bytes);
      set('norikv_encryption_key_current', key, '1 for the encryption key of new files.', Number(key === currentKeyId));
      const help = '1 while no live data directory needs this old key. Copies and backups may still need it.';
      if (key !== NO_KEY) set('norikv_encryption_key_released', key, help, Number(isFree));
    }
  }
}

const filesRemain = ({ currentKeyId, keys }: EncryptionStatus): OwnFinding[] =>
  keys
    .filter(({ keyId, bytes }) => keyId !== currentKeyId && bytes > 0)
    .map(({ keyId }) => (keyId === NO_KEY ? { kind: 'plaintextRemains' } : { kind: 'filesRemain', keyId }));
