// The output and the exit code of `norikv compact`.
import { create } from '@bufbuild/protobuf';
import { type CompactResult, CompactResultSchema, CompactVerdict } from 'norikv-protocol';
import { CommandFailure, EXIT } from '../failure.js';
import { formatTable, writeJson, writeOut } from '../output.js';
import { formatBytes } from '../units.js';

/** The result of a member of which the command has learned none. */
export const notCompacted = (nodeId: string, { code, message }: CommandFailure): CompactResult =>
  create(CompactResultSchema, { nodeId, verdict: CompactVerdict.FAILED, code, reason: message });

const verdictOf = ({ verdict }: CompactResult): string => (CompactVerdict[verdict] ?? 'FAILED').toLowerCase();

const hasSizes = ({ verdict, bytesBefore, bytesAfter }: CompactResult): boolean =>
  verdict !== CompactVerdict.FAILED || bytesBefore + bytesAfter > 0n;

const sizesOf = (result: CompactResult): string[] =>
  [result.bytesBefore, result.bytesAfter].map((bytes) => (hasSizes(result) ? formatBytes(Number(bytes)) : '-'));

/** `OK n1: tables 165.0 MiB before, 4.1 MiB after` */
export const describeResult = (result: CompactResult): string => {
  const [before, after] = sizesOf(result);
  const word = result.verdict === CompactVerdict.DONE ? 'OK' : verdictOf(result).toUpperCase();
  const details = [hasSizes(result) ? `tables ${before} before, ${after} after` : '', result.reason];
  return `${word} ${result.nodeId}: ${details.filter(Boolean).join('. ')}`;
};

export const writeResults = async (format: 'json' | 'table', results: readonly CompactResult[]): Promise<void> => {
  if (format === 'json') {
    const nodes = results.map((result) => ({
      nodeId: result.nodeId,
      verdict: verdictOf(result),
      bytesBefore: hasSizes(result) ? Number(result.bytesBefore) : null,
      bytesAfter: hasSizes(result) ? Number(result.bytesAfter) : null,
      ...(result.code !== '' && { code: result.code }),
      ...(result.reason !== '' && { reason: result.reason }),
    }));
    await writeJson({ ok: results.length > 0 && failureOf(results) === undefined, nodes });
  } else {
    const rows = results.map((result) => [result.nodeId, verdictOf(result), ...sizesOf(result), result.reason]);
    await writeOut(formatTable([['NODE', 'RESULT', 'BEFORE', 'AFTER', 'REASON'], ...rows]));
  }
};

/** Undefined if all are done. */
export const failureOf = (results: readonly CompactResult[]): CommandFailure | undefined => {
  const unfinished = results.filter(({ verdict }) => verdict !== CompactVerdict.DONE);
  const failed = unfinished.filter(({ verdict }) => verdict !== CompactVerdict.INCOMPLETE);
  const named = failed.length > 0 ? failed : unfinished;
  const [first] = named;
  if (first === undefined) return undefined;
  const names = named.map(({ nodeId }) => nodeId).join(', ');
  const reason = named.length > 1 ? `${first.nodeId}: ${first.reason}` : first.reason;
  return failed.length > 0
    ? new CommandFailure(first.code, `Could not compact ${names}. ${reason}`)
    : new CommandFailure('INCOMPLETE', `The tables of ${names} may still hold old values. ${reason}`, EXIT.incomplete);
};
