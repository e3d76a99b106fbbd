import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { NodeCapabilities } from '../../domain/cluster/capabilities.js';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { type EncryptionStatus, type KeyUsage, NO_KEY } from '../../ports/encryption.js';
import type { ClusterMember } from '../../ports/monitoring.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import type { Condition } from './condition.js';
import { isReleased } from './old-keys.js';
import { PeerPoller } from './peer-poller.js';

/** Samples are 2 s apart, so this polls at every second one. */
const POLL_INTERVAL_MS = 3_000;
/** A peer whose last report is older is silent. */
const CURRENT_MS = 6_500;

/** The status of a node that was started without keys. */
export const NOT_ENCRYPTED: EncryptionStatus = { currentKeyId: NO_KEY, keys: [], oldKeys: [] };

export interface EncryptionMonitorDependencies {
  readonly nodeId: string;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly meter: Meter;
  readonly currentKeyId: string;
  readonly usage: () => readonly KeyUsage[];
  /** Empty until the node knows its cluster. */
  readonly members: () => readonly Pick<ClusterMember, 'nodeId' | 'state'>[];
  readonly calls: () => PeerCalls | undefined;
}

/**
 * Decides whether the cluster still needs this node's old keys. Only nodes with keys run it.
 *
 * Invariant: a key is released only while every member is alive, is connected, and has just reported that its data
 * directory opens without that key. The verdict is computed for each request, and never stored.
 */
export class EncryptionMonitor {
  readonly #deps: EncryptionMonitorDependencies;
  readonly #poller: PeerPoller;
  /** By member. */
  readonly #reports = new Map<string, { readonly atMs: number; readonly status: EncryptionStatus | undefined }>();

  constructor(deps: EncryptionMonitorDependencies) {
    this.#deps = deps;
    this.#poller = new PeerPoller(deps.clock, POLL_INTERVAL_MS, (nodeId, report) => {
      if (report === undefined) this.#reports.delete(nodeId);
      else this.#reports.set(nodeId, { atMs: deps.clock.monotonic(), status: report.encryption });
    });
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
    const { nodeId: self, clock, members, calls } = this.#deps;
    const all = members();
    if (!all.some(({ nodeId }) => nodeId === self)) return [[self, undefined]];
    const connected = new Set<string>(calls()?.reachable());
    return all.map(({ nodeId, state }) => {
      if (nodeId === self) return [nodeId, own];
      const report = this.#reports.get(nodeId);
      const isCurrent = report !== undefined && clock.monotonic() - report.atMs <= CURRENT_MS;
      return [nodeId, isCurrent && state === 'alive' && connected.has(nodeId) ? report.status?.keys : undefined];
    });
  }

  /** Polls the peers if it is time, updates the gauges, and returns the health conditions. */
  sample(): Condition[] {
    this.#poller.poll(this.#deps.calls());
    const status = this.status();
    this.#export(status);
    return [...filesRemain(status), ...this.#nodesDiffer()];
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

  /** The message is the same on all nodes, so that a cluster-wide list shows it once. */
  #nodesDiffer(): Condition[] {
    if (this.#deps.currentKeyId === NO_KEY) return [];
    const plain = [...this.#reports].flatMap(([id, { status = NOT_ENCRYPTED }]) =>
      status.currentKeyId === NO_KEY ? id : [],
    );
    return plain.length === 0 ? [] : [encryptionDiffers(plain)];
  }
}

const encryptionDiffers = (plain: string[]): Condition => ({
  code: 'ENCRYPTION_DIFFERS',
  subject: '',
  isCritical: false,
  message: `Encryption at rest is off on ${distinctHosts(plain.sort()).join(', ')}, and on elsewhere.`,
  advice: 'Finish the rolling restart. A node without an encryption key stores its replicas in plaintext.',
});

/** The conditions of a node that was started without keys, and so polls no peers. */
export const keylessConditions = (
  nodeId: string,
  members: Iterable<{ readonly capabilities: NodeCapabilities }>,
): Condition[] => {
  for (const { capabilities } of members) {
    if (capabilities.keyUse === 'encrypted') return [encryptionDiffers([nodeId])];
  }
  return [];
};

const filesRemain = ({ currentKeyId, keys }: EncryptionStatus): Condition[] =>
  keys
    .filter(({ keyId, bytes }) => keyId !== currentKeyId && bytes > 0)
    .map(({ keyId }) => ({
      code: keyId === NO_KEY ? 'PLAINTEXT_REMAINS' : 'OLD_KEY_IN_USE',
      subject: keyId,
      isCritical: false,
      message: `This node still has files ${keyId === NO_KEY ? 'in plaintext' : `under the encryption key ${keyId}`}.`,
      advice:
        'It rewrites them in the background while the disk has room for a copy of a log segment or table, ' +
        'and `norikv status` shows the rest. ' +
        'If that stops shrinking, look for a full disk, a damaged replica or a stray file in the data directory.',
    }));
