// Calls to the Users service, with the retries that make a change happen exactly once.
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MessageInitShape } from '@bufbuild/protobuf';
import type { CallOptions, Client } from '@connectrpc/connect';
import type { ChangeUserRequestSchema, ListUsersResponse, User, Users } from 'norikv-protocol';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { callAnyEndpoint, callService } from '../admin.js';
import { CommandFailure, EXIT } from '../failure.js';
import type { SessionOptions } from '../session.js';

const RETRY_DELAY_MS_MAX = 200;
/** The largest number that `randomInt` draws. */
const CHANGE_ID_LIMIT = 2 ** 48;
/** The node itself waits up to 7 s for a quorum and for the other nodes. */
const AWAIT_TIMEOUT_MS_MIN = 8_000;
/** Every node would give these responses too. */
const FINAL_CODES = ['INVALID_ARGUMENT', 'ALREADY_EXISTS', 'VERSION_MISMATCH', 'OUTCOME_UNKNOWN'];

export type Change = NonNullable<MessageInitShape<typeof ChangeUserRequestSchema>['change']>;

type Call<T> = (users: Client<typeof Users>, options: CallOptions) => Promise<T>;

const pause = (): Promise<void> => sleep(randomInt(RETRY_DELAY_MS_MAX));

/**
 * Tries the endpoints in order, and again until the timeout while a node reports that it is unavailable.
 * @param options.retriesLostCalls also retry a call that got no response, to learn its outcome
 * @returns the response, or a node's final refusal
 * @throws CommandFailure if there is neither
 */
const callUsers = async <T>(
  session: SessionOptions,
  call: Call<T>,
  { retriesLostCalls = false }: { readonly retriesLostCalls?: boolean } = {},
): Promise<T | CommandFailure> => {
  const [{ ConnectError }, { ErrorDetailSchema, errorCodeName, Users }] = await Promise.all([
    import('@connectrpc/connect'),
    import('norikv-protocol'),
  ]);
  const { timeoutMs } = session;
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    let isTransient = false;
    const attempt = (users: Client<typeof Users>) =>
      call(users, { timeoutMs }).catch((error: unknown) => {
        const [detail] = ConnectError.from(error).findDetails(ErrorDetailSchema);
        isTransient ||= detail === undefined && retriesLostCalls;
        if (detail === undefined) throw error;
        const code = errorCodeName(detail.code);
        if (FINAL_CODES.includes(code)) return new CommandFailure(code, detail.message);
        isTransient ||= code === 'UNAVAILABLE';
        throw error;
      });
    try {
      return await callAnyEndpoint(session, (endpoint) => callService(session, endpoint, Users, attempt));
    } catch (error) {
      if (!isTransient || performance.now() > deadlineMs) throw error;
    }
    await pause();
  }
};

const orThrow = <T>(response: T | CommandFailure): T => {
  if (response instanceof CommandFailure) throw response;
  return response;
};

export const listUsers = async (session: SessionOptions): Promise<ListUsersResponse> =>
  orThrow(await callUsers(session, (users, options) => users.listUsers({}, options)));

/** @throws CommandFailure `NOT_FOUND` */
export const findUser = ({ users }: ListUsersResponse, name: string): User => {
  const user = users.find((each) => each.name === name);
  if (user !== undefined) return user;
  throw new CommandFailure('NOT_FOUND', `The user ${name} does not exist.`, EXIT.notFound);
};

/**
 * Commits a change. It is sent with a newer revision only after a node has confirmed that it lost to another change.
 * @returns its revision, and the user as it was before
 */
export const commitChange = async (
  session: SessionOptions,
  name: string,
  change: Change,
): Promise<{ readonly revision: number; readonly before: User | undefined }> => {
  const deadlineMs = performance.now() + session.timeoutMs;
  const inDoubt = (cause: unknown): CommandFailure =>
    new CommandFailure(
      'OUTCOME_UNKNOWN',
      `The change may or may not have been applied. Check with \`norikv user show ${name}\`. ` +
        (cause as Error).message,
    );
  for (;;) {
    const listing = await listUsers(session);
    const before = change.case === 'add' ? undefined : findUser(listing, name);
    const changeId = BigInt(randomInt(1, CHANGE_ID_LIMIT));
    const request = { expectedRevision: listing.revision, changeId, name, change };
    const response = await callUsers(session, (users, options) => users.changeUser(request, options), {
      retriesLostCalls: true,
    }).catch(inDoubt);
    if (!(response instanceof CommandFailure)) return { revision: Number(response.revision), before };
    if (response.code !== 'VERSION_MISMATCH' || performance.now() > deadlineMs) throw response;
    await pause();
  }
};

/** The nodes that have not confirmed a revision. */
export const laggingNodes = async (session: SessionOptions, revision: number): Promise<string[]> => {
  const timeoutMs = Math.max(session.timeoutMs, AWAIT_TIMEOUT_MS_MIN);
  const call: Call<{ laggingNodes: string[] }> = (users) =>
    users.awaitUsers({ revision: BigInt(revision) }, { timeoutMs });
  return distinctHosts(orThrow(await callUsers(session, call)).laggingNodes);
};
