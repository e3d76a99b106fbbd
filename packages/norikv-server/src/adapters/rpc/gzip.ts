// gzip for single messages. An oversized request gets the same error as an uncompressed one.
import { Code, ConnectError } from '@connectrpc/connect';
import type { Compression } from '@connectrpc/connect/protocol';
import { compressionGzip } from '@connectrpc/connect-node';
import { requestTooLarge } from './request-limit.js';

export const gzip: Compression = {
  name: compressionGzip.name,
  compress: (bytes) => compressionGzip.compress(bytes),
  async decompress(bytes, readMaxBytes) {
    try {
      return await compressionGzip.decompress(bytes, readMaxBytes);
    } catch (error) {
      throw ConnectError.from(error).code === Code.ResourceExhausted ? requestTooLarge('more', readMaxBytes) : error;
    }
  },
};
