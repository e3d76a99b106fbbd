import { expect, onTestFinished, test } from 'vitest';
import { RaftError, type RaftErrorCode } from '../src/errors.js';

const hasStack = (code: RaftErrorCode): boolean => new RaftError(code, 'failed').stack!.includes('\n');

test('overload and failover capture no stack, while misuse and failures do', () => {
  const routine: RaftErrorCode[] = ['RAFT_BUSY', 'RAFT_NOT_LEADER', 'RAFT_PROPOSAL_DROPPED', 'RAFT_OUTCOME_UNKNOWN'];
  const others: RaftErrorCode[] = ['RAFT_MISUSE', 'RAFT_INVALID_OPTION', 'RAFT_CLOSED', 'RAFT_STORAGE_FAILED'];
  expect([...routine, ...others].filter(hasStack)).toEqual(others);
});

test('an error can be created with frozen intrinsics', () => {
  Object.defineProperty(Error, 'stackTraceLimit', { writable: false });
  onTestFinished(() => void Object.defineProperty(Error, 'stackTraceLimit', { writable: true }));
  expect(new RaftError('RAFT_BUSY', 'failed').code).toBe('RAFT_BUSY');
});
