// The option names of NoriLevel.
import { type CallShape, OPEN } from '../base/call-shapes.js';

const ENCODINGS = ['keyEncoding', 'valueEncoding'];
const RANGE = [...ENCODINGS, 'gte', 'gt', 'lte', 'lt', 'reverse', 'limit', 'snapshot'];
const OF_CLASSIC_LEVEL = ['cacheSize', 'writeBufferSize', 'blockSize', 'blockRestartInterval', 'maxFileSize'];

export const LEVEL_OPEN: CallShape = {
  ...OPEN,
  title: 'NoriLevel',
  names: new Set([...[...OPEN.names].filter((name) => name !== 'dir'), ...ENCODINGS, ...OF_CLASSIC_LEVEL]),
};

export const LEVEL_READ: CallShape = {
  title: 'a read of NoriLevel',
  names: new Set([...ENCODINGS, 'snapshot', 'fillCache']),
};

export const LEVEL_WRITE: CallShape = {
  title: 'a write of NoriLevel',
  names: new Set([...ENCODINGS, 'type', 'key', 'value', 'sublevel', 'sync', 'ttlMs']),
  advice: 'For conditions and ranges, use the methods of db.lsm. List the options of hooks and plugins in extraOptions',
};

export const LEVEL_ITERATOR: CallShape = {
  title: 'an iterator of NoriLevel',
  names: new Set([...RANGE, 'keys', 'values', 'signal', 'fillCache', 'highWaterMarkBytes', 'highWaterMark']),
};

export const LEVEL_CLEAR: CallShape = { title: 'clear', names: new Set(RANGE) };

/** abstract-level's conformance suite requires a store to pass these on. They have no effect of their own. */
export const PASSED_ON = ['custom', 'userland', 'arbitraryOption'];
