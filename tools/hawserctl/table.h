#ifndef HAWSER_TOOLS_HAWSERCTL_TABLE_H_
#define HAWSER_TOOLS_HAWSERCTL_TABLE_H_

// Formats tables, so that they fit into the terminal.

#include <cstddef>
#include <string>
#include <vector>

namespace hawser::ctl {

// The first row contains the names of the columns.
using Rows = std::vector<std::vector<std::string>>;

// Returns the rows with aligned columns. All cells are aligned to the left.
std::string Table(const Rows& rows);

// Returns a table whose lines are at most `columns` characters long. Leaves out columns with the
// names in `spare`, the first one first, until there is space for the others. Breaks the text in
// the last column into several lines. With 0 columns, there is no limit.
std::string FittingTable(Rows rows, size_t columns, const std::vector<std::string>& spare);

// Returns `name` for a table in a terminal with `columns` characters: a long name loses its middle.
// With 0 columns, returns the whole name, so that a script can pass it on.
std::string FittingName(const std::string& name, size_t columns);

// Returns the width of the terminal in characters, or 0 if the output is not a terminal.
size_t TerminalColumns();

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_TABLE_H_
