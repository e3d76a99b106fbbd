// norikv txn JSON|FILE|-

import { Command } from 'commander';
import type { TxnCheck as ClientCheck, Txn as ClientTxn, TxnWrite as ClientWrite } from 'norikv-client';
import { type Committed, committedJson, rejectedJson } from '../adapters/http/result-json.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { readBounded, readBoundedFile } from '../adapters/process/bounded-input.js';
import { InputDecoder } from '../backup/transfer/input-decoder.js';
import { InputError } from '../backup/transfer/input-error.js';
import { displayKey } from '../domain/display-text.js';
import type { Txn, TxnCheck, TxnFailure, TxnWrite } from '../domain/kv/txn.js';
import { type TxnMessage, usesView } from '../domain/kv/txn-message.js';
import { callAnyEndpoint, callService, viewOf } from './admin.js';
import { parsePath, takeText } from './arguments.js';
import { CommandFailure } from './failure.js';
import { bytesCell, expiryText, formatTable, type KeyLine, writeJson, writeKeyLines, writeOut } from './output.js';
import { type SessionOptions, sessionOptions, withClient } from './session.js';

/** Room for the largest transaction with every byte escaped. */
const INPUT_BYTES_MAX = 32 * 1024 * 1024;

const MAY_HAVE_WRITTEN = new Set(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'COMMIT_TIMEOUT', 'CANCELLED', 'INTERNAL']);

const EXAMPLE = `
Example:
  norikv txn '{"checks": [{"key": "{a}:lock", "absent": true}], "reads": ["{a}:name"],
    "writes": [{"type": "put", "key": "{a}:lock", "value": "me", "ttlMs": 5000}]}'

A check has "version", "absent" or "present". The type of a write is put, delete, increment or touch.
A put with "keepTtl": true keeps the expiry of its key, which must exist.
A put with "expiresAtMs" expires at that Unix time, in milliseconds.`;

export const txnCommand = (): Command =>
  new Command('txn')
    .description('Check, read and write any keys atomically (exit code 8 if a condition does not hold)')
    .argument('<txn>', 'the transaction as JSON, a file that has it, or - for stdin', takeText('txn'))
    .addHelpText('after', EXAMPLE)
    .action(async (source: string, _: unknown, command: Command) => {
      const session = sessionOptions(command);
      const { parseTxn } = await import('../adapters/http/txn-body.js');
      const txn = parseTxn(await readDocument(source));
      const result = await (usesView(txn) ? runInView(session, txn) : run(session, txn));
      if (!result.ok) {
        const rejected = rejectedJson(txn, result);
        if (session.output === 'json') await writeJson(rejected);
        const { key } =
          result.reason === 'changed' ? {} : txn[result.reason === 'check' ? 'checks' : 'writes'][result.index]!;
        throw Object.assign(new CommandFailure(rejected.code, `${rejected.message}.`), { details: { key } });
      }
      if (session.output === 'json') await writeJson(committedJson(txn, result));
      else if (session.output === 'table') await writeOut(toTable(txn, result));
      else await writeKeyLines(toLines(txn, result));
    });

type Result = (Committed & { readonly ok: true }) | TxnFailure;

const run = async (session: SessionOptions, txn: Txn): Promise<Result> => {
  const result = await withClient(session, (client) => client.txn(toClientTxn(txn)));
  return result.ok ? result : { ...result, ...result.failed };
};

/** The SDK uses only views that it has opened. So this is one plain call, to the first endpoint that responds. */
const runInView = async (session: SessionOptions, txn: TxnMessage): Promise<Result> => {
  const [protocol, { fromBinary, toBinary }, { ConnectError }] = await Promise.all([
    import('norikv-protocol'),
    import('@bufbuild/protobuf'),
    import('@connectrpc/connect'),
  ]);
  const endpoint = await callAnyEndpoint(session, (each) => viewOf(session, each).then(() => each));
  const request = fromBinary(protocol.TxnRequestSchema, protocol.encodeTxnRequest(txn));
  const response = await callService(session, endpoint, protocol.Kv, (kv) =>
    kv.txn(request, { timeoutMs: session.timeoutMs }).catch((error: unknown) => {
      const failure = ConnectError.from(error);
      const [detail] = failure.findDetails(protocol.ErrorDetailSchema);
      const code = detail === undefined ? 'UNAVAILABLE' : protocol.errorCodeName(detail.code);
      const message = detail?.message ?? `No response from ${endpoint}: ${failure.rawMessage}`;
      if (txn.writes.length === 0 || !MAY_HAVE_WRITTEN.has(code)) throw new CommandFailure(code, message);
      throw new CommandFailure('OUTCOME_UNKNOWN', `The transaction may or may not have been applied. ${message}`);
    }),
  );
  return protocol.decodeTxnResponse(toBinary(protocol.TxnResponseSchema, response));
};

const readDocument = async (source: string): Promise<string> => {
  if (/^\s*[{[]/.test(source)) return source.trim();
  const reading =
    source === '-'
      ? readBounded(process.stdin, INPUT_BYTES_MAX)
      : readBoundedFile(parsePath('txn', source), INPUT_BYTES_MAX);
  const bytes = await reading.catch((error: Error) => {
    throw new CommandFailure(
      'INPUT_UNREADABLE',
      `Cannot read the input (${error.message}). Pass a file, or JSON that begins with {.`,
    );
  });
  if (bytes === undefined) {
    throw new CommandFailure('INVALID_ARGUMENT', `The input exceeds the limit of ${INPUT_BYTES_MAX} bytes.`);
  }
  const decoder = new InputDecoder('norikv txn -');
  let document = '';
  try {
    for (const chunk of [bytes, undefined]) {
      const { text, problem } = decoder.decode(chunk);
      document += text;
      if (problem !== undefined) throw new InputError(problem, { line: document.split(/\r\n?|\n/).length, column: 1 });
    }
  } catch (error) {
    throw new InputError(`${source === '-' ? 'stdin' : source}: ${(error as InputError).message}`);
  }
  // Trimming also removes byte order marks. `copy` on Windows appends Ctrl-Z.
  const trimmed = document.trim();
  return trimmed.endsWith('\x1a') ? trimmed.slice(0, -1) : trimmed;
};

const toClientCheck = (check: TxnCheck): ClientCheck => {
  const { key } = check;
  if (check.kind === 'version') return { key, version: check.version };
  return check.kind === 'absent' ? { key, absent: true } : { key, present: true };
};

const toClientWrite = (write: TxnWrite): ClientWrite => {
  const { key } = write;
  switch (write.kind) {
    case 'put':
      return {
        type: 'put',
        key,
        value: write.value,
        ttlMs: write.ttlMs || undefined,
        keepTtl: write.keepTtl,
        expiresAtMs: write.expiresAtMs,
      };
    case 'delete':
      return { type: 'delete', key };
    case 'increment': {
      const { by, min, max } = write;
      const bounds = { ...(min !== undefined && { min }), ...(max !== undefined && { max }) };
      return { type: 'increment', key, by, ttlMs: write.ttlMs || undefined, ...bounds };
    }
    case 'touch':
      return { type: 'touch', key, ttlMs: write.ttlMs || null };
  }
};

const toClientTxn = ({ checks, reads, writes }: Txn): ClientTxn => ({
  checks: checks.map(toClientCheck),
  reads,
  writes: writes.map(toClientWrite),
});

const toLines = (txn: Txn, { reads, writes }: Committed): KeyLine[] => [
  ...txn.reads.map((key, at): KeyLine => (reads[at] ? ['read', key, reads[at].value] : ['absent', key])),
  ...txn.writes.map(({ kind, key }, at): KeyLine => {
    const { value, version } = writes[at]!;
    return [kind, key, kind === 'increment' ? String(value) : formatVersion(version)];
  }),
];

const toTable = (txn: Txn, { reads, writes }: Committed): string =>
  formatTable([
    ['OPERATION', 'KEY', 'VALUE', 'VERSION', 'EXPIRES'],
    ...txn.reads.map((key, at) => {
      const read = reads[at];
      const cells = read ? [bytesCell(read.value), formatVersion(read.version), expiryText(read.expiresAtMs)] : [];
      return [read ? 'read' : 'absent', bytesCell(key, displayKey), ...cells];
    }),
    ...txn.writes.map(({ kind, key }, at) => {
      const { value = '', version, expiresAtMs } = writes[at]!;
      const expiry = kind === 'delete' ? '' : expiryText(expiresAtMs);
      return [kind, bytesCell(key, displayKey), String(value), formatVersion(version), expiry];
    }),
  ]);
