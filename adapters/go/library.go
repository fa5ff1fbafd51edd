package hawser

// #cgo LDFLAGS: -ldl
// #define _GNU_SOURCE
// #include <dlfcn.h>
//
// /* The loader finds neither function in a program that has the static libraries. */
// static int library_is_too_old(void) {
//   return dlsym(RTLD_DEFAULT, "hawser_create") && !dlsym(RTLD_DEFAULT, "hawser_charge");
// }
import "C"

import (
	"os"
	"regexp"
)

// checkLibrary returns an error if the library lacks functions that this package calls. All
// versions have the same SONAME, so the loader accepts such a library.
func checkLibrary() error {
	if C.library_is_too_old() == 0 {
		return nil
	}
	return setupErrorf(ErrLibraryTooOld,
		"the library %s is too old for this package; install a version of Hawser after 0.3.0",
		libraryPath())
}

// libraryPath returns the file of the library that the process has loaded.
func libraryPath() string {
	mappings, _ := os.ReadFile("/proc/self/maps")
	if path := regexp.MustCompile(`/.*libhawser_c\.so.*`).Find(mappings); path != nil {
		return string(path)
	}
	return "libhawser_c"
}
