package hawser

// cgo reads the files in alphabetical order and stops at the first one with an error. This file must
// come first, or an old header is reported as a list of unknown names.

// #include "hawser/adapters/c/hawser.h"
// #if HAWSER_VERSION_NUMBER < 300
// #error "the installed Hawser is too old for this package; install a version of Hawser after 0.3.0"
// #endif
import "C"
