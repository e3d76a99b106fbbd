// Tokens and certificate errors in the web client, against a fake `fetch` and in faked time.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NoriClient, type NoriClientOptions } from '../../src/web.js';
import { FakeWeb, noResponse, refusal } from '../support/fake-web.js';
import { settled } from './timed.js';

const [A, B] = ['https://a.example', 'https://b.example'];

/** The fake accepts only the token `valid`. */
const start = async (options: Partial<NoriClientOptions>) => {
  const web = new FakeWeb();
  web.on = ({ headers }) => (headers.authorization === 'Bearer valid' ? undefined : refusal('UNAUTHENTICATED'));
  return { web, db: await NoriClient.connect({ endpoints: A, fetch: web.fetch, timeoutMs: 3_600_000, ...options }) };
};

const expired = (): never => {
  throw new TypeError('fetch failed', { cause: Object.assign(new Error('expired'), { code: 'CERT_HAS_EXPIRED' }) });
};

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

test('a token is trimmed and sent through the fetch option, and a refused one is not sent again', async () => {
  await (await start({ token: '\uFEFFvalid\r\n' })).db.put('a', '1');
  for (const token of ['wrong', undefined]) {
    const { web, db } = await start({ token });
    await expect(db.put('a', '1')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    expect(web.requests.map(({ headers }) => headers.authorization)).toEqual([token && 'Bearer wrong']);
  }
});

test('a function is asked for each operation, and once more after a refusal', async () => {
  const token = vi.fn<() => string>().mockReturnValueOnce('old').mockReturnValue('valid');
  const { db } = await start({ token });
  await db.get('a');
  await db.get('a');
  expect(token).toHaveBeenCalledTimes(3);
  token.mockImplementation(() => `wrong${token.mock.calls.length}`);
  await expect(db.put('a', '1')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(token).toHaveBeenCalledTimes(5);
});

test('a function that throws or hangs fails only its own operations', async () => {
  const token = vi.fn<() => Promise<string>>().mockRejectedValue(new Error('sealed'));
  const { web, db } = await start({ token });
  await expect(db.put('a', '1')).rejects.toMatchObject({ code: 'UNAUTHENTICATED', cause: { message: 'sealed' } });
  token.mockImplementation(() => new Promise(() => {}));
  const puts = Array.from({ length: 100 }, () => db.put('a', '1', { timeoutMs: 20 }));
  const hung = await settled(Promise.allSettled(puts));
  const reason = { code: 'DEADLINE_EXCEEDED', message: expect.stringMatching(/token function did not return/) };
  for (const each of hung) expect(each).toMatchObject({ reason });
  expect(web.requests).toEqual([]);
  token.mockResolvedValue('valid');
  await db.put('a', '1');
});

test('a token needs https:// beyond loopback', async () => {
  for (const endpoints of ['localhost', 'http://127.0.0.1:1', 'http://[::1]']) await start({ endpoints, token: 'a' });
  for (const endpoints of ['a.example', [A, 'http://127.0.0.1.example']]) {
    await expect(start({ endpoints, token: 'a' })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  }
});

test('a denied probe does not replace the write, and a denied retry leaves the outcome unknown', async () => {
  const { web, db } = await start({ token: 'valid' });
  web.on = () => (web.requests.length === 3 ? noResponse() : refusal('PERMISSION_DENIED'));
  await expect(db.put('a', '1')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  expect(web.methods).toEqual(['Get', 'Put']);
  await expect(settled(db.put('a', '1'))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
});

test('a certificate error fails an operation only if every endpoint has one', async () => {
  const { web, db } = await start({ endpoints: [A, B] });
  web.on = ({ url }) => (url === A ? expired() : web.requests.length < 5 ? refusal('UNAVAILABLE') : undefined);
  await settled(db.put('a', '1'));
  web.on = expired;
  const error = { code: 'UNAVAILABLE', message: expect.stringMatching(/has expired. Renew/) };
  await expect(settled(db.put('a', '1'))).rejects.toMatchObject(error);
});
