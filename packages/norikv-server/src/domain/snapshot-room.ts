// How much disk space an incoming snapshot needs.
import { NodeError } from './node-error.js';

/** Space that must stay free beside an incoming snapshot, for the log and for flushes. */
const HEADROOM_BYTES_MAX = 128 * 2 ** 20;
const HEADROOM_SHARE = 1 / 8;

export const roomForSnapshot = (bytes: number): number => bytes + Math.min(HEADROOM_SHARE * bytes, HEADROOM_BYTES_MAX);

export const inMib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;

/** An incoming snapshot does not fit on the disk. */
export class NoRoomForSnapshot extends NodeError {
  readonly neededBytes: number;

  constructor(neededBytes: number, why: string) {
    super(
      'RESOURCE_EXHAUSTED',
      `Cannot store an incoming snapshot: ${why}. Free some space. The sender retries automatically.`,
    );
    this.neededBytes = neededBytes;
  }
}
