import { wholeMs } from 'nori-observe/option-names';
import { checkOptions } from './check-options.js';
import { SwimError, shown } from './errors.js';
import { RECORDS_MAX } from './wire/limits.js';

/** The three Lifeguard mechanisms. Each can be disabled for experiments. */
export interface LifeguardOptions {
  /** Local health aware probing: probe more slowly while this node seems to be slow. */
  readonly localHealth: boolean;
  /** Local health aware suspicion: start with a long timeout and shorten it as others confirm. */
  readonly suspicion: boolean;
  /** Buddy system: send the suspicion with each ping to the suspect. */
  readonly buddy: boolean;
}

/** Protocol parameters. All nodes of a cluster should use the same values. */
export interface ProtocolOptions {
  /** One member is probed each interval. Default 500. */
  readonly probeIntervalMs: number;
  /** Timeout of the direct ping. The rest of the interval is for indirect and TCP probes. Default 250. */
  readonly probeTimeoutMs: number;
  /** Number of indirect probers after a direct ping times out. Default 3. */
  readonly indirectProbes: number;
  /** The minimum suspicion timeout is this times `max(1, log10 n)` probe intervals. Default 4. */
  readonly suspicionMult: number;
  /** Ratio of the maximum to the minimum suspicion timeout. Default 6. */
  readonly suspicionMaxMult: number;
  /**
   * A rumour's retransmit limit is this times `ceil(log10(n + 1))`, and at least twice this from 6 members on. Default
   * 4.
   */
  readonly retransmitMult: number;
  /** Interval between gossip rounds while rumours are queued. Default 200. */
  readonly gossipIntervalMs: number;
  /** Gossip fanout per round. Default 3. */
  readonly gossipNodes: number;
  /** How long dead members still receive gossip, so that a live one can refute its death. Default 30,000. */
  readonly gossipToDeadMs: number;
  /**
   * Interval between full state syncs with a random member. Longer above 32 members, and shorter after a join. Default
   * 30,000.
   */
  readonly pushPullIntervalMs: number;
  /** Interval between attempts to reconnect to a dead member. Default 5,000. */
  readonly healIntervalMs: number;
  /** How long dead members are retained and retried. Default 86,400,000 (24 hours). */
  readonly forgetDeadMs: number;
  /** How long left members are retained. Default 3,600,000 (1 hour). */
  readonly forgetLeftMs: number;
  /** Maximum datagram size, including the envelope and encryption. Default 1,400. */
  readonly packetBytesMax: number;
  /** Largest user message. Default 512. */
  readonly messageBytesMax: number;
  /** Maximum number of queued user messages. Default 1,024. */
  readonly messagesMax: number;
  /** Maximum number of members, including dead and left ones. Default 10,000. */
  readonly membersMax: number;
  /** Also ping over TCP when the direct ping times out. Default true. */
  readonly tcpFallback: boolean;
  /** Timeout of a state sync over TCP. Default 5,000. */
  readonly streamTimeoutMs: number;
  /** Default: all three are on. */
  readonly lifeguard: LifeguardOptions;
  /** Probe suspects again, outside the round, before declaring them dead. Default true. */
  readonly recheckSuspects: boolean;
  /** Detect local pauses, and discard the probes that they affected. Default true. */
  readonly pauseDetection: boolean;
}

/** Largest metadata of a member. */
export const METADATA_BYTES_MAX = 512;

export const DEFAULT_PROTOCOL: ProtocolOptions = Object.freeze({
  probeIntervalMs: 500,
  probeTimeoutMs: 250,
  indirectProbes: 3,
  suspicionMult: 4,
  suspicionMaxMult: 6,
  retransmitMult: 4,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToDeadMs: 30_000,
  pushPullIntervalMs: 30_000,
  healIntervalMs: 5_000,
  forgetDeadMs: 24 * 3_600_000,
  forgetLeftMs: 3_600_000,
  packetBytesMax: 1_400,
  messageBytesMax: 512,
  messagesMax: 1_024,
  membersMax: 10_000,
  tcpFallback: true,
  streamTimeoutMs: 5_000,
  lifeguard: Object.freeze({ localHealth: true, suspicion: true, buddy: true }),
  recheckSuspects: true,
  pauseDetection: true,
});

/** The smallest and the largest allowed value of each number. */
const RANGES: Readonly<Partial<Record<keyof ProtocolOptions, readonly [min: number, max: number]>>> = {
  probeIntervalMs: [10, 600_000],
  probeTimeoutMs: [5, 600_000],
  indirectProbes: [0, 16],
  suspicionMult: [2, 100],
  suspicionMaxMult: [1, 100],
  retransmitMult: [1, 100],
  gossipIntervalMs: [5, 600_000],
  gossipNodes: [1, 64],
  gossipToDeadMs: [0, 86_400_000],
  pushPullIntervalMs: [100, 86_400_000],
  healIntervalMs: [100, 86_400_000],
  forgetDeadMs: [1_000, 365 * 86_400_000],
  forgetLeftMs: [1_000, 365 * 86_400_000],
  packetBytesMax: [1_232, 65_507],
  messageBytesMax: [1, 65_000],
  messagesMax: [1, 1_000_000],
  membersMax: [2, RECORDS_MAX],
  streamTimeoutMs: [10, 600_000],
};

/** Maximum size of a packet's envelope plus a user message's header. */
const MESSAGE_OVERHEAD_BYTES = 256;

/**
 * Validates `given` and fills in the defaults.
 * @throws SwimError SWIM_INVALID_OPTION, naming the option
 */
export function resolveProtocol(given: Partial<ProtocolOptions> = {}): ProtocolOptions {
  if (!isObject(given)) throw invalid(`protocol must be an object, not ${shown(given)}.`);
  checkOptions('protocol', given, Object.keys(DEFAULT_PROTOCOL));
  const options: Record<string, unknown> = { ...DEFAULT_PROTOCOL };
  for (const name of Object.keys(DEFAULT_PROTOCOL) as (keyof ProtocolOptions)[]) {
    const value = name.endsWith('Ms') ? wholeMs(given[name]) : given[name];
    if (value === undefined) continue;
    const range = RANGES[name];
    if (range !== undefined && !isWithin(value, range)) {
      throw invalid(`${name} must be an integer from ${range[0]} to ${range[1]}, not ${String(value)}.`);
    }
    if (typeof DEFAULT_PROTOCOL[name] === 'boolean') checkSwitch(name, value);
    options[name] = value;
  }
  const { lifeguard = {} } = given;
  if (!isObject(lifeguard)) throw invalid(`lifeguard must be an object, not ${shown(lifeguard)}.`);
  checkOptions('lifeguard', lifeguard, Object.keys(DEFAULT_PROTOCOL.lifeguard));
  for (const [name, value] of Object.entries(lifeguard)) checkSwitch(`lifeguard.${name}`, value);
  const resolved = { ...options, lifeguard: { ...DEFAULT_PROTOCOL.lifeguard, ...lifeguard } };
  const protocol = resolved as unknown as ProtocolOptions;
  if (protocol.probeTimeoutMs >= protocol.probeIntervalMs) {
    const { probeTimeoutMs, probeIntervalMs } = protocol;
    const what = `probeTimeoutMs (${probeTimeoutMs}) must be below probeIntervalMs (${probeIntervalMs})`;
    throw invalid(`${what} to leave time for indirect probes.`);
  }
  if (protocol.messageBytesMax > protocol.packetBytesMax - MESSAGE_OVERHEAD_BYTES) {
    throw invalid(`messageBytesMax must be at least ${MESSAGE_OVERHEAD_BYTES} below packetBytesMax.`);
  }
  return Object.freeze(protocol);
}

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null;

function checkSwitch(name: string, value: unknown): void {
  if (typeof value !== 'boolean') throw invalid(`${name} must be true or false, not ${shown(value)}.`);
}

function isWithin(value: unknown, [min, max]: readonly [number, number]): boolean {
  return Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
}

function invalid(message: string): SwimError {
  return new SwimError('SWIM_INVALID_OPTION', message);
}
