// Shared helpers of the client tests.
import { Rng } from 'nori-testkit';
import { afterEach, expect } from 'vitest';
import { NoriClient, type NoriClientOptions, type NoriError } from '../../src/index.js';
import { FakeNode } from './fake-node.js';
import { LoopbackClock } from './loopback-clock.js';

/** The time of the clients that {@link connect} returns. Tests use it for their own delays too. */
export const clock = new LoopbackClock();

const cleanups: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  await clock.stop();
});

/** Registers a cleanup to run after the test. */
export const afterwards = (cleanup: () => Promise<unknown>): void => {
  cleanups.push(cleanup);
};

/** A node that is stopped after the test. */
export const startNode = async (init: Parameters<typeof FakeNode.start>[0] = {}): Promise<FakeNode> => {
  const node = await FakeNode.start(init);
  afterwards(() => node.stop());
  return node;
};

/** A client in virtual time and with repeatable jitter, which is closed after the test. Reconnects fast. */
export const connect = async (
  nodes: FakeNode | readonly FakeNode[],
  options: Partial<NoriClientOptions> = {},
): Promise<NoriClient> => {
  const endpoints = [nodes].flat().map((node) => node.address);
  const rng = new Rng(1);
  const defaults = { endpoints, clock, random: () => rng.next(), reconnectDelayMinMs: 5, reconnectDelayMaxMs: 40 };
  const client = await NoriClient.connect({ ...defaults, ...options });
  afterwards(() => client.close());
  return client;
};

/** The error that a promise is rejected with. */
export const failure = async (promise: Promise<unknown>): Promise<NoriError> =>
  promise.then(
    () => expect.unreachable('should have failed'),
    (error: NoriError) => error,
  );

/** Waits in virtual time. */
export const sleep = (delayMs: number): Promise<void> => new Promise((resolve) => clock.setTimer(delayMs, resolve));

/** Polls until the condition holds. */
export const until = async (condition: () => boolean): Promise<void> => {
  while (!condition()) await sleep(1);
};

export const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : new TextDecoder().decode(bytes);
