#ifndef HAWSER_TESTS_INTEGRATION_API_PROGRAM_THREADS_H_
#define HAWSER_TESTS_INTEGRATION_API_PROGRAM_THREADS_H_

// A random program in which threads and all callbacks use the public API of two nodes.

#include <cstdint>

namespace hawser {

// Mixes all ways to send, and stops the nodes while that goes on. Fails the test if a byte or the
// order changes, if a callback runs when it must not, or if a call or a Hold does not end once.
//
// The seed determines the options and the habits of the program, but not the order of its threads.
void RunThreadedProgram(uint32_t seed);

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_API_PROGRAM_THREADS_H_
