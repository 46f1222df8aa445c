"""Parses a connection URL. No error quotes it, because any part of it may be the password."""

import base64
import ipaddress
import os
import re
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from urllib.parse import unquote

from ._errors import AtomicError

_FORM = "atomicraft://USER:PASSWORD@HOST:PORT[,HOST:PORT...], or atomicrafts:// for TLS"
_URL_LENGTH_MAX = 65_536
_URL = re.compile(r"(atomicrafts?)://(?:([^/?#]*)@)?([^/?#@]+)/?(?:\?([^@]*))?", re.IGNORECASE)
# A peer ID has an index and a role after the port.
_ADDRESS = re.compile(r"(\[[\da-fA-F:.]+\]|[\w.-]+):(\d{1,5})(?::\d+){0,2}", re.ASCII)


@dataclass(frozen=True)
class Target:
    address: str
    #: The name to send (SNI), which the certificate must have, if it is not the address's host.
    server_name: str | None
    #: A second name that the certificate must have.
    further_name: str | None = None


@dataclass(frozen=True)
class Url:
    targets: tuple[Target, ...]
    uses_tls: bool
    ca_file: Path | None
    #: The certificates of the parameter ca-data, as PEM.
    ca_pem: bytes | None = field(repr=False)
    authorization: str | None = field(repr=False)


def parse_url(text: str) -> Url:
    """Takes the defaults of the parameters ca and serverNames from the environment."""
    is_of_environment = text == os.environ.get("ATOMIC_URL")
    # A password needs a scheme, which says whether it may be sent in plaintext.
    if "://" not in text and "@" not in text:
        text = f"atomicraft://{text.strip()}"
    match = _URL.fullmatch(text.strip()) if len(text) <= _URL_LENGTH_MAX else None
    if match is None:
        raise _invalid(f"use {_FORM}, and percent-encode the password")
    scheme, login, hosts, query = match.groups()
    uses_tls = scheme.lower() == "atomicrafts"
    parameters = _parameters(query or "", uses_tls)
    # The CA file also selects TLS, but not for other servers that the program has chosen.
    if uses_tls or (is_of_environment and os.environ.get("ATOMIC_TLS_CA_FILE")):
        uses_tls = True
        parameters.setdefault("ca", os.environ.get("ATOMIC_TLS_CA_FILE", ""))
        parameters.setdefault("serverNames", os.environ.get("ATOMIC_TLS_SERVER_NAMES", ""))
    names = parameters.get("serverNames", "").lower().replace(",", " ").split()
    targets = tuple(target for host in hosts.split(",") for target in _targets(host, names))
    if uses_tls and not names:
        targets = _with_first_host_name(targets)
    ca_file = Path(parameters["ca"]).absolute() if parameters.get("ca") else None
    ca_data = parameters.get("ca-data")
    ca_pem = b"".join(map(_pem, ca_data.split("."))) if ca_data else None
    return Url(targets, uses_tls, ca_file, ca_pem, None if login is None else _authorization(login))


def _parameters(query: str, uses_tls: bool) -> dict[str, str]:
    if "?" in query:
        raise _invalid('it has a second "?"; join its parameters with "&"')
    parameters: dict[str, str] = {}
    for parameter in filter(None, query.split("&")):
        name, _, value = parameter.partition("=")
        if not uses_tls or name not in ("ca", "ca-data", "serverNames") or not value:
            known = "ca=FILE, ca-data=CERTIFICATES and serverNames=NAMES"
            raise _invalid(f"the only parameters are {known}, with TLS")
        parameters[name] = value if name == "ca-data" else _decoded(value)
    return parameters


def _pem(encoded: str) -> bytes:
    with suppress(ValueError, ssl.SSLError):
        der = base64.urlsafe_b64decode(f"{encoded}==")
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=der)
        # Python skips other characters, and OpenSSL the bytes after a certificate (X.690, 8.1.3.5).
        start = 2 + (der[1] & 0x7F)
        certificate = der[: start + int.from_bytes(der[2:start])]
        if base64.urlsafe_b64encode(certificate).decode().rstrip("=") == encoded:
            return ssl.DER_cert_to_PEM_cert(der).encode()
    raise _invalid("its parameter ca-data is cut off or damaged; copy the whole URL again")


def _targets(text: str, names: list[str]) -> list[Target]:
    match = _ADDRESS.fullmatch(text.strip())
    if match is None or not 0 < int(match[2]) < 65_536:
        raise _invalid(f"give each host with its port, and an IPv6 address in brackets: {_FORM}")
    address = f"{match[1]}:{match[2]}"
    host = match[1].strip("[]").lower()
    if not names:
        return [Target(address, None)]
    # gRPC verifies the name that it sends, and knows no patterns, so the client tries several in
    # turn. The host comes first, because a router may select the server by it.
    samples = [name.replace("*", "any") for name in names if name != host]
    others = [Target(address, sample) for sample in samples]
    if any(_matches(host, name) for name in names):
        return [Target(address, None), *others]
    if _is_ip_address(host):
        return others
    return [*(Target(address, host, sample) for sample in samples), *others]


def _matches(host: str, name: str) -> bool:
    labels, patterns = host.split("."), name.split(".")
    return len(labels) == len(patterns) and all(map(fnmatchcase, labels, patterns, strict=True))


def _with_first_host_name(targets: tuple[Target, ...]) -> tuple[Target, ...]:
    """A public certificate has the service's name, so that name also stands for an IP address."""
    hosts = [target.address.rpartition(":")[0].strip("[]") for target in targets]
    name = next((host for host in hosts if not _is_ip_address(host)), None)
    result: list[Target] = []
    for target, host in zip(targets, hosts, strict=True):
        if name is not None and _is_ip_address(host):
            result.append(Target(target.address, name))
        result.append(target)
    return tuple(result)


def _is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _authorization(login: str) -> str:
    user, _, password = login.partition(":")
    if not password:
        raise _invalid(f"it has a user but no password; use {_FORM}")
    pair = f"{_decoded(user) or 'default'}:{_decoded(password)}"
    return f"Basic {base64.b64encode(pair.encode()).decode()}"


def _decoded(text: str) -> str:
    decoded = unquote(text, errors="surrogateescape")
    if re.search(r"%(?![\da-fA-F]{2})", text) or re.search("[\ud800-\udfff]", decoded):
        raise _invalid('a "%" does not start an encoded UTF-8 character; write it as %25')
    return decoded


def _invalid(remedy: str) -> AtomicError:
    return AtomicError("invalidArgument", f"the URL is not valid: {remedy}")
