package hawser

// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"os"
	"regexp"
	"unsafe"
)

// libraryVersionMin is the first version of the library that has all that this package uses.
const libraryVersionMin = "0.2.0"

// checkLibrary returns an error if the library does not know unknown fields, which it would drop from
// received messages. All versions have the same SONAME, so the loader accepts such a library.
func (n *Node) checkLibrary() error {
	// No node has the id 0. A library that can read the record therefore reports an unknown peer.
	probe := Envelope{Message: Message{Type: MsgHeartbeat}, Unknown: UnknownFields{Message: []byte{0x78, 1}}}
	if n.SendEnvelope(&probe) != ErrMalformed {
		return nil
	}
	return setupErrorf(ErrLibraryTooOld, "the library %s is too old for this package; install Hawser %s or later",
		libraryPath(), libraryVersionMin)
}

// checkLibraryWithoutNode is checkLibrary for a library that has refused to create a node. An old one
// does that if it does not know an option.
func checkLibraryWithoutNode() error {
	options := C.CString("node_id=1\ncluster_id=probe\nlink_policy=grpc")
	defer C.free(unsafe.Pointer(options))
	var reason [512]C.char
	probe := &Node{bytesMax: defaultMessageBytesMax}
	if probe.c = C.hawser_create(options, &reason[0], C.size_t(len(reason))); probe.c == nil {
		return nil
	}
	defer C.hawser_destroy(probe.c)
	return probe.checkLibrary()
}

// libraryPath returns the file of the library that the process has loaded.
func libraryPath() string {
	mappings, _ := os.ReadFile("/proc/self/maps")
	if path := regexp.MustCompile(`/.*libhawser_c\.so.*`).Find(mappings); path != nil {
		return string(path)
	}
	return "libhawser_c"
}
