import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { freePorts, type PortOptions, type PortReservation, reservePorts } from '../src/index.js';

const HOST = '127.0.0.1';
const FIRST_PORT = 16_384;

/** The ports that the allocator tries next, before random ones. */
const candidates = vi.hoisted((): number[] => []);
vi.mock('node:crypto', async (original) => {
  const real = await original<typeof import('node:crypto')>();
  const randomInt = (end: number): number =>
    candidates.length > 0 ? candidates.shift()! - FIRST_PORT : real.randomInt(end);
  return { ...real, randomInt };
});
afterEach(() => void candidates.splice(0));

const reserve = async (count: number, options?: PortOptions): Promise<PortReservation> => {
  const reservation = await reservePorts(count, options);
  onTestFinished(reservation.release);
  return reservation;
};

const listen = async (protocol: string, port: number): Promise<void> => {
  const socket = protocol === 'tcp' ? createServer().listen(port, HOST) : createSocket('udp4').bind(port, HOST);
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
};

test('concurrent reservations get distinct ports', async () => {
  const reservations = await Promise.all(Array.from({ length: 20 }, () => reserve(10)));
  expect(new Set(reservations.flatMap(({ ports }) => ports)).size).toBe(200);
});

test('a port on which nothing listens is not given out by another instance of the allocator', async () => {
  const [port] = await freePorts(1);
  vi.resetModules();
  const other = await import('../src/ports.js');
  candidates.push(port!);
  expect(await other.freePort()).not.toBe(port);
  expect(candidates).toEqual([]);
});

test.each(['tcp', 'udp'])('skips a port that is bound for %s without a reservation', async (protocol) => {
  const { ports, release } = await reserve(1);
  await listen(protocol, ports[0]!);
  release();
  candidates.push(ports[0]!);
  expect((await reserve(1)).ports).not.toEqual(ports);
});

test('consecutive ports start again after a conflict', async () => {
  const taken = (await reserve(1)).ports[0]!;
  candidates.push(Math.max(FIRST_PORT, taken - 2));
  const { ports } = await reserve(4, { consecutive: true });
  expect(ports.map((port) => port - ports[0]!)).toEqual([0, 1, 2, 3]);
  expect(ports).not.toContain(taken);
});

test('gives up if every port that it tries is taken', async () => {
  candidates.push(...new Array<number>(1000).fill((await reserve(1)).ports[0]!));
  await expect(reservePorts(1)).rejects.toThrow('Could not find 1 free ports on 127.0.0.1.');
});
