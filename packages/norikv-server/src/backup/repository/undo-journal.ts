import type { Keyring } from 'nori-io';
import { decryptField, encryptField } from '../../adapters/backup/cipher.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import { DamageError, readFile, UNDO_RECORDS } from './layout.js';
import { asCount, asText, optional, seal, unseal } from './sealed-json.js';

const FORMAT = 1;
const RECORD_NAME = /(\d{15})\.json$/;

export type RecordKind = 'begin' | 'steps' | 'progress' | 'end';

export interface JournalKeys extends Pick<Keyring, 'current' | 'keys'> {
  readonly allowsPlaintext: boolean;
}

interface JournalRecord {
  readonly kind: RecordKind;
  /** The number of its plan's `begin` record. */
  readonly first: number;
  readonly tornMs: number | undefined;
  readonly keyId: string | undefined;
  readonly data: string;
}

const nameOf = (number: number): string => `${UNDO_RECORDS}${String(number).padStart(15, '0')}.json`;

/**
 * The numbered records of an undo's plan and progress (docs/formats/undo-plan.md).
 *
 * Two commands must not work on a cluster at once, yet a killed one must not keep a lock. So each record is created only
 * if its number is free. A command that finds its next number taken has been replaced, and stops.
 */
export class UndoJournal {
  /** When a plan last ended with a set of transactions undone in part. {@link unfinished} loads this time. */
  tornMs: number | undefined;
  readonly #store: ObjectStore;
  readonly #keys: JournalKeys;
  readonly #command: string;
  #last: number;
  #first = 0;

  private constructor(store: ObjectStore, keys: JournalKeys, command: string, last: number) {
    this.#command = command;
    this.#store = store;
    this.#keys = keys;
    this.#last = last;
  }

  /** @param command a random ID. It makes the records of two commands differ, because creating an equal object succeeds. */
  static async open(store: ObjectStore, keys: JournalKeys, command: string): Promise<UndoJournal> {
    return new UndoJournal(store, keys, command, (await numbersIn(store)).at(-1) ?? 0);
  }

  /** The data of the unfinished plan's `begin` record. A plan without progress has changed nothing, and is void. */
  async unfinished(): Promise<Uint8Array | undefined> {
    const last = this.#last === 0 ? undefined : await this.#read(this.#last);
    this.tornMs = last?.tornMs;
    if (last?.kind !== 'progress') return undefined;
    this.#first = last.first;
    return this.#dataOf(last.first, await this.#read(last.first));
  }

  /** The unfinished plan's further records. */
  async *records(): AsyncGenerator<{ readonly kind: RecordKind; readonly data: Uint8Array }, void> {
    for (let number = this.#first + 1; number <= this.#last; number++) {
      const record = await this.#read(number);
      yield { kind: record.kind, data: this.#dataOf(number, record) };
    }
  }

  /** @throws BackupError `UNDO_CONFLICT` */
  async append(kind: RecordKind, bytes: Uint8Array): Promise<void> {
    const store = this.#store;
    const number = this.#last + 1;
    const key = this.#keys.current;
    if (kind === 'begin') this.#first = number;
    const data = key === undefined ? Buffer.from(bytes).toString('base64') : encryptField(key, bytes);
    const header = { format: FORMAT, kind, first: this.#first, command: this.#command, tornMs: this.tornMs };
    const record = seal({ ...header, keyId: key?.id, data });
    // The number is also free if another command has ended the plan and deleted its records, the first one first.
    const isCurrent = async (): Promise<boolean> =>
      kind === 'begin' || kind === 'end'
        ? (await numbersIn(store)).at(-1) === number
        : (await store.get(nameOf(this.#first), { offset: 0, bytes: 1 })) !== undefined;
    if (!(await store.create(nameOf(number), record)) || !(await isCurrent()))
      throw new BackupError('UNDO_CONFLICT', 'Another command has begun, continued or ended an undo meanwhile.');
    this.#last = number;
  }

  /**
   * Ends the plan, and deletes its records, which hold values.
   * @param tornMs the present, if a set may stay undone in part
   */
  async end(tornMs: number | undefined = this.tornMs): Promise<void> {
    this.tornMs = tornMs;
    await this.append('end', new Uint8Array(0));
    for (const number of await numbersIn(this.#store))
      if (number < this.#last) await this.#store.delete(nameOf(number));
    await this.#store.removeLeftovers(UNDO_RECORDS);
  }

  async #read(number: number): Promise<JournalRecord> {
    const name = nameOf(number);
    const decode = (fields: Readonly<Record<string, unknown>>): JournalRecord => ({
      kind: asText(fields.kind, /^(begin|steps|progress|end)$/) as RecordKind,
      first: asCount(fields.first, 0, number),
      tornMs: optional(fields.tornMs, (ms) => asCount(ms, 0, Number.MAX_SAFE_INTEGER)),
      keyId: optional(fields.keyId, (id) => asText(id, /^\w+$/)),
      data: asText(fields.data, /^/),
    });
    return unseal(this.#store, name, await readFile(this.#store, name), decode, FORMAT);
  }

  #dataOf(number: number, { keyId, data }: JournalRecord): Uint8Array {
    const { keys, allowsPlaintext } = this.#keys;
    if (keyId === undefined && (keys.length === 0 || allowsPlaintext)) return Buffer.from(data, 'base64');
    if (keyId === undefined)
      throw new BackupError(
        'BACKUP_UNENCRYPTED',
        "The unfinished undo's plan is not encrypted. If you know that it was stored without a key, add --unencrypted.",
      );
    const key = keys.find(({ id }) => id === keyId);
    if (key === undefined)
      throw new BackupError(
        'KEY_MISSING',
        `The unfinished undo's plan needs key ${keyId}, which is not among the given keys.`,
      );
    const plain = decryptField(key, data);
    if (plain === undefined) throw new DamageError(this.#store, nameOf(number), 'fails authentication');
    return plain;
  }
}

const numbersIn = async (store: ObjectStore): Promise<number[]> => {
  const numbers: number[] = [];
  for await (const { name } of store.list(UNDO_RECORDS)) numbers.push(Number(RECORD_NAME.exec(name)?.[1] ?? 0));
  return numbers.filter((number) => number > 0).sort((a, b) => a - b);
};
