import type { Gauge, Meter } from 'nori-observe';
import { isMonitored } from './checks/state-checks.js';
import type { HealthInput } from './health-input.js';

/** Returns a function that exports what the checks of memory read. */
export const memoryGauges = (meter: Meter): ((input: HealthInput) => void) => {
  const gauge = (name: string, help: string): Gauge => meter.gauge(name, undefined, { help });
  const usable = gauge('norikv_memory_limit_bytes', "The worker's share of the memory of its container or machine.");
  const heapUsed = gauge('norikv_heap_used_bytes', "Use of V8's old generation, including garbage.");
  const heap = gauge('norikv_heap_limit_bytes', "Limit of V8's old generation.");
  const size = gauge('norikv_dedup_size_bytes', 'Estimated memory of the deduplication tables.');
  const clients = gauge('norikv_dedup_clients', 'Clients in the deduplication tables, counted once per Raft group.');
  const room = gauge('norikv_dedup_limit_bytes', 'Memory that the smallest member has for deduplication tables.');
  const help = 'The part in use of each limit that users share. Above 1, light users are using its reserve.';
  return ({ memory, dedup, limits = [] }) => {
    for (const { limit, used, max } of limits.filter(isMonitored)) {
      meter.gauge('norikv_limit_usage_ratio', { limit }, { help }).set(used / max);
    }
    usable.set(memory?.usableBytes ?? 0);
    heapUsed.set(memory?.heapUsedBytes ?? 0);
    heap.set(memory?.heapBytes ?? 0);
    size.set(dedup?.bytes ?? 0);
    clients.set(dedup?.clients ?? 0);
    room.set(dedup?.room?.bytes ?? 0);
  };
};
