import type { Clock } from 'nori-io';
import { capabilitiesOf } from '../../domain/cluster/capabilities.js';
import { BASE_LEVEL } from '../../domain/cluster/features.js';
import { META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { NodeVersion } from '../../domain/cluster/meta-command.js';
import { decodeMetaCommand, encodeMetaCommand, type MetaCommand } from '../../domain/cluster/meta-command.js';
import { type MetaRefusal, type MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { plaintextRefusal } from '../../domain/cluster/plaintext-gate.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { FAILOVER_MS } from '../../domain/timing.js';
import type { GroupControl } from '../../ports/group-control.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import { BELOW_BASE_LEVEL } from './base-level.js';
import { MetaGroup, MetaProposal } from './meta-group.js';

const CALL_TIMEOUT_MS = FAILOVER_MS;
const RETRY_DELAY_MS = 200;
/** The commands that bootstrap a cluster, and that bring it to the base level. */
const BEFORE_BASE_LEVEL: readonly MetaCommand['type'][] = ['form', 'prefer', 'register', 'raise-level'];

export interface MetaClientDependencies {
  readonly clock: Clock;
  readonly meta: MetaGroup;
  readonly leaders: LeaderLocator;
  /** Undefined: this node has no replica of the meta group yet. */
  readonly control: () => GroupControl | undefined;
  readonly log: () => ReplicatedLog | undefined;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  /** This node with the capabilities that it registers. Absent while the node is not a member. */
  readonly self?: () => NodeVersion;
  /** The error of the node's `WriteFence`, while that is active. */
  readonly fenceError?: () => NodeError | undefined;
  /** On the leader: why an empty node cannot replace this member now. Undefined if it can. */
  readonly replacementObstacle?: (nodeId: MemberId) => Promise<string | undefined>;
}

/** The result of a command, and the meta state after it. A state from another node has no users. */
export interface MetaResponse {
  readonly result: MetaResult;
  readonly state: MetaState;
}

/** Proposes commands to the meta group through its leader, and serves the same requests for other nodes. */
export class MetaClient {
  readonly #deps: MetaClientDependencies;

  constructor(deps: MetaClientDependencies) {
    this.#deps = deps;
  }

  /**
   * Proposes a command, and retries until it is applied or the timeout expires. Commands are idempotent.
   * @throws NodeError `UNAVAILABLE` on timeout, `QUORUM_UNAVAILABLE` while the node is fenced
   */
  async propose(command: MetaCommand, timeoutMs: number): Promise<MetaResponse> {
    const fenced = this.#fenceErrorFor(command);
    if (fenced !== undefined) throw fenced;
    const { clock, leaders } = this.#deps;
    const deadlineMs = clock.monotonic() + timeoutMs;
    for (;;) {
      const { revision } = leaders;
      try {
        const response = await this.#attempt(command);
        const retry = withHigherHold(command, response.result);
        return retry === undefined ? response : this.propose(retry, deadlineMs - clock.monotonic());
      } catch (error) {
        const failure = asNodeError(error);
        if (clock.monotonic() + RETRY_DELAY_MS > deadlineMs) {
          throw new NodeError('UNAVAILABLE', `The meta group did not commit the change in time: ${failure.message}`, {
            cause: error,
          });
        }
        await leaders.awaitChange(META_GROUP, revision, RETRY_DELAY_MS);
      }
    }
  }

  async #attempt(command: MetaCommand): Promise<MetaResponse> {
    const { control, meta, calls, leaders } = this.#deps;
    if (control()?.leads === true) return { result: await this.#proposeLocally(command), state: meta.state };
    if (!calls?.reachable().length) throw new NodeError('UNAVAILABLE', 'No other node of the cluster is reachable.');
    const body = encodeMetaCommand(command);
    return decodeResponse(
      await leaders.call(META_GROUP, (nodeId) => calls.call(nodeId, PEER_METHOD.proposeMeta, body, CALL_TIMEOUT_MS)),
    );
  }

  async #proposeLocally(command: MetaCommand): Promise<MetaResult> {
    const { meta, replacementObstacle, self } = this.#deps;
    const log = this.#deps.log();
    if (log === undefined) throw new NodeError('UNAVAILABLE', 'The node is starting.');
    const refusal = this.#fenceErrorFor(command) ?? this.#levelErrorFor(command);
    if (refusal !== undefined) throw refusal;
    if (command.type === 'join' || command.type === 'replace-node') {
      const why = plaintextRefusal(command.node, meta.state.membersWith(self?.()));
      if (why !== undefined) return { ok: false, code: 'NO_KEYS', why };
    }
    if (command.type === 'replace-node' && meta.state.removedNodes.get(command.node.id) !== command.formerNumber) {
      // The leader's state may lag. A command for another member than the one that was checked must not be proposed.
      const isChecked = meta.state.nodes.get(command.node.id)?.number === command.formerNumber;
      const why = isChecked ? await replacementObstacle?.(command.node.id) : 'the members have just changed';
      if (why !== undefined) return { ok: false, code: 'NODE_BUSY', why };
    }
    return new Promise((resolve, reject) => {
      log.propose([MetaGroup.proposal(command, new MetaProposal(resolve, reject))]);
    });
  }

  /** Below the base level a member may be unable to read a command, or may yet be rolled back. */
  #levelErrorFor({ type }: MetaCommand): NodeError | undefined {
    if (this.#deps.meta.state.level >= BASE_LEVEL || BEFORE_BASE_LEVEL.includes(type)) return undefined;
    return new NodeError('UNAVAILABLE', `${BELOW_BASE_LEVEL}.`);
  }

  /** A fenced node still registers its starts, because peers refuse a node that has had unregistered ones. */
  #fenceErrorFor({ type }: MetaCommand): NodeError | undefined {
    return type === 'register' ? undefined : this.#deps.fenceError?.();
  }

  /** Fetches another node's meta state, without the users. @throws NodeError */
  async fetch(nodeId: MemberId): Promise<MetaState> {
    const { calls } = this.#deps;
    if (calls === undefined) throw new NodeError('UNAVAILABLE', 'This node has no peers.');
    return MetaState.decode(await calls.call(nodeId, PEER_METHOD.fetchMeta, new Uint8Array(0), CALL_TIMEOUT_MS));
  }

  /** Serves `fetchMeta` calls. @throws NodeError */
  async handleFetch(): Promise<Uint8Array> {
    const { state } = this.#deps.meta;
    if (state.settings === undefined) throw new NodeError('UNAVAILABLE', 'This node has no meta state yet.');
    return state.encodeWithoutUsers();
  }

  /** Serves `proposeMeta` calls. @throws NodeError */
  async handleProposal(body: Uint8Array): Promise<Uint8Array> {
    const { meta } = this.#deps;
    const control = this.#deps.control();
    if (control?.leads !== true) {
      const id = control?.leaderNode;
      const leader = id === undefined ? {} : { leader: { id, address: '' } };
      throw new NodeError('NOT_LEADER', 'This node does not lead the meta group.', leader);
    }
    return encodeResponse({ result: await this.#proposeLocally(decodeMetaCommand(body)), state: meta.state });
  }
}

/** The next attempt of a node that was refused for holding a level that the cluster has passed without its knowledge. */
const withHigherHold = (command: MetaCommand, result: MetaResult): MetaCommand | undefined => {
  if (result.ok || result.code !== 'TOO_OLD') return undefined;
  if (command.type !== 'register' && command.type !== 'join') return undefined;
  const { node } = command;
  const { version, level, buildLevel, keyUse } = node.capabilities;
  if (level >= buildLevel) return undefined;
  const capabilities = capabilitiesOf(version, { buildLevel, hold: level + 1, keyUse });
  return { ...command, node: { ...node, capabilities } };
};

const encodeResponse = ({ result, state }: MetaResponse): Uint8Array => {
  const to = new ByteWriter(32 * 1024);
  to.u8(result.ok ? 1 : 0);
  if (!result.ok) {
    writeText(result.code, to);
    writeText(result.why, to);
  }
  to.blob(state.encodeWithoutUsers());
  return to.view().slice();
};

const decodeResponse = (bytes: Uint8Array): MetaResponse => {
  const from = new ByteReader(bytes);
  const ok = from.u8() === 1;
  const result: MetaResult = ok ? { ok } : { ok, code: readText(from) as MetaRefusal, why: readText(from) };
  return { result, state: MetaState.decode(from.blob()) };
};
