"""How a client opens channels, and what the end of a stream means."""

import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import grpc

from ._endpoints import Endpoints, is_loopback, parse_endpoints
from ._errors import error
from ._sockets import can_replace_grpc
from ._tls import Tls, resolve_trust
from ._tokens import AsyncToken, resolve_token

KEEPALIVE_TIME = 3
KEEPALIVE_TIMEOUT = 5

_CHANNEL_OPTIONS = (
    # Connect to nodes directly, even if the environment names an outbound proxy.
    ("grpc.enable_http_proxy", 0),
    # A host name may resolve to several nodes. Handshake, stream and probes must share one connection to one of them.
    ("grpc.service_config", '{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}'),
    ("grpc.use_local_subchannel_pool", 1),
    # gRPC would resend a write with age 0, as if it were a first attempt.
    ("grpc.enable_retries", 0),
    # Replace a connection on which no byte has arrived for 8 seconds: behind a load balancer, the next may reach
    # another node.
    ("grpc.keepalive_time_ms", KEEPALIVE_TIME * 1000),
    ("grpc.keepalive_timeout_ms", KEEPALIVE_TIMEOUT * 1000),
    ("grpc.http2.ping_timeout_ms", KEEPALIVE_TIMEOUT * 1000),
    ("grpc.http2.max_pings_without_data", 0),
    # Fixed windows, because the pings that would size them time out behind a large response on a slow link.
    ("grpc.http2.bdp_probe", 0),
    ("grpc.max_receive_message_length", -1),
)


def _plain_channel(create: Callable[..., Any], *arguments: Any) -> Any:
    """Creates a channel that process-wide changes to grpcio do not affect.

    Tracing agents wrap ``create``, and OpenTelemetry's turns calls into generators, which have no status and cannot be
    cancelled. No trace is lost: a stream serves many callers, and each operation carries its own span context.
    """
    channel = inspect.unwrap(create)(*arguments)
    # GRPC_SINGLE_THREADED_UNARY_STREAM would cost a thread for each watch, and no channel option overrides it.
    if getattr(channel, "_single_threaded_unary_stream", False):
        channel._single_threaded_unary_stream = False
    return channel


class Ending(NamedTuple):
    """Why a stream ended, or could not be opened."""

    reason: str
    refusal: str | None = None
    """If waiting cannot help, the error code: ``UNAUTHENTICATED``, ``CLUSTER_MISMATCH``, or for TLS ``UNAVAILABLE``."""
    needs_diagnosis: bool = False
    """No TLS connection was established. :meth:`Transport.diagnose` finds out whether that is a refusal."""
    cluster_id: str | None = None
    """For ``CLUSTER_MISMATCH``: the node's cluster."""


class Transport:
    """The addresses of a client, with its TLS settings and token. The constructor checks them, and dials nothing."""

    def __init__(
        self,
        endpoints: Endpoints,
        tls: bool | Tls | None,
        token: AsyncToken | None,
        environment: Mapping[str, str],
        upgrade_timeout: float = 0,
    ) -> None:
        self.upgrade_timeout = upgrade_timeout
        """How long an address has to accept an upgrade. With 0, streams stay on gRPC."""
        self.addresses, scheme = parse_endpoints(endpoints)
        self.trust = resolve_trust(tls, scheme, environment)
        self.token = resolve_token(token, environment)
        remote = [address for address in self.addresses if not is_loopback(address)]
        if self.token is not None and self.trust is None and remote:
            message = (
                f"The token from {self.token.name} would be sent to {remote[0]} in plaintext. "
                "Use TLS: set NORIKV_CERTS_DIR, or pass tls=norikv.Tls(ca_file=…)"
            )
            raise error("INVALID_ARGUMENT", message)

    def channel(self, address: str, window_bytes: int = 4 * 1024 * 1024) -> Any:
        """Creates a channel, which keeps its CA for life."""
        options: list[tuple[str, Any]] = [*_CHANNEL_OPTIONS, ("grpc.http2.lookahead_bytes", window_bytes)]
        if self.trust is None:
            if self.token is not None:
                # GRPC_ADDRESS_HTTP_PROXY applies despite enable_http_proxy, and its proxy could read the token.
                options.append(("grpc.address_http_proxy_enabled_addresses", ""))
            return _plain_channel(grpc.insecure_channel, address, options)
        if self.trust.server_name is not None:
            options.append(("grpc.ssl_target_name_override", self.trust.server_name))
        credentials = grpc.ssl_channel_credentials(self.trust.roots().encode() or None)
        return _plain_channel(grpc.secure_channel, address, credentials, options)

    def may_upgrade(self) -> bool:
        """Whether a stream may leave gRPC. Without roots, gRPC trusts CAs of its own, which ``ssl`` does not know."""
        return self.upgrade_timeout > 0 and can_replace_grpc() and (self.trust is None or bool(self.trust.roots()))

    def ending(self, details: str | None, code: Any) -> Ending:
        """Interprets the status of an ended stream."""
        _, connect_failed, text = (details or "").rpartition("last error: ")
        text = re.sub(r"^[A-Z_]+: (ipv[46]:\S+: )?", "", text) or f"the stream ended with {code.name}"
        if code == grpc.StatusCode.DEADLINE_EXCEEDED:
            return Ending("no response")
        if code == grpc.StatusCode.UNAUTHENTICATED:
            return Ending(f"{text.rstrip('.')}. {self._advice()}", "UNAUTHENTICATED")
        return Ending(text, needs_diagnosis=self.trust is not None and bool(connect_failed))

    def _advice(self) -> str:
        token = "Pass token, or set NORIKV_TOKEN or NORIKV_TOKEN_FILE" if self.token is None else self.token.advice()
        if self.trust is not None:
            return token
        return f"This client uses plaintext; for TLS, set NORIKV_CERTS_DIR or pass tls, and omit http://. {token}"

    def diagnose(self, address: str, ending: Ending) -> Ending:
        """Turns a failed connection into a refusal if TLS is the cause. Blocks."""
        cause = None if self.trust is None else self.trust.diagnose(address)
        return ending if cause is None else Ending(cause, "UNAVAILABLE")


class Reconnection:
    """The backoff of one address."""

    DELAY_MIN = 0.05
    DELAY_MAX = 1.0
    HURRIED_DELAY = 0.25
    """Operations that wait for a new attempt shorten the delay to this."""

    def __init__(self) -> None:
        self.delay = self.DELAY_MIN
        """The seconds to wait before the next attempt."""
        self._was_unauthenticated = False

    def after(self, ending: Ending, was_connected: bool) -> Ending:
        """Records an attempt. A rejected token is a refusal only after it was fetched and rejected once more."""
        is_unauthenticated = ending.refusal == "UNAUTHENTICATED"
        is_first = is_unauthenticated and (was_connected or not self._was_unauthenticated)
        self._was_unauthenticated = is_unauthenticated
        self.delay = self.DELAY_MIN if was_connected or is_first else min(self.DELAY_MAX, self.delay * 2)
        return Ending(ending.reason) if is_first else ending
