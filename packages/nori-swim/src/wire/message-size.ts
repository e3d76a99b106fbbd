// Computes message sizes without encoding, so that packets can be filled up to their limit.
import type { Message } from '../core/messages.js';

/** Encoded size of a message. The header is two bytes, because there are under 16 fields and 128 types. */
export function messageBytes(m: Message): number {
  switch (m.type) {
    case 'ping':
      return 2 + uintBytes(m.seq) + textBytes(m.target) + stamp(m) + textBytes(m.from);
    case 'ack':
      return 2 + uintBytes(m.seq) + textBytes(m.from) + stamp(m) + textBytes(m.via);
    case 'nack':
      return 2 + uintBytes(m.seq) + textBytes(m.from);
    case 'ping-request':
      return (
        2 +
        uintBytes(m.seq) +
        textBytes(m.target) +
        textBytes(m.address) +
        stamp(m) +
        uintBytes(m.waitMs) +
        textBytes(m.from)
      );
    case 'alive':
      return (
        2 +
        textBytes(m.id) +
        textBytes(m.address) +
        stamp(m) +
        textBytes(m.zone) +
        binaryBytes(m.metadata) +
        uintBytes(m.versionMin) +
        uintBytes(m.versionMax)
      );
    case 'suspect':
      return (
        2 + textBytes(m.id) + uintBytes(m.incarnation) + textBytes(m.from) + uintBytes(m.helpers) + uintBytes(m.nacks)
      );
    case 'dead': {
      let bytes = 3 + textBytes(m.id) + uintBytes(m.incarnation) + textBytes(m.from);
      for (const id of m.suspectedBy) bytes += textBytes(id);
      return bytes;
    }
    case 'left':
      return 2 + textBytes(m.id) + uintBytes(m.incarnation);
    case 'user':
      return 2 + textBytes(m.from) + uintBytes(m.boot) + uintBytes(m.seq) + binaryBytes(m.data);
    case 'conflict':
      return 2 + textBytes(m.id) + uintBytes(m.boot) + textBytes(m.address);
  }
}

function stamp(m: { readonly boot: number; readonly incarnation: number }): number {
  return uintBytes(m.boot) + uintBytes(m.incarnation);
}

/** Size of a payload without its messages: the array header and the cluster name. */
export function payloadOverhead(cluster: string): number {
  return 3 + textBytes(cluster);
}

function uintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x100) return 2;
  if (value < 0x1_0000) return 3;
  return value < 0x1_0000_0000 ? 5 : 9;
}

function textBytes(value: string): number {
  const length = Buffer.byteLength(value);
  if (length < 32) return 1 + length;
  return (length < 0x100 ? 2 : 3) + length;
}

function binaryBytes(value: Uint8Array): number {
  return (value.length < 0x100 ? 2 : 3) + value.length;
}
