"""Reads the files of bench/results, which bench/rerun.py writes, and formats tables of them."""

import hashlib
import re
from typing import Callable, Iterable, NamedTuple, Sequence

Read = Callable[[str], str]
Row = dict[str, str]

# All results must have the version of this one.
FIRST = "first_table"

# In the tables of tests/situations, a column with such a title belongs to the column before it.
_OWN_TRANSPORTS = ("TCP", "rafthttp", "tonic", "asio", "libuv")
# A table ends at a line that is no row, or at the titles of the next one.
_TABLE = re.compile(r"^\|.*\n\|[-:|]+\n(?:\|.*\n(?!\|[-:|]+\n))*", re.MULTILINE)


class Stored(NamedTuple):
    name: str
    commands: list[str]
    version: str
    machine: str
    kernel: str
    caveats: list[str]
    text: str
    tables: list[list[Row]]


def _rows(table: str) -> list[Row]:
    """Returns the rows of a table. Of columns with the same title, the first one counts."""
    head, _, *lines = ([cell.strip() for cell in line.split("|")[1:-1]]
                       for line in table.splitlines())
    titles = [head[i - 1].replace("Hawser", "own") if title in _OWN_TRANSPORTS else title
              for i, title in enumerate(head)]
    return [{title: cells[titles.index(title)] for title in titles} for cells in lines]


def tables_in(text: str) -> list[list[Row]]:
    return [_rows(table) for table in _TABLE.findall(text)]


def sealed(name: str, text: str) -> str:
    """Returns the content of a result's file, whose first line reveals later edits."""
    return f"checksum: {hashlib.sha256(f'{name} {text}'.encode()).hexdigest()}\n{text}"


def _parse(read: Read, name: str) -> Stored:
    path = f"bench/results/{name}.txt"
    try:
        content = read(path)
    except FileNotFoundError:
        raise ValueError(f"{path} is missing; run bench/rerun.py {name}") from None
    unsealed = content.partition("\n")[2]
    if content != sealed(name, unsealed):
        raise ValueError(f"{path} was edited; restore it, or run bench/rerun.py {name}")
    head, _, text = unsealed.partition("\n\n")

    def values(field: str) -> list[str]:
        return re.findall(f"^{field}: (.*)", head, re.MULTILINE)

    return Stored(name, values("command"), values("version")[0], values("machine")[0],
                  (values("kernel") or ["an unrecorded kernel"])[0], values("caveat"), text,
                  tables_in(text))


def load(read: Read, name: str) -> Stored:
    """Raises ValueError if the result was edited, or has another version than FIRST."""
    result, first = _parse(read, name), _parse(read, FIRST)
    if result.version != first.version:
        raise ValueError(f"the stored results must not be mixed: {name} is of {result.version}, "
                         f"and {FIRST} of {first.version}; run bench/rerun.py")
    return result


def first_cell(row: Row) -> str:
    return next(iter(row.values()))


def find(rows: list[Row], *cells: str) -> Row:
    """Returns the row that begins with these cells."""
    for row in rows:
        if tuple(row.values())[:len(cells)] == cells:
            return row
    raise ValueError(f"a stored result has no row {', '.join(cells)}")


def whole(number: "str | float") -> str:
    """Returns a number without decimals, and with commas."""
    return f"{float(number):,.0f}"


def rounded(number: "str | float") -> str:
    """Returns a measured value with three significant digits, and at most one decimal."""
    value = float(f"{float(number):.3g}")
    return whole(value) if value >= 100 else f"{value:.1f}"


def range_of(verdict: str) -> str:
    """Returns the range of a printed ratio, in parentheses if the ratio is not resolved."""
    span = re.search(r"[\d.]+ to [\d.]+", verdict)
    if not span:
        return verdict
    return f"({span[0]})" if "not resolved" in verdict else span[0]


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns a table in Markdown with names in its first column, and numbers in the others."""
    head, *lines = (f"| {' | '.join(cells)} |\n" for cells in (titles, *rows))
    return f"{head}|---|{'--:|' * (len(titles) - 1)}\n{''.join(lines)}"


def caveat(*results: Stored) -> str:
    """Returns a paragraph with a warning if one of the results is not reliable."""
    caveats = dict.fromkeys(each for result in results for each in result.caveats)
    return f"\n**Not reliable:** measured {' and '.join(caveats)}.\n" if caveats else ""


def systems(*results: Stored) -> str:
    """Returns the machines and the kernels on which the results were measured."""
    machines = sorted({result.machine for result in results})
    kernels = sorted({result.kernel for result in results})
    return f"{' and '.join(machines)}, with {' and '.join(kernels)}"


def footer(read: Read, *results: Stored) -> str:
    """Returns links to the results of one table, and their system unless it is that of FIRST."""
    machine, *others = sorted({result.machine for result in results})
    if others:
        raise ValueError(f"the results of a table must not be mixed: some are of {machine}, and "
                         f"some of {others[0]}; run bench/rerun.py for all its Rafts")
    links = ", ".join(f"[{result.name}](results/{result.name}.txt)" for result in results)
    system = systems(*results)
    where = "" if system == systems(load(read, FIRST)) else f", measured on {system}"
    return f"{caveat(*results)}\nSource: {links}{where}.\n"
