// JSON values keep their meaning. clients/views.md has the rules and the requests.
import { expect } from 'vitest';
import { aboutKey, type CoordinationCase } from './case.js';

const WAYS = ['put', 'update', 'transact'];
/** The names are sorted, because some encoders sort them. */
const FIELDS =
  '"a":1234567890123456789,"b":[-9007199254740993,{"c":18446744073709551615}],"d":1000000000000000000000,' +
  '"e":"1234567890123456789","f":9007199254740992,"g":0.5,"h":7';

const CASES: readonly CoordinationCase[] = [
  {
    name: 'a record keeps the digits of its integers when another field is set',
    async run({ db }) {
      for (const via of WAYS) {
        await db.put(via, `{${FIELDS}}`);
        await db.call({ op: 'setJson', key: via, field: 'paid', to: true, via });
        expect((await db.get(via))?.value?.replaceAll(' ', ''), via).toBe(`{${FIELDS},"paid":true}`);
      }
    },
  },
  {
    name: 'a nested NaN is refused with its key and path, and writes nothing',
    async run({ db }) {
      await db.put('culprit', '{"a":1}');
      for (const via of WAYS) {
        const { error } = await db.send({ op: 'setJson', key: 'culprit', field: 'rates', to: 'nan', via });
        const message = expect.stringMatching(/rates\W+1\b/);
        expect(error, via).toMatchObject({ ...aboutKey(db, 'INVALID_ARGUMENT', 'culprit'), message });
      }
      expect((await db.get('culprit'))?.value).toBe('{"a":1}');
    },
  },
  {
    name: 'an empty value is null in a scan or watch, and invalid in a get',
    async run({ db }) {
      await Promise.all([db.put('a', '1'), db.put('b', ''), db.put('c', '[2]')]);
      for (const op of ['scanJson', 'watchJson']) {
        expect(await db.call({ op, prefix: '' }), op).toEqual({ json: [1, null, [2]] });
      }
      expect((await db.send({ op: 'getJson', key: 'b' })).error).toMatchObject({ code: 'INVALID_ARGUMENT' });
    },
  },
];

export const JSON_VALUES = CASES.map((each) => ({ ...each, name: `JSON: ${each.name}`, needs: 'setJson' }));
