#ifndef HAWSER_BASE_ERASE_IF_H_
#define HAWSER_BASE_ERASE_IF_H_

// EraseIf is std::erase_if of C++20.

#include <algorithm>
#include <vector>

namespace hawser {

// Calls `which` once for each element, in order, and erases those for which it returns true.
template <typename T, typename Which>
void EraseIf(std::vector<T>* elements, Which which) {
  elements->erase(std::remove_if(elements->begin(), elements->end(), which), elements->end());
}

}  // namespace hawser

#endif  // HAWSER_BASE_ERASE_IF_H_
