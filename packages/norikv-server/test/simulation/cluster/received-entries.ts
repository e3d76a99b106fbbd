// Counts the log entries that reach a node, and those that reach it more than once.
import { decodeFrame } from '../../../../nori-raft/src/multi/wire/frame-decoder.js';
import { FRAME_VERSION } from '../../../../nori-raft/src/multi/wire/frame-format.js';

export class ReceivedEntries {
  bytes = 0;
  duplicateBytes = 0;
  readonly #seen = new Set<string>();

  /** Takes any frame of a peer connection. */
  add(frame: Uint8Array): void {
    if (frame[0] !== FRAME_VERSION) return;
    decodeFrame(frame, {
      message: (group, { entries }) => {
        for (const { term, index, data } of entries) {
          const id = `${group} ${term} ${index}`;
          this.bytes += data.length;
          if (this.#seen.has(id)) this.duplicateBytes += data.length;
          this.#seen.add(id);
        }
      },
      snapshotChunk: () => {},
      snapshotAck: () => {},
    });
  }
}
