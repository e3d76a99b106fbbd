// The JSON messages between the test and its node processes, over the IPC channel.
import type { RaftNodeStatus } from 'nori-raft/node';
import type { RegisterInput, RegisterOutput } from 'nori-testkit';

/** The options of a node process, passed as JSON in its first argument. */
export interface NodeOptions {
  readonly id: string;
  readonly dir: string;
  readonly peers: Readonly<Record<string, string>>;
  /** By a peer's address, the proxy that carries this node's connections to it. */
  readonly proxies: Readonly<Record<string, string>>;
  readonly electionTimeoutMs: number;
  /** The clock rate: 0.96 is 4 % slow. */
  readonly clockRate: number;
  /** A bug that the test must detect. */
  readonly bug?: 'read-without-check' | 'acknowledge-before-write' | 'apply-twice' | 'unknown-as-timeout' | undefined;
}

export type MapCall = Exclude<RegisterInput, { f: 'delete' }>;

/**
 * How the disk behaves. `stalled`: writes and syncs do not begin until it changes. `failing`: the next sync fails.
 * `full`: no write finds space.
 */
export type DiskMode = 'fine' | 'stalled' | 'failing' | 'full';

export type Command =
  | { readonly f: 'call'; readonly input: MapCall; readonly timeoutMs: number }
  | { readonly f: 'disk'; readonly mode: DiskMode }
  | { readonly f: 'addMember' | 'removeMember'; readonly member: string }
  | { readonly f: 'status' | 'close' };

export type Result<F extends Command['f']> = F extends 'status' ? RaftNodeStatus : RegisterOutput;

/** Without a `failure`, the request has succeeded. */
export interface Reply<Value = unknown> {
  readonly value?: Value;
  readonly failure?: { readonly code: string; readonly message: string };
}

export type Request = Command & { readonly id: number };
export type Response = Reply & { readonly id: number };

/** `caught-up`: a snapshot from the leader has replaced a state that had commands. */
export type NodeEvent = 'ready' | 'caught-up';
