// A pipeline client on raw HTTP/2 streams. It sends frames or malformed bytes, and collects the results.
import http2 from 'node:http2';
import { create, fromBinary, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import { until } from 'nori-testkit';
import {
  type ErrorDetail,
  frameMessage,
  MessageSplitter,
  OPERATION_KIND,
  OperationFrameSchema,
  type ResultFrame,
  ResultFrameSchema,
} from 'norikv-protocol';

export const utf8 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));

/** One result row. */
export interface Row {
  readonly status: number;
  readonly value: Uint8Array | undefined;
  readonly term: number;
  readonly index: number;
  readonly error: ErrorDetail | undefined;
}

/** Adds the rows of a frame to `rows`; `isRead` identifies which rows have values. */
export const collectRows = (frame: ResultFrame, rows: Map<number, Row>, isRead: (id: number) => boolean): void => {
  let values = 0;
  let errors = 0;
  frame.ids.forEach((id, i) => {
    const status = frame.statuses[i]!;
    rows.set(id, {
      status,
      value: status === 0 && isRead(id) ? frame.values[values++] : undefined,
      term: frame.terms[i] ?? frame.term,
      index: frame.indexes[i]!,
      error: status === 2 ? frame.errors[errors++] : undefined,
    });
  });
};

export type FrameInit = MessageInitShape<typeof OperationFrameSchema>;

export class PipelineClient {
  readonly session: http2.ClientHttp2Session;
  readonly stream: http2.ClientHttp2Stream;
  readonly frames: ResultFrame[] = [];
  readonly rows = new Map<number, Row>();
  readonly #reads = new Set<number>();
  headers: http2.IncomingHttpHeaders | undefined;
  trailers: http2.IncomingHttpHeaders | undefined;
  closed = false;

  constructor(url: string, session = http2.connect(url), headers: http2.OutgoingHttpHeaders = {}) {
    this.session = session;
    session.setMaxListeners(0).on('error', () => {});
    this.stream = session.request({
      ':method': 'POST',
      ':path': '/norikv.v1.Kv/Pipeline',
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    });
    const splitter = new MessageSplitter((message) => {
      const frame = fromBinary(ResultFrameSchema, message);
      this.frames.push(frame);
      collectRows(frame, this.rows, (id) => this.#reads.has(id));
    }, 8 << 20);
    this.stream.on('response', (received) => {
      this.headers = received;
      // There may be nothing but an end.
      if (received['grpc-status'] !== undefined) this.trailers = received;
    });
    this.stream.on('trailers', (received) => (this.trailers = received));
    this.stream.on('data', (chunk: Buffer) => splitter.push(new Uint8Array(chunk)));
    this.stream.on('error', () => {});
    this.stream.on('close', () => (this.closed = true));
  }

  send(frame: FrameInit): void {
    const message = create(OperationFrameSchema, frame);
    message.kinds.forEach((kind, row) => {
      if (kind === OPERATION_KIND.get || kind >= OPERATION_KIND.scan) this.#reads.add(message.firstId + row);
    });
    this.stream.write(frameMessage(toBinary(OperationFrameSchema, message)));
  }

  /** Resolves when this many rows have arrived. */
  answered(count: number): Promise<void> {
    return until(() => this.rows.size >= count);
  }

  /** Resolves with the trailers when the stream has ended. */
  async ended(): Promise<http2.IncomingHttpHeaders> {
    await until(() => this.closed);
    return this.trailers ?? {};
  }

  destroy(): void {
    this.session.destroy();
  }
}
