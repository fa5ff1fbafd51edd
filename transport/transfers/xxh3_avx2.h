#ifndef HAWSER_TRANSPORT_TRANSFERS_XXH3_AVX2_H_
#define HAWSER_TRANSPORT_TRANSFERS_XXH3_AVX2_H_

// Provides xxHash's code for AVX2, which a build for all x86-64 processors would leave out.

#include <cstddef>

namespace hawser {

// Calls XXH3_64bits_update for `state`, an XXH3_state_t. Returns false and does nothing if the
// processor or the build has no AVX2.
bool UpdateXxh3WithAvx2(void* state, const char* data, size_t bytes);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_XXH3_AVX2_H_
