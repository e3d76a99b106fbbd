// `norikv-server/embedded`: a node inside your process, with its data in a directory.
export { StartupError, type StartupErrorCode } from './domain/startup-error.js';
export { openStore, type StoreOptions } from './embedded/open-store.js';
