"""Joins the application's OpenTelemetry trace, without importing OpenTelemetry."""

import sys


def current_traceparent() -> str | None:
    """Returns the W3C ``traceparent`` of the caller's active span, if the application has loaded the API."""
    # The function is also missing while another thread imports the module.
    get_current_span = getattr(sys.modules.get("opentelemetry.trace"), "get_current_span", None)
    if get_current_span is None:
        return None
    context = get_current_span().get_span_context()
    if not context.is_valid:
        return None
    return f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}"
