import process from 'node:process';

/** Reports a problem that fails no call. Node prints it on stderr and emits the process's `warning` event. */
export const warn = (message: string): void => process.emitWarning(message, 'NoriWarning');
