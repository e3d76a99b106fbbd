"""Token and CA files, and the precedence of options and variables. Nothing here opens a connection."""

import contextlib
import pkgutil
import random
import tempfile
import unittest
from pathlib import Path
from typing import Any

import norikv
from norikv._credentials import CredentialFile, Unusable, parse_ca, parse_token
from norikv._transport import Transport

TOKEN = "nkv_0123456789ab_secret"
END = "-----END CERTIFICATE-----\n"
# Two certificates from gRPC's own bundle, with the comments around them.
ROOTS = (pkgutil.get_data("grpc", "_cython/_credentials/roots.pem") or b"").decode()
FIRST, SECOND = (part + END for part in ROOTS.split(END)[:2])


def as_saved(text: str) -> list[bytes]:
    windows = "\ufeff" + text.replace("\n", "\r\n")
    return [text.encode(), windows.encode()]


class SecurityTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        self.file = Path(directory.name, "ca.crt")

    def assert_invalid(self, pattern: str, endpoints: str, tls: Any = None, token: Any = None, **env: str) -> None:
        with self.assertRaisesRegex(norikv.InvalidArgumentError, pattern) as raised:
            Transport(endpoints, tls, token, env)
        self.assertNotIn("secret", str(raised.exception))

    def test_files_may_have_a_bom_and_crlf(self) -> None:
        for data in as_saved(f"{TOKEN}\n"):
            self.file.write_bytes(data)
            self.assertEqual(CredentialFile(str(self.file), parse_token).read(), TOKEN)
        for data in as_saved(FIRST + SECOND):
            self.file.write_bytes(data)
            self.assertEqual(CredentialFile(str(self.file), parse_ca).read(), parse_ca(FIRST) + parse_ca(SECOND))

    def test_a_file_that_is_being_replaced_keeps_its_last_good_value(self) -> None:
        self.file.write_bytes(FIRST.encode())
        file = CredentialFile(str(self.file), parse_ca)
        self.file.write_bytes((SECOND + FIRST[:-100]).encode())
        self.assertEqual(file.read(), parse_ca(FIRST))
        self.assertIn("incomplete", file.problem or "")
        self.file.write_bytes(SECOND.encode())
        self.assertEqual((file.read(), file.problem), (parse_ca(SECOND), None))

    def test_a_damaged_bundle_is_rejected_or_read_but_never_crashes_the_parser(self) -> None:
        draws, pem = random.Random(1), parse_ca(FIRST)
        for _ in range(100):
            at = draws.randrange(len(pem) - 1)
            self.assertRaises(Unusable, parse_ca, pem[:at])
            with contextlib.suppress(Unusable):
                parse_ca(pem[:at] + chr(draws.randrange(256)) + pem[at + 1 :])

    def test_unusable_tokens_and_files_are_named_without_showing_the_token(self) -> None:
        for token in (f"Bearer {TOKEN}", f"{TOKEN}\n{TOKEN}", f"{TOKEN}é", TOKEN * 200):
            self.assert_invalid("NORIKV_TOKEN is not a token", "localhost", NORIKV_TOKEN=token)
        self.assert_invalid("both set", "localhost", NORIKV_TOKEN=TOKEN, NORIKV_TOKEN_FILE=str(self.file))
        self.assert_invalid("not a path", "localhost", NORIKV_TOKEN_FILE=TOKEN)
        self.assert_invalid("ca.crt .* cannot be read", "localhost", NORIKV_CERTS_DIR=self.directory)
        utf16 = (TOKEN.encode("utf-16"), "ca.crt .*is not UTF-8")
        for data, pattern in ((b"\n", "is empty"), (b"x" * 2**21, "larger than"), utf16):
            self.file.write_bytes(data)
            self.assert_invalid(pattern, "localhost", NORIKV_TOKEN_FILE=str(self.file))
        self.assert_invalid("no PEM certificate", "localhost", norikv.Tls(ca=TOKEN))
        self.assert_invalid("NORIKV_CERTS_DIR is empty", "localhost", NORIKV_CERTS_DIR="")
        self.assert_invalid("no PEM certificate", "localhost", norikv.Tls(ca=""))
        self.assert_invalid("cannot be read", "localhost", norikv.Tls(ca_file=""))

    def test_options_and_schemes_override_the_variables(self) -> None:
        self.file.write_bytes(FIRST.encode())
        env = {"NORIKV_CERTS_DIR": self.directory, "NORIKV_TOKEN": TOKEN, "NORIKV_TOKEN_FILE": ""}
        for endpoint, tls, roots in (
            ("localhost", None, FIRST),
            ("https://localhost", norikv.Tls(server_name="db1"), FIRST),
            ("localhost", norikv.Tls(ca=SECOND), SECOND),
            ("localhost", False, None),
            ("http://localhost", None, None),
        ):
            trust = Transport(endpoint, tls, None, env).trust
            self.assertEqual(trust and trust.roots(), roots and parse_ca(roots))
        for given, expected in ((None, TOKEN), ("other", "other"), ("", None)):
            token = Transport("localhost", None, given, env).token
            self.assertEqual(token and token.fetch(), expected)

    def test_a_token_needs_tls_beyond_loopback(self) -> None:
        for host in ("localhost", "LOCALHOST", "127.0.0.1", "127.8.8.8", "[::1]", "[::ffff:127.0.0.1]"):
            self.assertIsNotNone(Transport(host, None, TOKEN, {}).token)
        for host in ("db1", "192.0.2.1", "0.0.0.0", "127.0.0.1.example", "localhost.example", "[2001:db8::1]"):
            self.assert_invalid("plaintext", f"localhost,{host}", token=TOKEN)
            self.assert_invalid("plaintext", host, token=lambda: TOKEN)
            self.assertIsNotNone(Transport(host, norikv.Tls(ca=FIRST), TOKEN, {}).token)


if __name__ == "__main__":
    unittest.main()
