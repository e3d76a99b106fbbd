import { NodeError } from '../node-error.js';

/** Released nodes send the same text, and nothing else that tells this error from others. */
const ENDING = 'is congested. Try again later.';

/** Refuses a call, or the response to a read, because too much waits for the connection. */
export const congested = (from: string, to: string): NodeError =>
  new NodeError('UNAVAILABLE', `The connection from node ${from} to node ${to} ${ENDING}`);

export const isCongestion = ({ message }: NodeError): boolean => message.endsWith(ENDING);
