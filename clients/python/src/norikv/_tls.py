"""The ``tls`` option: which CAs a client trusts, and why a handshake failed."""

import os
import socket
import ssl
from collections.abc import Mapping
from dataclasses import dataclass

from ._credentials import CredentialFile, Unusable, decode, parse_ca
from ._endpoints import split_address
from ._errors import error
from ._public import public

_PROBE_TIMEOUT = 2.0
# OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and CERT_HAS_EXPIRED, and HOSTNAME_MISMATCH and IP_ADDRESS_MISMATCH.
_OUTSIDE_VALIDITY = (9, 10)
_MISNAMED = (62, 64)


@public
@dataclass(frozen=True)
class Tls:
    """TLS settings: ``norikv.Client("db1", tls=norikv.Tls(ca_file="certs/ca.crt"))``.

    Without ``ca_file`` and ``ca``, the client trusts ``ca.crt`` in ``NORIKV_CERTS_DIR``, or else the system's CAs.
    """

    ca_file: str | os.PathLike[str] | None = None
    """A PEM file with one or more CA certificates. It is read again for each new connection."""
    ca: str | bytes | None = None
    """The same as PEM text."""
    server_name: str | None = None
    """The name that the nodes' certificates must contain. By default, the host of each endpoint."""


class Trust:
    """The CAs and the name against which a client verifies nodes."""

    def __init__(self, tls: Tls, environment: Mapping[str, str]) -> None:
        if tls.ca_file is not None and tls.ca is not None:
            raise error("INVALID_ARGUMENT", "Tls has both ca_file and ca; pass only one")
        self.server_name = tls.server_name or None
        self._file: CredentialFile | None = None
        self._pem = ""
        directory = environment.get("NORIKV_CERTS_DIR")
        try:
            if tls.ca is not None:
                self._source = "Tls(ca=…)"
                self._pem = parse_ca(tls.ca if isinstance(tls.ca, str) else decode(tls.ca))
            elif tls.ca_file is not None:
                self._source = os.fspath(tls.ca_file)
                self._file = CredentialFile(os.path.abspath(self._source), parse_ca)
            elif directory:
                path = os.path.join(directory, "ca.crt")
                self._source = f"{path} (NORIKV_CERTS_DIR)"
                self._file = CredentialFile(os.path.abspath(path), parse_ca)
            else:
                # gRPC's default is the bundle in its own package, which lacks the CAs that an administrator added.
                self._source = "the system's trust store"
                system = ssl.create_default_context().get_ca_certs(binary_form=True)
                self._pem = "".join(map(ssl.DER_cert_to_PEM_cert, system))
        except Unusable as failure:
            raise error("INVALID_ARGUMENT", f"{self._source} {failure}") from None

    def roots(self) -> str:
        """The trusted certificates as PEM. Empty if Python finds no system trust store."""
        return self._pem if self._file is None else self._file.read()

    def name_of(self, host: str) -> str:
        """The name that the certificate of a host must contain."""
        return self.server_name or host.partition("%")[0]

    def context(self, protocol: str) -> ssl.SSLContext:
        """Returns a context that verifies nodes as gRPC does, and asks for a protocol by its ALPN name."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.set_alpn_protocols([protocol])
        # Like gRPC, trust an intermediate CA without its root.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if roots := self.roots():
            context.load_verify_locations(cadata=roots)
        else:
            context.load_default_certs()
        return context

    def diagnose(self, address: str) -> str | None:
        """Returns why TLS to ``address`` cannot succeed, or ``None`` if the failure may be transient. Blocks.

        gRPC reports a failed handshake only as text, which differs between versions and often lacks the cause. So
        this method repeats the handshake with the ``ssl`` module. It sends no request.
        """
        host, port = split_address(address)
        name = self.name_of(host)
        try:
            context = self.context("h2")
            with socket.create_connection((host, port), _PROBE_TIMEOUT) as connection:
                context.wrap_socket(connection, server_hostname=name).close()
        except ssl.SSLCertVerificationError as failure:
            return self._explain(failure, name)
        except ssl.SSLError as failure:
            if failure.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
                return (
                    "the endpoint does not use TLS. Start the node with --certs-dir, or connect in plaintext with "
                    "tls=False"
                )
        except OSError, ValueError:
            pass
        return None

    def _explain(self, failure: ssl.SSLCertVerificationError, name: str) -> str:
        if failure.verify_code in _OUTSIDE_VALIDITY:
            return (
                "the node's certificate or its CA has expired or is not valid yet. Renew it with `norikv cert`, or "
                "correct this machine's clock"
            )
        if failure.verify_code in _MISNAMED:
            return (
                f"the node's certificate is not valid for {name}. Connect by a name that it lists, set "
                "Tls(server_name=…), or reissue it for this host with `norikv cert node`"
            )
        problem = None if self._file is None else self._file.problem
        fix = f"That file now {problem}" if problem else "Use the cluster's ca.crt in NORIKV_CERTS_DIR or ca_file"
        return f"the node's certificate is not trusted by {self._source} ({failure.verify_message}). {fix}"


def resolve_trust(tls: bool | Tls | None, scheme: str | None, environment: Mapping[str, str]) -> Trust | None:
    """Returns ``None`` for plaintext. The option and the endpoints' scheme take precedence over the environment."""
    if not (tls is None or isinstance(tls, (bool, Tls))):
        raise TypeError(f"tls must be True, False or norikv.Tls(ca_file=…), not {type(tls).__name__}")
    if tls is not None and scheme is not None and bool(tls) != (scheme == "https"):
        raise error("INVALID_ARGUMENT", f"The tls option contradicts the {scheme}:// endpoints; remove one of them")
    if tls is False or scheme == "http":
        return None
    if tls is True:
        return Trust(Tls(), {})
    if tls is None and scheme is None and not environment.get("NORIKV_CERTS_DIR"):
        if "NORIKV_CERTS_DIR" in environment:
            remedy = "Set it to the directory with the cluster's ca.crt, or unset it for plaintext"
            raise error("INVALID_ARGUMENT", f"NORIKV_CERTS_DIR is empty. {remedy}")
        return None
    return Trust(tls or Tls(), environment)
