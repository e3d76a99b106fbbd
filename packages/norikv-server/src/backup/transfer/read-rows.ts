import { type ImportRow, keyOfRow, toImportRow } from './import-row.js';
import { InputDecoder } from './input-decoder.js';
import { InputError } from './input-error.js';
import { JsonReader } from './json-reader.js';

/**
 * Decodes, parses and validates the input of an import. Yields the rows that each chunk completes.
 * @param chunks each may be reused once the next is requested
 * @param onBadRow takes each row that is valid JSON, but cannot be imported
 * @throws InputError for the first other problem
 */
export async function* readRows(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  nowMs: number,
  onBadRow?: (error: InputError, key: Buffer | undefined) => void,
): AsyncGenerator<readonly ImportRow[]> {
  const rows: ImportRow[] = [];
  const decoder = new InputDecoder();
  const reader = new JsonReader((fields, position) => {
    try {
      rows.push(toImportRow(fields, position, nowMs));
    } catch (error) {
      if (onBadRow === undefined || !(error instanceof InputError)) throw error;
      onBadRow(error, keyOfRow(fields));
    }
  });
  let isBlank = true;
  const read = (chunk: Uint8Array | undefined): ImportRow[] => {
    const { text, problem } = decoder.decode(chunk);
    isBlank &&= text.trim() === '';
    reader.push(text);
    if (chunk === undefined || problem !== undefined) reader.end(problem);
    return rows.splice(0);
  };
  for await (const chunk of chunks) yield read(chunk);
  yield read(undefined);
  if (isBlank) throw new InputError('the input is empty, as after a failed export; for no rows, give []');
}
