package hawser

// The functions with which the library reads and writes a relay.

// #include <stdint.h>
// #include <sys/uio.h>
import "C"

import (
	"runtime/cgo"
	"syscall"
	"unsafe"
)

//export hawserGoRelayRead
func hawserGoRelayRead(context C.uintptr_t, bytes unsafe.Pointer, room C.size_t) C.int64_t {
	r := cgo.Handle(context).Value().(*relay)
	return C.int64_t(r.read(unsafe.Slice((*byte)(bytes), room)))
}

//export hawserGoRelayWrite
func hawserGoRelayWrite(context C.uintptr_t, segments *C.struct_iovec, count C.size_t) C.int64_t {
	r := cgo.Handle(context).Value().(*relay)
	return C.int64_t(r.write(unsafe.Slice((*syscall.Iovec)(unsafe.Pointer(segments)), count)))
}

//export hawserGoRelayClose
func hawserGoRelayClose(context C.uintptr_t) {
	cgo.Handle(context).Value().(*relay).close()
	cgo.Handle(context).Delete()
}
