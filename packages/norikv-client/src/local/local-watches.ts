import { create, toBinary } from '@bufbuild/protobuf';
import { WatchRequestSchema } from 'norikv-protocol';
import type { StreamOpener } from '../common/change-feed.js';
import { NoriError } from '../common/errors.js';
import type { LocalError, LocalNode } from './local-node.js';

const fail = ({ code, message }: LocalError): never => {
  throw new NoriError(code, message);
};

/** Opens the streams of watches on a node in this process. They read nothing ahead. */
export const localWatches =
  (node: LocalNode): StreamOpener =>
  (request) => {
    const watch = node.openWatch(toBinary(WatchRequestSchema, create(WatchRequestSchema, request)));
    return { mismatch: () => undefined, read: () => watch.next().catch(fail), close: () => watch.close() };
  };
