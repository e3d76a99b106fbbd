/** A read that fills `into` from `offset`. Both methods return the filled part. */
interface ReadStep {
  readonly file: {
    readSync(offset: number, into: Uint8Array): Uint8Array;
    read(offset: number, into: Uint8Array): Promise<Uint8Array>;
  };
  readonly offset: number;
  readonly into: Uint8Array;
}

/** Work that yields its reads and receives their bytes, so that synchronous and asynchronous callers share it. */
export type ReadSteps<T> = Generator<ReadStep, T, Uint8Array>;

/** Performs the reads synchronously, and yields the size of each. */
export function* performSync<T>(steps: ReadSteps<T>): Generator<number, T, void> {
  for (let step = steps.next(); ;) {
    if (step.done) return step.value;
    const { file, offset, into } = step.value;
    step = steps.next(file.readSync(offset, into));
    yield into.length;
  }
}

/** Asynchronous {@link performSync}. */
export async function* perform<T>(steps: ReadSteps<T>): AsyncGenerator<number, T, void> {
  for (let step = steps.next(); ;) {
    if (step.done) return step.value;
    const { file, offset, into } = step.value;
    step = steps.next(await file.read(offset, into));
    yield into.length;
  }
}
