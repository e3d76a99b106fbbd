import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { CONNECTIONS_MAX, FILES_PER_PEER, OPEN_FILES_ADVISED, planOpenFiles } from '../../config/open-files.js';
import { RAISE_FILE_LIMIT, textOf } from '../../core/health/reports/problem-texts.js';
import type { LimitedPort } from '../../ports/health.js';
import type { Logger } from '../../ports/logger.js';
import type { ConnectionHealth } from '../../ports/resource-health.js';
import type { PortName } from './tls-reporter.js';

/** The limit of open files can be changed while the process runs, and so can the number of peers. */
const REFRESH_MS = 1_000;
/** The share of the connections that each port leaves to the other, so that a full client port blocks no probe. */
const KEPT_SHARE = 1 / 8;
/** A node that takes no connection could not even say why. */
const CONNECTIONS_MIN = 8;
/** A port counts as refusing for this long after a refusal. */
const REFUSING_MS = 10_000;
const LOG_INTERVAL_MS = 60_000;
const PORTS: readonly LimitedPort[] = ['rpc', 'http', 'peer', 'gossip'];

export interface ConnectionLimitsOptions {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Undefined on a system that does not report it, and while the process cannot open a file. */
  readonly openFilesMax: () => number | undefined;
  /** The number of other members. */
  readonly peers: () => number;
  /** Default: false. */
  readonly requiresTokens?: boolean;
}

interface Refusals {
  readonly counter: Counter;
  lastMs: number;
  loggedMs: number;
}

/**
 * Keeps the connections of the client port and the HTTP port within what `planOpenFiles` leaves for them. It also
 * reports the refusals of all four ports, in the log, the metrics and the node's health.
 */
export class ConnectionLimits {
  readonly #options: ConnectionLimitsOptions;
  readonly #open: Record<PortName, number> = { rpc: 0, http: 0 };
  readonly #refusals = new Map<LimitedPort, Refusals>();
  readonly #gauge: Gauge;
  #openFilesMax = Number.POSITIVE_INFINITY;
  #isOutOfFiles = false;
  /** For both ports together. */
  #total = 0;
  #reserve = 0;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  constructor(options: ConnectionLimitsOptions) {
    const { meter, logger } = options;
    this.#options = options;
    const help = 'Connections that a port has refused at its limit.';
    for (const port of PORTS) {
      const counter = meter.counter('norikv_connections_refused_total', { port }, { help });
      this.#refusals.set(port, { counter, lastMs: Number.NEGATIVE_INFINITY, loggedMs: Number.NEGATIVE_INFINITY });
    }
    this.#gauge = meter.gauge(
      'norikv_connections_max',
      {},
      { help: 'Limit of connections on the client port and the HTTP port together.' },
    );
    this.#refresh();
    if (this.#openFilesMax >= OPEN_FILES_ADVISED) return;
    logger.warn(
      { openFilesMax: this.#openFilesMax, connectionsMax: this.#total },
      `The limit of ${this.#openFilesMax} open files allows only ${this.#total} client connections. ${RAISE_FILE_LIMIT}`,
    );
  }

  /** How many connections the port may have, without its reserve. */
  limit(port: PortName): number {
    this.#refresh();
    const kept = Math.ceil(this.#total * KEPT_SHARE);
    // What the other port has beyond its own limit comes from its reserve.
    const other = Math.min(this.#open[port === 'rpc' ? 'http' : 'rpc'], this.#total - kept);
    return Math.min(CONNECTIONS_MAX[port], this.#total - Math.max(other, kept));
  }

  /** How many more connections the port accepts from anyone. */
  room(port: PortName): number {
    return Math.max(0, this.limit(port) - this.#open[port]);
  }

  /** The files for each port's reserve. */
  get reserve(): number {
    return this.#reserve;
  }

  /** Call it when a connection opens or closes. */
  setOpen(port: PortName, count: number): void {
    this.#open[port] = count;
  }

  countRefused(port: LimitedPort, count = 1): void {
    const refusals = this.#refusals.get(port)!;
    refusals.counter.inc(count);
    refusals.lastMs = this.#options.clock.monotonic();
    if (refusals.lastMs - refusals.loggedMs < LOG_INTERVAL_MS) return;
    refusals.loggedMs = refusals.lastMs;
    const openFilesMax = this.health().isFileLimitLow ? this.#openFilesMax : undefined;
    this.#options.logger.warn({ port }, textOf({ kind: 'portFull', port, openFilesMax }).join(' '));
  }

  health(): ConnectionHealth {
    this.#refresh();
    const isRefusing = (port: LimitedPort): boolean =>
      this.#options.clock.monotonic() - this.#refusals.get(port)!.lastMs < REFUSING_MS ||
      ((port === 'rpc' || port === 'http') && this.room(port) === 0);
    return {
      refusing: PORTS.filter(isRefusing),
      openFilesMax: this.#openFilesMax,
      isFileLimitLow: this.#openFilesMax < OPEN_FILES_ADVISED,
      isOutOfFiles: this.#isOutOfFiles,
    };
  }

  #refresh(): void {
    const { clock, logger, openFilesMax, peers } = this.#options;
    if (clock.monotonic() - this.#refreshedMs < REFRESH_MS) return;
    this.#refreshedMs = clock.monotonic();
    const limit = openFilesMax();
    const isOutOfFiles = limit === undefined && Number.isFinite(this.#openFilesMax);
    if (isOutOfFiles && !this.#isOutOfFiles)
      logger.error({}, `This node has run out of open files. ${RAISE_FILE_LIMIT}`);
    this.#isOutOfFiles = isOutOfFiles;
    this.#openFilesMax = limit ?? this.#openFilesMax;
    const { connections, reserve } = planOpenFiles(this.#openFilesMax, this.#options.requiresTokens);
    this.#reserve = reserve;
    const left = connections - FILES_PER_PEER * peers();
    this.#total = Math.max(CONNECTIONS_MIN, Math.min(CONNECTIONS_MAX.rpc + CONNECTIONS_MAX.http, left));
    this.#gauge.set(this.#total);
  }
}
