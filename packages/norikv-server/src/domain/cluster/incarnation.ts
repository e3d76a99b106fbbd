// An incarnation identifies a node's log and its current start. Peers use it to detect lost acknowledgements: a node
// that lost its log shows another log id, and an outdated copy of a data directory shows an earlier start.
//
//   LOG.NUMBER.ID.PARENT    PARENT is the id of the registered start that this one follows; older releases ignore it
//   LOG.NUMBER.ID           the parent is not known
//   LOG                     the start was not counted
//   blank-NONCE             an applicant: a process without a log that asks to join; older releases send `blank`
//
// A successor, which has taken over the id of a lost or removed member, appends its member number as a fifth field. A
// peer can thus tell a successor that its meta state does not list yet from a member that has been replaced.

/** One start of a node. The random id distinguishes starts with the same number in copies of a directory. */
export interface NodeStart {
  readonly number: number;
  readonly id: string;
}

const NOT_COUNTED: NodeStart = { number: 0, id: '' };
const NO_LOG = 'blank';

/**
 * The start that follows `last`. It is `last` again while the cluster may not have registered that one. Otherwise two
 * unregistered starts could make an outdated copy look newer than its original. A `last` that precedes the registered
 * start comes from a backup of the identity file.
 * @param known the node's incarnation in its own copy of the meta state
 */
export const nextStart = (last: NodeStart | undefined, known: string | undefined, newId: () => string): NodeStart => {
  const { number, id } = parse(known ?? '');
  if (last !== undefined && (last.number > number || (last.number === number && last.id !== id))) return last;
  return { number: number + 1, id: newId() };
};

/** The incarnation of a start. @param registered the node's incarnation in its own copy of the meta state */
export const incarnationOf = (log: string, start: NodeStart = NOT_COUNTED, registered = ''): string => {
  if (start.number === 0) return log;
  const { number, id } = parse(registered);
  return `${log}.${start.number}.${start.id}${id !== '' && start.number === number + 1 ? `.${id}` : ''}`;
};

/** The incarnation of an applicant. @param nonce random, to distinguish applicants for one id */
export const applicantIncarnation = (nonce: string): string => `${NO_LOG}-${nonce}`;

/** Whether the process has no log. Registered, such an incarnation reserves a member number for that process. */
export const isApplicant = (incarnation: string): boolean => incarnation.startsWith(NO_LOG);

/** Appends a successor's member number. Without one, the incarnation stays as it is. */
export const withSuccessorNumber = (incarnation: string, memberNumber: number | undefined): string => {
  if (memberNumber === undefined) return incarnation;
  const { log, number, id, parent } = parse(incarnation);
  return [log, number, id, parent, memberNumber].join('.');
};

/** The member number of a successor. 0 for the first member with its id. */
export const successorNumber = (incarnation: string): number => parse(incarnation).memberNumber;

export const logOf = (incarnation: string): string => parse(incarnation).log;

export const isStartOf = (incarnation: string, start: NodeStart): boolean => {
  const { number, id } = parse(incarnation);
  return number === start.number && id === start.id;
};

/** Whether `shown` has the log of `known` and the same start or a later one, or is the first log of a reservation. */
export const mayFollow = (known: string, shown: string): boolean => {
  const before = parse(known);
  const after = parse(shown);
  if (before.memberNumber !== after.memberNumber) return false;
  if (isApplicant(known)) return !isApplicant(shown);
  if (before.log !== after.log) return false;
  return after.number === before.number ? after.id === before.id : after.number > before.number;
};

/**
 * False if `shown` follows another start of the same number as `registered`: that one ran in a copy of the cluster.
 * Only handshakes check this. The meta state machine must decide as older releases do.
 */
export const descendsFrom = (registered: string, shown: string): boolean => {
  const before = parse(registered);
  const after = parse(shown);
  return after.number !== before.number + 1 || after.parent === '' || after.parent === before.id;
};

/** Whether starts lie between the two. A node counts a new start only after its previous one was registered. */
export const skipsStarts = (registered: string, shown: string): boolean =>
  parse(shown).number > parse(registered).number + 1;

interface Incarnation extends NodeStart {
  readonly log: string;
  readonly parent: string;
  readonly memberNumber: number;
}

const parse = (incarnation: string): Incarnation => {
  const [log = '', number = '0', id = '', parent = '', memberNumber = '0'] = incarnation.split('.');
  return { log, number: Number(number), id, parent, memberNumber: Number(memberNumber) };
};
