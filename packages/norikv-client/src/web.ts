// norikv-client/web: the NoriKV client for browsers, service workers and edge functions. It may import only from web/
// and common/, which use no Node APIs, and types from elsewhere.

export * from './common/exports.js';
export { NoriClient } from './web/client.js';
export type { NoriClientOptions } from './web/options.js';
