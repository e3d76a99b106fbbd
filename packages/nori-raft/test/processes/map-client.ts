// Calls the replicated map, and records a history for nori-testkit's checker. Finding the leader and retrying are left
// to RaftNode.
import { checkLinearizability, FAILED, type Operation, type RegisterOutput, registerMap, UNKNOWN } from 'nori-testkit';
import { type ProcessCluster, RECOVERY_MS } from './process-cluster.js';
import type { MapCall } from './protocol.js';

type MapOperation = Operation<MapCall, RegisterOutput>;

export class MapClient {
  readonly history: MapOperation[] = [];
  readonly #cluster: ProcessCluster;
  #calls = 0;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  /** A write is UNKNOWN after RAFT_OUTCOME_UNKNOWN or the death of its node. Any other error means "not applied". */
  async call(at: string, input: MapCall, timeoutMs = RECOVERY_MS): Promise<MapOperation['output']> {
    const node = this.#cluster.node(at);
    if (node === undefined) return FAILED;
    const process = this.#calls++;
    const callAt = performance.now();
    const reply = await node.request({ f: 'call', input, timeoutMs });
    const failure = reply?.failure;
    if (failure !== undefined && !/^RAFT_/.test(failure.code)) throw new Error(`${at} threw: ${failure.message}`);
    let output: MapOperation['output'] = failure === undefined ? reply?.value : FAILED;
    if (reply === undefined || failure?.code === 'RAFT_OUTCOME_UNKNOWN') output = input.f === 'get' ? FAILED : UNKNOWN;
    this.history.push({ process, input, output, callAt, returnAt: performance.now() });
    return output;
  }

  /** Repeats a put until it is acknowledged. Its outcome is unknown if the node catches up from a snapshot meanwhile. */
  async put(at: string, key: string, value: string): Promise<void> {
    await this.#cluster.until('a put succeeds', async () => (await this.call(at, { f: 'put', key, value })) === true);
  }

  get(at: string, key: string, timeoutMs?: number): Promise<MapOperation['output']> {
    return this.call(at, { f: 'get', key }, timeoutMs);
  }

  /** @throws Error that starts with the checker's verdict, unless the history is linearizable */
  check(): void {
    const verdict = checkLinearizability(registerMap, this.history);
    if (verdict.result === 'linearizable') return;
    throw new Error(`${verdict.result}\n${verdict.result === 'not-linearizable' ? verdict.violation.text : ''}`);
  }
}
