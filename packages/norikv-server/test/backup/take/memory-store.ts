/** An object store without the cost of a file system, for long series of backups. */
export class MemoryStore {
  readonly location = 'memory';
  readonly isVersioned = false;
  readonly files = new Map<string, Uint8Array>();
  readBytes = 0;
  readonly counts = { gets: 0, listed: 0, objectBytesPut: 0 };

  async put(name, bytes) {
    if (name.startsWith('objects/')) this.counts.objectBytesPut += bytes.length;
    this.files.set(name, new Uint8Array(bytes));
  }

  async create(name, bytes) {
    if (!this.files.has(name)) await this.put(name, bytes);
    return Buffer.compare(this.files.get(name), bytes) === 0;
  }

  async get(name, { offset = 0, bytes = Number.POSITIVE_INFINITY } = {}) {
    const found = this.files.get(name)?.slice(offset, offset + bytes);
    this.counts.gets++;
    this.readBytes += found?.length ?? 0;
    return found;
  }

  async *list(prefix) {
    for (const [name, { length }] of this.files) {
      if (!name.startsWith(prefix)) continue;
      this.counts.listed++;
      yield { name, bytes: length };
    }
  }

  async delete(name) {
    this.files.delete(name);
  }

  async removeLeftovers() {}
}
