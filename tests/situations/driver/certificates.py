"""Issues the certificates of members, with the program openssl."""

import shutil
import subprocess
from pathlib import Path

CLUSTER_ID = "situations"
DOMAIN = "soak.test"  # Of the host names of members.


def _create(name: str, key: Path, certificate: Path, *arguments: str | Path) -> None:
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
         "-nodes", "-days", "30", "-subj", f"/CN={name}", "-keyout", key, "-out", certificate,
         *arguments], check=True, capture_output=True)


class Authority:
    """The CA of one cluster, whose files are in `directory`."""

    def __init__(self, directory: Path) -> None:
        self._key = directory / "ca.key"
        self._certificate = directory / "ca.pem"
        _create(f"{CLUSTER_ID} CA", self._key, self._certificate)

    def issue(self, directory: Path, node: int, ip: str) -> None:
        """Creates or replaces the files that MEMBER_TLS names."""
        if not directory.exists():
            directory.mkdir()
            shutil.copy(self._certificate, directory)
        key, certificate = directory / "key.new", directory / "cert.new"
        # etcd checks the address of a client, and a proxy connects from loopback.
        names = f"URI:hawser://{CLUSTER_ID}/{node},IP:{ip},IP:127.0.0.1,DNS:*.{DOMAIN}"
        _create(f"member {node}", key, certificate, "-CA", self._certificate, "-CAkey", self._key,
                "-addext", f"subjectAltName={names}",
                "-addext", "basicConstraints=CA:FALSE",
                "-addext", "extendedKeyUsage=serverAuth,clientAuth")
        for path in (key, certificate):
            path.replace(path.with_suffix(".pem"))
