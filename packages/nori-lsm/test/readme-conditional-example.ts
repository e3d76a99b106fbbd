import { type Lsm, LsmError } from 'nori-lsm';

/** Increments a counter with optimistic concurrency: retries if another write came first. */
export async function add(db: Lsm, name: string, amount: number): Promise<number> {
  for (;;) {
    const found = db.getEntry(name);
    const sum = Number(new TextDecoder().decode(found?.value)) + amount;
    try {
      await db.put(name, String(sum), { ifVersion: found?.version ?? 0 });
      return sum;
    } catch (error) {
      if (!(error instanceof LsmError && error.code === 'LSM_CONDITION_FAILED')) throw error;
    }
  }
}
