// Assertions about the types that users of the Node.js and web clients see. This file is never run: tsconfig.json
// includes it, so `npm run check` fails if one is false. Test files are not type-checked, and cannot assert types.
import type { NoriClient, ScanEntry, ScanKey } from 'norikv-client';
import type { NoriClient as WebClient } from 'norikv-client/web';

/** Unlike mutual assignability, this also tells `any` from other types. */
type IsSame<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

/** If the types differ, the compiler reports a missing argument named `typesDiffer`. */
declare function typeOf<Actual>(value: Actual): {
  is<Expected>(...mismatch: IsSame<Actual, Expected> extends true ? [] : [typesDiffer: Actual]): void;
};

declare const db: NoriClient | WebClient;
declare const flag: boolean;

// A scan has values unless `keysOnly` may be true.
type Scan<Entry> = AsyncGenerator<Entry, void, undefined>;
typeOf(db.scan()).is<Scan<ScanEntry>>();
typeOf(db.scan({ keysOnly: true })).is<Scan<ScanKey>>();
typeOf(db.scan({ keysOnly: flag })).is<Scan<ScanKey>>();
typeOf(db.scan({ keysOnly: false })).is<Scan<ScanEntry>>();
typeOf(db.scan(JSON.parse('{}'))).is<Scan<ScanEntry>>();
typeOf({} as ReturnType<typeof db.scan>).is<Scan<ScanEntry>>();

// A counter has the type of its amount.
typeOf(await db.increment('key')).is<number>();
typeOf(await db.increment('key', { by: 1n })).is<bigint>();
const result = await db.txn({
  writes: [
    { type: 'put', key: 'a', value: '' },
    { type: 'increment', key: 'b', by: -1, min: 0 },
    { type: 'increment', key: 'c', by: 1n },
  ],
});
if (result.ok) {
  typeOf(result.writes[1].value).is<number>();
  typeOf(result.writes[2].value).is<bigint>();
}

// Only a watch that asks for expiry events has them, so exhaustive switches over the other kinds keep compiling.
for await (const { changes } of db.watch({ key: 'key' })) {
  typeOf(changes[0]!.kind).is<'put' | 'delete' | 'touch'>();
}
for await (const { changes } of db.watch({ key: 'key', expiries: true })) {
  typeOf(changes[0]!.kind).is<'put' | 'delete' | 'touch' | 'expire'>();
}

// A key may be absent, and JSON is unknown until the caller names its type.
typeOf(await db.getString('key')).is<string | undefined>();
typeOf(await db.getJson('key')).is<unknown>();
typeOf(await db.getJson<number>('key')).is<number | undefined>();
