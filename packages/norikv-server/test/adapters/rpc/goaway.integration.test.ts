// Data after a client's GOAWAY must neither crash the process nor leak the connection.
import net from 'node:net';
import { until } from 'nori-testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { frame, header, PREFACE } from '../support/http2-frames.js';
import { startClientPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startClientPort>>;

beforeEach(async () => {
  server = await startClientPort({ pingIntervalMs: 100 });
});

afterEach(() => server.transport.close());

/** `:method: POST`, `:scheme: http`, `:path: /` from HPACK's table, and `:authority: a`. */
const HEADERS = frame(1, 4, 1, Buffer.from([0x83, 0x86, 0x84, 0x01, 1, 0x61]));
const GOAWAY = frame(7, 0, 0, Buffer.alloc(8));

test('garbage after a GOAWAY leaves no connection', async () => {
  const bytes = Buffer.concat([PREFACE, frame(4, 0, 0, Buffer.alloc(0)), HEADERS, GOAWAY, Buffer.alloc(12, 0xee)]);
  for (let i = 0; i < 10; i++) {
    const socket = net.connect({ port: server.port, host: '127.0.0.1', allowHalfOpen: true });
    socket
      .on('error', () => {})
      .resume()
      .write(bytes);
    await new Promise((resolve) => setTimeout(resolve, 10));
    socket.end();
    await new Promise((resolve) => setTimeout(resolve, 5));
    socket.destroy();
  }
  await until(() => server.meter.value('rpc_connections') === 0);
  expect(server.meter.value('rpc_connections')).toBe(0);
});

test('a request after a GOAWAY does not corrupt the heap', async () => {
  const request = (method: string, stream: number, flags: number) => {
    const path = header(':path', '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo');
    const type = header('content-type', 'application/proto');
    const first = [header(':method', method), header(':scheme', 'http'), header(':authority', 'localhost')];
    return frame(1, flags, stream, Buffer.concat([...first, path, type]));
  };
  // A CONNECT with a path is malformed: the HTTP/2 library resets it, so that nothing is open at the GOAWAY.
  const requests = [request('CONNECT', 1, 4), GOAWAY, request('POST', 3, 5)];
  const bytes = Buffer.concat([PREFACE, frame(4, 0, 0, Buffer.alloc(0)), ...requests]);
  const call = async () => {
    for (let i = 0; i < 200; i++) {
      const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
      socket.resume().write(bytes);
      await new Promise((resolve) => setTimeout(resolve, 1));
      socket.destroy();
    }
  };
  await Promise.all(Array.from({ length: 16 }, call));
  await until(() => server.meter.value('rpc_connections') === 0);
  expect(server.meter.value('rpc_connections')).toBe(0);
});
