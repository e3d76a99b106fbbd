// One client's transactions overflow the deduplication table, and arrive in any order and several times.
import type { Rng } from 'nori-testkit';
import { LIMITS } from 'norikv-protocol';
import { PlainRequester, TIMEOUT_MS } from '../../clients/requesters.js';
import type { Simulation } from '../../runner/simulation.js';

/** The table holds at most 31 of their results. */
const WRITES = 48;
const ATTEMPTS = 3;

/** @throws Error if a write is applied twice, or its attempts get different results */
export const writesOvertaken = async (sim: Simulation, rng: Rng): Promise<void> => {
  const clientId = Buffer.from(rng.bytes(16)).toString('hex');
  const [large, key] = [`{overtaken} large ${clientId}`, `{overtaken} count ${clientId}`];
  const process = { name: sim.newCaller('plain').name, run: (fn: () => void) => fn(), hasEnded: false, isClient: true };
  const requester = new PlainRequester(sim.shared, process, rng.fork(), true);
  const value = 'x'.repeat(LIMITS.txnStoredReadBytesMax);
  await requester.send({ kind: 'put', key: large, value }, { ms: TIMEOUT_MS, noRetries: false });
  sim.log(`the writes of ${process.name} overtake each other`);
  const request = { kind: 'txn', key, txn: { reads: [large], writes: [{ kind: 'increment', key, by: 1 }] } } as const;
  const counts = new Map<number, number>();
  const startedMs = sim.clock.monotonic();
  const attempt = async (sequence: number): Promise<void> => {
    // Rounds, so that attempts of one write also race each other.
    await sim.pause(rng.int(5) * 600);
    const identity = { clientId, sequence, floor: 1, ageMs: Math.round(sim.clock.monotonic() - startedMs) };
    const result = await requester.attempt(rng.pick(sim.nodes).nodeId, request, { operations: [], identity });
    if (result?.kind !== 'committed') return;
    const count = result.writes[0]!.value;
    if (count > WRITES || count !== (counts.get(sequence) ?? count)) {
      throw new Error(`Increment ${sequence} of ${WRITES} returned ${count} after ${counts.get(sequence)} for ${key}`);
    }
    counts.set(sequence, count);
  };
  const sequences = Array.from({ length: WRITES * ATTEMPTS }, (_, i) => 1 + (i % WRITES));
  await Promise.all(rng.shuffle(sequences).map(attempt));
  if (counts.size === WRITES) sim.count('overtaken writes completed');
};
