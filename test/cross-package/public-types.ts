// Assertions about the types that users of the clients and nori-lsm see. This file is never run: tsconfig.json
// includes it, so `npm run check` fails if one is false. Test files are not type-checked, and cannot assert types.
import type { Lsm } from 'nori-lsm';
import {
  DELETE,
  type GetResult,
  type JsonResult,
  KEEP,
  type LiveMap,
  type NoriClient,
  type Page,
  type Reader,
  type ScanEntry,
  type ScanKey,
} from 'norikv-client';
import { date, integer, keyFormat, tag } from 'norikv-client/keys';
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

// An expiry is a delete, so a switch over the kinds cannot forget it.
for await (const { changes } of db.watch({ key: 'key' })) {
  typeOf(changes[0]!.kind).is<'put' | 'delete' | 'touch'>();
  typeOf(changes[0]!.expired).is<true | undefined>();
}

// A key may be absent, and JSON is unknown until the caller names its type.
typeOf(await db.getString('key')).is<string | undefined>();
typeOf(await db.getJson('key')).is<unknown>();
typeOf(await db.getJson<number>('key')).is<number | undefined>();

// `as` selects the types of keys and values.
interface User {
  readonly name: string;
}
typeOf(await db.get('key')).is<GetResult | undefined>();
typeOf(await db.get('key', JSON.parse('{}'))).is<GetResult | undefined>();
typeOf({} as Awaited<ReturnType<typeof db.get>>).is<GetResult | undefined>();
typeOf(await db.get('key', { as: 'text' })).is<GetResult<string> | undefined>();
typeOf(await db.get('key', { as: 'json' })).is<GetResult<unknown> | undefined>();
typeOf(await db.getMany<User>(['key'], { as: 'json' })).is<(GetResult<User> | undefined)[]>();
const asText = { prefix: 'user:', as: 'text' } as const;
typeOf(db.scan(asText)).is<Scan<ScanEntry<string, string>>>();
typeOf(db.scan<User>({ as: 'json', snapshot: true })).is<Scan<ScanEntry<User, string>>>();
typeOf(db.scan({ as: 'text', keysOnly: true })).is<Scan<ScanKey<string>>>();
typeOf(await db.page({ cursor: new URLSearchParams().get('cursor') })).is<Page>();
typeOf(await db.page<User>({ as: 'json' })).is<Page<ScanEntry<User, string>>>();
typeOf(await db.liveMap(asText)).is<LiveMap<string>>();
typeOf(await db.liveMap<User>({ as: 'json' })).is<LiveMap<User>>();
for await (const { changes } of db.watch<User>({ as: 'json' })) {
  typeOf(changes[0]!.key).is<string>();
  typeOf(changes[0]!.value).is<User | undefined>();
}
// @ts-expect-error bytes have no other type
await db.get<User>('key');
// @ts-expect-error not a User
await db.putJson<User>('key', { name: 1 });

await using snapshot = await db.snapshot();
typeOf(snapshot.scan(asText)).is<Scan<ScanEntry<string, string>>>();
typeOf((await snapshot.get<User>('key', { as: 'json', timeoutMs: 1 }))?.value).is<User | undefined>();
typeOf(await db.transact((tx) => tx.getJson<User>('key'))).is<User | undefined>();
typeOf(await db.transact(async (tx) => (await tx.get('key'))?.value)).is<Uint8Array<ArrayBuffer> | undefined>();
typeOf(await db.transact((tx) => tx.page<User>({ as: 'json' }))).is<Page<ScanEntry<User, string>>>();
const committed = await db.transact((tx) => tx.putJson<number>('key', 1), { withVersions: true, maxAttempts: 3 });
typeOf(committed.versionOf('key')?.index).is<number | undefined>();
typeOf(await db.transact(async (tx) => (await tx.get('key', { withExpiry: true }))?.expiresAtMs)).is<
  number | undefined
>();

// An update has a result unless it may delete or keep.
typeOf(await db.update('key', () => 'value')).is<GetResult>();
typeOf(await db.update('key', async (entry) => (entry ? DELETE : 'value'))).is<GetResult | undefined>();
typeOf(await db.updateJson<number>('key', (n = 0) => n + 1)).is<JsonResult<number>>();
typeOf(await db.updateJson<number>('key', (n) => (n ? n - 1 : KEEP))).is<JsonResult<number> | undefined>();
typeOf(await db.increment('key', { withExpiry: true })).is<GetResult<number>>();

// One helper serves a client, a snapshot and a transaction, and a value suits web APIs.
const usersIn = (reader: Reader) => reader.getMany<User>(['key'], { as: 'json' });
typeOf((await usersIn(db))[0]?.value).is<User | undefined>();
await usersIn(snapshot);
await db.transact(usersIn);
typeOf((await db.get('key'))!.value).is<Uint8Array<ArrayBuffer>>();
typeOf((await snapshot.page()).entries[0]!.key).is<Uint8Array<ArrayBuffer>>();

// nori-lsm decodes as the client does.
declare const lsm: Lsm;
typeOf(lsm.scan({ as: 'text' })).is<AsyncIterableIterator<[string, string]>>();
typeOf(lsm.scanSync<number>({ as: 'json' })).is<IterableIterator<[string, number]>>();
typeOf(lsm.keys({ as: 'text' })).is<AsyncIterableIterator<string>>();
typeOf({} as ReturnType<typeof lsm.scan>).is<AsyncIterableIterator<[Uint8Array, Uint8Array]>>();
typeOf(await lsm.getJson<number>('key')).is<number | undefined>();
typeOf(await lsm.get('key')).is<Uint8Array | undefined>();
typeOf(lsm.getEntry<number>('key', { as: 'json' })?.value).is<number | undefined>();

// A key format knows the types of its parts, and its ranges suit the client and nori-lsm.
const orders = keyFormat('shop', tag, 'order', date, integer);
typeOf(orders.parse(orders.key('ann', new Date(), 7))).is<[string, Date, number]>();
await db.deleteRange(orders.range(['ann'], { before: new Date() }));
await db.page({ ...orders.range([]), as: 'json' });
await lsm.deleteRange(orders.range(['ann', new Date()], { to: 7 }));
// @ts-expect-error the part after the tag is a date
orders.range(['ann'], { from: 7 });
// @ts-expect-error a part is missing
orders.key('ann');
await db.txn({ checks: [{ key: 'a', version: '3.14' }], writes: [{ type: 'putJson', key: 'a', value: { n: 1 } }] });
