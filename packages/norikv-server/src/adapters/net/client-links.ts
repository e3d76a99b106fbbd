// Shows admission whether a client is reading, for both versions of HTTP.
import { constants, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { ClientLink } from '../../core/admission/account.js';

/** The part of a socket's native handle that Node.js's own idle timeout reads. TLS wraps the handle of TCP. */
interface Handle {
  readonly writeQueueSize?: number;
  readonly _parent?: Handle;
}

/** `bytesWritten` alone counts a large write at once, and a slow reader would look stalled until its end. */
const sentBytes = (socket: Socket): number => {
  const handle = (socket as { _handle?: Handle | null })._handle;
  return (socket.bytesWritten ?? 0) - ((handle?._parent ?? handle)?.writeQueueSize ?? 0);
};

export class Http1Link implements ClientLink {
  readonly isShared = false;
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get address(): string | undefined {
    return this.#socket.remoteAddress;
  }

  get hasUnread(): boolean {
    return this.#socket.writableLength > 0;
  }

  get transferredBytes(): number {
    return sentBytes(this.#socket);
  }

  disconnect(): void {
    this.#socket.destroy();
  }
}

/** An HTTP/2 connection, as its streams see it. */
export interface Http2Connection {
  readonly socket: Socket;
  onUpload(bytes: number): void;
}

export class Http2Link implements ClientLink {
  readonly isShared = true;
  readonly stream: ServerHttp2Stream;
  readonly #connection: Http2Connection;

  constructor(stream: ServerHttp2Stream, connection: Http2Connection) {
    this.stream = stream;
    this.#connection = connection;
  }

  get address(): string | undefined {
    return this.#connection.socket.remoteAddress;
  }

  get hasUnread(): boolean {
    return this.stream.writableLength > 0;
  }

  get transferredBytes(): number {
    const { socket } = this.#connection;
    return this.hasUnread ? sentBytes(socket) : socket.bytesRead;
  }

  onUpload(bytes: number): void {
    this.#connection.onUpload(bytes);
  }

  disconnect(scope: 'stream' | 'connection' | 'watch'): void {
    // gRPC clients report `REFUSED_STREAM` as `UNAVAILABLE`. It also means "not processed", so a write cannot have it.
    if (scope === 'watch') this.stream.close(constants.NGHTTP2_REFUSED_STREAM);
    else if (scope === 'stream') this.stream.close(constants.NGHTTP2_INTERNAL_ERROR);
    else {
      this.stream.session?.destroy();
      this.#connection.socket.destroy();
    }
  }
}
