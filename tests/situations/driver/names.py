"""Host names for members. Each member has its own /etc/hosts, which can be outdated."""

from pathlib import Path

from driver.certificates import DOMAIN
from driver.network import ip_of_host

MEMBERS_MAX = 9


def name_of(member: int) -> str:
    return f"member{member}.{DOMAIN}"


class HostsFile:
    """The addresses that one member finds. At first, each member is on the host of its number."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._ips = {number: ip_of_host(number) for number in range(1, MEMBERS_MAX + 1)}
        path.touch()
        self.update({})

    def update(self, ips: dict[int, str]) -> None:
        """Changes the addresses of some members. The file is mounted, so it changes in place."""
        self._ips.update(ips)
        lines = (f"{ip:15} {name_of(number)}\n" for number, ip in self._ips.items())
        with self._path.open("r+", encoding="ascii") as file:
            file.write("127.0.0.1 localhost\n" + "".join(lines))

    def around(self, command: list[str]) -> list[str]:
        """Returns a command that runs `command` with this file, in a mount namespace."""
        # Go's own resolver would keep the file for 5 s.
        script = 'mount -n --bind "$0" /etc/hosts && GODEBUG=netdns=cgo exec "$@"'
        return ["unshare", "-m", "sh", "-c", script, str(self._path), *command]
