// Chooses the compression of a node's tables. Every release reads both choices, so no feature level is involved.
import { codecFor, type FileSystem } from 'nori-io';
import type { NodeConfig } from '../../config/node-config.js';

export type TableCompression = 'none' | 'lz4';

/**
 * `auto` does not compress what `fs` encrypts, because the size of a compressed block depends on its contents. Nor does
 * it keep a node from starting in a runtime without WebAssembly.
 */
export const tableCompressionOf = (setting: NodeConfig['compression'], fs: FileSystem): TableCompression => {
  if (setting !== undefined && setting !== 'auto') return setting;
  if (fs.encryption?.keys.current !== undefined) return 'none';
  try {
    codecFor('lz4');
    return 'lz4';
  } catch {
    return 'none';
  }
};
