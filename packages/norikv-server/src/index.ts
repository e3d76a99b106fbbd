// Runs a node inside your own process, as `norikv start` does.
export type { ConfigErrorCode } from './config/config-error.js';
export { type ConfigSources, type LoadedConfig, loadConfig } from './config/load.js';
export type { NodeConfig } from './config/node-config.js';
export type { StartupErrorCode } from './domain/startup-error.js';
export { type NodeDependencies, type RunningNode, startNode } from './node.js';
export { type Logger, silentLogger } from './ports/logger.js';
export type { ListenErrorCode } from './ports/transport.js';
