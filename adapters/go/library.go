package hawser

import (
	"os"
	"regexp"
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

// libraryPath returns the file of the library that the process has loaded.
func libraryPath() string {
	mappings, _ := os.ReadFile("/proc/self/maps")
	if path := regexp.MustCompile(`/.*libhawser_c\.so.*`).Find(mappings); path != nil {
		return string(path)
	}
	return "libhawser_c"
}
