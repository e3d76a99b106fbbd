// The parameters of a benchmark run.
import { usageFailure } from '../failure.js';

/** Key distributions. `zipf` uses the exponent 0.99. */
export const DISTRIBUTIONS = ['uniform', 'zipf', 'sequential'] as const;

/** One of {@link DISTRIBUTIONS}. */
export type Distribution = (typeof DISTRIBUTIONS)[number];

/** Kinds of operations, in the order of reports. */
export const OPERATIONS = ['put', 'get'] as const;

/** One of {@link OPERATIONS}. */
export type OperationName = (typeof OPERATIONS)[number];

/** The fraction of each operation. The fractions add up to 1. */
export type Mix = Readonly<Record<OperationName, number>>;

export interface BenchPlan {
  readonly mix: Mix;
  readonly keys: number;
  readonly valueBytes: number;
  /** Operations in flight in a closed loop, or their maximum in an open loop. */
  readonly callers: number;
  readonly durationS: number;
  readonly warmupS: number;
  /** Operations per second in an open loop; undefined for a closed loop. */
  readonly ratePerS: number | undefined;
  readonly distribution: Distribution;
  readonly keyPrefix: string;
  readonly seed: number;
  /** Write every key once before anything is measured. */
  readonly preload: boolean;
  /** Delete the keys at the end. */
  readonly clean?: boolean;
}

/** Parses weights such as `put=50,get=50`. An omitted operation has weight 0. */
export const parseMix = (text: string): Mix => {
  const weights: Record<OperationName, number> = { put: 0, get: 0 };
  for (const part of text.split(',')) {
    const match = /^\s*(\w+)=(\d+(?:\.\d+)?)\s*$/.exec(part);
    const name = OPERATIONS.find((candidate) => candidate === match?.[1]);
    if (match === null || name === undefined) throw mixFailure(text);
    weights[name] = Number(match[2]);
  }
  const total = weights.put + weights.get;
  if (!(total > 0)) throw mixFailure(text);
  return { put: weights.put / total, get: weights.get / total };
};

const mixFailure = (text: string) =>
  usageFailure(`--mix: ${JSON.stringify(text)} is not allowed; allowed: weights of put and get, such as put=50,get=50`);
