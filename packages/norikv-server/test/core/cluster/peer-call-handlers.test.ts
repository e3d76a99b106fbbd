import { expect, test } from 'vitest';
import { PeerCallHandlers } from '../../../src/core/cluster/peer-call-handlers.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { PEER_METHOD } from '../../../src/ports/peer-calls.js';

const BODY = Uint8Array.of(1, 2);
const STARTING = { code: 'UNAVAILABLE', message: 'The node is starting.' };

test.each(Object.entries(PEER_METHOD))(
  '%s is unavailable until its own handler is installed',
  async (_name, method) => {
    const handlers = new PeerCallHandlers();
    for (const other of Object.values(PEER_METHOD)) if (other !== method) handlers.install(other, async (body) => body);
    await expect(handlers.handle(method, BODY)).rejects.toMatchObject(STARTING);
    handlers.install(method, async (body) => Uint8Array.of(method, ...body));
    expect(await handlers.handle(method, BODY)).toEqual(Uint8Array.of(method, 1, 2));
  },
);

test.each([0, 1000])('method %i is unimplemented, also while the node starts', async (method) => {
  await expect(new PeerCallHandlers().handle(method, BODY)).rejects.toMatchObject({
    code: 'UNIMPLEMENTED',
    message: `Unknown peer call method ${method}.`,
  });
});

test('passes on the error of a handler', async () => {
  const handlers = new PeerCallHandlers();
  const error = new NodeError('NOT_LEADER', 'This node does not lead the meta group.');
  handlers.install(PEER_METHOD.proposeMeta, () => Promise.reject(error));
  await expect(handlers.handle(PEER_METHOD.proposeMeta, BODY)).rejects.toBe(error);
});

test('refuses a second handler for a method, and keeps the first', async () => {
  const handlers = new PeerCallHandlers();
  handlers.install(PEER_METHOD.check, async (body) => body);
  expect(() => handlers.install(PEER_METHOD.check, async () => Uint8Array.of())).toThrow(/has a handler already/);
  expect(await handlers.handle(PEER_METHOD.check, BODY)).toBe(BODY);
});
