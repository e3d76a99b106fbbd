// Measures idle network load and gossip dissemination time.
import { checkOptions } from '../check-options.js';
import type { Message } from '../core/messages.js';
import type { ProtocolOptions } from '../protocol-options.js';
import type { NetworkQuality } from './network.js';
import { percentile } from './percentile.js';
import { Simulation } from './simulation.js';

/** Options of {@link measureLoad}. */
export interface LoadOptions {
  readonly nodes: number;
  readonly seed: number;
  readonly seconds: number;
  readonly protocol?: Partial<ProtocolOptions>;
  readonly network?: Partial<NetworkQuality>;
}

/** Sent by one node in one second, on average. */
export interface Load {
  readonly nodes: number;
  readonly datagrams: number;
  /** Encrypted size, without UDP and IP headers. */
  readonly bytes: number;
  /** Requests over TCP. */
  readonly streams: number;
}

/** Measures the traffic of an idle, healthy cluster. */
export function measureLoad(options: LoadOptions): Load {
  checkOptions('measureLoad', options, ['nodes', 'seed', 'seconds', 'protocol', 'network']);
  const { nodes, seed, seconds, protocol, network } = options;
  const sim = new Simulation({ seed, nodes, ...(protocol && { protocol }), ...(network && { network }) });
  sim.run(2 * sim.protocol.probeIntervalMs);
  const before = { ...sim.stats };
  sim.run(seconds * 1_000);
  const each = (name: 'datagrams' | 'bytes' | 'streams') => (sim.stats[name] - before[name]) / nodes / seconds;
  return { nodes, datagrams: each('datagrams'), bytes: each('bytes'), streams: each('streams') };
}

/** Times until an update reached all nodes, in milliseconds. */
export interface Spread {
  readonly nodes: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  /** Most transmissions of one rumour by one node. */
  readonly retransmissionsMax: number;
  /** Runs in which some node lacked the update after ten seconds. A later push-pull would deliver it. */
  readonly incomplete: number;
}

/** Changes one node's metadata, `runs` times, and measures how long the update takes to reach all others. */
export function measureSpread(options: Omit<LoadOptions, 'seconds'> & { readonly runs: number }): Spread {
  checkOptions('measureSpread', options, ['nodes', 'seed', 'runs', 'protocol', 'network']);
  const { nodes, seed, runs, protocol, network } = options;
  const times: number[] = [];
  let retransmissionsMax = 0;
  let incomplete = 0;
  for (let run = 0; run < runs; run++) {
    let heard = 0;
    // Count by node and message object. A member whose ping shows that it missed the update gets a separate copy, which
    // is not a retransmission.
    const sent = new Map<number, Map<Message, number>>();
    const sim: Simulation = new Simulation({
      seed: seed + run,
      nodes,
      ...(protocol && { protocol }),
      ...(network && { network }),
      onEvent: (_node, event) => {
        if (event.type === 'update') heard++;
      },
      onStep: (node, actions) => {
        const counts = sent.get(node) ?? new Map<Message, number>();
        sent.set(node, counts);
        for (const action of actions) {
          if (action.type !== 'send') continue;
          for (const message of action.messages)
            if (message.type === 'alive') counts.set(message, (counts.get(message) ?? 0) + 1);
        }
      },
    });
    sim.run(sim.protocol.probeIntervalMs * (1 + sim.random()));
    const startedMs = sim.nowMs;
    sim.input(0, { type: 'metadata', metadata: Uint8Array.of(1) });
    if (sim.runUntil(() => heard === nodes - 1, 10_000)) times.push(sim.nowMs - startedMs);
    else incomplete++;
    sim.run(5_000);
    for (const counts of sent.values()) retransmissionsMax = Math.max(retransmissionsMax, ...counts.values());
  }
  const [p50, p99, max] = [0.5, 0.99, 1].map((p) => percentile(times, p)) as [number, number, number];
  return { nodes, p50, p99, max, retransmissionsMax, incomplete };
}
