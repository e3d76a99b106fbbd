// A load generator that costs less than the node: it sends frames on an upgraded connection, with no object or promise
// for each operation. Operations are due at a fixed rate, and their latency counts from then, so a stall hides nothing.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import {
  CONTROL,
  Consistency,
  controlMessage,
  encodeOperationFrame,
  formatHeaderLines,
  LIMITS,
  MessageSplitter,
  OPERATION_KIND,
  RESULT_STATUS,
  ResultFrameDecoder,
  UPGRADE_CREDIT_BYTES,
  UPGRADE_PROTOCOL,
} from 'norikv-protocol';

/** As in the Node.js SDK: 128 KiB of puts, or 512 gets. */
const FRAME_ROWS = { put: 128, get: 512 };
const IN_FLIGHT_MAX = 4096;
const CONSISTENCIES = { 'get-linearizable': Consistency.LINEARIZABLE, 'get-stale': Consistency.STALE_OK };
/** A prime, so that successive IDs visit all keys in a scattered order. */
const STRIDE = 7919;
const KEY_BYTES = 14;
const READ_BYTES = 1024 * 1024;
const NO_BYTES = new Uint8Array(0);
const LISTS =
  'values sequences agesMs ttlRows ttlsMs ifAbsentRows ifVersionRows ifVersionTerms ifVersionIndexes atomicStarts ' +
  'atomicCounts cancels maxStalenessesMs scans';
const NO_COLUMNS = {
  ...Object.fromEntries(LISTS.split(' ').map((name) => [name, []])),
  consistencies: NO_BYTES,
  clientId: NO_BYTES,
  floor: 0,
};

export class FrameGenerator {
  /** Operations that have ended with an error. */
  refusals = 0;
  #socket;
  /** One buffer each, and one for all reads. Many would cause major GCs, whose pauses would count against the node. */
  #keys;
  #values;
  #count;
  #valueBytes;
  #clientId = randomBytes(16);
  #creditBytes = UPGRADE_CREDIT_BYTES;
  #nextId = 1;
  /** @type {(frame: import('norikv-protocol').ResultColumns) => void} */
  #onResults = () => {};

  /** @type {(endpoint: string, data: { keys: number, valueBytes: number }) => Promise<FrameGenerator>} */
  static async open(endpoint, data) {
    const generator = new FrameGenerator(endpoint, data);
    await once(generator.#socket, 'upgraded');
    return generator;
  }

  /**
   * @param {string} endpoint
   * @param {{ keys: number, valueBytes: number }} data
   */
  constructor(endpoint, { keys, valueBytes }) {
    const names = Array.from({ length: keys }, (_, at) => `key/${String(at).padStart(KEY_BYTES - 4, '0')}`);
    this.#keys = new Uint8Array(Buffer.from(names.join('')));
    this.#values = randomBytes(keys * valueBytes);
    this.#count = keys;
    this.#valueBytes = valueBytes;
    const decoder = new ResultFrameDecoder();
    const onFrame = (message) => this.#onResults(decoder.decode(message));
    const splitter = new MessageSplitter(onFrame, LIMITS.responseBytesMax, LIMITS.responseBytesMax);
    splitter.onControl = (type, body) => {
      if (type === CONTROL.credit) this.#creditBytes += Buffer.from(body).readUInt32BE();
      else if (type === CONTROL.ping) this.#write(controlMessage(CONTROL.pong));
      else if (type === CONTROL.end) socket.destroy(new Error(`the node ended the stream: ${Buffer.from(body)}`));
    };
    // The node sends nothing after its response until it has read a message.
    let read = (head) => {
      const text = Buffer.from(head).toString();
      if (!text.startsWith('HTTP/1.1 101')) return socket.destroy(new Error(`the upgrade failed: ${text}`));
      read = (chunk) => splitter.push(chunk);
      this.#write(controlMessage(CONTROL.ping));
      socket.emit('upgraded');
    };
    const buffer = new Uint8Array(READ_BYTES);
    const { hostname: host, port } = new URL(`http://${endpoint}`);
    const callback = (bytes) => void read(buffer.subarray(0, bytes));
    const socket = connect({ host, port: Number(port), noDelay: true, onread: { buffer, callback } });
    const lines = formatHeaderLines({ host: endpoint, connection: 'upgrade', upgrade: UPGRADE_PROTOCOL });
    socket.write(`GET /norikv.v1.Kv/Pipeline HTTP/1.1\r\n${lines}\r\n`);
    this.#socket = socket;
  }

  /**
   * Sends `count` operations at a rate, and checks each result. It stops early once a tenth of them have taken longer
   * than `limitMs`.
   * @type {(operation: string, load: { count: number, perSecond: number, limitMs: number }) => Promise<number>} the
   *   95th percentile of the latency in milliseconds, or infinity after an early stop or a refusal
   */
  run(operation, { count, perSecond, limitMs }) {
    const firstId = this.#nextId;
    const latencies = new Float32Array(count);
    const startMs = performance.now();
    const rowsMax = FRAME_ROWS[operation === 'put' ? 'put' : 'get'];
    let sent = 0;
    let done = 0;
    let late = 0;
    let lowest = 0;
    return new Promise((resolve, reject) => {
      const step = () => {
        const due = late > count / 10 ? sent : Math.min(count, ((performance.now() - startMs) * perSecond) / 1000);
        while (lowest < sent && latencies[lowest] > 0) lowest++;
        while (due - sent >= 1 && sent - done < IN_FLIGHT_MAX) {
          const rows = Math.min(rowsMax, Math.floor(due - sent));
          if (!this.#send(operation, rows, firstId + lowest)) break;
          sent += rows;
        }
        if (done < sent || (sent < count && late <= count / 10)) return;
        end();
        resolve(sent < count ? Number.POSITIVE_INFINITY : latencies.sort()[Math.floor(0.95 * count)]);
      };
      const timer = setInterval(step, 1);
      const end = () => {
        clearInterval(timer);
        this.#socket.off('error', fail);
      };
      const fail = (error) => {
        end();
        reject(error);
      };
      this.#socket.on('error', fail);
      this.#onResults = ({ ids, statuses, values }) => {
        const elapsedMs = performance.now() - startMs;
        for (let row = 0, value = 0; row < ids.length; row++) {
          const at = ids[row] - firstId;
          const isRefused = statuses[row] === RESULT_STATUS.failed;
          if (!isRefused && operation !== 'put' && !this.#isValueOf(ids[row], values[value++])) {
            return fail(new Error('a get returned a wrong value'));
          }
          if (isRefused) this.refusals++;
          latencies[at] = isRefused ? Number.POSITIVE_INFINITY : Math.max(1e-6, elapsedMs - (1000 * at) / perSecond);
          if (latencies[at] > limitMs) late++;
        }
        done += ids.length;
      };
    });
  }

  /** @type {() => void} */
  close() {
    this.#socket.destroy();
  }

  /** @type {(all: Uint8Array, bytes: number, id: number) => Uint8Array} The key or the value of an operation. */
  #partOf(all, bytes, id) {
    return new Uint8Array(all.buffer, all.byteOffset + ((id * STRIDE) % this.#count) * bytes, bytes);
  }

  /** @type {(id: number, value: Uint8Array | undefined) => boolean} */
  #isValueOf(id, value) {
    return value !== undefined && Buffer.compare(this.#partOf(this.#values, this.#valueBytes, id), value) === 0;
  }

  /** @type {(operation: string, rows: number, floor: number) => boolean} False if the credit is too small. */
  #send(operation, rows, floor) {
    const firstId = this.#nextId;
    const ids = Array.from({ length: rows }, (_, row) => firstId + row);
    const columns = { firstId, keys: ids.map((id) => this.#partOf(this.#keys, KEY_BYTES, id)), timeoutsMs: [10_000] };
    const filled = (byte) => new Uint8Array(rows).fill(byte);
    const more =
      operation === 'put'
        ? {
            kinds: filled(OPERATION_KIND.put),
            values: ids.map((id) => this.#partOf(this.#values, this.#valueBytes, id)),
            clientId: this.#clientId,
            sequences: ids,
            floor,
            agesMs: ids.map(() => 0),
          }
        : { kinds: filled(OPERATION_KIND.get), consistencies: filled(CONSISTENCIES[operation]) };
    const message = encodeOperationFrame({ ...NO_COLUMNS, ...columns, ...more });
    if (message.length > this.#creditBytes) return false;
    this.#nextId += rows;
    this.#write(message);
    return true;
  }

  /** @type {(message: Uint8Array) => void} */
  #write(message) {
    this.#creditBytes -= message.length;
    this.#socket.write(message);
  }
}
