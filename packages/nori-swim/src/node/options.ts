import { types } from 'node:util';
import type { Meter } from 'nori-observe';
import { wholeMs } from 'nori-observe/option-names';
import { requireLoopback } from '../address.js';
import { checkOptions } from '../check-options.js';
import type { AdmissionPolicy } from '../core/realms.js';
import { SwimError, shown } from '../errors.js';
import type { Address, NodeId } from '../member.js';
import { METADATA_BYTES_MAX, type ProtocolOptions, resolveProtocol } from '../protocol-options.js';
import { CLUSTER_BYTES_MAX, ID_BYTES_MAX, REALM_BYTES_MAX, ZONE_BYTES_MAX } from '../wire/limits.js';
import { isValidId } from '../wire/message-codec.js';
import type { JoinAttempt } from './joins.js';
import type { KeyMismatch } from './key-mismatch.js';
import { checkSeed } from './resolver.js';

/** Options of `Swim.start`. */
export interface SwimOptions {
  /** Unique in the cluster, and the same after a restart: 1 to 128 bytes of UTF-8, no control characters. */
  readonly id: NodeId;
  /** UDP and TCP listen address: `host:port`, IPv6 in brackets. Port 0 picks a free port. Default `127.0.0.1:7449`. */
  readonly bind?: string;
  /**
   * The address that other members use, if it differs from `bind`. Port 0 means the bound port. With a wildcard `bind`,
   * the default is the first external address.
   */
  readonly advertise?: Address;
  /**
   * Members to join through, as `host:port`. All members can have the same list, and start in any order: this node
   * skips itself, and retries each seed while it is not a live member. Default: none.
   */
  readonly seeds?: readonly string[] | undefined;
  /** Interval between those retries, which also cover the seeds of a successful `join`. 0 for none. Default 2,000. */
  readonly seedRetryMs?: number | undefined;
  /**
   * Called when a retry of a seed fails, and for each seed if none responds to `start`. Must not throw. Default: a
   * process warning for a seed that cannot be resolved or refuses this node.
   */
  readonly onSeedError?: ((attempt: JoinAttempt) => void) | undefined;
  /**
   * For members that bind and advertise the same hosts as this one: the bound port for each advertised port. This node
   * contacts them directly instead of through the NAT.
   */
  readonly localPorts?: ReadonlyMap<number, number> | undefined;
  /** Called when a member's probe arrives, which shows that it can reach the advertised address. Must not throw. */
  readonly onProbe?: (from: NodeId) => void;
  /** Failure domain, such as a rack, in up to 64 bytes. Indirect probers are chosen from different zones. */
  readonly zone?: string;
  /** Up to 512 bytes that are gossiped to all members. */
  readonly metadata?: Uint8Array;
  /** Cluster name of up to 64 bytes. Packets with another name are dropped. Default: empty. */
  readonly cluster?: string;
  /** Separates clusters that share a name, and settles id conflicts. Limits `cluster` to 31 bytes. Default none. */
  readonly admission?: AdmissionPolicy;
  /** 32-byte AES-256-GCM keys. The first encrypts, and all decrypt. Default: no encryption. */
  readonly keys?: readonly Uint8Array[];
  /** With keys, whether to encrypt outgoing data. Set it to false in the first step of a rollout. Default true. */
  readonly encryptOutgoing?: boolean;
  /** With keys, whether to drop plaintext. Enable it in the last step of a rollout. Default: `encryptOutgoing`. */
  readonly requireEncrypted?: boolean;
  /** Allows plaintext beyond loopback, where anyone who can reach the port can read and forge gossip. Default false. */
  readonly insecure?: boolean | undefined;
  /**
   * Called when a packet or an exchange fails because keys differ. Any host can cause calls, so limit what you log.
   * Must not throw.
   */
  readonly onKeyMismatch?: (mismatch: KeyMismatch) => void;
  /**
   * File in which the node persists its incarnation and boot number. Without one, it relearns the incarnation from the
   * other members.
   */
  readonly stateFile?: string;
  /** Limit of accepted TCP connections. Further ones are closed at once. Default 256. */
  readonly connectionsMax?: number | undefined;
  /** Protocol parameters. Use the same values on all nodes. */
  readonly protocol?: Partial<ProtocolOptions>;
  /** Default: none. */
  readonly meter?: Meter;
}

const NAMES: readonly string[] = Object.keys({
  id: true,
  bind: true,
  advertise: true,
  seeds: true,
  seedRetryMs: true,
  onSeedError: true,
  localPorts: true,
  onProbe: true,
  zone: true,
  metadata: true,
  cluster: true,
  admission: true,
  keys: true,
  encryptOutgoing: true,
  requireEncrypted: true,
  insecure: true,
  onKeyMismatch: true,
  stateFile: true,
  connectionsMax: true,
  protocol: true,
  meter: true,
} satisfies Record<keyof SwimOptions, true>);

const SEED_RETRY_MS_MAX = 86_400_000;

/** A lone surrogate, which UTF-8 cannot encode. */
const SURROGATE = /\p{Surrogate}/u;

/** {@link SwimOptions} with all defaults. */
export interface ResolvedOptions {
  readonly id: NodeId;
  readonly bind: string;
  readonly advertise: Address | undefined;
  readonly seeds: readonly string[];
  readonly seedRetryMs: number;
  readonly onSeedError: SwimOptions['onSeedError'];
  readonly zone: string;
  readonly metadata: Uint8Array;
  readonly cluster: string;
  readonly admission: AdmissionPolicy | undefined;
  readonly keys: readonly Uint8Array[];
  readonly encryptOutgoing: boolean;
  readonly requireEncrypted: boolean;
  /** The node uses plaintext without `insecure`. */
  readonly isLoopbackOnly: boolean;
  readonly stateFile: string | undefined;
  readonly protocol: ProtocolOptions;
}

/** @throws SwimError SWIM_INVALID_OPTION or SWIM_METADATA_TOO_LARGE */
export function resolveOptions(options: SwimOptions): ResolvedOptions {
  checkOptions('Swim.start', options, NAMES);
  const { id, keys = [], encryptOutgoing = true, zone = '', cluster = '', metadata = new Uint8Array() } = options ?? {};
  if (typeof id !== 'string' || !isValidId(id) || Buffer.byteLength(id) > ID_BYTES_MAX || SURROGATE.test(id)) {
    const what = `1 to ${ID_BYTES_MAX} bytes of UTF-8 without control characters`;
    throw new SwimError('SWIM_INVALID_OPTION', `id must be ${what}, not ${shown(id)}.`);
  }
  checkText('zone', zone, ZONE_BYTES_MAX);
  const { admission } = options;
  if (admission !== undefined && typeof admission?.realmOf !== 'function') {
    throw new SwimError('SWIM_INVALID_OPTION', `admission must have a function realmOf; it is ${shown(admission)}.`);
  }
  checkText('cluster', cluster, CLUSTER_BYTES_MAX - (admission === undefined ? 0 : 1 + REALM_BYTES_MAX));
  checkMetadata(metadata, admission);
  // An empty string, as from an unset variable, would otherwise mean no keys and silently disable encryption.
  if (!Array.isArray(keys)) throw new SwimError('SWIM_INVALID_OPTION', `keys must be an array, not ${kindOf(keys)}.`);
  if (keys.length === 0 && 'keys' in options) {
    throw new SwimError('SWIM_INVALID_OPTION', 'keys is empty or undefined. To gossip in plaintext, omit it.');
  }
  for (const name of ['encryptOutgoing', 'requireEncrypted', 'insecure'] as const) {
    const value: unknown = options[name];
    if (value === undefined || typeof value === 'boolean') continue;
    throw new SwimError('SWIM_INVALID_OPTION', `${name} must be true or false, not ${shown(value)}.`);
  }
  const { stateFile, connectionsMax, localPorts } = options;
  if (connectionsMax !== undefined && !(Number.isInteger(connectionsMax) && connectionsMax > 0)) {
    throw new SwimError(
      'SWIM_INVALID_OPTION',
      `connectionsMax must be a positive integer, not ${shown(connectionsMax)}.`,
    );
  }
  if (localPorts !== undefined && !(types.isMap(localPorts) && [...localPorts].flat().every(isPort))) {
    throw new SwimError('SWIM_INVALID_OPTION', 'localPorts must be a Map between ports from 1 to 65535.');
  }
  if (stateFile !== undefined && (typeof stateFile !== 'string' || stateFile === '')) {
    throw new SwimError('SWIM_INVALID_OPTION', `stateFile must be the path of a file, not ${shown(stateFile)}.`);
  }
  if (keys.length === 0 && (options.encryptOutgoing || options.requireEncrypted)) {
    throw new SwimError('SWIM_INVALID_OPTION', 'encryptOutgoing and requireEncrypted need keys.');
  }
  const requireEncrypted = options.requireEncrypted ?? encryptOutgoing;
  const isLoopbackOnly = !options.insecure && !(keys.length > 0 && encryptOutgoing && requireEncrypted);
  const { bind = '127.0.0.1:7449', advertise } = options;
  const joining = resolveSeeds(options);
  if (isLoopbackOnly) {
    requireLoopback(bind, 'bind');
    if (advertise !== undefined) requireLoopback(advertise, 'advertise');
    for (const seed of joining.seeds) requireLoopback(seed, 'A seed');
  }
  return Object.freeze({
    ...joining,
    id,
    bind,
    advertise,
    isLoopbackOnly,
    zone,
    metadata: new Uint8Array(metadata),
    cluster,
    admission,
    keys,
    encryptOutgoing,
    requireEncrypted,
    stateFile,
    protocol: resolveProtocol(options.protocol),
  });
}

function resolveSeeds(options: SwimOptions): Pick<ResolvedOptions, 'seeds' | 'seedRetryMs' | 'onSeedError'> {
  const { seeds: given = [], onSeedError } = options;
  const seedRetryMs = wholeMs(options.seedRetryMs) ?? 2_000;
  if (!Array.isArray(given)) throw new SwimError('SWIM_INVALID_OPTION', `seeds must be an array, not ${shown(given)}.`);
  // A list that was split at commas may have spaces and empty items.
  const seeds = given.map((seed) => String(seed).trim()).filter((seed) => seed !== '');
  for (const seed of seeds) checkSeed(seed);
  if (!Number.isInteger(seedRetryMs) || seedRetryMs < 0 || seedRetryMs > SEED_RETRY_MS_MAX) {
    const what = `an integer from 0 to ${SEED_RETRY_MS_MAX}`;
    throw new SwimError('SWIM_INVALID_OPTION', `seedRetryMs must be ${what}, not ${shown(seedRetryMs)}.`);
  }
  if (onSeedError !== undefined && typeof onSeedError !== 'function') {
    throw new SwimError('SWIM_INVALID_OPTION', 'onSeedError must be a function.');
  }
  return { seeds, seedRetryMs, onSeedError };
}

/** @throws SwimError SWIM_METADATA_TOO_LARGE, SWIM_INVALID_OPTION */
export function checkMetadata(metadata: Uint8Array, admission: AdmissionPolicy | undefined): void {
  if (!types.isUint8Array(metadata)) throw new SwimError('SWIM_INVALID_OPTION', 'metadata must be a Uint8Array.');
  if (admission !== undefined) checkText('A realm', admission.realmOf(metadata), REALM_BYTES_MAX);
  if (metadata.length <= METADATA_BYTES_MAX) return;
  const what = `The metadata has ${metadata.length} bytes; the limit is ${METADATA_BYTES_MAX}`;
  throw new SwimError('SWIM_METADATA_TOO_LARGE', `${what}. Store a reference to larger data instead.`);
}

function isPort(value: unknown): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= 65_535;
}

/** Describes a value that may be a secret. */
function kindOf(value: unknown): string {
  return value === null ? 'null' : `a value of type ${typeof value}`;
}

function checkText(name: string, text: unknown, maxBytes: number): void {
  if (typeof text === 'string' && !SURROGATE.test(text) && Buffer.byteLength(text) <= maxBytes) return;
  throw new SwimError('SWIM_INVALID_OPTION', `${name} must be text of at most ${maxBytes} bytes, not ${shown(text)}.`);
}
