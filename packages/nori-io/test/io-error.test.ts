import { constants } from 'node:os';
import { expect, test } from 'vitest';
import { fromNodeError } from '../src/io-error.js';

test('reports a read-only mount as such', () => {
  const error = fromNodeError(Object.assign(new Error('open'), { code: 'EROFS' }), 'lock', '/a');
  expect(error).toMatchObject({ code: 'IO_PERMISSION', message: expect.stringContaining('mounted read-only') });
});

test('maps a full disk and an exceeded quota to the same code', () => {
  // The errors as Node 20 reports them. `code` depends on whether the call was synchronous.
  const full = { code: 'ENOSPC', errno: -constants.errno.ENOSPC };
  const quota = { code: 'UNKNOWN', errno: -constants.errno.EDQUOT };
  const quotaSync = { code: `Unknown system error ${-constants.errno.EDQUOT}`, errno: -constants.errno.EDQUOT };
  for (const error of [full, quota, quotaSync]) {
    expect(fromNodeError(Object.assign(new Error('write'), error), 'write', '/a')).toMatchObject({
      code: 'IO_NO_SPACE',
    });
  }
  const other = Object.assign(new Error('write'), { code: 'UNKNOWN', errno: -117 });
  expect(fromNodeError(other, 'write', '/a')).toMatchObject({ code: 'IO_FAILED' });
});

test("names Node's permission model, and not the device", () => {
  const denied = Object.assign(new Error('fdatasync API is disabled'), { code: 'ERR_ACCESS_DENIED' });
  const { code, message } = fromNodeError(denied, 'sync', '/a');
  expect(code).toBe('IO_PERMISSION');
  expect(message).toMatch(/--permission.*fdatasync/);
  expect(message).not.toMatch(/device|mount/);
});
