// The server's client port in front of a node with scripted faults, which a real cluster shows only by chance.

import type { ErrorCodeName } from 'norikv-protocol';
import { systemClock } from '../../packages/nori-io/src/index.js';
import { noopMeter } from '../../packages/nori-observe/src/index.js';
import { Readiness } from '../../packages/norikv-server/src/adapters/requests/readiness.js';
import { ClientPort } from '../../packages/norikv-server/src/adapters/rpc/client-port.js';
import { RequestMetrics } from '../../packages/norikv-server/src/adapters/telemetry/request-metrics.js';
import { NodeError } from '../../packages/norikv-server/src/domain/node-error.js';
import type { ClusterSnapshot, ScanPage, ScanQuery, WriteRequest } from '../../packages/norikv-server/src/ports/kv.js';
import { silentLogger } from '../../packages/norikv-server/src/ports/logger.js';
import { testAccess } from '../../packages/norikv-server/test/adapters/support/access.js';
import { MemoryNode } from '../../packages/norikv-server/test/adapters/support/memory-node.js';

/** The keys of each page of every scan. All pages but the last have a continuation token. */
export const SPARSE_PAGES: readonly (readonly string[])[] = [[], [], ['a'], [], ['b', 'c'], [], ['d'], []];

const encoder = new TextEncoder();

class ScriptedNode extends MemoryNode {
  address = '';
  readonly #attempts = new Map<string, number>();

  /** The value lists the error code for each attempt, and the last one repeats. `SILENCE` is no response. */
  override write({ operations, sink }: WriteRequest): void {
    const { key, value, tag } = operations[0]!;
    const name = Buffer.from(key).toString();
    const attempt = this.#attempts.get(name) ?? 0;
    this.#attempts.set(name, attempt + 1);
    const script = Buffer.from(value).toString().split(' ');
    const code = script[attempt] ?? script.at(-1)!;
    if (code !== 'SILENCE') sink.failed(tag, new NodeError(code as ErrorCodeName, 'scripted'));
  }

  /** A token is the number of a page, and how many of its keys were returned already. */
  override async scan({ token, limit }: ScanQuery): Promise<ScanPage> {
    const [page = 0, from = 0] = token;
    const rest = SPARSE_PAGES[page]!.slice(from);
    const keys = rest.slice(0, limit);
    const next = keys.length < rest.length ? [page, from + keys.length] : [page + 1, 0];
    return {
      entries: keys.map((key) => ({
        key: encoder.encode(key),
        value: encoder.encode(key),
        version: { term: 1, index: 1 },
      })),
      nextToken: Uint8Array.from(next[0]! < SPARSE_PAGES.length ? next : []),
    };
  }

  override cluster(): ClusterSnapshot {
    return { ...super.cluster(), stores: [{ nodeId: 'node-1', store: 0, address: this.address }] };
  }
}

export const startScriptedNode = async (): Promise<{ readonly address: string; stop(): Promise<void> }> => {
  const [clock, meter] = [systemClock, noopMeter];
  const node = new ScriptedNode(clock);
  const port = new ClientPort({
    ...{ clock, meter, logger: silentLogger },
    access: testAccess(node).access,
    metrics: new RequestMetrics(meter),
    readiness: new Readiness(node, clock),
    address: { host: '127.0.0.1', port: 0 },
  });
  node.address = `127.0.0.1:${(await port.listen()).port}`;
  return { address: node.address, stop: () => port.close() };
};
