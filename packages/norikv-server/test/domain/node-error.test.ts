import { ERROR_TABLE, type ErrorCodeName } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { NodeError } from '../../src/domain/node-error.js';

test('only a defect captures a stack', () => {
  const codes = Object.keys(ERROR_TABLE) as ErrorCodeName[];
  expect(codes.filter((code) => new NodeError(code, 'failed').stack!.includes('\n'))).toEqual(['INTERNAL']);
  expect(new Error('other').stack).toContain('\n');
});
