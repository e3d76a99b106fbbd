import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';

/** A group's Raft configuration, by replica id. `votersOutgoing` is non-empty during joint consensus. */
export interface GroupConfig {
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** Outgoing voters that become learners when the joint configuration ends. */
  readonly learnersNext: readonly number[];
  /** The leader ends the joint configuration automatically. */
  readonly autoLeave: boolean;
}

/** The configuration of a new group. */
export const votersOnly = (voters: readonly number[]): GroupConfig => ({
  voters,
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
});

/** Appends a configuration (docs/formats/applied-state.md). */
export const encodeGroupConfig = (config: GroupConfig, to: ByteWriter): void => {
  to.u8(config.autoLeave ? 1 : 0);
  for (const ids of [config.voters, config.votersOutgoing, config.learners, config.learnersNext]) {
    to.varint(ids.length);
    for (const id of ids) to.varint(id);
  }
};

/** @throws RangeError if the bytes are malformed */
export const decodeGroupConfig = (from: ByteReader): GroupConfig => {
  const flags = from.u8();
  if (flags > 1) throw new RangeError(`unknown configuration flags ${flags}`);
  return {
    voters: decodeIds(from),
    votersOutgoing: decodeIds(from),
    learners: decodeIds(from),
    learnersNext: decodeIds(from),
    autoLeave: flags === 1,
  };
};

const decodeIds = (from: ByteReader): number[] => {
  const count = from.varint();
  if (count > from.remaining) throw new RangeError('a configuration claims more replicas than it has bytes');
  return Array.from({ length: count }, () => from.varint());
};
