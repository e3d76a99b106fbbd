// Options of RaftNode, their defaults and their validation.

import { type Clock, crc32c, type FileSystem, nodeFileSystem, systemClock } from 'nori-io';
import { type Meter, noopMeter } from 'nori-observe';
import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import type { CallOptions } from '../multi/requests/waiter.js';
import { checkExposure, checkSecurity } from '../tcp/exposure.js';
import { type Net, systemNet } from '../tcp/net.js';
import type { PeerTlsOptions } from '../tcp/options.js';
import { parsePeerAddress } from '../tcp/peer-address.js';
import type { CommandCodec, Machine } from './machine.js';

/** The options that `RaftNode.open` and `RaftNode.recover` share. */
export interface NodeOptions {
  /** This node's name: 1 to 255 printable ASCII characters, without spaces. */
  readonly id: string;
  /** The directory for this node's log and snapshots. Created if missing. It may also hold the machine's own files. */
  readonly dir: string;
  /**
   * The address of each node by its ID, including this one: `host:port`, with IPv6 in brackets. If all are new, they
   * form a cluster. From then on this only says where to find them; `addMember` and `removeMember` change the members.
   */
  readonly peers: Readonly<Record<string, string>> | ReadonlyMap<string, string>;
  /** The address to listen on, such as `0.0.0.0:7001`. Default: this node's address in `peers`. */
  readonly listen?: string | undefined;
  /** Mutual TLS, in which each certificate names its node's ID. Default: plaintext, without authentication. */
  readonly tls?: PeerTlsOptions;
  /** Allows addresses beyond loopback without `tls`, or with a `tls.mode` that accepts plaintext. Default false. */
  readonly insecure?: boolean | undefined;
  /** Default timeout of calls. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Followers replace a leader that has been silent for this long. Use one value on all nodes. Default 1,000. */
  readonly electionTimeoutMs?: number | undefined;
  /**
   * Bytes of log between two snapshots, rounded down to a power of two. A new cluster takes them more often, and one
   * whose state is larger than this less often. Default 16 MiB, at least 1 KiB.
   */
  readonly snapshotEveryBytes?: number | undefined;
  /**
   * Bytes of log that are kept after a kept snapshot, so that `RaftNode.rewind` can apply those commands again. Default
   * 8 times `snapshotEveryBytes`, and at least 4 MiB.
   */
  readonly keptLogBytes?: number | undefined;
  /**
   * For the first start: the ID of the node whose machine has the cluster's data. Needed unless all states that are
   * not empty are equal.
   */
  readonly bootstrapFrom?: string | undefined;
  /** For the first start: a file of `node.backup`, with which the new cluster begins. One node needs it. */
  readonly restoreFrom?: string | undefined;
  /**
   * Whether one member of a new cluster tests `snapshot` and `restore`, by applying 32 of the first commands a second
   * time. Default true.
   */
  readonly testRestore?: boolean | undefined;
  /** Receives metrics. Default: none. */
  readonly meter?: Meter | undefined;
  /** Default: the real file system. */
  readonly fs?: FileSystem | undefined;
  /** Default: the system clock. */
  readonly clock?: Clock | undefined;
  /** Source of randomness in [0, 1). Default `Math.random`. */
  readonly random?: (() => number) | undefined;
  /** Replaces `node:net` when `tls` is not set. For simulations. */
  readonly net?: Net | undefined;
}

/** Options of `RaftNode.open`. Unknown names are refused. */
export interface RaftNodeOptions<Command = unknown, Result = unknown, State = unknown> extends NodeOptions {
  readonly machine: Machine<Command, Result, State>;
  /** Default: MessagePack. */
  readonly codec?: CommandCodec<Command> | undefined;
}

/** Options of `RaftNode.recover`, which also accepts and ignores the others of `RaftNode.open`. */
export interface RecoverOptions extends NodeOptions {
  /** Also recovers from a directory that was removed from its cluster, or found to be an older copy. Default false. */
  readonly force?: boolean | undefined;
  /** The IDs of lost members at whose addresses something else responds, such as a proxy. Default: none. */
  readonly lost?: readonly string[] | undefined;
}

/** Options of `RaftNode.rewind`, which also accepts and ignores the others of `RaftNode.open`. */
export interface RewindOptions extends NodeOptions {
  /** The name or path of a kept snapshot. Without it, the error lists them. */
  readonly to?: string | undefined;
}

/** Options of `RaftNode.close`. */
export interface CloseOptions {
  /** Default: the node's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

/** Options with every default filled in. */
export type NodeSettings = {
  readonly [Name in Exclude<keyof NodeOptions, 'peers' | 'tls' | 'bootstrapFrom' | 'restoreFrom'>]-?: NonNullable<
    NodeOptions[Name]
  >;
} & {
  readonly peers: ReadonlyMap<string, string>;
  readonly address: string;
  readonly tls: PeerTlsOptions | undefined;
  readonly bootstrapFrom: string | undefined;
  readonly restoreFrom: string | undefined;
};

const NAMES = (
  'id dir peers machine codec listen tls insecure timeoutMs electionTimeoutMs snapshotEveryBytes keptLogBytes ' +
  'bootstrapFrom restoreFrom testRestore meter fs clock random net'
).split(' ');
const CALL_NAMES: ReadonlySet<string> = new Set(['timeoutMs', 'signal']);
const PRINTABLE = /^[!-~]{1,255}$/;

/** @throws RaftError RAFT_INVALID_OPTION */
export function resolveSettings(options: NodeOptions, ...furtherNames: string[]): NodeSettings {
  checkOptions('RaftNode', options ?? null, [...NAMES, ...furtherNames]);
  const { id, dir, tls, bootstrapFrom, restoreFrom, testRestore = true, clock = systemClock } = options;
  checkId(id);
  if (typeof dir !== 'string' || dir === '') refuse('dir must be the path of a directory');
  const peers = resolvePeers(options.peers);
  const address =
    peers.get(id) ?? refuse(`peers must include this node, ${id}; it has ${[...peers.keys()].join(', ')}`);
  const listen = options.listen ?? address;
  checkSecurity(options);
  for (const each of [listen, ...peers.values()]) checkExposure(options, each);
  if (bootstrapFrom !== undefined) checkId(bootstrapFrom);
  if (restoreFrom !== undefined) checkPath('restoreFrom', restoreFrom);
  if (typeof testRestore !== 'boolean') refuse('testRestore must be true or false');
  const snapshotEveryBytes = atLeast('snapshotEveryBytes', options.snapshotEveryBytes ?? 16 * 1024 * 1024, 1024);
  return {
    id,
    dir,
    peers,
    address,
    tls,
    bootstrapFrom,
    restoreFrom,
    testRestore,
    listen,
    insecure: options.insecure ?? false,
    timeoutMs: atLeast('timeoutMs', options.timeoutMs ?? 10_000, 1),
    electionTimeoutMs: atLeast('electionTimeoutMs', options.electionTimeoutMs ?? 1000, 20),
    snapshotEveryBytes,
    keptLogBytes: atLeast('keptLogBytes', options.keptLogBytes ?? Math.max(8 * snapshotEveryBytes, 2 ** 22), 0),
    meter: options.meter ?? noopMeter,
    fs: options.fs ?? nodeFileSystem,
    clock,
    // biome-ignore lint/plugin: the default of the injected source
    random: salted(options.random ?? Math.random, `${id} ${clock.now()} ${clock.monotonic()}`),
    net: options.net ?? systemNet,
  };
}

/** Sessions and incarnations must differ between nodes and starts, even if the program has seeded `random`. */
function salted(random: () => number, salt: string): () => number {
  const bytes = new TextEncoder().encode(salt);
  let offset = 0;
  return () => {
    offset = crc32c(bytes, 0, bytes.length, offset);
    return (random() + offset / 2 ** 32) % 1;
  };
}

function resolvePeers(given: NodeOptions['peers']): ReadonlyMap<string, string> {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    refuse("peers must map IDs to addresses, such as { n1: '127.0.0.1:7001' }");
  }
  const peers = new Map<string, string>(Symbol.iterator in given ? given : Object.entries(given));
  const owners = new Map<string, string>();
  for (const [id, address] of peers) {
    checkId(id);
    checkAddress(id, address);
    if (owners.has(address)) refuse(`peers gives ${owners.get(address)} and ${id} the same address, ${address}`);
    owners.set(address, id);
  }
  return peers;
}

/** @throws RaftError RAFT_INVALID_OPTION */
export function checkMachine({ machine, codec }: RaftNodeOptions): void {
  for (const name of ['apply', 'snapshot', 'restore'] as const) {
    if (typeof machine?.[name] !== 'function') refuse(`machine.${name} must be a function`);
  }
  if (machine.appliedIndex !== undefined && typeof machine.appliedIndex !== 'function') {
    refuse('machine.appliedIndex must be a function');
  }
  for (const name of ['snapshotVersion', 'applyVersion'] as const) {
    const { [name]: version = 0 } = machine;
    if (!Number.isSafeInteger(version) || version < 0) refuse(`machine.${name} must be an integer of at least 0`);
  }
  if (codec !== undefined && (typeof codec?.encode !== 'function' || typeof codec.decode !== 'function')) {
    refuse('codec needs the functions encode and decode');
  }
}

export const isId = (id: unknown): id is string => typeof id === 'string' && PRINTABLE.test(id);

/** @throws RaftError RAFT_INVALID_OPTION */
export function checkId(id: string): void {
  if (!isId(id)) refuse(`A node's ID must be a string of printable ASCII without spaces, not ${shown(id)}`);
}

/** @throws RaftError RAFT_INVALID_OPTION unless other nodes could dial the address */
export function checkAddress(id: string, address: string): void {
  if (!isId(address)) refuse(`The address of ${id} must be host:port without spaces, not ${shown(address)}`);
  const { host, port } = parsePeerAddress(address);
  if (port === 0 || host === '0.0.0.0' || host === '::') {
    refuse(`Other nodes cannot dial ${id} at ${address}. Give its real host and port; the option listen may differ`);
  }
}

/** @throws RaftError RAFT_INVALID_OPTION; the signal's reason if it is aborted */
export function checkCall(options: CallOptions): void {
  checkOptions('this call', options, CALL_NAMES);
  const { timeoutMs, signal } = options;
  if (timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY) atLeast('timeoutMs', timeoutMs, 0);
  if (signal !== undefined && typeof signal?.addEventListener !== 'function') refuse('signal must be an AbortSignal');
  if (signal?.aborted) throw signal.reason;
}

/** @throws RaftError RAFT_INVALID_OPTION */
export function checkPath(name: string, path: string): void {
  if (typeof path !== 'string' || path === '') refuse(`${name} must be the path of a file, not ${shown(path)}`);
}

function atLeast(name: string, value: number, min: number): number {
  if (Number.isFinite(value) && value >= min) return value;
  return refuse(`${name} must be a number of at least ${min}, not ${shown(value)}`);
}

const shown = (value: unknown): string => (typeof value === 'string' ? JSON.stringify(value) : String(value));

export function refuse(what: string): never {
  throw new RaftError('RAFT_INVALID_OPTION', `${what}.`);
}

/** A positive integer of 48 bits. */
export function randomId({ random }: NodeSettings): number {
  return Math.floor(random() * 2 ** 24) * 2 ** 24 + Math.floor(random() * 2 ** 24) || 1;
}
