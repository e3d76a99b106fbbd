// What a node reports when it and another disagree about encryption.
import type { SwimErrorCode } from '../errors.js';
import type { Address } from '../member.js';

/** Another node and this one cannot read each other. Nothing in it is authenticated. */
export interface KeyMismatch {
  /** The other node. The port is an ephemeral one if that node opened a TCP connection. */
  readonly address: Address;
  /**
   * - `unknown-key`: it encrypts with a key that this node does not have.
   * - `not-encrypted`: it sends plaintext, and this node requires encryption.
   * - `rejected`: it lacks this node's primary key, or requires encryption that this node does not use.
   * - `closed`: a seed closed an encrypted join without a reply.
   */
  readonly problem: 'unknown-key' | 'not-encrypted' | 'rejected' | 'closed';
}

/** The mismatch that a decoding error shows, if any. */
export function mismatchOf(code: SwimErrorCode): KeyMismatch['problem'] | undefined {
  if (code === 'SWIM_UNKNOWN_KEY') return 'unknown-key';
  return code === 'SWIM_NOT_ENCRYPTED' ? 'not-encrypted' : undefined;
}

/** Why a join failed, for each problem. */
export const JOIN_FAILURES: Readonly<Record<KeyMismatch['problem'], string>> = {
  'unknown-key': 'it encrypts with a key that this node does not have (wrong key).',
  'not-encrypted': 'it does not encrypt, and this node requires encryption.',
  rejected: 'it cannot read this node (wrong key, or encryption is required).',
  closed: 'closed without a response (wrong key, or not a member).',
};
