// A fake cluster behind `fetch`. It serves Connect with protobuf-es, stores values in a map, deduplicates writes, and
// injects faults on demand.
import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from '@bufbuild/protobuf';
import {
  CLUSTER_ID_ANY,
  CLUSTER_ID_HEADER,
  DeleteRequestSchema,
  DeleteResponseSchema,
  ERROR_TABLE,
  type ErrorCode,
  type ErrorCodeName,
  ErrorDetailSchema,
  GetRequestSchema,
  GetResponseSchema,
  OPERATION_KIND,
  OperationFrameSchema,
  OperationReader,
  PROTOCOL_REVISION,
  PutRequestSchema,
  PutResponseSchema,
  REVISION_HEADER,
  ResultFrameBuilder,
  ScanRequestSchema,
  ScanResponseSchema,
  validateOperationFrame,
  type WriteIdentity,
} from 'norikv-protocol';

/** A received request. */
export interface WebRequest {
  /** The endpoint's URL. */
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  readonly identity: WriteIdentity | undefined;
}

const PROTO = { 'content-type': 'application/proto' };

const answer = <Desc extends DescMessage>(schema: Desc, message: MessageShape<Desc>): Response =>
  new Response(toBinary(schema, message), { headers: PROTO });

/** An error response from a node. */
export const refusal = (code: ErrorCodeName, current?: { term: bigint; index: bigint }, retryAfterMs = 0): Response => {
  const { number, connectCode, httpStatus } = ERROR_TABLE[code];
  const detail = { code: number as ErrorCode, message: `scripted ${code}`, retryAfterMs, ...(current && { current }) };
  const value = Buffer.from(toBinary(ErrorDetailSchema, create(ErrorDetailSchema, detail))).toString('base64');
  const details = [{ type: 'norikv.v1.ErrorDetail', value: value.replace(/=+$/, '') }];
  return Response.json({ code: connectCode, message: detail.message, details }, { status: httpStatus });
};

/** The error that browsers throw for every network failure. */
export const noResponse = (): never => {
  throw new TypeError('Failed to fetch');
};

/** Never responds, like a host that is down. Rejects when the request is aborted. */
export const silence = ({ signal }: WebRequest): Promise<Response> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));

export const CLUSTER_ID = '0123456789ab0000fedcba9876543210';

export class FakeWeb {
  /** By URL; `CLUSTER_ID` for any other. All clusters share the data. */
  readonly clusterIds = new Map<string, string>();
  /** By URL; that of this release for any other. 0: the responses name none. */
  readonly revisions = new Map<string, number>();
  readonly requests: WebRequest[] = [];
  readonly #data = new Map<string, { value: Uint8Array; index: number }>();
  readonly #outcomes = new Map<string, () => Response>();
  #index = 0;
  /** Replaces the response, unless it returns undefined. `serve` applies the request. */
  on:
    | ((request: WebRequest, serve: () => Response | Promise<Response>) => Response | Promise<Response> | undefined)
    | undefined;
  /** May fail a row of a batch, before or after it calls `serve`. */
  onRow: ((key: string, serve: () => void) => ErrorCodeName | undefined) | undefined;
  running = 0;
  runningMax = 0;

  get urls(): string[] {
    return this.requests.map(({ url }) => url);
  }

  get methods(): string[] {
    return this.requests.map(({ method }) => method);
  }

  readonly fetch = async (target: string, init: RequestInit): Promise<Response> => {
    const [, url, method] = /^(.*)\/(?:norikv|grpc\.health)\.v1\.\w+\/(\w+)$/.exec(target)!;
    const body = init.body as Uint8Array;
    const schema = { Put: PutRequestSchema, Delete: DeleteRequestSchema }[method!];
    const identity = schema && fromBinary(schema, body).identity;
    const headers = init.headers as Record<string, string>;
    const request = { url: url!, method: method!, headers, signal: init.signal!, identity };
    this.requests.push(request);
    this.runningMax = Math.max(this.runningMax, ++this.running);
    try {
      await undefined;
      const clusterId = this.clusterIds.get(url!) ?? CLUSTER_ID;
      const named = headers[CLUSTER_ID_HEADER];
      const serve = () => {
        if (method === 'Check') return new Response(new Uint8Array([8, 1]), { headers: PROTO });
        if (![undefined, CLUSTER_ID_ANY, clusterId].includes(named)) return refusal('UNAVAILABLE');
        if (method === 'Batch') return this.#batch(body);
        return this.#once(request, () => this.#serve(method!, body));
      };
      const response = (await this.on?.(request, serve)) ?? (await serve());
      const isFromNode = /^application/.test(response.headers.get('content-type') ?? '') && response.status !== 401;
      if (named !== undefined && isFromNode) response.headers.set(CLUSTER_ID_HEADER, clusterId);
      const revision = this.revisions.get(url!) ?? PROTOCOL_REVISION;
      if (named !== undefined && isFromNode && revision > 0) response.headers.set(REVISION_HEADER, `${revision}`);
      return response;
    } finally {
      this.running--;
    }
  };

  /** Serves each row like a request of its own, and responds in reverse order. */
  async #batch(body: Uint8Array): Promise<Response> {
    const frame = fromBinary(OperationFrameSchema, body);
    if (validateOperationFrame(frame) !== undefined) return refusal('INVALID_ARGUMENT');
    const rows = new OperationReader();
    const served: { id: number; kind: number; response: Response }[] = [];
    for (rows.reset(frame); rows.next();) {
      const { id, kind, key, value, ifAbsent, sequence } = rows;
      const identity = sequence > 0 ? ({ clientId: frame.clientId, sequence } as never) : undefined;
      const method = { [OPERATION_KIND.get]: 'Get', [OPERATION_KIND.put]: 'Put' }[kind] ?? 'Delete';
      // The key is the first field of all three requests.
      const request = toBinary(
        PutRequestSchema,
        create(PutRequestSchema, { key, ...(method === 'Put' && { value, ifAbsent }) }),
      );
      const serve = () => this.#once({ identity }, () => this.#serve(method, request));
      const code = this.onRow?.(Buffer.from(key).toString(), serve);
      served.unshift({ id, kind, response: code ? refusal(code) : serve() });
    }
    const results = new ResultFrameBuilder();
    for (const { id, kind, response } of served) {
      if (!response.ok) {
        results.failed(
          id,
          fromBinary(ErrorDetailSchema, Buffer.from((await response.json()).details[0].value, 'base64')),
        );
        continue;
      }
      const schema = { [OPERATION_KIND.get]: GetResponseSchema, [OPERATION_KIND.put]: PutResponseSchema }[kind];
      const message = fromBinary(schema ?? DeleteResponseSchema, new Uint8Array(await response.arrayBuffer()));
      const index = Number(message.version?.index);
      if (kind !== OPERATION_KIND.get) results.written(id, 1, index, message.deleted ?? true);
      else if (message.found) results.value(id, message.value, 1, index);
      else results.absent(id);
    }
    return new Response(results.take().subarray(5), { headers: PROTO });
  }

  #once({ identity }: Pick<WebRequest, 'identity'>, apply: () => Response): Response {
    if (identity === undefined) return apply();
    const key = `${Buffer.from(identity.clientId).toString('hex')} ${identity.sequence}`;
    const known = this.#outcomes.get(key);
    if (known !== undefined) return known();
    const outcome = apply();
    this.#outcomes.set(key, () => outcome.clone());
    return outcome.clone();
  }

  #serve(method: string, body: Uint8Array): Response {
    const version = (index: number) => ({ term: 1n, index: BigInt(index) });
    const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1');
    if (method === 'Put') {
      const { key, value, ifAbsent, ifVersion } = fromBinary(PutRequestSchema, body);
      const there = this.#data.get(text(key));
      if (ifAbsent && there !== undefined) return refusal('ALREADY_EXISTS', version(there.index));
      if (ifVersion !== undefined && Number(ifVersion.index) !== there?.index) return refusal('VERSION_MISMATCH');
      this.#data.set(text(key), { value, index: ++this.#index });
      return answer(PutResponseSchema, create(PutResponseSchema, { version: version(this.#index) }));
    }
    if (method === 'Delete') {
      const deleted = this.#data.delete(text(fromBinary(DeleteRequestSchema, body).key));
      return answer(DeleteResponseSchema, create(DeleteResponseSchema, { deleted, version: version(++this.#index) }));
    }
    if (method === 'Get') {
      const found = this.#data.get(text(fromBinary(GetRequestSchema, body).key));
      const init = found && { found: true, value: found.value, version: version(found.index) };
      return answer(GetResponseSchema, create(GetResponseSchema, init));
    }
    const { prefix, token, limit, openSnapshot, countOnly } = fromBinary(ScanRequestSchema, body);
    const keys = [...this.#data.keys()].filter((key) => key.startsWith(text(prefix)) && key > text(token)).sort();
    const page = keys.slice(0, limit || undefined);
    const entries = page.map((key) => {
      const { value, index } = this.#data.get(key)!;
      return { key: Buffer.from(key, 'latin1'), value, version: version(index) };
    });
    const nextToken = Buffer.from(keys.length > page.length ? page.at(-1)! : '', 'latin1');
    // The later pages have current data all the same.
    const view = new Uint8Array(Number(openSnapshot && keys.length > page.length));
    const found = countOnly ? { count: BigInt(page.length) } : { entries };
    return answer(ScanResponseSchema, create(ScanResponseSchema, { ...found, nextToken, view }));
  }
}
