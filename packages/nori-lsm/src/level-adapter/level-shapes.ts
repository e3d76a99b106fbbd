// The option names of NoriLevel. abstract-level forwards unknown options to hooks and plugins, so only a name that
// stands for one of ours causes a warning. Only a write's condition and a bound of `clear` are refused, because
// ignoring them destroys data.
import { type CallShape, OPEN } from '../base/call-shapes.js';

const ENCODINGS = { keyEncoding: true, valueEncoding: true } as const;
const RANGE = {
  ...ENCODINGS,
  gte: true,
  gt: true,
  lte: true,
  lt: true,
  reverse: true,
  limit: true,
  snapshot: true,
} as const;

export const LEVEL_OPEN: CallShape = {
  title: 'NoriLevel',
  names: {
    ...OPEN.names,
    ...ENCODINGS,
    // Of classic-level.
    cacheSize: true,
    writeBufferSize: true,
    blockSize: true,
    maxFileSize: true,
    // Of browser-level, which portable programs pass to every store.
    prefix: true,
    version: true,
  },
  isExtensible: true,
};

export const LEVEL_WRITE: CallShape = {
  title: 'a write of NoriLevel',
  names: { ...ENCODINGS, type: true, key: true, value: true, sublevel: true, sync: true, ttlMs: true },
  refused: ['condition'],
  // A sublevel's hook or a listener may use these for data of its own.
  tolerated: /^(version|rev(ision)?|etag|checks?)$/,
  advice: 'For conditions and ranges, use the methods of db.lsm',
  isExtensible: true,
};

export const LEVEL_ITERATOR: CallShape = {
  title: 'an iterator of NoriLevel',
  names: { ...RANGE, keys: true, values: true, signal: true, fillCache: true, highWaterMarkBytes: true },
  advice: 'Use the bounds gte, gt, lte and lt',
  isExtensible: true,
};

export const LEVEL_CLEAR: CallShape = { ...LEVEL_ITERATOR, title: 'clear', names: RANGE, refused: ['bound'] };
