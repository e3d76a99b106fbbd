// A SQLite database as the machine of a RaftNode.
import { createReadStream, mkdirSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { CommandRejected } from 'nori-raft/node';

/** Low bytes of SQLite's error codes: ERROR, as for malformed JSON, and TOOBIG, CONSTRAINT, MISMATCH and RANGE. */
const COMMAND_ERRORS = new Set([1, 18, 19, 20, 25]);
/** What node:sqlite itself throws for a parameter, or for an integer in a row that no number can hold. */
const VALUE_ERRORS = /^ERR_(INVALID_ARG_|INVALID_STATE|OUT_OF_RANGE)/;

const isValue = (value) =>
  value === null || value instanceof Uint8Array || ['string', 'number', 'bigint'].includes(typeof value);

/** Versions of Node.js bind other types differently, and every node must do the same. */
function checkParameters(parameters) {
  const [first, ...rest] = parameters;
  const values = first?.constructor === Object ? [...Object.values(first), ...rest] : parameters;
  if (!values.every(isValue)) throw new CommandRejected('A parameter must be null, a string, a number or bytes');
}

export class SqliteMachine {
  /** Query it inside `node.read`. Only commands may write. */
  db;
  #path;
  #scratch;
  #statements;

  /** @param statements deterministic SQL by name. A command is `[name, ...parameters]`, and its result is the rows. */
  constructor(dir, schema, statements) {
    mkdirSync(dir, { recursive: true });
    this.#path = join(dir, 'state.sqlite');
    this.#scratch = join(dir, 'sqlite-scratch');
    this.#statements = statements;
    this.db = new DatabaseSync(this.#path);
    // Commits need no sync: if a power cut loses the last ones, the node applies them again from its log.
    this.db.exec(`
      PRAGMA journal_mode = WAL;
      PRAGMA synchronous = NORMAL;
      CREATE TABLE IF NOT EXISTS raft AS SELECT 0 AS applied_index;
      ${schema}`);
  }

  appliedIndex() {
    return this.db.prepare('SELECT applied_index FROM raft').get().applied_index;
  }

  /** Commits the rows and the index together, so that a crash can neither repeat nor skip a command. */
  apply(command, index) {
    const { db } = this;
    // Not `run`, which throws if the ID of the last inserted row is too large for a number.
    const storeIndex = () => db.prepare('UPDATE raft SET applied_index = ?').all(index);
    db.exec('BEGIN');
    try {
      const [name, ...parameters] = Array.isArray(command) ? command : [];
      const isKnown = typeof name === 'string' && Object.hasOwn(this.#statements, name);
      if (!isKnown) throw new CommandRejected('A command must begin with the name of a statement');
      checkParameters(parameters);
      const rows = db.prepare(this.#statements[name]).all(...parameters);
      storeIndex();
      db.exec('COMMIT');
      return rows;
    } catch (error) {
      if (db.isTransaction) db.exec('ROLLBACK');
      // These fail on every node. Other errors, such as a full disk, may not, so they must stop this node.
      const isOfCommand = COMMAND_ERRORS.has(error.errcode & 0xff) || VALUE_ERRORS.test(error.code);
      if (!isOfCommand && !(error instanceof CommandRejected)) throw error;
      storeIndex();
      throw new CommandRejected(error.message, { cause: error });
    }
  }

  /** Streams a copy of the database, which includes its index. */
  async *snapshot(resume) {
    const copy = await this.#newScratchFile();
    const reader = new DatabaseSync(this.#path, { readOnly: true });
    try {
      // From its first read on, a transaction sees no later commit. So commands can continue during the copy.
      reader.exec('BEGIN; SELECT * FROM raft');
      resume();
      await backup(reader, copy);
    } finally {
      reader.close();
    }
    yield* createReadStream(copy);
    await rm(copy);
  }

  async restore(chunks, index) {
    const copy = await this.#newScratchFile();
    await writeFile(copy, chunks);
    const source = new DatabaseSync(copy);
    try {
      // A backup replaces its destination in one transaction, so a crash leaves the old state or the new one.
      await backup(source, this.#path);
    } finally {
      source.close();
    }
    await rm(copy);
    console.log(`restored a snapshot of ${index} commands`);
  }

  /** Also removes what an interrupted snapshot or restore has left. */
  async #newScratchFile() {
    await rm(this.#scratch, { recursive: true, force: true });
    await mkdir(this.#scratch);
    return join(this.#scratch, 'copy.sqlite');
  }
}
