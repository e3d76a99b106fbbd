// Limits the bandwidth of the bulk lane from one node to another, in virtual time. Heartbeats pass unhindered.
import type { TestNode } from '../cluster.js';

const STEP_MS = 10;

export class SlowLink {
  /** 0 holds all frames back. */
  bytesPerSecond: number;
  sentBytes = 0;
  queuedBytes = 0;
  queuedBytesMax = 0;
  readonly #frames: Uint8Array[] = [];
  #budgetBytes = 0;

  constructor(from: TestNode, to: string, bytesPerSecond: number) {
    this.bytesPerSecond = bytesPerSecond;
    const { transport, clock } = from.multi.options;
    const send = transport.send.bind(transport);
    const queuedBytes = transport.queuedBytes.bind(transport);
    transport.queuedBytes = (peer, lane) =>
      peer === to && lane === 'bulk' ? this.queuedBytes : queuedBytes(peer, lane);
    transport.send = (peer, lane, frame) => {
      if (peer !== to || lane !== 'bulk') return send(peer, lane, frame);
      this.#frames.push(frame);
      this.sentBytes += frame.length;
      this.queuedBytes += frame.length;
      this.queuedBytesMax = Math.max(this.queuedBytesMax, this.queuedBytes);
      return true;
    };
    const step = (): void => {
      this.#deliver((frame) => send(to, 'bulk', frame));
      clock.setTimer(STEP_MS, step);
    };
    step();
  }

  #deliver(send: (frame: Uint8Array) => void): void {
    this.#budgetBytes += (this.bytesPerSecond * STEP_MS) / 1000;
    while (this.#frames.length > 0 && this.#frames[0]!.length <= this.#budgetBytes) {
      const frame = this.#frames.shift()!;
      this.#budgetBytes -= frame.length;
      this.queuedBytes -= frame.length;
      send(frame);
    }
    if (this.#frames.length === 0) this.#budgetBytes = 0;
  }
}
