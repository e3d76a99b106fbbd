// What a node shows of itself to others: which log it has, and which of its starts this is. So they see whether it still has what it has
// promised: a node that lost its log shows another one, and an older copy of its data directory shows a start that is past.
//
//   LOG.NUMBER.ID.PARENT    PARENT is the id of the registered start that this one follows; older releases ignore it
//   LOG.NUMBER.ID           the parent is not known
//   LOG                     the start was not counted

/** A start of a node, told apart from others of the same number by its id. */
export interface NodeStart {
  readonly number: number;
  readonly id: string;
}

const NOT_COUNTED: NodeStart = { number: 0, id: '' };

/**
 * The start after `last`. It is the same one as long as the cluster may not know of it: else two starts that it never heard of would make a node
 * that comes from an older copy look newer than what it is a copy of. A `last` that is before what the node is known by comes from a backup of the
 * file that has it.
 * @param known what the node is known by, as far as it knows itself; @param newId for the start, if it is another one
 */
export const nextStart = (last: NodeStart | undefined, known: string | undefined, newId: () => string): NodeStart => {
  const { number, id } = parse(known ?? '');
  if (last !== undefined && (last.number > number || (last.number === number && last.id !== id))) return last;
  return { number: number + 1, id: newId() };
};

/** What a node shows that has this log. @param registered its incarnation in its own copy of the meta state */
export const incarnationOf = (log: string, start: NodeStart = NOT_COUNTED, registered = ''): string => {
  if (start.number === 0) return log;
  const { number, id } = parse(registered);
  return `${log}.${start.number}.${start.id}${id !== '' && start.number === number + 1 ? `.${id}` : ''}`;
};

/** Whether the node that was known by one incarnation may show another: the same start of the same log, or a later one. */
export const mayFollow = (known: string, shown: string): boolean => {
  const [before, after] = [parse(known), parse(shown)];
  if (before.log !== after.log) return false;
  return after.number === before.number ? after.id === before.id : after.number > before.number;
};

/**
 * False if `shown` follows another start of the same number as `registered`: that one ran in a copy of the cluster.
 * Only handshakes check this. The meta state machine must decide as older releases do.
 */
export const descendsFrom = (registered: string, shown: string): boolean => {
  const [before, after] = [parse(registered), parse(shown)];
  return after.number !== before.number + 1 || after.parent === '' || after.parent === before.id;
};

/** Whether starts lie between the two. A node counts a new start only after its previous one was registered. */
export const skipsStarts = (registered: string, shown: string): boolean =>
  parse(shown).number > parse(registered).number + 1;

const parse = (incarnation: string): NodeStart & { readonly log: string; readonly parent: string } => {
  const [log = '', number = '0', id = '', parent = ''] = incarnation.split('.');
  return { log, number: Number(number), id, parent };
};
