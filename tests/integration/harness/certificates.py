"""Certificate authorities and certificates for tests. Each test makes its own, so the repository
contains no key and nothing that expires."""

import datetime
import ipaddress
import os
import ssl
import tempfile

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from harness import HOST

PEM = serialization.Encoding.PEM
USAGES = {"server": ExtendedKeyUsageOID.SERVER_AUTH, "client": ExtendedKeyUsageOID.CLIENT_AUTH}


def _alternative_name(name):
    if "://" in name:
        return x509.UniformResourceIdentifier(name)
    if "@" in name:
        return x509.RFC822Name(name)
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _subject(common_name):
    parts = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, "tests")]
    if common_name:
        parts.append(x509.NameAttribute(NameOID.COMMON_NAME, common_name))
    return x509.Name(parts)


def _unsigned(subject, issuer, key, days):
    now = datetime.datetime.now(datetime.timezone.utc)
    begin, end = (now + datetime.timedelta(days=day) for day in days)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(begin)
        .not_valid_after(end)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
    )


def _as_authority(unsigned):
    """Python 3.13 refuses a CA that has no key usage."""
    others = "digital_signature content_commitment key_encipherment data_encipherment key_agreement"
    unused = dict.fromkeys([*others.split(), "encipher_only", "decipher_only"], False)
    usage = x509.KeyUsage(key_cert_sign=True, crl_sign=True, **unused)
    return unsigned.add_extension(x509.BasicConstraints(True, None), True).add_extension(usage, True)


def _write(folder, suffix, content):
    """Returns the path of a new file that only its owner can read."""
    descriptor, path = tempfile.mkstemp(suffix, "", folder)
    with os.fdopen(descriptor, "wb") as file:
        file.write(content)
    return path


class Authority:
    """A CA with its files in `folder`. `ca` is the path of the root's certificate. `days` is the
    period of validity, in days from now. With a `parent`, the CA is an intermediate."""

    def __init__(self, folder, name="test CA", days=(-1, 3650), parent=None):
        self.folder = folder
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._subject = _subject(name)
        signer = parent or self
        unsigned = _unsigned(self._subject, signer._subject, self._key, days)
        pem = signer._sign(_as_authority(unsigned))
        self._intermediates = pem + parent._intermediates if parent else b""
        self.ca = parent.ca if parent else _write(folder, ".ca.pem", pem)

    def _sign(self, unsigned):
        issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        return unsigned.add_extension(issuer, False).sign(self._key, hashes.SHA256()).public_bytes(PEM)

    def signed_by(self, other, days):
        """Returns this CA's name and key with a cross-signature of `other`, as PEM."""
        unsigned = _unsigned(self._subject, other._subject, self._key, days)
        return other._sign(_as_authority(unsigned)).decode()

    def intermediate(self, name="test intermediate", days=(-1, 3650)):
        return Authority(self.folder, name, days, parent=self)

    def issue(
        self,
        common_name="server",
        names=(HOST, "localhost"),
        days=(-1, 365),
        usages=("server", "client"),
        kind="ecdsa",
        password=None,
    ):
        """Returns a Certificate. `names` are the subject alternative names: DNS names, IP addresses,
        URIs and e-mail addresses. `kind` is "ecdsa" (P-256) or "rsa". A `password` encrypts the key."""
        key = rsa.generate_private_key(65537, 2048) if kind == "rsa" else ec.generate_private_key(ec.SECP256R1())
        unsigned = _unsigned(_subject(common_name), self._subject, key, days)
        unsigned = unsigned.add_extension(x509.BasicConstraints(False, None), True)
        if names:
            unsigned = unsigned.add_extension(x509.SubjectAlternativeName(map(_alternative_name, names)), False)
        if usages:
            unsigned = unsigned.add_extension(x509.ExtendedKeyUsage(USAGES[one] for one in usages), False)
        cipher = serialization.BestAvailableEncryption(password.encode()) if password else serialization.NoEncryption()
        key_pem = key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, cipher)
        return Certificate(
            _write(self.folder, ".pem", self._sign(unsigned) + self._intermediates),
            _write(self.folder, ".key", key_pem),
            self.ca,
        )

    def client(self, certificate=None, version=None):
        """Returns an ssl context that trusts this CA and shows the optional `certificate`. `version`
        is "1.2" or "1.3"."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.ca)
        if certificate:
            context.load_cert_chain(certificate.certificate, certificate.key)
        if version:
            context.minimum_version = context.maximum_version = ssl.TLSVersion["TLSv" + version.replace(".", "_")]
        return context


class Certificate:
    """The paths of three PEM files: `certificate` (with its intermediates), `key` and the root `ca`."""

    def __init__(self, certificate, key, ca):
        self.certificate = certificate
        self.key = key
        self.ca = ca

    def profile(self, **more):
        """Returns the keys of a [tls.NAME] table."""
        return {"certificate": self.certificate, "key": self.key, "ca": self.ca, **more}

    def replace_with(self, other):
        """Puts the certificate and the key of `other` at this one's paths, as a renewal does."""
        for source, target in ((other.certificate, self.certificate), (other.key, self.key)):
            with open(source, "rb") as file:
                os.replace(_write(os.path.dirname(target), ".new", file.read()), target)

    def server(self, requires_clients=False):
        """Returns an ssl context for a fake server."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        context.load_verify_locations(self.ca)
        context.verify_mode = ssl.CERT_REQUIRED if requires_clients else ssl.CERT_NONE
        return context

    def redis_options(self):
        """Returns the options of a redis-server that asks its clients for no certificate."""
        return [
            "--tls-cert-file",
            self.certificate,
            "--tls-key-file",
            self.key,
            "--tls-ca-cert-file",
            self.ca,
            "--tls-auth-clients",
            "no",
            "--tls-replication",
            "yes",
        ]

    def memcached_options(self):
        return ["-Z", "-o", f"ssl_chain_cert={self.certificate},ssl_key={self.key},ssl_ca_cert={self.ca}"]


DAY = 86400


def read(path):
    with open(path) as file:
        return file.read()
