// Classifies why TLS between two nodes failed, and carries the result in a refusal (docs/formats/peer-connection.md).
import { encodeReply, type Reply } from './handshake-codec.js';
import { TLS_PROBLEMS, type TlsProblem } from './peer-events.js';

/** A problem and its description. */
export interface TlsFailure {
  readonly tlsProblem: TlsProblem;
  readonly detail: string;
}

/** The first byte of every TLS connection: the type of a handshake record. */
export const TLS_FIRST_BYTE = 0x16;

/** OpenSSL's reactions to a reply that is not TLS. */
const NOT_TLS = /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/;
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|CERT_SIGNATURE_FAILURE/;

/** @param code a verification error of OpenSSL, such as `CERT_HAS_EXPIRED` */
export function verificationProblem(code: string): TlsProblem {
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') return 'expired';
  return UNTRUSTED.test(code) ? 'untrusted' : 'invalid';
}

/** The problem behind a dialler's error in the TLS handshake. Undefined if the peer was not reached. */
export function dialProblem({ code = '' }: NodeJS.ErrnoException): TlsProblem | undefined {
  if (code === 'ECONNRESET') return 'closed';
  if (NOT_TLS.test(code)) return 'no-tls';
  return code.startsWith('ERR_SSL_') ? 'invalid' : undefined;
}

/** A refusal for a side that is not authenticated, and therefore learns neither cluster nor incarnation. */
export function encodeTlsRefusal(failure: TlsFailure, nodeId = ''): Uint8Array {
  return encodeReply({ verdict: 'certificate', clusterId: '', nodeId, incarnation: '', detail: codedDetail(failure) });
}

/** The `detail` of a refusal with the verdict `certificate`. */
export function codedDetail({ tlsProblem, detail }: TlsFailure): string {
  return `${tlsProblem}: ${detail}`;
}

/** The fields of the event for a refusal by the peer. */
export function describeRefusal({ verdict, detail }: Reply): TlsFailure | { readonly detail: string } {
  const tlsProblem = TLS_PROBLEMS.find((each) => verdict === 'certificate' && detail.startsWith(`${each}: `));
  return tlsProblem === undefined ? { detail } : { tlsProblem, detail: detail.slice(tlsProblem.length + 2) };
}
