// What an unknown option name means in nori-lsm, and what to write instead.
import { intendedOption, OTHER_CONDITION } from 'nori-observe/option-names';
import type { CallShape, Hazard } from './call-shapes.js';

/** What a name stands for. */
export interface Meaning {
  /** Our name for it. Some, such as `ifExists`, are options of no call. */
  readonly option: string;
  readonly hazard?: Hazard;
  /**
   * Patterns of names beyond the shared ones. Those of bounds include common words, which is safe here because a call
   * refuses them only if its range stays open.
   */
  readonly aliases?: readonly string[];
  /** How to use the option, if its name is not enough. */
  readonly usage?: string;
  /** The advice for a call that lacks the option. */
  readonly otherwise?: string;
}

const ON_KEYS = 'The conditions ifAbsent and ifVersion belong on put, delete and the key operations of batch';

/** A function, so that a program without unknown names never builds the table. */
const meanings = (): readonly Meaning[] => [
  {
    option: 'gte',
    hazard: 'bound',
    usage: 'gte or gt for the lower bound',
    aliases: [
      '(range|key|exclusive|inclusive)?(start|begin|from|min|low|lower|first)(key|at|after|from|bound|inclusive|exclusive)?',
      'gte?q|geq|tg|lo|greater.*|above|since|seek',
    ],
  },
  {
    option: 'lte',
    hazard: 'bound',
    usage: 'lt or lte for the upper bound',
    aliases: [
      '(range|key|exclusive|inclusive)?(end|stop|to|max|high|upper|last)(key|at|before|bound|inclusive|exclusive)?',
      'endingat|lte?q|leq|tl|hi|less.*|below|upto|through',
    ],
  },
  {
    option: 'prefix',
    hazard: 'bound',
    usage: 'prefix, or the bounds gte, gt, lte and lt',
    aliases: ['(key|with)?prefix(es|key)?|(start|begin)with|glob|like|(key)?ranges?|bounds|between|key'],
  },
  { option: 'limit', hazard: 'limit', aliases: ['top|pagesize'] },
  { option: 'offset', hazard: 'limit', otherwise: 'To continue a scan, pass its last key as gt' },
  { option: 'ifAbsent', hazard: 'condition', otherwise: ON_KEYS },
  {
    option: 'ifExists',
    hazard: 'condition',
    otherwise: 'To require that a key exists, pass the version from getEntry as ifVersion',
  },
  { option: 'ifVersion', hazard: 'condition', usage: 'ifVersion, with the version from getEntry', otherwise: ON_KEYS },
  { option: OTHER_CONDITION, hazard: 'condition', otherwise: ON_KEYS },
  {
    option: 'ttlMs',
    usage: 'ttlMs, in milliseconds from now',
    otherwise: 'ttlMs belongs on put, batch and openKeyspace',
    aliases: ['(default|keep)ttl.*'],
  },
  {
    option: 'durability',
    usage: "durability: 'sync', 'batch', 'os' or 'none'",
    otherwise: 'durability belongs on open, or in the last argument of a write',
    aliases: ['(no|f)?sync|synchronous|durable|flush'],
  },
  {
    option: 'as',
    usage: "as: 'text' or as: 'json'",
    otherwise: 'Values are bytes. Use getString, getJson, putJson and scan({ as }), or NoriLevel for encodings',
    aliases: ['(key|value)?(encoding|asbuffer)|encoder|format|json|text'],
  },
  {
    option: 'keyspace',
    otherwise: 'To use a keyspace, call the methods of db.keyspace(name)',
    aliases: ['sublevel|namespace|columnfamily|cf|bucket'],
  },
  { option: 'keysOnly', otherwise: 'scan() yields entries, and keys() only keys', aliases: ['keys|values|onlykeys'] },
  { option: 'reverse' },
  { option: 'snapshot', usage: 'snapshot, as in { snapshot: db.snapshot() }', aliases: ['seq|transaction|txn'] },
  { option: 'uncompressed', otherwise: 'It belongs in the second argument of approximateSize' },
  { option: 'dir', aliases: ['path|location|directory|folder|datadir|file(name)?'] },
  { option: 'readOnly', aliases: ['ro|rdonly|writable'] },
  { option: 'createIfMissing', aliases: ['create(ifnotexists?)?|(file)?mustexist'] },
  { option: 'lockWaitMs', aliases: ['(busy|lock)?timeout(ms)?'] },
  { option: 'blockCacheBytes', aliases: ['(block)?cache(size|bytes)?'] },
  { option: 'memtableBytes', aliases: ['(writebuffer|memtable)size'] },
  { option: 'blockBytes', aliases: ['(block|page)size'] },
  { option: 'tableBytes', aliases: ['(maxfile|table)size'] },
  { option: 'compression', aliases: ['compress(ed)?|codec'] },
];

/** An option that matters to `call` takes precedence over the others. */
export const meaningOf = (name: string, { names, refused }: CallShape): Meaning | undefined => {
  const known = meanings();
  const candidates: Meaning[] = [
    ...Object.keys(names).map((own) => known.find(({ option }) => option === own) ?? { option: own }),
    ...known.filter(({ hazard }) => hazard !== undefined && refused?.includes(hazard)),
    ...known,
    // These two are aliases of gte and lte, and share their hazard.
  ].filter(({ option }) => option !== 'gt' && option !== 'lt');
  const byOption = new Map(candidates.map((meaning) => [meaning.option, meaning]));
  const intended = intendedOption(name, [...byOption.keys()], (option) => byOption.get(option)?.aliases);
  return intended === undefined ? undefined : byOption.get(intended);
};

/** Longer lists of options do not help in a message. */
const NAMES_LISTED_MAX = 12;

/** What to write instead, as a sentence without its full stop. */
export const adviceFor = (meaning: Meaning | undefined, { names, refused, advice }: CallShape): string => {
  if (meaning !== undefined && names[meaning.option]) return `Use ${meaning.usage ?? meaning.option}`;
  if (advice !== undefined) return advice;
  if (meaning?.hazard === 'bound' && refused?.includes('bound')) return `Use ${meaning.usage}, in the range itself`;
  if (meaning?.hazard === 'limit' && refused?.includes('limit')) {
    return 'It deletes the whole range. To delete a part, list it with keys({ limit }) and delete those keys in a batch';
  }
  if (meaning?.otherwise !== undefined) return meaning.otherwise;
  const own = Object.keys(names);
  return own.length > NAMES_LISTED_MAX ? 'See LsmOptions' : `It takes ${own.join(', ') || 'no options'}`;
};
