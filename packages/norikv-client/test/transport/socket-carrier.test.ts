import { EventEmitter } from 'node:events';
import { Rng } from 'nori-testkit';
import { CONTROL, controlMessage, frameMessage, UPGRADE_CREDIT_BYTES } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { resolveOptions } from '../../src/options.js';
import { SocketCarrier } from '../../src/transport/socket-carrier.js';

const HEAD = Buffer.from('HTTP/1.1 101 Switching Protocols\r\nUpgrade: norikv-frames/1\r\n\r\n');
const PONG = controlMessage(CONTROL.pong, Uint8Array.of(1));
const credit = (bytes) => controlMessage(CONTROL.credit, Uint8Array.of(0, 0, bytes >> 8, bytes));
const END = controlMessage(CONTROL.end, Buffer.from('grpc-status: 14\r\ngrpc-message: going%20away\r\n'));
const options = resolveOptions({ endpoints: 'localhost' });

const open = () => {
  const seen = { written: [], messages: [], ends: [] };
  const write = (bytes) => seen.written.push(bytes);
  const socket = Object.assign(new EventEmitter(), { write, destroy() {}, writableLength: 0 });
  const carrier = new SocketCarrier(socket, { host: 'localhost' }, options, {
    ...{ onData() {}, onControl() {}, onProgress() {} },
    onMessage: (message) => seen.messages.push([...message]),
    onEnd: (end) => seen.ends.push(end),
  });
  onTestFinished(() => carrier.close());
  return { ...seen, carrier, receive: (bytes) => socket.emit('data', Buffer.from(bytes)) };
};

test('only the pong completes the upgrade', () => {
  const { carrier, receive } = open();
  receive(HEAD);
  expect(carrier.isOpen).toBe(false);
  receive(PONG);
  expect(carrier.isOpen).toBe(true);
});

test('a message stops where the credit ends, and nothing overtakes its rest', () => {
  const { carrier, receive, written } = open();
  receive(Buffer.concat([HEAD, PONG]));
  const sent = () => Buffer.concat(written.slice(1));
  const message = frameMessage(new Uint8Array(70_000).fill(9));
  carrier.write(message);
  void carrier.checkHealth();
  expect(sent()).toHaveLength(UPGRADE_CREDIT_BYTES);
  receive(credit(1000));
  expect(sent()).toHaveLength(UPGRADE_CREDIT_BYTES + 1000);
  receive(credit(60_000));
  const ping = controlMessage(CONTROL.ping);
  expect(sent().equals(Buffer.concat([ping, message, ping]))).toBe(true);
});

test('a head without an end is refused', () => {
  const { receive, ends } = open();
  receive(`HTTP/1.1 101 ${'x'.repeat(20_000)}`);
  expect(ends).toHaveLength(1);
});

test('chunk boundaries change nothing, and corrupted bytes end the stream at most once', () => {
  const valid = Buffer.concat([HEAD, credit(7), PONG, frameMessage(Uint8Array.of(1, 2, 3)), END]);
  const rng = new Rng(151);
  const below = (limit) => Math.floor(rng.next() * limit);
  const feed = (bytes, chunkMax) => {
    const { receive, messages, ends } = open();
    for (let at = 0; at < bytes.length;) receive(bytes.subarray(at, (at += 1 + below(chunkMax))));
    return { messages, ends };
  };
  expect(feed(valid, 1)).toEqual({ messages: [[1, 2, 3]], ends: [{ status: 14, message: 'going away' }] });
  for (let round = 0; round < 1000; round++) {
    const bytes = Buffer.from(valid);
    bytes[below(bytes.length)] = below(256);
    const split = feed(bytes, 20);
    expect(split).toEqual(feed(bytes, 1e9));
    expect(split.ends.length).toBeLessThanOrEqual(1);
  }
});
