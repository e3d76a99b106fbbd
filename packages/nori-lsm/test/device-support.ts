// A model of the device below the tables: blocking reads advance the clock instead of waiting.
import type { Clock, File, FileSystem } from 'nori-io';
import { belowEncryption } from '../src/fs/encryption.js';
import { withOpening } from '../src/fs/with-opening.js';

export const [HIT_MS, SSD_MS, SLOW_MS] = [0.003, 0.1, 1];

export class Device {
  /** The durations of the blocking reads, in turn. */
  durationsMs: readonly number[];
  nowMs = 0;
  blocking = 0;
  deferred = 0;
  inFlightMax = 0;
  #inFlight = 0;

  constructor(...durationsMs: number[]) {
    this.durationsMs = durationsMs;
  }

  /** A device for model tests. Reads begin to overlap after a few dozen, and change back and forth from then on. */
  static changing(): Device {
    return new Device(...new Array(120).fill(0.2), ...new Array(30).fill(HIT_MS));
  }

  /** Forgets the counts. */
  reset(...durationsMs: number[]): void {
    this.blocking = this.deferred = this.inFlightMax = 0;
    if (durationsMs.length > 0) this.durationsMs = durationsMs;
  }

  /** A copy of `clock` whose monotonic time has the device's waits in addition. */
  delay(clock: Clock): Clock {
    return { ...clock, monotonic: () => clock.monotonic() + this.nowMs };
  }

  below(fs: FileSystem): FileSystem {
    if (fs.encryption) return belowEncryption(fs, (base) => this.below(base));
    return withOpening(fs, {
      open: async (path, mode) => {
        const file = await fs.open(path, mode);
        if (mode !== 'read' || !path.endsWith('.sst')) return file;
        return new Proxy(file, { get: (_, name) => this.#member(file, name) });
      },
    });
  }

  #member(file: File, name: string | symbol): unknown {
    if (name === 'readSync') {
      return (buffer: Uint8Array, position: number) => {
        this.nowMs += this.durationsMs[this.blocking++ % this.durationsMs.length]!;
        return file.readSync(buffer, position);
      };
    }
    if (name === 'read') {
      return (buffer: Uint8Array, position: number) => {
        this.deferred++;
        this.inFlightMax = Math.max(this.inFlightMax, ++this.#inFlight);
        return file.read(buffer, position).finally(() => this.#inFlight--);
      };
    }
    const member = Reflect.get(file, name);
    return typeof member === 'function' ? member.bind(file) : member;
  }
}
