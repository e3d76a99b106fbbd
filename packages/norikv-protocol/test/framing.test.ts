import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { frameMessage, LIMITS, MESSAGE_PREFIX_BYTES, MessageSplitter, ProtocolError } from '../src/index.js';

const joined = (parts: readonly Uint8Array[]): Uint8Array => Uint8Array.from(parts.flatMap((p) => [...p]));

const codeOf = (run: () => void): string | undefined => {
  try {
    run();
  } catch (error) {
    if (error instanceof ProtocolError) return error.code;
    throw error;
  }
  return undefined;
};

describe('message framing', () => {
  test('keeps nothing of a message until it is accepted, and loses nothing (rule 24)', async () => {
    const messagesOf = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 });
    await fc.assert(
      fc.property(messagesOf, fc.integer({ min: 1, max: 100 }), (messages, chunkBytes) => {
        const out: Uint8Array[] = [];
        let accepted = -1;
        const splitter = new MessageSplitter((message) => {
          if (message.length > 0) expect(accepted).toBe(out.length);
          out.push(message.slice());
        });
        splitter.accepts = (length) => {
          expect(length).toBe(messages[out.length]!.length);
          expect(splitter.pendingBytes).toBe(MESSAGE_PREFIX_BYTES);
          return accepted === out.length;
        };
        const stream = joined(messages.map(frameMessage));
        for (let at = 0; at < stream.length;) {
          const chunk = stream.subarray(at, at + chunkBytes);
          const leftBytes = splitter.push(chunk);
          if (leftBytes > 0) accepted = out.length;
          at += chunk.length - leftBytes;
        }
        expect(out).toEqual(messages);
      }),
    );
  });

  test('returns the same messages for any chunk boundaries', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 200 }), { maxLength: 12 }),
        fc.array(fc.integer({ min: 0, max: 60 }), { minLength: 1, maxLength: 40 }),
        fc.constantFrom(0, 50, 1_000),
        (messages, cuts, keptBytesMax) => {
          const stream = joined(messages.map(frameMessage));
          const out: Uint8Array[] = [];
          const splitter = new MessageSplitter((message) => out.push(message.slice()), 1_000, keptBytesMax);
          let at = 0;
          for (let i = 0; at < stream.length; i++) {
            const size = i < 500 ? cuts[i % cuts.length]! : stream.length;
            splitter.push(stream.slice(at, at + size));
            at += size;
          }
          expect(out).toEqual(messages);
          expect(splitter.pendingBytes).toBe(0);
        },
      ),
    );
  });

  test('reports the buffered bytes of an incomplete message', () => {
    const splitter = new MessageSplitter(() => {});
    splitter.push(frameMessage(new Uint8Array(10)).subarray(0, 3));
    expect(splitter.pendingBytes).toBe(3);
    splitter.push(frameMessage(new Uint8Array(10)).subarray(3, 12));
    expect(splitter.pendingBytes).toBe(12);
  });

  test('reuses its buffer only when configured to', () => {
    const memoryOf = (keptBytesMax: number) => {
      const buffers: ArrayBufferLike[] = [];
      const splitter = new MessageSplitter((message) => buffers.push(message.buffer), 1_000, keptBytesMax);
      for (const length of [10, 9, 11]) {
        const framed = frameMessage(new Uint8Array(length));
        splitter.push(framed.slice(0, 8));
        splitter.push(framed.slice(8));
      }
      return new Set(buffers).size;
    };
    expect([memoryOf(0), memoryOf(10), memoryOf(1_000)]).toEqual([3, 2, 2]);
  });

  test('accepts a message at the limit and rejects a larger one by its prefix', () => {
    let got = 0;
    const splitter = new MessageSplitter((message) => {
      got = message.length;
    });
    splitter.push(frameMessage(new Uint8Array(LIMITS.requestBytesMax)));
    expect(got).toBe(LIMITS.requestBytesMax);
    const prefix = frameMessage(new Uint8Array(LIMITS.requestBytesMax + 1)).subarray(0, 5);
    expect(codeOf(() => splitter.push(prefix))).toBe('PROTOCOL_MESSAGE_TOO_LARGE');
    expect(codeOf(() => new MessageSplitter(() => {}).push(Uint8Array.of(0, 255, 255, 255, 255)))).toBe(
      'PROTOCOL_MESSAGE_TOO_LARGE',
    );
  });

  test('rejects compressed and non-gRPC input, then ignores further chunks', () => {
    expect(codeOf(() => new MessageSplitter(() => {}).push(Uint8Array.of(1, 0, 0, 0, 0)))).toBe('PROTOCOL_COMPRESSED');
    const splitter = new MessageSplitter(() => expect.unreachable());
    expect(codeOf(() => splitter.push(new TextEncoder().encode('GET / HTTP/1.1\r\n')))).toBe('PROTOCOL_NOT_GRPC');
    splitter.push(frameMessage(new Uint8Array(3)));
  });

  test('stays linear in the bytes when a large message comes in small chunks', () => {
    const bytes = frameMessage(new Uint8Array(LIMITS.requestBytesMax));
    let count = 0;
    const splitter = new MessageSplitter(() => count++);
    for (let at = 0; at < bytes.length; at += 100) splitter.push(bytes.subarray(at, at + 100));
    expect(count).toBe(1);
  });
});
