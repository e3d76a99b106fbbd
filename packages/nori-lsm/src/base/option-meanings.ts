// Finds what a caller meant by an unknown option name: a name of another store, a typo, or an option of another call.
import type { CallShape, Hazard } from './call-shapes.js';

/** What a name stands for. */
export interface Meaning {
  /** Our name for it. Some, such as `ifExists`, are options of no call. */
  readonly option: string;
  readonly hazard?: Hazard;
  /** Other names, in lower case and without punctuation, as alternatives of a regular expression. */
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
      'starting(at|after)|gte?q?|geq?|tg|lo|greater.*|above|after(key)?|since|seek|cursor',
    ],
  },
  {
    option: 'lte',
    hazard: 'bound',
    usage: 'lt or lte for the upper bound',
    aliases: [
      '(range|key|exclusive|inclusive)?(end|stop|to|max|high|upper|last)(key|at|before|bound|inclusive|exclusive)?',
      'ending(at|before)|lte?q?|leq?|tl|hi|less.*|below|before(key)?|until|upto|through',
    ],
  },
  {
    option: 'prefix',
    hazard: 'bound',
    usage: 'prefix, or the bounds gte, gt, lte and lt',
    aliases: [
      '(key|with)?prefix(es|key)?|(start|begin)s?with|match|pattern|glob|like|(key)?ranges?|bounds|between|key',
    ],
  },
  { option: 'limit', hazard: 'limit', aliases: ['count|take|top|pagesize|max(count|keys|results|entries|items)'] },
  { option: 'offset', hazard: 'limit', aliases: ['skip'], otherwise: 'To continue a scan, pass its last key as gt' },
  {
    option: 'ifAbsent',
    hazard: 'condition',
    otherwise: ON_KEYS,
    aliases: [
      '(only|put|set|create)?if(absent|not?(exists?|present)|missing|new|nonematch)',
      '(set)?nx|absent|(create|insert)only|(no)?overwrite|nodupdata|(mustnot|not|unless|errorif|failif)exists?',
    ],
  },
  {
    option: 'ifExists',
    hazard: 'condition',
    otherwise: 'To require that a key exists, pass the version from getEntry as ifVersion',
    aliases: ['xx|(only)?if(exists?|present)|(must|prev)exists?'],
  },
  {
    option: 'ifVersion',
    hazard: 'condition',
    usage: 'ifVersion, with the version from getEntry',
    otherwise: ON_KEYS,
    aliases: [
      '(expect(ed)?|prev(ious)?|old|match|mod|cas)?(version|rev(ision)?)|versionstamp|cas|etag|(prev|expected)value',
      '(only)?if((eq|ne|match|value|ver|rev|seq|generation|unchanged|unmodified).*)?|condition(s|expression)?|checks?',
    ],
  },
  {
    option: 'ttlMs',
    usage: 'ttlMs, in milliseconds from now',
    otherwise: 'ttlMs belongs on put, batch and openKeyspace',
    aliases: ['(default|keep)?ttl.*|timetolive.*|lifetime.*|maxage(ms)?|p?expir[eya].*|exp|[ep]x(at)?'],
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
  { option: 'reverse', aliases: ['rev|desc(ending)?|backwards?|(sort)?order|sort|direction'] },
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

const plain = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

/** Whether at most `edits` insertions, deletions, replacements or swaps turn `a` into `b`. */
const isWithin = (a: string, b: string, edits: number): boolean => {
  if (a === b) return true;
  if (a[0] === b[0]) return isWithin(a.slice(1), b.slice(1), edits);
  const skip = (inA: number, inB: number): boolean => isWithin(a.slice(inA), b.slice(inB), edits - 1);
  return edits > 0 && (skip(1, 1) || skip(1, 0) || skip(0, 1) || (a[0] === b[1] && a[1] === b[0] && skip(2, 2)));
};

/** Short names allow fewer edits: `id` is not `lt`, and `prefs` is not `prefix`. */
const isTypoOf = (given: string, option: string): boolean =>
  option.length > 2 && isWithin(given, plain(option), option.length > 6 && given[0] === option[0] ? 2 : 1);

/** An alias takes precedence over a typo, and an option that matters to `call` over the others. */
export const meaningOf = (name: string, { names, refused }: CallShape): Meaning | undefined => {
  const given = plain(name);
  const known = meanings();
  const candidates: Meaning[] = [
    ...Object.keys(names).map((own) => known.find(({ option }) => option === own) ?? { option: own }),
    ...known.filter(({ hazard }) => hazard !== undefined && refused?.includes(hazard)),
    ...known,
    // These two are aliases of gte and lte, and share their hazard.
  ].filter(({ option }) => option !== 'gt' && option !== 'lt');
  return (
    candidates.find(({ option, aliases = [] }) =>
      new RegExp(`^(${[plain(option), ...aliases].join('|')})$`).test(given),
    ) ??
    candidates.find(({ option }) => given[0] === option[0] && isTypoOf(given, option)) ??
    candidates.find(({ option }) => isTypoOf(given, option)) ??
    (/^(if|onlyIf|unless)[A-Z_]/.test(name) ? { option: 'if', hazard: 'condition', otherwise: ON_KEYS } : undefined)
  );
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
