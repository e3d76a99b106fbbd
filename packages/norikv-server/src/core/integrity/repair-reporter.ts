// The log lines, events and metrics of repairs.
import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { DamagedReplica } from '../../ports/integrity.js';
import type { Logger } from '../../ports/logger.js';

type State = DamagedReplica['state'];

const STATES: readonly State[] = ['repairing', 'waiting', 'no_copy'];

export interface RepairReporterDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
}

export class RepairReporter {
  readonly #deps: RepairReporterDependencies;
  readonly #damaged: ReadonlyMap<State, Gauge>;
  readonly #repairs: Counter;
  readonly #failures: Counter;
  readonly #receivedBytes: Counter;

  constructor(deps: RepairReporterDependencies) {
    const { meter } = deps;
    this.#deps = deps;
    const help = 'Replicas on this node that must be rebuilt, by state: repairing, waiting or no_copy.';
    this.#damaged = new Map(
      STATES.map((state) => [state, meter.gauge('norikv_damaged_replicas', { state }, { help })]),
    );
    this.#repairs = meter.counter('norikv_repairs_total', undefined, {
      help: 'Damaged replicas that were rebuilt from another node.',
    });
    this.#failures = meter.counter('norikv_repair_failures_total', undefined, {
      help: 'Attempts to copy a replica for a repair that failed. They are retried.',
    });
    this.#receivedBytes = meter.counter('norikv_repair_received_bytes_total', undefined, {
      help: 'Snapshot bytes received for repairs.',
    });
  }

  sample(replicas: readonly DamagedReplica[]): void {
    for (const [state, gauge] of this.#damaged) gauge.set(replicas.filter((each) => each.state === state).length);
  }

  /** @param cause a sentence that says what was found */
  damaged({ group, file }: DamagedReplica, cause: string): void {
    const { clock, meter, logger } = this.#deps;
    logger.error({ group, file }, `The replica of Raft group ${group} is damaged. ${cause}`);
    meter.event({ type: 'node.replica_damaged', atMs: clock.now(), groupId: group, reason: cause });
  }

  /** The repair cannot proceed for now. */
  blocked({ group, file, state, reason }: DamagedReplica): void {
    const { logger } = this.#deps;
    if (state === 'waiting') logger.warn({ group }, `The repair of Raft group ${group} is waiting: ${reason}`);
    else {
      const message =
        `Raft group ${group} has no intact replica. Readable keys are still served. ` +
        'Save the readable keys with `norikv export --salvage`, or restore a backup with `norikv restore`';
      logger.error({ group, file }, message);
    }
  }

  received(bytes: number): void {
    this.#receivedBytes.inc(bytes);
  }

  failed(): void {
    this.#failures.inc();
  }

  /** @param source undefined if the group's leader sent a snapshot first */
  repaired(group: GroupId, source: string | undefined, durationMs: number): void {
    const { clock, meter, logger } = this.#deps;
    this.#repairs.inc();
    const from = source === undefined ? 'a Raft snapshot' : `node ${source}`;
    logger.info({ group, durationMs }, `Rebuilt the replica of Raft group ${group} from ${from}`);
    meter.event({ type: 'node.replica_repaired', atMs: clock.now(), groupId: group, durationMs });
  }

  refilled(group: GroupId): void {
    this.#deps.logger.info({ group }, `The emptied replica of Raft group ${group} has installed a snapshot`);
  }

  stalled(): void {
    const message = 'A corrupt table blocks compaction, so this node accepts no writes. It hands over its leadership';
    this.#deps.logger.error({}, message);
  }
}
